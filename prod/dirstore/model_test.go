package dirstore

import (
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
)

// model follows a real directory, and knows what would be left if a power cut took all that is unsynced.
type model struct {
	t     *testing.T
	root  string
	names map[uint64]map[string]uint64 // by folder's inode
	bytes map[uint64]string            // by file's inode
	held  map[uint64]*os.File          // so that no inode's number is used again

	afterCall func()
	omitted   string          // the place whose syncs do nothing
	places    map[string]bool // from which syncs were called
}

func (m *model) inode(path string) uint64 {
	info, err := os.Stat(path)
	must(m.t, err)
	inode := statOf(info).Ino
	if m.held[inode] == nil {
		m.held[inode], err = os.Open(path)
		must(m.t, err)
	}
	return inode
}

func (m *model) sync(path string) {
	if bytes, err := os.ReadFile(path); err == nil {
		m.bytes[m.inode(path)] = string(bytes)
	} else if entries, err := os.ReadDir(path); err == nil {
		names := map[string]uint64{}
		for _, entry := range entries {
			names[entry.Name()] = m.inode(filepath.Join(path, entry.Name()))
		}
		m.names[m.inode(path)] = names
	}
}

// afterCut returns the bytes that a key would have, or absent.
func (m *model) afterCut(key string) string {
	inode := m.inode(m.root)
	for name := range strings.SplitSeq(key, "/") {
		if inode = m.names[inode][name]; inode == 0 {
			return absent
		}
	}
	return m.bytes[inode]
}

// counts notes the place of a sync, and reports whether it takes effect. A place is the stack
// from the call up to the first function that is no helper for syncs.
func (m *model) counts() bool {
	var place, previous string
	for depth := 2; ; depth++ {
		pc, file, line, _ := runtime.Caller(depth)
		_, name, _ := strings.Cut(runtime.FuncForPC(pc).Name(), ").")
		place += fmt.Sprint(" ", filepath.Base(file), ":", line)
		isRecursion := name == previous
		if previous = name; !strings.HasPrefix(name, "sync") || isRecursion {
			m.places[place] = true
			return place != m.omitted
		}
	}
}

// attach has the model see the calls of a store.
func (m *model) attach(s *Store) {
	actual := s.calls
	after := func(err error) error { m.afterCall(); return err }
	s.calls = calls{
		mkdir:  func(path string, mode fs.FileMode) error { return after(actual.mkdir(path, mode)) },
		link:   func(from, to string) error { return after(actual.link(from, to)) },
		rename: func(from, to string) error { return after(actual.rename(from, to)) },
		unlink: func(path string) error { return after(actual.unlink(path)) },
		rmdir:  func(path string) error { return after(actual.rmdir(path)) },
		sync: func(f *os.File) error {
			if m.counts() {
				m.sync(f.Name())
			}
			return after(nil)
		},
		syncAll: func(*os.File) error {
			if !m.counts() {
				return nil
			}
			return after(filepath.WalkDir(m.root, func(path string, _ fs.DirEntry, err error) error { m.sync(path); return err }))
		},
	}
}
