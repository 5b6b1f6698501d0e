package scenarios_test

import (
	"fmt"
	"log/slog"
	"testing"

	"nova/core"
	"nova/core/format"
	"nova/prod/dirstore"
	"nova/prod/exec"
	"nova/prod/s3store"
	"nova/scenarios"
)

// Spec R15, R57, SR21, C41.
func TestDirectoriesConform(t *testing.T) {
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	log, cluster := slog.New(slog.DiscardHandler), format.Cluster{ID: s3store.NewID(), Name: "test"}
	o := exec.Options{Dials: core.SpecDials(), Meta: &meta{}, Stores: map[core.Store]exec.ObjectStore{}, Blobs: blobs{}, Sinks: sinks{}, Log: log}
	for _, name := range buckets {
		dir, err := dirstore.Own(t.Context(), dirstore.Config{Dir: t.TempDir(), Log: log, OnFailure: func(err error) { t.Error(err) }})
		must(err)
		t.Cleanup(dir.Close)
		endpoint, err := s3store.Connect(s3store.Config{Backend: dir, Cluster: cluster})
		must(err)
		t.Cleanup(endpoint.Close)
		store, err := endpoint.Store(name, s3store.Bucket{Name: dirstore.Name})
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
	driver, err := exec.New(o)
	must(err)
	t.Cleanup(driver.Close)
	for i, c := range scenarios.StoreCases {
		t.Run(c.Name, func(t *testing.T) {
			c.Run(t, scenarios.Setting{Host: &real{driver: driver}, Stores: buckets, Prefix: fmt.Sprintf("c%02d/", i), Now: wall,
				Blob: func(off, n int64) string { return blob()[off : off+n] }})
		})
	}
}
