package scenarios_test

import (
	"log/slog"
	"testing"
	"testing/synctest"

	"nova/core"
	"nova/core/format"
	"nova/internal/testkit/memstores"
	"nova/internal/testkit/tier"
	"nova/prod/conformance"
	"nova/prod/driver"
	"nova/prod/store"
)

// inMemory is the production driver over the stores in memory.
type inMemory struct {
	*metastore
	*memstores.Stores
	driver *driver.Driver
}

func (m inMemory) Do(op core.Op) core.Reply {
	if op.Kind == core.KGet || op.Kind == core.KScan || op.Kind == core.KTxn {
		return m.metastore.Do(op)
	}
	return m.driver.Do(m.t.Context(), op)
}

func newInMemory(t *testing.T) inMemory {
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	stores := memstores.StartWith(t, core.SpecDials(), [core.Classes][]string{{names[0]}, {names[1]}})
	stores.AllowDamage() // The cases write what no cluster would.
	stores.S3.Cluster = format.Cluster{ID: store.NewID(), Name: "test"}
	endpoint, err := store.Connect(stores.S3)
	must(err)
	t.Cleanup(endpoint.Close)
	o := driver.Options{Dials: stores.Dials, Meta: &reopenedEtcd{}, Stores: map[core.Store]driver.ObjectStore{}, Blobs: blobs{}, Sinks: sinks{}, Log: slog.New(slog.DiscardHandler)}
	for i, name := range buckets {
		store, err := endpoint.Store(name, store.Bucket{Name: names[i]})
		must(err)
		must(store.WriteCluster(t.Context(), stores.S3.Cluster, format.Newest()))
		o.Stores[name] = store
	}
	driver, err := driver.New(o)
	must(err)
	t.Cleanup(driver.Close)
	return inMemory{newMetastore(t, stores.Meta, 3000), stores, driver}
}

func TestStoresInMemoryConform(t *testing.T) {
	tier.Long(t)
	for _, c := range conformance.Cases() {
		t.Run(c.Name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c.Run(t, conformance.Setting{Host: newInMemory(t), Stores: buckets, Prefix: "c/", Now: wall, PartMin: core.SpecDials().PartMin,
					Blob: func(off, n int64) string { return blob()[off : off+n] }})
			})
		})
	}
}
