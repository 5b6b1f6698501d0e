// Package readahead turns read plans into records. It fetches many chunks at a time, keeps them in
// a cache that all readers share, and fetches the next pages of a client that reads page by page.
package readahead

import (
	"context"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"nova/core"
	"nova/core/serve"
	"nova/prod/budget"
	"nova/prod/daemon/internal/records"
	"nova/prod/exec"
)

const (
	// Width is how many requests one fetch has in flight, at most.
	Width = 128
	// readWindow is how many bytes of chunks a read has in hand, at most, while as many are on
	// their way. One chunk may be larger.
	readWindow = 8 << 20
	// readOverhead is what a window costs beside its chunks.
	readOverhead = 8 << 10
	// extentOverhead is what a chunk costs beside its bytes.
	extentOverhead = 512
	// requestOverhead is what a request costs while it is in flight or waits for a connection.
	requestOverhead = 16 << 10
	// A small read has at most so many chunks, and bytes in them.
	smallExtents, smallBytes = 16, 32 << 10
	// slowWindow is a time for the fetch of a window after which the next one is small again.
	slowWindow = time.Second
)

// Reader serves the reads of one process. Many goroutines may use it at the same time.
type Reader struct {
	Memory *budget.Pool // for chunks that are being fetched, or in a client's hands
	Cache  *Cache
	// Plan plans a read of at most limit records.
	Plan func(ctx context.Context, stream, from, limit uint64) (serve.ReadPlan, error)
	// Fetch gets the bytes of extents of a plan that may be used until a time. With an error
	// it still returns those that came.
	Fetch func(ctx context.Context, extents []serve.Extent, until core.Ms) ([][]byte, error)

	cursors    cursors
	prefetches atomic.Int32 // in flight
}

// Follow calls f for the records of a plan that lie in [from, end), and returns the sequence number
// after the last. Chunks beyond the first expected bytes are fetched only if f gets that far.
func (r *Reader) Follow(ctx context.Context, p serve.ReadPlan, from, end, expected uint64, f func(*records.Record) error) (next uint64, err error) {
	n := min(1, len(p.Extents)) // The first chunk does not count: the read may begin at its end.
	for size := uint64(0); n < len(p.Extents) && size <= expected; n++ {
		size += uint64(p.Extents[n].Len)
	}
	if next, err = r.follow(ctx, p.Extents[:n], p.Until, from, end, f); err != nil {
		return next, err
	}
	return r.follow(ctx, p.Extents[n:], p.Until, next, end, f)
}

// follow reads extents window by window. While one window is in hand, the next is on its way, if
// there is memory for both. A window gives no record before it is whole. So the first one reads from
// few objects, and later ones from more only while the store answers quickly.
func (r *Reader) follow(ctx context.Context, rest []serve.Extent, until core.Ms, next, end uint64, f func(*records.Record) error) (uint64, error) {
	if isSmall(rest) {
		ctx = exec.FewFetches(ctx)
	}
	ctx, stop := context.WithCancel(ctx)
	var current, ahead *window
	defer func() {
		stop()
		current.release()
		ahead.release()
	}()
	for objects := Width; len(rest) > 0; {
		if current, ahead = ahead, nil; current == nil {
			head, _ := inFirstObjects(rest, objects)
			loan, err := r.borrow(ctx, head)
			if err != nil {
				return next, fmt.Errorf("no memory for reads: %w", err)
			}
			current = r.startWindow(ctx, loan, head, until)
		}
		<-current.fetched
		if rest, objects = rest[len(current.extents):], current.objectsOfNext(); current.err == nil {
			head, _ := inFirstObjects(rest, objects)
			ahead = r.tryWindow(ctx, head, until)
		}
		for i := range current.extents {
			if current.err != nil && current.chunks[i] == nil { // What precedes a failure is delivered.
				return next, current.err
			}
			if err := records.ReadChunk(&current.extents[i], current.chunks[i], &next, end, f); err != nil {
				return next, err
			}
			current.chunks[i] = nil
		}
		current.release()
	}
	return next, nil
}

