package soak

import (
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/fstest"
	"time"

	"nova/internal/testkit/tier"
	"nova/prod/client"
	"nova/prod/s2"
	"nova/scenarios/internal/fleet"
)

// snapshot copies the directory of the running server at one instant.
func (s *served) snapshot() (dir string) {
	dir = s.dir + "-copy"
	s.must(os.CopyFS(dir, s.readFrozen()))
	return dir
}

// readFrozen writes nothing, because the server would lose its leases while a slow disk takes the copy.
func (s *served) readFrozen() fs.FS {
	defer s.server.Freeze()()
	from, files := os.DirFS(s.dir), fstest.MapFS{}
	read := func(path string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() || filepath.Ext(path) == ".tmp" { // etcd's next log file is 64 MiB of zeros.
			return err
		}
		data, err := fs.ReadFile(from, path)
		files[path] = &fstest.MapFile{Data: data}
		return err
	}
	s.must(fs.WalkDir(from, "etcd", read))
	s.must(fs.WalkDir(from, "serve.json", read))
	return files
}

func TestServeRefusesACopyWhileItsOriginalRuns(t *testing.T) {
	tier.Processes(t)
	s := newServed(t, localDials)
	s.must(s.server.Start(s.nova))
	load := s.load()
	copied := s.snapshot()
	s.run(false, copied, "status", "--json", "--data", copied)
	s.must(os.Remove(filepath.Join(copied, "etcd", "nova-in-use"))) // As if release 0.4 ran.
	for range 2 {
		s.refused("is a copy", "--data", copied)
	}
	s.must(os.RemoveAll(copied))
	s.must(os.Remove(filepath.Join(s.snapshot(), "serve.json")))
	s.refused("is a copy", "--data", copied)
	s.must(s.Client(time.Minute, s.server).Stream(client.DefaultBasin, "later").Create(t.Context(), s2.StreamConfig{}))

	s.server.Kill()
	s.must(os.Rename(s.dir, s.dir+"-moved"))
	moved := s.with("--data", s.dir+"-moved")
	s.must(moved.Start(s.nova))
	load.ReadFrom(s.Client(time.Minute, moved))
	s.must(load.ReadBack(4))
}

// The copy of a whole disk looks like a restart after a crash. Production's settings leave the
// original 30 seconds between two checks.
func TestServeOnACopiedDiskTakesOver(t *testing.T) {
	tier.Processes(t)
	s := newServed(t)
	s.must(s.server.Start(s.nova))
	acknowledged := map[string]map[uint64]string{}
	write := func(c *client.Client, name, text string) error {
		stream := c.Stream(client.DefaultBasin, name)
		if acknowledged[name] == nil {
			if err := stream.Create(t.Context(), s2.StreamConfig{}); err != nil {
				return err
			}
			acknowledged[name] = map[uint64]string{}
		}
		ack, err := stream.Append(t.Context(), client.Batch{Records: []client.Record{client.Text(text)}})
		if err == nil {
			acknowledged[name][ack.Start.SeqNum] += text
		}
		return err
	}
	original := s.Client(fleet.NoRetries, s.server)
	s.must(write(s.Client(time.Minute, s.server), "shared", "before the copy"))
	copied := s.snapshot()
	s.must(os.Remove(filepath.Join(copied, "etcd", "nova-in-use")))
	s.must(os.Remove(filepath.Join(copied, "serve.json")))
	s.must(write(s.Client(time.Minute, s.server), "shared", "after the copy"))

	survivor := s.with("--data", copied)
	s.must(survivor.Start(s.nova))
	c := s.Client(time.Minute, survivor)
	s.must(write(c, "bob", "of bob"))
	s.must(write(c, "shared", "on the copy"))
	for _, name := range []string{"alice", "shared"} {
		if write(original, name, "on the original") == nil {
			t.Errorf("the original acknowledges a record of %s too", name)
		}
	}
	if log := s.server.AwaitFailure(); !strings.Contains(log, "a copy of") {
		t.Errorf("the original ends with %s", log)
	}
	s.refused("a copy of")
	survivor.Kill()
	s.must(survivor.Start(s.nova))
	for name, want := range acknowledged {
		got := map[uint64]string{}
		for record, err := range c.Stream(client.DefaultBasin, name).Read(t.Context()) {
			s.must(err)
			got[record.SeqNum] = string(record.Body)
		}
		if fmt.Sprint(got) != fmt.Sprint(want) {
			t.Errorf("%s has %v, want %v", name, got, want)
		}
	}
	s.run(true, "", "verify", "--data", copied)
}

func TestServeMakesOneClusterWhenTwoStart(t *testing.T) {
	tier.Processes(t)
	s := newServed(t, localDials)
	servers := []*fleet.Process{s.server, s.with("--data", s.dir+"2")}
	ended := make([]error, len(servers))
	var both sync.WaitGroup
	fleet.Gather("^PUT .*/nova/cluster$", servers...) // Each has found the bucket empty.
	for i, server := range servers {
		both.Go(func() { ended[i] = server.Start(s.nova) })
	}
	both.Wait()
	winner := slices.Index(ended, nil)
	if winner < 0 || !strings.Contains(fmt.Sprint(ended[1-winner]), " is empty, but ") {
		t.Fatalf("the starts end with %v", ended)
	}
	clusters, err := filepath.Glob(filepath.Join(s.BucketsDir(), "served", "*", "nova", "cluster"))
	if err != nil || len(clusters) != 1 {
		t.Fatalf("the bucket has %v, %v; want one cluster", clusters, err)
	}
	s.server = servers[winner]
	load := s.load()
	s.server.Kill()
	restored := s.with("--restore", "--data", []string{s.dir + "2", s.dir}[winner])
	s.must(restored.Start(s.nova))
	load.ReadFrom(s.Client(time.Minute, restored))
	s.must(load.ReadBack(4))
}
