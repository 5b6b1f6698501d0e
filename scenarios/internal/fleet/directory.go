package fleet

import (
	"os"
	"path/filepath"
	"testing"
)

// WithoutStores returns a fleet for servers that need only a directory.
func WithoutStores(tb testing.TB) *Fleet { return &Fleet{tb: tb, dir: tb.TempDir()} }

// OnDirectory prepares a nova serve without a bucket. It would fail if it read AWS's settings.
func (f *Fleet) OnDirectory(name, dir string, flags ...string) *Process {
	p := f.Server(name, append([]string{"--data", dir}, flags...)...)
	p.Env = []string{"NOVA_S3=", "AWS_ACCESS_KEY_ID=", "AWS_SECRET_ACCESS_KEY=", "AWS_PROFILE=absent"}
	return p
}

// ChooseEtcd makes the first server on a new directory keep its metastore in etcd, as on the directory of an earlier
// release. A server goes by the folder of etcd's log. This directory then counts as one that has a bucket.
func (f *Fleet) ChooseEtcd(dir string) {
	must(f.tb, os.MkdirAll(filepath.Join(dir, "etcd", "member", "wal"), 0o700))
}
