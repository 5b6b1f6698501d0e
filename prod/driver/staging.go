package driver

import (
	"errors"
	"fmt"
	"io"
	"os"
	"time"

	"nova/core"
	"nova/core/format"
	"nova/internal/shipped"
)

// Staging is a temporary file with the small ranges of slots: those for which a Cache has no memory, and those that
// the process's stars have written (see Options.LocalCopy). It has no name, so nothing is left of it after a crash. A
// slot that cannot be written or read is simply fetched again. The methods of nil do nothing.
//
// The file has two rings. The chunks of busy streams are rewritten within minutes, so they have a ring of their own, and do
// not displace the chunks and footers that wait hours for a round.
type Staging struct {
	file   StagingFile
	failed func(error)
	admit  func() error // may be nil

	quiet, busy ring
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
		return nil, fmt.Errorf("make the staging file: %w", err)
	}
	return NewStagingIn(file, size, failed), nil
}

// NewStagingIn is NewStaging with the caller's file.
func NewStagingIn(file StagingFile, size int64, failed func(error)) *Staging {
	s := &Staging{file: file, failed: failed}
	quiet, busy := shipped.StagingRings(size)
	s.quiet = ring{of: s, size: quiet, pages: map[pageKey]*stagedPage{}}
	s.busy = ring{of: s, base: quiet, size: busy, pages: map[pageKey]*stagedPage{}}
	return s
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
	s.quiet.close()
	s.busy.close()
	_ = s.file.Close() // Nothing in it is needed.
}

// add puts a range into the file, over the oldest ones. A range whose footer is damaged stays out.
func (s *Staging) add(r smallRange) {
	quiet, busy := s.divide(r)
	if quiet != nil {
		s.quiet.add(quiet)
		s.busy.add(busy)
	}
}

// addSpare is add for a range that nobody has asked for yet. A round of rewrites may be reading the oldest slots, so it
// displaces only chunks of busy streams, which are rewritten within some time.
func (s *Staging) addSpare(r smallRange, rewrittenWithin time.Duration) {
	quiet, busy := s.divide(r)
	if quiet == nil {
		return
	}
	if _, isFull := s.quiet.oldest(quiet); !isFull {
		s.quiet.add(quiet)
	}
	if sealed, isFull := s.busy.oldest(busy); !isFull || time.Since(sealed) > rewrittenWithin {
		s.busy.add(busy)
	}
}

// divide returns the parts of a range for both rings, or nil if the file does not take it.
func (s *Staging) divide(r smallRange) (quiet, busy *slotPart) {
	if s == nil || r.footerOff > maxStagedOffset || (s.admit != nil && s.admit() != nil) {
		return nil, nil
	}
	footer, err := format.DecodeFooter(string(r.bytes[r.footerOff-r.start:]))
	if err != nil || footer.Len() == 0 {
		return nil, nil
	}
	if last := footer.Chunk(footer.Len() - 1); last.Off+last.Len > r.footerOff {
		return nil, nil
	}
	boundary := max(footer.BusyEnd(), r.start)
	busy = &slotPart{slot: r.slot, first: r.start, start: r.start, bytes: r.bytes[:boundary-r.start]}
	quiet = &slotPart{slot: r.slot, first: r.start, start: boundary, bytes: r.bytes[boundary-r.start:]}
	for i := range footer.Len() {
		switch c := footer.Chunk(i); {
		case c.Off >= boundary:
			quiet.addRun(c.Stream, c.Off, c.Len)
		case c.Off >= r.start:
			busy.addRun(c.Stream, c.Off, c.Len)
		}
	}
	quiet.runs = append(quiet.runs, stagedRun{footerStream, r.footerOff, int64(len(footer))})
	return quiet, busy
}

// holds reports whether the file has some bytes of a slot.
func (s *Staging) holds(o core.Obj, off, n int64) bool {
	return s != nil && (s.quiet.slot(o).covers(off, n) || s.busy.slot(o).covers(off, n))
}

// lacks reports whether fetching a slot's small range could bring the file the byte at an offset.
func (s *Staging) lacks(o core.Obj, off int64) bool {
	if s == nil {
		return true
	}
	x := s.quiet.slot(o)
	return x.in == nil || (off >= int64(x.first) && !s.holds(o, off, 1))
}

// read returns a slot's footer, or neighbouring chunks of one stream, if the file has them. The stream saves a read of
// the footer, and may be unknownStream.
func (s *Staging) read(o core.Obj, stream uint64, off, n int64) ([]byte, bool) {
	if s == nil {
		return nil, false
	}
	r := &s.quiet
	if !r.slot(o).covers(off, n) {
		r = &s.busy
	}
	if stream != unknownStream || !r.slot(o).covers(off, n) {
		return r.read(o, stream, off, n)
	}
	x := s.quiet.slot(o)
	b, _ := s.quiet.read(o, footerStream, int64(x.footer), x.end()-int64(x.footer))
	footer, err := format.DecodeFooter(string(b))
	if err != nil {
		s.forget(o)
		return nil, false
	}
	if off >= int64(x.footer) {
		return b[off-int64(x.footer):][:n], true
	}
	for i := range footer.Len() {
		if c := footer.Chunk(i); off < c.Off+c.Len {
			return r.read(o, c.Stream, off, n)
		}
	}
	return nil, false
}

// write returns how many bytes it has written into the file.
func (s *Staging) write(b []byte, at int64) int64 {
	n, err := s.file.WriteAt(b, at)
	if err != nil {
		s.failed(err)
	}
	return int64(n)
}
