package releases

import (
	"context"
	"log/slog"
	"os"
	"path/filepath"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"nova/cmd/internal/upgrade"
	"nova/cmd/nova/demo"
	"nova/internal/format0"
	"nova/prod/admin"
	"nova/prod/admin/verify"
	"nova/prod/cluster"
	"nova/prod/datadir"
	"nova/prod/embedded"
	"nova/prod/meta/pebble"
	"nova/prod/s2"
	"nova/prod/star"
	"nova/prod/star/records"
)

// fixture is the stores of a fixture, running in this process. Only one runs at a time.
type fixture struct {
	*manifest
	t      *testing.T
	dir    string
	stack  *embedded.Stack
	config cluster.Config
}

func openFixture(t *testing.T, name string) *fixture {
	f := &fixture{t: t}
	f.dir, f.manifest = unpack(t, name)
	engine, err := datadir.EngineOf(vfs.Default, dataOf(name, f.dir))
	must(t, err)
	if isServed(name) && engine == datadir.WithEtcd { // The embedded stores look for etcd here.
		must(t, os.Rename(filepath.Join(f.dir, servedDir, "etcd"), filepath.Join(f.dir, "etcd")))
	}
	f.stack, err = embedded.Start(t.Context(), embedded.Config{Dir: f.dir, NoFsync: true})
	must(t, err)
	t.Cleanup(func() { must(t, f.stack.Close()) })
	f.config = demo.LocalConfig(f.stack, cluster.Local(), slog.New(slog.DiscardHandler))
	f.expireLeases()
	if engine == datadir.WithPebble {
		f.config.Meta = openPebble(t, datadir.PebbleDir(dataOf(name, f.dir)))
	}
	return f
}

func openPebble(t *testing.T, dir string) *pebble.Database {
	db, err := pebble.Open(pebble.Config{
		Dir: dir, MemoryBytes: 8 << 20, History: datadir.KeepHistory, Quota: 1 << 30, Now: cluster.WallClock(),
		Exit: func(err error) { panic(err) },
	})
	must(t, err)
	t.Cleanup(func() { must(t, db.Close()) })
	return db
}

// expireLeases saves the wait for the leases of killed processes.
func (f *fixture) expireLeases() {
	all, err := f.stack.Client().Leases(f.t.Context())
	must(f.t, err)
	for _, lease := range all.Leases {
		_, _ = f.stack.Client().Revoke(f.t.Context(), lease.ID) // It may have expired just now.
	}
}

func (f *fixture) put(key, value string) {
	_, err := f.stack.Client().Put(f.t.Context(), demo.Prefix+key, value)
	must(f.t, err)
}

func (f *fixture) options() upgrade.Options {
	return upgrade.Options{UpgradeOptions: admin.UpgradeOptions{Offline: true, Report: func(string) {}}}
}

func (f *fixture) upgrade() error { return upgrade.Run(f.t.Context(), f.config, f.options()) }

func (f *fixture) open() (*cluster.Cluster, *star.Session) {
	config := f.config
	config.ReadOnly = true
	c, err := cluster.Open(f.t.Context(), config)
	must(f.t, err)
	s, err := star.NewSession(c, nil)
	must(f.t, err)
	f.t.Cleanup(func() { must(f.t, s.Close(context.Background())); c.Close() })
	return c, s
}

func (f *fixture) read(session *star.Session, s *stream) (got []s2.SequencedRecord, err error) {
	id, err := session.Lookup(f.t.Context(), format0.Basin(s.Bucket), s.Name)
	must(f.t, err)
	_, err = session.Read(f.t.Context(), id, s.First, 0, func(r *records.Record) error { got = append(got, r.Decode()); return nil })
	return got, err
}

// checkMigrated requires every record, every invariant, and no object of format 0.
func (f *fixture) checkMigrated() {
	c, session := f.open()
	for _, s := range f.Streams {
		got, err := f.read(session, s)
		must(f.t, err)
		s.check(f.t, got)
	}
	v, err := admin.Verify(f.t.Context(), c, verify.Options{})
	must(f.t, err)
	if old := oldObjects(f.t, f.dir); !v.OK || old != nil || !c.Identity().IsCurrent() {
		f.t.Errorf("violations %v, old objects %q, %+v", v.Breaches, old, c.Identity().Upgrade)
	}
}
