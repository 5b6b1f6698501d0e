package driver

import (
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"slices"
	"sync"

	"nova/core"
	"nova/core/keys"
	"nova/core/plan"
)

// Staging is a temporary file that takes the small ranges for which a Cache has no memory. The file is a
// ring: a new slot overwrites the oldest. It has no name, so nothing is left of it after a crash.
// A slot that cannot be written or read is simply fetched again. The methods of nil do nothing.
type Staging struct {
	file   StagingFile
	size   int64
	failed func(error)
	admit  func() error // may be nil

	mu      sync.RWMutex
	written int64 // bytes so far, with those that were skipped at the end of the file
	swept   int64 // written, when pages without a slot were last dropped
	pages   map[pageKey]*stagedPage
}

// StagingFile is what Staging needs of a file.
type StagingFile interface {
	io.ReaderAt
	io.WriterAt
	io.Closer
}

// The index is in memory, and may have millions of small slots. So consecutive slots share a page of it.
const (
	pageSlots = 32
	// pageBytes is what a page counts for in the file, which bounds the index. For each slot that is no more
	// than a rewrite plans with.
	pageBytes = pageSlots * plan.StagedOverhead
)

type pageKey struct {
	store       core.Store
	name        string // of the star; or the key of an object that is no slot
	epoch, page uint64
}

type stagedPage struct {
	at    [pageSlots]int64 // counts as Staging.written does
	start [pageSlots]int64 // of the range in its slot
	len   [pageSlots]int32 // 0: the file lacks the slot
}

func pageOf(o core.Obj) (_ pageKey, index uint64) {
	star, epoch, slot, err := keys.ParseSlot(o.Key)
	if err != nil {
		return pageKey{store: o.Store, name: o.Key}, 0
	}
	return pageKey{o.Store, star, epoch, slot / pageSlots}, slot % pageSlots
}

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
	return &Staging{file: file, size: size, failed: failed, pages: map[pageKey]*stagedPage{}}
}

// YieldTo stops the writes while admit fails, so that the file takes no room that the metastore needs. Call it
// before the first use.
func (s *Staging) YieldTo(admit func() error) {
	if s != nil {
		s.admit = admit
	}
}

// Close frees the file's space.
func (s *Staging) Close() {
	if s != nil {
		_ = s.file.Close() // Nothing in it is needed.
	}
}

func (s *Staging) add(r smallRange) {
	n := int64(len(r.bytes))
	if s == nil || n > s.size {
		return
	}
	if s.admit != nil && s.admit() != nil {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.written-s.swept > s.size/8 {
		maps.DeleteFunc(s.pages, func(_ pageKey, p *stagedPage) bool { return s.isOverwritten(slices.Max(p.at[:])) })
		s.swept = s.written
	}
	at := s.written
	if left := s.size - at%s.size; left < n {
		at += left
	}
	s.written = at + n
	key, i := pageOf(r.slot)
	if s.pages[key] == nil {
		s.pages[key], s.written = &stagedPage{}, at+max(n, min(pageBytes, s.size))
	}
	if _, err := s.file.WriteAt(r.bytes, at%s.size); err != nil {
		s.failed(err)
		return
	}
	s.pages[key].at[i], s.pages[key].start[i], s.pages[key].len[i] = at, r.start, int32(n)
}

func (s *Staging) isOverwritten(at int64) bool { return at < s.written-s.size }

// find returns where the file has some bytes of a slot. s.mu is held.
func (s *Staging) find(o core.Obj, off, n int64) (at int64, ok bool) {
	key, i := pageOf(o)
	if p := s.pages[key]; p != nil && !s.isOverwritten(p.at[i]) {
		off -= p.start[i]
		return p.at[i]%s.size + off, off >= 0 && off+n <= int64(p.len[i])
	}
	return 0, false
}

func (s *Staging) holds(o core.Obj, off, n int64) bool {
	if s == nil {
		return false
	}
	s.mu.RLock()
	defer s.mu.RUnlock()
	_, ok := s.find(o, off, n)
	return ok
}

// read returns some bytes of a slot, if the file has them.
func (s *Staging) read(o core.Obj, off, n int64) ([]byte, bool) {
	if s == nil {
		return nil, false
	}
	s.mu.RLock()
	at, ok := s.find(o, off, n)
	if !ok {
		s.mu.RUnlock()
		return nil, false
	}
	b := make([]byte, n)
	_, err := s.file.ReadAt(b, at)
	s.mu.RUnlock()
	if err != nil {
		s.forget(o)
	}
	return b, err == nil
}

func (s *Staging) forget(o core.Obj) {
	if s == nil {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	key, i := pageOf(o)
	if p := s.pages[key]; p != nil {
		p.len[i] = 0
		if slices.Max(p.len[:]) == 0 {
			delete(s.pages, key)
		}
	}
}
