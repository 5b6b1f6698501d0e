package positions

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"syscall"
	"testing"

	"pgregory.net/rapid"

	"nova/internal/testkit/memfs"
	"nova/internal/testkit/steptest"
)

// Positions are changed and saved, while any system call may fail, or be the last before a kill or a power cut. The
// file always opens again. Each position is then the last that was saved, or that of a later save that has failed.
func TestSeedsOfPositions(t *testing.T) {
	rapid.Check(t, steptest.Property(func(c *steptest.Case) {
		s := &seed{Case: c, disk: memfs.New(1 << 20), random: rand.New(rand.NewPCG(rapid.Uint64().Draw(c.T, "cuts"), 0))}
		s.noteSaved()
		s.open()
		c.Step("advance", 6, func() {
			id := c.Below("stream", len(s.current))
			s.current[id] = Position{ID: fmt.Sprint(id), Stream: "s", Next: s.current[id].Next + 1}
			s.file.Put(s.current[id])
		})
		c.Step("save", 4, s.save)
		c.Step("remove", 1, func() {
			id := c.Below("stream", len(s.current))
			s.current[id] = Position{}
			s.file.Remove(fmt.Sprint(id))
		})
		c.Step("fault", 2, func() {
			s.fault, s.callsToFault = steptest.Pick(c, "as", "power cut", "kill", "error"), 1+c.Below("after calls", 16)
		})
		c.Step("restart", 1, s.restart)
		c.Step("power cut", 1, func() {
			s.disk.Cut(s.random)
			s.open()
		})
		c.Run(func() {})
	}))
}

type seed struct {
	*steptest.Case
	disk   *memfs.Disk
	random *rand.Rand
	file   *File

	current [4]Position
	allowed [4][]Position // after a restart

	fault        string
	callsToFault int
	hasFailed    bool // a call of this process
	needsReboot  bool // a sync of the folder has failed
}

type memoryDisk struct{ *memfs.Process }

func (d memoryDisk) OpenFile(path string, flag int) (DiskFile, error) {
	return d.Process.OpenFile(path, flag)
}

func (s *seed) startProcess() (d memoryDisk) {
	if s.needsReboot {
		s.disk.Cut(s.random)
	}
	s.hasFailed, s.needsReboot = false, false
	d.Process = s.disk.Start(func(call memfs.Call, path string) error {
		s.Trace(string(call) + " " + path)
		s.callsToFault--
		if s.callsToFault != 0 {
			return nil
		}
		s.Logf("%s at the %s of %s", s.fault, call, path)
		s.hasFailed = true
		switch s.fault {
		case "power cut":
			s.disk.Cut(s.random)
		case "kill":
			d.Kill()
		default:
			s.needsReboot = call == memfs.SyncFolder
		}
		return syscall.EIO
	})
	return d
}

func (s *seed) open() {
	file, err := Open(s.startProcess(), "/nova-positions")
	if err != nil && s.hasFailed {
		file, err = Open(s.startProcess(), "/nova-positions")
	}
	if err != nil {
		s.Fatalf("the positions must open after any fault: %v", err)
	}
	for id, allowed := range s.allowed {
		p, exists := file.Get(fmt.Sprint(id))
		if !slices.Contains(allowed, p) || (exists && file.Cluster != "c") {
			s.Fatalf("a restart must find what was saved: %+v of cluster %q, want one of %+v", p, file.Cluster, allowed)
		}
		s.current[id] = p
	}
	s.file, file.Cluster = file, "c"
	s.noteSaved()
}

func (s *seed) noteSaved() {
	for id, p := range s.current {
		s.allowed[id] = []Position{p}
	}
}

// save restarts after a failure, as a worker does.
func (s *seed) save() {
	if !s.file.Changed() || s.succeeds(s.file.Save()) {
		s.noteSaved()
		return
	}
	for id, p := range s.current {
		s.allowed[id] = append(s.allowed[id], p)
	}
	s.restart()
}

func (s *seed) restart() {
	s.succeeds(s.file.Close())
	s.open()
}

func (s *seed) succeeds(err error) bool {
	if err != nil && !s.hasFailed {
		s.Fatal(err)
	}
	return err == nil
}
