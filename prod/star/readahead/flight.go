package readahead

import (
	"bytes"
	"cmp"
	"context"
	"slices"
	"time"

	"nova/core"
	"nova/core/serve"
	"nova/prod/star/records"
)

// joinTimeout is for how long after its start others wait for a fetch. Then they send requests of
// their own, so one stalled connection does not stall every reader of a chunk.
const joinTimeout = 2 * time.Second

// flight is one fetch of chunks or of a footer. They are in the cache when it is done, unless it failed.
type flight struct {
	began time.Time
	done  chan struct{}
}

func (f *flight) await(ctx context.Context) {
	select {
	case <-f.done:
	case <-time.After(joinTimeout - time.Since(f.began)):
	case <-ctx.Done():
	}
}

func spanOf(x *serve.Extent) span {
	if x.Lost || len(x.At) == 0 {
		return span{} // Its fetch fails, so nothing is cached under this name.
	}
	return span{object: x.At[0].Key, off: x.Off, len: x.Len, crc: x.CRC}
}

// chunks returns the bytes of each extent: from the cache, by waiting for another reader who
// fetches them, or from a store. It also returns those that it asked a store for at once. An error is
// always that of the caller's own fetch, of the first chunk that is missing.
func (r *Reader) chunks(ctx context.Context, extents []serve.Extent, until core.Ms) (got [][]byte, asked []serve.Extent, err error) {
	got = make([][]byte, len(extents))
	asked, others, err := r.fetchMissing(ctx, extents, until, got, true)
	if len(others) == 0 {
		return got, asked, err
	}
	for i := 0; err != nil && i < len(extents); i++ { // What precedes the failure is still delivered.
		if got[i] == nil && slices.ContainsFunc(asked, func(x serve.Extent) bool { return x.First == extents[i].First }) {
			extents = extents[:i]
		}
	}
	for f := range others {
		f.await(ctx)
	}
	_, _, earlier := r.fetchMissing(ctx, extents, until, got, false)
	return got, asked, cmp.Or(earlier, err)
}

// fetchMissing fills the empty places of got, and returns the extents that it asked a store for. With
// join, it leaves out what others are fetching, and returns their flights.
func (r *Reader) fetchMissing(ctx context.Context, extents []serve.Extent, until core.Ms, got [][]byte, join bool) ([]serve.Extent, map[*flight]bool, error) {
	c, own, others := r.Cache, &flight{began: time.Now(), done: make(chan struct{})}, map[*flight]bool{}
	var missing []serve.Extent
	var places []int // of the missing in got
	c.mu.Lock()
	for i := range extents {
		if got[i] != nil {
			continue
		}
		at := flightOf(&extents[i])
		if chunk := c.findChunk(&extents[i], own.began); chunk != nil {
			got[i] = chunk
		} else if f := c.flights[at]; join && f != nil && f != own && own.began.Sub(f.began) < joinTimeout {
			others[f] = true
		} else {
			c.flights[at], missing, places = own, append(missing, extents[i]), append(places, i)
		}
	}
	c.mu.Unlock()
	if len(missing) == 0 {
		return nil, others, nil
	}

	fetched, err := r.fetchMerged(ctx, missing, until)
	c.mu.Lock()
	defer c.mu.Unlock()
	defer close(own.done)
	for k, i := range places {
		if at := flightOf(&extents[i]); c.flights[at] == own {
			delete(c.flights, at)
		}
		if k < len(fetched) {
			got[i] = fetched[k]
			c.add(&entry{span: spanOf(&extents[i]), chunk: got[i]}, own.began)
		}
	}
	return missing, others, err
}

// fetchMerged fetches neighbouring chunks with one request. Each chunk gets memory of its own, so
// that none keeps more alive than it is charged for. With an error, the chunks before it are returned.
func (r *Reader) fetchMerged(ctx context.Context, extents []serve.Extent, until core.Ms) ([][]byte, error) {
	pieces := mergeExtents(extents)
	requests := make([]serve.Extent, len(pieces))
	for i := range pieces {
		requests[i] = pieces[i].extent
	}
	fetched, err := r.Fetch(ctx, requests, until)
	chunks := make([][]byte, 0, len(extents))
	for i := 0; i < len(fetched) && fetched[i] != nil; i++ {
		if len(pieces[i].chunks) == 1 {
			chunks = append(chunks, fetched[i])
			continue
		}
		pieces[i].each(fetched[i], func(_ *serve.Extent, b []byte) { chunks = append(chunks, bytes.Clone(b)) })
		fetched[i] = nil
	}
	if reason := records.Reason(err); len(pieces) < len(extents) && (reason == serve.Damaged || reason == serve.Missing) {
		// One damaged chunk fails its neighbours, and each of them may be intact in another replica.
		return r.fetchSingly(ctx, chunks, extents, until)
	}
	return chunks, err
}

// fetchSingly adds the rest of the extents' chunks to those that have come, with a request each.
func (r *Reader) fetchSingly(ctx context.Context, chunks [][]byte, extents []serve.Extent, until core.Ms) ([][]byte, error) {
	for rest := range slices.Chunk(extents[len(chunks):], Width) {
		fetched, err := r.Fetch(ctx, rest, until)
		for i := 0; i < len(fetched) && fetched[i] != nil; i++ {
			chunks = append(chunks, fetched[i])
		}
		if err != nil {
			return chunks, err
		}
	}
	return chunks, nil
}
