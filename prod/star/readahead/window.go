package readahead

import (
	"context"
	"math"
	"slices"
	"time"

	"nova/core"
	"nova/core/serve"
	"nova/internal/sizes"
	"nova/prod/budget"
	"nova/prod/star/records"
)

const (
	// A window ends with the request that brings it to windowBytes, or after windowObjects objects. It
	// gives no record before it is whole, so it is small.
	windowBytes, windowObjects = 1 << 20, 16
	// readOverhead is what a window costs beside its chunks.
	readOverhead = 8 << 10
	// extentOverhead is what a chunk costs beside its bytes.
	extentOverhead = 512
	// requestOverhead is what a request costs while it is in flight or waits for a connection.
	requestOverhead = 16 << 10
	// A small read has at most so many chunks, and bytes in them.
	smallExtents, smallBytes = 16, 32 << 10
)

// window is some chunks of a plan, and their bytes once they have been fetched.
type window struct {
	extents []serve.Extent
	objects int // in which they lie
	take    func(*records.Record) error
	loan    *budget.Reservation

	fetched chan struct{} // closed when the following are set
	chunks  [][]byte
	err     error
	took    time.Duration
	asked   bool // a store was asked: the cache says nothing about its speed
}

// nextWindow returns the extents of the next window, if there is memory for all of them.
func nextWindow(extents []serve.Extent) []serve.Extent {
	var size, request int64
	objects := 0
	for i := range extents {
		x := &extents[i]
		if beginsObject(extents, i) {
			objects++
		}
		if i == 0 || !touch(&extents[i-1], x) || request+x.Len > mergeAtMost() {
			if request = 0; size >= sizes.Limit[int64](windowBytes, 1<<10) || objects > sizes.Limit(windowObjects, 2) {
				return extents[:i]
			}
		}
		size, request = size+x.Len, request+x.Len
	}
	return extents
}

func beginsObject(extents []serve.Extent, i int) bool {
	return i == 0 || !slices.Equal(extents[i-1].At, extents[i].At)
}

// fit says how many of the first extents a window of so many bytes holds, at least one, and how
// many bytes they need. That includes the largest block that a reader may have to decompress.
func fit(extents []serve.Extent, room int64) (n int, need int64) {
	need = readOverhead
	for block := int64(0); n < len(extents); n++ {
		x := &extents[n]
		cost := x.Len + extentOverhead
		if longest := min(x.PlainLen(), records.MaxBlock); x.Saved > 0 && longest > block {
			cost, block = cost+longest-block, longest
		}
		if beginsObject(extents, n) {
			cost += requestOverhead
		}
		if n > 0 && need+cost > room {
			break
		}
		need += cost
	}
	return n, need
}

// memoryOf is how much memory a window needs for its first extent, and for all.
func memoryOf(extents []serve.Extent) (least, most int64) {
	_, least = fit(extents, 0)
	_, most = fit(extents, math.MaxInt64)
	return least, most
}

// borrow waits for the memory of the next window.
func (r *Reader) borrow(ctx context.Context, extents []serve.Extent) (*budget.Reservation, error) {
	least, most := memoryOf(extents)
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
		size += extents[i].PlainLen()
	}
	return len(extents) <= sizes.Limit(smallExtents, 2) && size <= smallBytes
}

// startWindow begins to fetch as many extents as a loan has room for. It signals the end to done.
func (r *Reader) startWindow(ctx context.Context, loan *budget.Reservation, extents []serve.Extent, until core.Ms, done chan<- struct{}) *window {
	n, need := fit(extents, loan.Bytes())
	loan.Resize(need)
	loan.Optional()
	w := &window{extents: extents[:n], loan: loan, fetched: make(chan struct{})}
	for i := range n {
		if beginsObject(extents, i) {
			w.objects++
		}
	}
	go func() {
		began := time.Now()
		chunks, asked, err := r.chunks(ctx, w.extents, until)
		w.chunks, w.err, w.took, w.asked = chunks, err, time.Since(began), len(asked) > 0
		close(w.fetched)
		signal(done)
	}()
	return w
}

func signal(c chan<- struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

func (w *window) isFetched() bool {
	select {
	case <-w.fetched:
		return true
	default:
		return false
	}
}

// deliver gives the records in [*next, end) to the reader. What precedes a failure is delivered.
func (w *window) deliver(next *uint64, end uint64) error {
	for i := range w.extents {
		if w.err != nil && w.chunks[i] == nil {
			return w.err
		}
		if err := records.ReadChunk(&w.extents[i], w.chunks[i], next, end, w.take); err != nil {
			return err
		}
		w.chunks[i] = nil
	}
	return nil
}

// release gives the memory of a window back, once nothing is on its way into it.
func (w *window) release() {
	<-w.fetched
	w.chunks = nil
	w.loan.Return()
}
