package fleet

import (
	"os"
	"os/exec"
	"path/filepath"
	"time"

	"nova/internal/testkit/novabin"
	"nova/prod/embedded"
)

// EtcdDir is etcd's data directory.
func (f *Fleet) EtcdDir() string { return filepath.Join(f.etcd.Dir, "etcd") }

// KillEtcd sends SIGKILL to etcd and waits for its exit.
func (f *Fleet) KillEtcd() { must(f.tb, f.etcd.Stop()) }

// DeleteEtcd kills etcd and deletes its data.
func (f *Fleet) DeleteEtcd() {
	f.KillEtcd()
	must(f.tb, os.RemoveAll(f.EtcdDir()))
}

// StartEtcd starts a killed etcd at its old address, with whatever is in EtcdDir.
func (f *Fleet) StartEtcd() {
	f.tb.Helper()
	etcd, err := embedded.StartEtcdProcess(f.tb.Context(), embedded.ProcessConfig{Dir: f.etcd.Dir, Addr: f.etcd.Addr, QuotaBytes: f.config.QuotaBytes})
	must(f.tb, err)
	f.etcd = etcd
}

// BucketsDir has a folder for each bucket.
func (f *Fleet) BucketsDir() string { return filepath.Join(f.s3Dir, "s3") }

// Objects returns the files of the standard bucket whose keys match a pattern, such as "nova/part/*".
func (f *Fleet) Objects(pattern string) []string {
	files, err := filepath.Glob(filepath.Join(f.BucketsDir(), "nova-standard", "*", pattern))
	must(f.tb, err)
	return files
}

// Command prepares a nova command that reaches S3 with the latency of a cloud.
func (f *Fleet) Command(nova novabin.Binary, args ...string) *exec.Cmd {
	cmd, _ := f.CountedCommand(nova, args...)
	return cmd
}

// CountedCommand is Command, and also returns what tells the command's requests to S3 so far.
func (f *Fleet) CountedCommand(nova novabin.Binary, args ...string) (*exec.Cmd, func() Requests) {
	proxy := f.startProxy()
	return f.command(nova, proxy.url, args), proxy.requests
}

// AwaitFailure waits for the process to exit with an error, and returns the end of its log.
func (p *Process) AwaitFailure() string {
	p.fleet.tb.Helper()
	select {
	case <-p.child.Done():
		if p.child.Wait() == nil {
			p.fleet.tb.Errorf("%s has exited with 0", p.Name)
		}
	case <-time.After(2 * time.Minute):
		p.fleet.tb.Fatalf("%s still runs", p.Name)
	}
	return p.logTail()
}
