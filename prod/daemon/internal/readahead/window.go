// Package readahead fetches the chunks that a read has planned, ahead of the reader.
package readahead

import (
	"context"
	"fmt"

	"nova/core"
	"nova/core/serve"
	"nova/prod/budget"
	"nova/prod/daemon/internal/records"
)

const (
	// readWindow is how many bytes of chunks a read has in hand, at most, while as many are on
	// their way. One chunk may be larger.
	readWindow = 8 << 20
	// readOverhead is what a window costs beside its chunks: the plan, and buffers on the way to
	// the client.
	readOverhead = 256 << 10
	// extentOverhead is what a chunk costs beside its bytes.
	extentOverhead = 256
)

// windows fetches what a plan found, some extents at a time. While one window is in hand, the
// next is on its way, if there is memory for both.
type windows struct {
	memory *budget.Pool
	fetch  Fetcher
	rest   []piece // that no window has yet
	until  core.Ms // the plan may be used until then
	ahead  *window // the next one, or nil
}

// window is some pieces of a plan, and their bytes once they have been fetched.
type window struct {
	pieces  []piece
	loan    *budget.Loan
	fetched chan struct{} // closed when the following are set
	bytes   [][]byte
	err     error
}

// nextWindow is the next window, and nil after the last or with an error. The caller drops it.
func (r *windows) nextWindow(ctx context.Context) (*window, error) {
	memory := r.memory
	w := r.ahead
	if r.ahead = nil; w == nil {
		if len(r.rest) == 0 {
			return nil, nil
		}
		loan, err := memory.Borrow(ctx, r.leastBytes(), readOverhead+readWindow)
		if err != nil {
			return nil, fmt.Errorf("wait for memory: %w", err)
		}
		w = r.beginFetches(ctx, loan)
	}
	if <-w.fetched; w.err != nil {
		w.releaseMemory()
		return nil, w.err
	}
	if len(r.rest) > 0 {
		if loan := memory.TryBorrow(ctx, r.leastBytes(), readOverhead+readWindow); loan != nil {
			r.ahead = r.beginFetches(ctx, loan)
		}
	}
	return w, nil
}

// leastBytes is what the next window needs to hold one piece.
func (r *windows) leastBytes() int64 { return readOverhead + r.rest[0].room() }

// room is the memory that a piece needs.
func (p *piece) room() int64 { return p.extent.Len + int64(len(p.chunks))*extentOverhead }

// beginFetches begins to fetch as many pieces as a loan has room for, and at least one.
func (r *windows) beginFetches(ctx context.Context, loan *budget.Loan) *window {
	n, room := 0, loan.Bytes()-readOverhead
	for n < len(r.rest) && (n == 0 || r.rest[n].room() <= room) {
		room -= r.rest[n].room()
		n++
	}
	w := &window{pieces: r.rest[:n], loan: loan, fetched: make(chan struct{})}
	r.rest = r.rest[n:]
	go func() {
		defer close(w.fetched)
		extents := make([]serve.Extent, len(w.pieces))
		for i := range w.pieces {
			extents[i] = w.pieces[i].extent
		}
		w.bytes, w.err = r.fetch(ctx, extents, r.until)
	}()
	return w
}

// readRecords calls f for the records of a window that lie in [next, end), and returns the sequence
// number after the last.
func (w *window) readRecords(next, end uint64, f func(*records.Record) error) (uint64, error) {
	for i := range w.pieces {
		err := w.pieces[i].each(w.bytes[i], func(x *serve.Extent, b []byte) error {
			w.loan.Moved()
			return records.ReadChunk(x, b, &next, end, f)
		})
		if err != nil {
			return next, err
		}
		w.bytes[i] = nil
	}
	return next, nil
}

// releaseMemory gives the memory of a window back, once nothing is on its way into it.
func (w *window) releaseMemory() {
	if w != nil {
		<-w.fetched
		w.bytes = nil
		w.loan.Return()
	}
}

// Fetcher gets the bytes of extents of a plan that may be used until a time.
type Fetcher func(ctx context.Context, extents []serve.Extent, until core.Ms) ([][]byte, error)

// Follow reads what a plan found.
func Follow(ctx context.Context, memory *budget.Pool, fetch Fetcher, p serve.ReadPlan, from, end uint64, f func(*records.Record) error) (next uint64, err error) {
	ctx, stop := context.WithCancel(ctx)
	all := &windows{memory: memory, fetch: fetch, rest: mergeExtents(p.Extents), until: p.Until}
	defer func() {
		stop()
		all.ahead.releaseMemory()
	}()
	for next = from; ; {
		w, err := all.nextWindow(ctx)
		if w == nil {
			return next, err
		}
		next, err = w.readRecords(next, end, f)
		w.releaseMemory()
		if err != nil {
			return next, err
		}
	}
}
