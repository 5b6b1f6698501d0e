package fleet

import "testing"

// WithoutStores returns a fleet for servers that need only a directory.
func WithoutStores(tb testing.TB) *Fleet { return &Fleet{tb: tb, dir: tb.TempDir()} }

// OnDirectory prepares a nova serve without a bucket. It would fail if it read AWS's settings.
func (f *Fleet) OnDirectory(name, dir string, flags ...string) *Process {
	p := f.Server(name, append([]string{"--data", dir}, flags...)...)
	p.Env = []string{"NOVA_S3=", "AWS_ACCESS_KEY_ID=", "AWS_SECRET_ACCESS_KEY=", "AWS_PROFILE=absent"}
	return p
}
