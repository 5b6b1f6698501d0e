package driver

import (
	"errors"
	"fmt"
	"io"
	"maps"
	"math"
	"os"
	"sync"

	"nova/core"
	"nova/core/keys"
	"nova/core/plan"
	"nova/internal/shipped"
)

// Staging is a temporary file with the small ranges of slots: those for which a Cache has no memory, and those that
// the process's stars have written (see Options.LocalCopy). The file is a ring: a new slot overwrites the oldest. It has no
// name, so nothing is left of it after a crash. A slot that cannot be written or read is simply fetched again. The
// methods of nil do nothing.
//
// Invariant: each byte of the file is zero, or belongs to a slot of the index. So Erase leaves no record behind.
type Staging struct {
	file   StagingFile
	size   int64
	failed func(error)
	admit  func() error // may be nil

	mu      sync.RWMutex
	written int64                   // bytes so far, with those that were skipped at the end of the file
	swept   int64                   // written, when pages without a slot were last dropped
	oldest  int64                   // no slot lies before it; counts as written does
	pages   map[pageKey]*stagedPage // nil: the file is closed
}

// Chain names a chain of slots. The replicas of a slot are alike, so the file has one copy for all stores.
type Chain struct {
	Star  string
	Epoch uint64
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
	Chain
	page uint64
}

type stagedPage [pageSlots]stagedSlot

type stagedSlot struct {
	at       int64 // counts as Staging.written does
	start    int64 // of the range in its slot
	len      int32 // 0: the file lacks the slot
	unusable bool  // a write has failed: the bytes only wait to be erased
}

func (x *stagedSlot) end() int64 { return x.at + int64(x.len) }

func pageOf(o core.Obj) (_ pageKey, index uint64, isSlot bool) {
	star, epoch, slot, err := keys.ParseSlot(o.Key)
	return pageKey{Chain{star, epoch}, slot / pageSlots}, slot % pageSlots, err == nil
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
	if s == nil {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.pages = nil
	_ = s.file.Close() // Nothing in it is needed.
}

// add puts a range into the file, over the oldest ones.
func (s *Staging) add(r smallRange) { s.addWithin(r, math.MaxInt64) }

// addSpare is add for a range that nobody has asked for yet. It displaces nothing, because a round of rewrites may
// be reading the oldest slots.
func (s *Staging) addSpare(r smallRange) { s.addWithin(r, shipped.StagedBytes(0, s.size)) }

// addWithin adds a range, unless the slots would then take more than so many bytes of the ring.
func (s *Staging) addWithin(r smallRange, most int64) {
	n := int64(len(r.bytes))
	key, i, isSlot := pageOf(r.slot)
	if s == nil || n > s.size || !isSlot {
		return
	}
	if s.admit != nil && s.admit() != nil {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if _, held := s.find(r.slot, r.start, n); held || s.pages == nil || s.written+n-s.oldest > most {
		return
	}
	if s.written-s.swept > s.size/8 {
		s.sweep()
	}
	takes := n
	if s.pages[key] == nil {
		s.pages[key], takes = &stagedPage{}, max(n, min(pageBytes, s.size))
	}
	x, at := &s.pages[key][i], s.written
	if left := s.size - at%s.size; left < takes {
		at += left
	}
	// What is skipped must not keep the bytes of the ring's last turn.
	if !s.erase(x) || !s.zero(max(s.written, s.size), at) || !s.zero(max(at+n, s.size), at+takes) {
		return
	}
	s.written = at + takes
	*x = stagedSlot{at: at, start: r.start, len: int32(n), unusable: !s.write(r.bytes, at)}
}

// sweep erases what failed writes have left, drops the pages that have no bytes in the file, and finds the
// oldest slot. s.mu is held.
func (s *Staging) sweep() {
	s.swept, s.oldest = s.written, s.written
	maps.DeleteFunc(s.pages, func(_ pageKey, p *stagedPage) bool {
		isEmpty := true
		for i := range p {
			if p[i].unusable {
				s.erase(&p[i])
			}
			if p[i].len > 0 && !s.isOverwritten(p[i].end()-1) {
				s.oldest, isEmpty = min(s.oldest, p[i].at), false
			}
		}
		return isEmpty
	})
}

// write reports whether it has written some bytes at a position of the ring. s.mu is held.
func (s *Staging) write(b []byte, at int64) bool {
	_, err := s.file.WriteAt(b, at%s.size)
	if err != nil {
		s.failed(err)
	}
	return err == nil
}

func (s *Staging) isOverwritten(at int64) bool { return at < s.written-s.size }

// find returns where the file has some bytes of a slot. s.mu is held.
func (s *Staging) find(o core.Obj, off, n int64) (at int64, ok bool) {
	key, i, isSlot := pageOf(o)
	if p := s.pages[key]; isSlot && p != nil && !p[i].unusable && !s.isOverwritten(p[i].at) {
		off -= p[i].start
		return p[i].at%s.size + off, off >= 0 && off+n <= int64(p[i].len)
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
	return s.readAndUnlock(o, off, n)
}

// tryRead is read for a client, who gets the bytes from the bucket rather than wait for a write to the disk.
func (s *Staging) tryRead(o core.Obj, off, n int64) ([]byte, bool) {
	if s == nil || !s.mu.TryRLock() {
		return nil, false
	}
	return s.readAndUnlock(o, off, n)
}

func (s *Staging) readAndUnlock(o core.Obj, off, n int64) ([]byte, bool) {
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
