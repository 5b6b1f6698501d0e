package soak

import (
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
	"time"

	"nova/internal/testkit/novabin"
	"nova/internal/testkit/tier"
	"nova/prod/client"
	"nova/prod/s2"
)

// After two idle minutes, nova dev still frees the storage of a deleted stream.
func TestIdleServers(t *testing.T) {
	tier.Soak(t)
	idleServers(t)
}

func idleServers(t testing.TB) {
	s := newServed(t)
	if runtime.GOOS != "linux" {
		t.Skip("reads processor time from /proc")
	}
	s.must(s.server.Start(s.nova))
	dir := t.TempDir()
	dev, c := s.startDev(dir)
	stream := c.Stream(client.DefaultBasin, "rested")
	s.must(stream.Create(t.Context(), s2.StreamConfig{}))
	_, err := stream.Append(t.Context(), client.Batch{Records: []client.Record{client.Text("x")}})
	s.must(err)
	s.load()
	time.Sleep(time.Minute) // nova dev rewrites the record, and deletes its slot.

	pids, began, before := map[string]int{"dev": dev.PID(), "serve": s.server.PID()}, time.Now(), map[string]time.Duration{}
	for name, pid := range pids {
		before[name] = s.ProcessorTime(pid)
	}
	time.Sleep(time.Minute)
	for name, pid := range pids {
		percent := 100 * (s.ProcessorTime(pid) - before[name]).Seconds() / time.Since(began).Seconds()
		measure(t, percent, name+"-%core")
	}

	if !hasSettledObjects(dir) {
		t.Fatal("the record was not rewritten")
	}
	began = time.Now()
	s.must(stream.Delete(t.Context()))
	await(t, "the deleted stream's object is gone", func() bool { return !hasSettledObjects(dir) })
	measure(t, time.Since(began).Seconds(), "freed-s")
}

func (s *served) startDev(dir string) (*novabin.Process, *client.Client) {
	dev := novabin.Start(s.t, s.nova.Command(s.t, "dev", "--data", dir, "--listen", "127.0.0.1:0"))
	url, _ := dev.Dev()
	c, err := client.New(url)
	s.must(err)
	return dev, c
}

// hasSettledObjects looks into the standard bucket of a nova dev.
func hasSettledObjects(dir string) (found bool) {
	_ = fs.WalkDir(os.DirFS(filepath.Join(dir, "s3", "nova-standard")), ".", func(path string, entry fs.DirEntry, err error) error {
		found = found || err == nil && !entry.IsDir() && strings.Contains(path, "/data/") // A folder may vanish meanwhile.
		return nil
	})
	return found
}
