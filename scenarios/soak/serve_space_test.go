package soak

import (
	"context"
	"crypto/rand"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"

	"nova/internal/testkit/tier"
	"nova/prod/client"
	"nova/prod/s2"
	"nova/scenarios/internal/fleet"
)

const fillerBytes = 256 << 10

// fillers are rows that only take space in the server's metastore.
type fillers struct {
	s      *served
	socket *clientv3.Client
	added  int
}

func (s *served) fillers() *fillers {
	socket, err := clientv3.New(clientv3.Config{Endpoints: []string{"unix://" + filepath.Join(s.dir, "run", "etcd")}, Logger: zap.NewNop()})
	s.must(err)
	s.t.Cleanup(func() { _ = socket.Close() }) // It reports its own cancellation.
	return &fillers{s: s, socket: socket}
}

func (f *fillers) commit(op clientv3.Op) error {
	within, cancel := context.WithTimeout(f.s.t.Context(), 20*time.Second)
	defer cancel()
	_, err := f.socket.Txn(within).Then(op).Commit()
	return err
}

// put writes random bytes, because Pebble compresses its files.
func (f *fillers) put(row int) error {
	value := make([]byte, fillerBytes)
	_, _ = rand.Read(value) // It never fails.
	return f.commit(clientv3.OpPut(fmt.Sprint("nova/filler/", row), string(value)))
}

// fill adds rows until that fails.
func (f *fillers) fill() (err error) {
	for ; err == nil; f.added++ {
		err = f.put(f.added)
	}
	return err
}

func (f *fillers) remove() {
	await(f.s.t, "the fillers are deleted", func() bool { return f.commit(clientv3.OpDelete("nova/filler/", clientv3.WithPrefix())) == nil })
}

// awaitAppends offers a load until some more of it is acknowledged.
func (s *served) awaitAppends(load *fleet.Load) {
	s.t.Helper()
	acked := load.Stats().Acked
	defer load.Offer(100)()
	await(s.t, "appends are taken again", func() bool { return load.Stats().Acked > acked+20 })
}

const raiseQuota = "start with a larger --etcd-quota-mib"

// Pebble has no alarm, and its rows may exceed the quota.
func TestServeRefusesAppendsAtItsQuota(t *testing.T) {
	tier.Processes(t)
	const quotaMiB = 4
	s := newServed(t, fmt.Sprint("--etcd-quota-mib=", quotaMiB))
	s.must(s.server.Start(s.nova))
	load, rows := s.load(), s.fillers()
	probe := s.streamAt(s.server, "probe")
	s.must(probe.Create(t.Context(), s2.StreamConfig{}))
	for row := range quotaMiB << 20 / fillerBytes {
		s.must(rows.put(row))
	}
	await(t, "an append is refused", func() bool {
		_, err := probe.Append(t.Context(), client.Batch{Records: []client.Record{client.Text("x")}})
		return s2.HasCode(err, s2.CodeRateLimited) && strings.Contains(err.Error(), "of its quota")
	})
	await(t, "the console has the remedy", func() bool { return strings.Contains(s.server.Page("/console/status"), raiseQuota) })
	s.must(load.ReadBack(4))
	rows.remove()
	s.awaitAppends(load)
	s.must(load.ReadBack(4))
	s.awaitStatus("HEALTHY")
}

// A supervisor starts the server again and again, so it comes back as soon as the disk has room.
func TestServeOnAFullDisk(t *testing.T) {
	tier.Soak(t)
	const says = "make room on that disk, and start again"
	s := newServed(t)
	s.mountSmallDisk()
	s.must(s.server.Start(s.nova))
	load := s.load()
	stop := load.Offer(100)
	t.Log(s.fillers().fill())
	if log := s.server.AwaitFailure(); !strings.Contains(log, says) {
		t.Errorf("the log does not say %q:\n%s", says, log)
	}
	if err := exec.Command("cp", "/dev/zero", filepath.Join(s.dir, "other")).Run(); err == nil {
		t.Fatal("another program has not filled the rest")
	}
	for range 3 {
		s.refused(says)
	}
	s.must(exec.Command("mount", "-o", "remount,size=1g", s.dir).Run())
	s.must(s.server.Start(s.nova))
	s.fillers().remove()
	stop()
	s.must(load.ReadBack(4))
	s.operate("every invariant holds", "verify")
}

func (s *served) mountSmallDisk() {
	s.must(os.MkdirAll(s.dir, 0o700))
	if out, err := exec.Command("mount", "-t", "tmpfs", "-o", "size=320m", "tmpfs", s.dir).CombinedOutput(); err != nil {
		s.t.Skipf("a small file system can only be mounted by root on Linux: %v: %s", err, out)
	}
	s.t.Cleanup(func() { s.server.Kill(); s.must(exec.Command("umount", "--lazy", s.dir).Run()) })
}
