package scenarios_test

import (
	"fmt"
	"log/slog"
	"testing"

	"nova/core"
	"nova/core/format"
	"nova/prod/conformance"
	"nova/prod/driver"
	"nova/prod/store"
	"nova/prod/store/dir"
)

// Spec R15, R57, SR21, C41.
func TestDirectoriesConform(t *testing.T) {
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	log, cluster := slog.New(slog.DiscardHandler), format.Cluster{ID: store.NewID(), Name: "test"}
	o := driver.Options{Dials: core.SpecDials(), Meta: &reopenedEtcd{}, Stores: map[core.Store]driver.ObjectStore{}, Blobs: blobs{}, Sinks: sinks{}, Log: log}
	for _, name := range buckets {
		folder, err := dir.Own(t.Context(), dir.Config{Dir: t.TempDir(), Log: log, OnFailure: func(err error) { t.Error(err) }})
		must(err)
		t.Cleanup(folder.Close)
		endpoint, err := store.Connect(store.Config{Backend: folder, Cluster: cluster})
		must(err)
		t.Cleanup(endpoint.Close)
		store, err := endpoint.Store(name, store.Bucket{Name: dir.Name})
		must(err)
		if reply, _ := store.Do(t.Context(), core.Stat(core.Obj{Store: name, Key: "k"}), nil); reply.Outcome != core.Unknown {
			t.Errorf("a directory without the cluster's object answers %s", reply.Outcome)
		}
		must(store.WriteCluster(t.Context(), cluster, format.Newest()))
		must(store.RewriteCluster(t.Context(), cluster, format.Newest()))
		_, err = store.Probe(t.Context())
		must(err)
		o.Stores[name] = store
	}
	driver, err := driver.New(o)
	must(err)
	t.Cleanup(driver.Close)
	for i, c := range conformance.StoreCases {
		t.Run(c.Name, func(t *testing.T) {
			c.Run(t, conformance.Setting{Host: &real{driver: driver}, Stores: buckets, Prefix: fmt.Sprintf("c%02d/", i), Now: wall,
				Blob: func(off, n int64) string { return blob()[off : off+n] }})
		})
	}
}
