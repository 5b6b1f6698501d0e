package readahead

import (
	"bytes"
	"context"
	"io"
	"strings"
	"time"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/core/serve"
	"nova/internal/sizes"
)

// A slot of small appends holds chunks of many streams, whose readers often come together. So the
// fetch of a small chunk brings the whole block of the slot in which the chunk begins, and other
// readers take their chunks from that. A block has no checksum: each chunk is checked when it is taken.
func blockSize() int64 { return sizes.Limit[int64](32<<10, 2<<10) }

// smallChunk is the longest chunk that is read by blocks. Blocks overlap by as much, so that
// one of them holds the whole chunk.
func smallChunk() int64 { return sizes.Limit[int64](8<<10, 512) }

// blockOf names the block that has some bytes of an object, if they are read by blocks.
func blockOf(object string, off, n int64) (_ span, ok bool) {
	return span{object: object, off: off - off%blockSize(), block: true}, n > 0 && n <= smallChunk() && strings.HasPrefix(object, keys.SlotsPrefix)
}

// flightOf names what the fetch of an extent brings.
func flightOf(x *serve.Extent) span {
	at := spanOf(x)
	if block, ok := blockOf(at.object, at.off, at.len); ok {
		return block
	}
	return at
}

// findChunk returns a cached chunk, or nil. A block in which the chunk is damaged is dropped, so
// that the stores are asked. c.mu is held.
func (c *Cache) findChunk(x *serve.Extent, now time.Time) []byte {
	if e := c.find(spanOf(x), now); e != nil {
		return e.chunk
	}
	block := c.find(flightOf(x), now)
	if block == nil {
		return nil
	}
	chunk := within(block.chunk, x.Off-block.span.off, x.Len)
	if int64(len(chunk)) != x.Len || format.CRC(chunk) != x.CRC {
		delete(c.entries, block.span)
		return nil
	}
	return bytes.Clone(chunk) // A reader must not keep more alive than it is charged for.
}

// within returns as much of a range as b has.
func within(b []byte, off, n int64) []byte {
	return b[min(off, int64(len(b))):min(off+n, int64(len(b)))]
}

// Open widens the read of a small chunk to its block, and keeps that. It always asks the store.
func (s cachedStore) Open(ctx context.Context, key string, off, n int64) (io.ReadCloser, core.Reply, error) {
	at, ok := blockOf(key, off, n)
	if !ok {
		return s.ObjectStore.Open(ctx, key, off, n)
	}
	began := time.Now()
	body, reply, err := s.ObjectStore.Open(ctx, key, at.off, blockSize()+smallChunk())
	if reply.Outcome != core.OK {
		return body, reply, err
	}
	defer func() { _ = body.Close() }() // It was only read.
	block := make([]byte, min(max(reply.Size-at.off, 0), blockSize()+smallChunk()))
	if _, err := io.ReadFull(body, block); err != nil {
		return nil, core.Reply{Outcome: core.Unknown}, err
	}
	s.cache.mu.Lock()
	defer s.cache.mu.Unlock()
	delete(s.cache.entries, at) // That of another replica may be damaged.
	s.cache.add(&entry{span: at, chunk: block}, began)
	return io.NopCloser(bytes.NewReader(within(block, off-at.off, n))), reply, nil
}
