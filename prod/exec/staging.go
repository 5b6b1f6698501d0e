package exec

import (
	"errors"
	"fmt"
	"io"
	"os"
	"sync"

	"nova/core"
)

// Staging is a temporary file that takes the slots for which a Cache has no memory. The file is a
// ring: a new slot overwrites the oldest. It has no name, so nothing is left of it after a crash.
// A slot that cannot be written or read is simply fetched again. The methods of nil do nothing.
type Staging struct {
	file   StagingFile
	size   int64
	failed func(error)

	mu      sync.RWMutex
	written int64 // bytes so far, with those that were skipped at the end of the file
	slots   map[core.Obj]stagedSlot
	order   []stagedSlot // oldest first
}

// StagingFile is what Staging needs of a file.
type StagingFile interface {
	io.ReaderAt
	io.WriterAt
	io.Closer
}

type stagedSlot struct {
	obj     core.Obj
	at, len int64 // at counts as Staging.written does
}

// leastStaged is what a slot takes in the file at least. It bounds the index, which is in memory.
const leastStaged = 8 << 10

// NewStaging makes a file in a directory that grows to at most size bytes. failed is told of each
// write that fails, and must not block.
func NewStaging(dir string, size int64, failed func(error)) (*Staging, error) {
	file, err := os.CreateTemp(dir, "nova-staging-")
	if err == nil {
		if err = os.Remove(file.Name()); err != nil {
			err = errors.Join(err, file.Close())
		}
	}
	if err != nil {
		return nil, fmt.Errorf("make a temporary file for slots: %w", err)
	}
	return NewStagingIn(file, size, failed), nil
}

// NewStagingIn is NewStaging with the caller's file.
func NewStagingIn(file StagingFile, size int64, failed func(error)) *Staging {
	return &Staging{file: file, size: size, failed: failed, slots: map[core.Obj]stagedSlot{}}
}

// Close frees the file's space.
func (s *Staging) Close() {
	if s != nil {
		_ = s.file.Close() // Nothing in it is needed.
	}
}

func (s *Staging) add(o core.Obj, slot []byte) {
	n := int64(len(slot))
	if s == nil || max(n, leastStaged) > s.size {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	at := s.written
	if left := s.size - at%s.size; left < n {
		at += left
	}
	s.written = at + max(n, leastStaged)
	for len(s.order) > 0 && s.order[0].at < s.written-s.size {
		if oldest := s.order[0]; s.slots[oldest.obj] == oldest {
			delete(s.slots, oldest.obj)
		}
		s.order = s.order[1:]
	}
	if _, err := s.file.WriteAt(slot, at%s.size); err != nil {
		s.failed(err)
		return
	}
	s.slots[o] = stagedSlot{o, at, n}
	s.order = append(s.order, s.slots[o])
}

func (s *Staging) holds(o core.Obj) bool {
	if s == nil {
		return false
	}
	s.mu.RLock()
	defer s.mu.RUnlock()
	_, ok := s.slots[o]
	return ok
}

// read returns some bytes of a slot, if the file has them.
func (s *Staging) read(o core.Obj, off, n int64) ([]byte, bool) {
	if s == nil {
		return nil, false
	}
	s.mu.RLock()
	defer s.mu.RUnlock()
	slot, ok := s.slots[o]
	if !ok || off+n > slot.len {
		return nil, false
	}
	b := make([]byte, n)
	_, err := s.file.ReadAt(b, slot.at%s.size+off)
	return b, err == nil
}

func (s *Staging) forget(o core.Obj) {
	if s == nil {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.slots, o)
}