// window is some chunks of a plan, and their bytes once they have been fetched.
type window struct {
	extents []serve.Extent
	loan    *budget.Loan
	fetched chan struct{} // closed when the following are set
	chunks  [][]byte
	err     error
	took    time.Duration
	objects int // that a store was asked for: the cache says nothing about its speed
}

// objectsOfNext is from how many objects the next window may read.
func (w *window) objectsOfNext() int {
	if w.took >= slowWindow {
		return Width
	}
	return max(Width, 4*w.objects)
}

// inFirstObjects returns the first extents that lie in at most so many objects, and in how many.
func inFirstObjects(extents []serve.Extent, most int) (_ []serve.Extent, objects int) {
	for i := range extents {
		if beginsObject(extents, i) {
			if objects == most {
				return extents[:i], objects
			}
			objects++
		}
	}
	return extents, objects
}

func beginsObject(extents []serve.Extent, i int) bool {
	return i == 0 || !slices.Equal(extents[i-1].At, extents[i].At)
}

// fit says how many of the first extents a window of so many bytes holds, at least one, and how
// many bytes they need.
func fit(extents []serve.Extent, room int64) (n int, need int64) {
	need = readOverhead
	for requests := 0; n < len(extents); n++ {
		cost := extents[n].Len + extentOverhead
		if requests < Width && beginsObject(extents, n) {
			cost, requests = cost+requestOverhead, requests+1
		}
		if n > 0 && need+cost > room {
			break
		}
		need += cost
	}
	return n, need
}

// windowBytes is how much memory the next window needs, and how much it can use.
func windowBytes(extents []serve.Extent) (least, most int64) {
	_, least = fit(extents, 0)
	_, most = fit(extents, readOverhead+readWindow)
	return least, most
}

// borrow waits for the memory of the next window.
func (r *Reader) borrow(ctx context.Context, extents []serve.Extent) (*budget.Loan, error) {
	least, most := windowBytes(extents)
	if loan := r.Memory.TryBorrow(ctx, least, most); loan != nil {
		return loan, nil
	}
	if isSmall(extents) {
		return r.Memory.BorrowSmall(ctx, min(most, budget.Small))
	}
	return r.Memory.Borrow(ctx, least, most)
}

// isSmall reports whether a read may use the memory and the connections that are reserved for small ones.
func isSmall(extents []serve.Extent) bool {
	var size int64
	for i := range min(len(extents), smallExtents) {
		size += extents[i].Len
	}
	return len(extents) <= smallExtents && size <= smallBytes
}

// tryWindow starts the next window if there are extents left and memory is free. Else it returns nil.
func (r *Reader) tryWindow(ctx context.Context, extents []serve.Extent, until core.Ms) *window {
	if len(extents) > 0 {
		least, most := windowBytes(extents)
		if loan := r.Memory.TryBorrow(ctx, least, most); loan != nil {
			return r.startWindow(ctx, loan, extents, until)
		}
	}
	return nil
}

// startWindow begins to fetch as many extents as a loan has room for.
func (r *Reader) startWindow(ctx context.Context, loan *budget.Loan, extents []serve.Extent, until core.Ms) *window {
	n, need := fit(extents, loan.Bytes())
	loan.Resize(need)
	loan.Optional()
	w := &window{extents: extents[:n], loan: loan, fetched: make(chan struct{})}
	go func() {
		defer close(w.fetched)
		began := time.Now()
		chunks, asked, err := r.chunks(ctx, w.extents, until)
		w.chunks, w.err, w.took = chunks, err, time.Since(began)
		_, w.objects = inFirstObjects(asked, len(asked))
	}()
	return w
}

// release gives the memory of a window back, once nothing is on its way into it.
func (w *window) release() {
	if w != nil {
		<-w.fetched
		w.chunks = nil
		w.loan.Return()
	}
}
