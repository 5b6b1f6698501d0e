package positions

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"maps"
	"math"
	"math/rand/v2"
	"os"
	"slices"
	"syscall"
	"testing"

	"pgregory.net/rapid"

	"nova/internal/sizes"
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
			s.current[id] = Position{ID: fmt.Sprint(id), Stream: "s", Next: s.current[id].Next + uint64(c.Below("records", 2))}
			s.current[id].Generation = uint32(c.Below("generation", 2))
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
		c.Step("damage", 1, s.damage)
		c.Step("a second worker", 1, func() {
			if s.hasFailed { // The first may be dead.
				return
			}
			if _, err := Open(s.operator(), seedPath); err == nil {
				c.Fatal("a file must have one worker at a time")
			}
		})
		c.Run(func() {})
	}))
}

const seedPath = "/nova-positions"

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
	file, err := Open(s.startProcess(), seedPath)
	if err != nil && s.hasFailed {
		file, err = Open(s.startProcess(), seedPath)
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
		if lines := bytes.Count(s.content(), []byte("\n")); lines > 1+len(s.current)+sizes.Limit(1000, 4) {
			s.Fatalf("the file must stay bounded: it has %d lines", lines)
		}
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

func (s *seed) operator() Disk { return faultless(s.disk) }

func faultless(disk *memfs.Disk) Disk {
	return memoryDisk{disk.Start(func(memfs.Call, string) error { return nil })}
}

func (s *seed) content() []byte {
	file, err := s.operator().OpenFile(seedPath, os.O_RDONLY)
	if err != nil {
		s.Fatal(err)
	}
	content, err := io.ReadAll(io.NewSectionReader(file, 0, math.MaxInt64))
	s.succeeds(errors.Join(err, file.Close()))
	return content
}

// damage spoils a copy of a closed file, which must then be refused. Zeros after its end are what some file systems
// leave of a save after a power cut, and must be accepted.
func (s *seed) damage() {
	s.callsToFault = 0
	s.save()
	if s.hasFailed || s.file.Changed() {
		return
	}
	s.succeeds(s.file.Close())
	content, disk := s.content(), faultless(memfs.New(1<<20))
	at, how := len(content)-1-s.Below("before the end", len(content)-1), steptest.Pick(s.Case, "by", "a bit", "a cut", "a line", "a zero", "a torn save")
	switch how {
	case "a bit":
		content[at] ^= 1
	case "a cut":
		content = content[:at]
	case "a line":
		content = append(content, "more\n"...)
	case "a zero":
		content[at] = 0
	default:
		content = append(content, "\x00\x00}\n"...)
	}
	s.succeeds(appendSynced(disk, seedPath, os.O_CREATE, func(w *bufio.Writer) { _, _ = w.Write(content) }))
	file, err := Open(disk, seedPath)
	if (err == nil) != (how == "a torn save") || (err == nil && (file.Cluster != "c" || !maps.Equal(file.all, s.file.all))) {
		s.Fatalf("all damage but a torn save must be refused: %q gets %v", content, err)
	}
	s.open()
}
