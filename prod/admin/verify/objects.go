package verify

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"strings"
	"sync"
	"sync/atomic"

	"nova/core"
	"nova/core/format"
	"nova/core/law"
	"nova/internal/sizes"
	"nova/prod/meta"
	"nova/prod/store"
)

const (
	listPage  = 1000 // objects of one listing
	tailWidth = 64   // tails read abreast
	tailFirst = 4096 // bytes of an object's tail that are asked for first

	// slotTailFirst is the same for a slot. A busy star's footers have more than the 55 chunks that fit into tailFirst.
	slotTailFirst = 16 << 10
)

// readStore does one read of a store, and requires a definite answer.
func (c *Cluster) readStore(ctx context.Context, op core.Op) (core.Reply, error) {
	if err := c.budgets.Requests[op.Store].Wait(ctx, 1); err != nil {
		return core.Reply{}, err
	}
	r, err := c.Objects[op.Store].Do(ctx, op, nil)
	switch r.Outcome {
	case core.OK, core.Absent, core.OutOfRange:
		return r, c.budgets.Bytes.Wait(ctx, int64(len(r.Val)))
	}
	return r, fmt.Errorf("%s: %s: %w", op.String(), r.Outcome, errors.Join(err, ctx.Err()))
}

// listStore calls f for every object of a store that is the core's, in order.
func (c *Cluster) listStore(ctx context.Context, name core.Store, f func(core.Item)) error {
	after := ""
	for {
		r, err := c.readStore(ctx, core.List(name, "", after, sizes.Limit(listPage, 5)))
		if err != nil {
			return err
		}
		for _, it := range r.Items {
			if !strings.HasPrefix(it.Key, store.Reserved) {
				f(it)
			}
		}
		if !r.More || len(r.Items) == 0 {
			return nil
		}
		after = r.Items[len(r.Items)-1].Key
	}
}

// readTails reads the footers and trailers of all objects, and leaves out objects that have gone.
func (c *Cluster) readTails(ctx context.Context, s *law.Snapshot) error {
	gone := make([]bool, len(s.Objects))
	var mu sync.Mutex
	var first error
	var wg sync.WaitGroup
	var next atomic.Int64
	for range min(tailWidth, len(s.Objects)) {
		wg.Go(func() {
			for {
				i := int(next.Add(1)) - 1
				if i >= len(s.Objects) {
					return
				}
				there, err := c.readTail(ctx, &s.Objects[i])
				gone[i] = !there
				if err != nil {
					mu.Lock()
					first = cmp.Or(first, err)
					mu.Unlock()
					return
				}
			}
		})
	}
	wg.Wait()
	if first != nil {
		return first
	}
	kept := s.Objects[:0]
	for i := range s.Objects {
		if !gone[i] {
			kept = append(kept, s.Objects[i])
		}
	}
	s.Objects = kept
	return nil
}

// readTail reads an object's footer and trailer, as law.Object wants them.
func (c *Cluster) readTail(ctx context.Context, o *law.Object) (there bool, err error) {
	at := core.Obj{Store: o.Store, Key: o.Key}
	first := int64(tailFirst)
	if ownerOfObject(o.Key).isChain {
		first = slotTailFirst
	}
	for n := sizes.Limit(first, 128); ; n = format.TailRead {
		r, err := c.readStore(ctx, core.ReadTail(at, n))
		switch {
		case err != nil:
			return false, err
		case r.Outcome == core.Absent:
			return false, nil
		case r.Outcome == core.OutOfRange: // an empty object
			o.Size, o.Tail = 0, ""
			return true, nil
		}
		o.Size, o.Tail = r.Size, ""
		if len(r.Val) < format.TrailerSize {
			return true, nil
		}
		t, err := format.ParseTail(r.Val, r.Size)
		switch {
		case err != nil:
			o.Tail = r.Val
			return true, nil
		case t.Whole:
			o.Tail = r.Val[int64(len(r.Val))-format.TrailerSize-t.Window.Len:]
			return true, nil
		case n < format.TailRead:
			continue
		}
		w, err := c.readStore(ctx, core.ReadRange(at, t.Window.Off, t.Window.Len))
		if err != nil || w.Outcome != core.OK {
			return w.Outcome != core.Absent, err
		}
		o.Tail = w.Val + r.Val[len(r.Val)-format.TrailerSize:]
		return true, nil
	}
}

