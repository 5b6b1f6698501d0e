package dir

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"sync"

	"nova/internal/sizes"
	"nova/internal/vfs"
)

// folders remembers which folders are durable with all their parents, so that most writes sync only
// one. Only the owner may remember: another process would not notice that a folder was removed.
type folders struct {
	mu       sync.Mutex
	durable  map[string]bool // nil unless the process is the owner
	removals int
}

const rememberedFolders = 4096

func (f *folders) lookUp(folder string) (durable bool, removals int) {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.durable[folder], f.removals
}

// remember does nothing if a folder was removed since lookUp: this one may be a new one of its name.
func (f *folders) remember(folder string, removals int) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if len(f.durable) >= sizes.Limit(rememberedFolders, 16) {
		clear(f.durable)
	}
	if f.durable != nil && f.removals == removals {
		f.durable[folder] = true
	}
}

// syncName makes the name of a file or folder durable, with those of all folders above it.
func (s *Store) syncName(path string) error {
	folder := filepath.Dir(path)
	durable, removals := s.folders.lookUp(folder)
	f, err := s.fs.OpenFile(folder, os.O_RDONLY)
	if err != nil {
		return err
	}
	defer func() { _ = f.Close() }()
	if err := s.syncOpenFolder(f); err != nil || durable || folder == s.root {
		return err
	}
	if err := s.syncName(folder); err != nil {
		return err
	}
	s.folders.remember(folder, removals)
	return nil
}

func (s *Store) syncOpenFolder(f vfs.File) error { return s.failOn(f.Sync()) }

// failOn takes the result of a sync of names. After one has failed, no success counts.
func (s *Store) failOn(err error) error {
	if err != nil {
		err = fmt.Errorf("the disk has failed a write: check it and the kernel's log, and mount it again before the next start: %w", err)
		s.failed.CompareAndSwap(nil, &err)
	}
	if failed := s.failed.Load(); failed != nil {
		return *failed
	}
	return nil
}

// folderTries bounds the attempts of a write whose empty folder deletions keep removing.
const folderTries = 16

// inFolder calls link, which adds a name to a folder. It makes the folder if that is missing.
func (s *Store) inFolder(folder string, link func() error) error {
	err := link()
	for try := 0; try < folderTries && errors.Is(err, fs.ErrNotExist); try++ {
		if err = s.makeFolder(folder); err == nil {
			err = link()
		}
	}
	return err
}

// makeFolder never makes the root, whose absence means that the objects are elsewhere.
func (s *Store) makeFolder(folder string) error {
	if folder == s.root {
		return nil
	}
	if err := s.makeFolder(filepath.Dir(folder)); err != nil {
		return err
	}
	if err := s.fs.Mkdir(folder); !errors.Is(err, fs.ErrExist) {
		return err
	}
	return nil
}

// removeEmpty removes a folder and those above it, as far as they are empty. A power cut may bring
// them back, for the next sweep. The caller holds s.deleting, so no file comes back with them.
func (s *Store) removeEmpty(folder string) {
	f := &s.folders
	f.mu.Lock()
	defer f.mu.Unlock()
	for ; f.durable != nil && folder != s.root && s.fs.Rmdir(folder) == nil; folder = filepath.Dir(folder) {
		delete(f.durable, folder)
		f.removals++
	}
}