// checksummer computes the checksums of chunks. It reads chunks that follow each other in an
// object with one request.
type checksummer struct {
	c         *Cluster
	ctx       context.Context
	object    core.Obj
	offset    int64
	remaining int64 // that the open read still has
	reader    io.ReadCloser
	buffer    []byte

	total int64 // how many were read
	// failed is the first read without a definite answer. A judge takes it for missing bytes, so its verdict is void.
	failed error
}

// sumAhead is how many bytes of an object one request asks for, at least.
const sumAhead = 16 << 20

// sumSkip is the longest gap between two chunks that is read in order to save a request.
const sumSkip = 1 << 20

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// checksumOf is the CRC-32C of bytes [off, off+n) of an object; see law.Checksum.
func (s *checksummer) checksumOf(o core.Obj, off, n int64) (uint32, bool) {
	var err error
	for try := 0; try < meta.ScanTries && s.ctx.Err() == nil && s.failed == nil; try++ {
		var crc uint32
		crc, err = s.tryChecksum(o, off, n)
		if err == nil {
			s.total += n
			s.failed = s.c.budgets.Bytes.Wait(s.ctx, n)
			return crc, true
		}
		s.close()
	}
	if err != nil && !errors.Is(err, errNoBytes) {
		s.failed = fmt.Errorf("read %s from store %s: %w", o.Key, o.Store, err)
	}
	return 0, false
}

var errNoBytes = errors.New("the store does not have these bytes")

func (s *checksummer) tryChecksum(o core.Obj, off, n int64) (uint32, error) {
	if gap := off - s.offset; s.reader != nil && s.object == o && gap > 0 && gap <= min(sumSkip, s.remaining) {
		skipped, _ := io.CopyN(io.Discard, s.reader, gap) // If that fails, the read begins again below.
		s.offset, s.remaining = s.offset+skipped, s.remaining-skipped
	}
	if s.reader == nil || s.object != o || s.offset != off || s.remaining < n {
		s.close()
		store, ok := s.c.Objects[o.Store]
		if !ok {
			return 0, errNoBytes
		}
		if err := s.c.budgets.Requests[o.Store].Wait(s.ctx, 1); err != nil {
			return 0, err
		}
		ask := max(n, sumAhead)
		r, reply, err := store.Open(s.ctx, o.Key, off, ask)
		if reply.Outcome == core.Unknown || reply.Outcome == core.Refused {
			return 0, cmp.Or(err, errors.New(reply.Outcome.String()))
		} else if err != nil || reply.Outcome != core.OK {
			return 0, errNoBytes
		}
		s.reader, s.object, s.offset, s.remaining = r, o, off, min(ask, reply.Size-off)
	}
	if s.buffer == nil {
		s.buffer = make([]byte, 64<<10)
	}
	crc := uint32(0)
	for n > 0 {
		k, err := io.ReadFull(s.reader, s.buffer[:min(n, int64(len(s.buffer)))])
		if err != nil && s.remaining < n {
			return 0, errNoBytes
		} else if err != nil {
			return 0, err
		}
		crc = crc32.Update(crc, castagnoli, s.buffer[:k])
		s.offset, s.remaining, n = s.offset+int64(k), s.remaining-int64(k), n-int64(k)
	}
	return crc, nil
}

func (s *checksummer) close() {
	if s.reader != nil {
		_ = s.reader.Close()
		s.reader = nil
	}
}
