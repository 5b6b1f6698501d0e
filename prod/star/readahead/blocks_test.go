package readahead

import (
	"bytes"
	"context"
	"io"
	"math/rand/v2"
	"testing"
	"time"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/core/serve"
	"nova/prod/driver"
)

// oneSlot is a store whose every object has the same bytes.
type oneSlot struct {
	driver.ObjectStore
	bytes []byte
}

func (s oneSlot) Open(_ context.Context, _ string, off, n int64) (io.ReadCloser, core.Reply, error) {
	return io.NopCloser(bytes.NewReader(within(s.bytes, off, n))), core.Reply{Size: int64(len(s.bytes))}, nil
}

func TestABlockServesOnlyIntactChunks(t *testing.T) {
	key, intact := keys.Slot("a", 1, 1), make([]byte, 3*blockSize())
	_, _ = rand.NewChaCha8([32]byte{}).Read(intact) // It never fails.
	damaged := bytes.Clone(intact)
	damaged[blockSize()+5000]++
	c := NewCache(1<<20, time.Hour)
	fetch := func(slot []byte) {
		body, _, err := cachedStore{oneSlot{bytes: slot}, c}.Open(t.Context(), key, blockSize()+10, 100)
		if got, _ := io.ReadAll(body); err != nil || !bytes.Equal(got, intact[blockSize()+10:][:100]) {
			t.Fatalf("the fetch has %d bytes, %v", len(got), err)
		}
	}
	expect := func(what string, off int64, cached bool) {
		want := intact[off:][:100]
		got := c.findChunk(&serve.Extent{At: []core.Obj{{Key: key}}, Off: off, Len: 100, CRC: format.CRC(want)}, time.Now())
		if cached && !bytes.Equal(got, want) || !cached && got != nil {
			t.Errorf("%s: %d bytes", what, len(got))
		}
	}
	fetch(damaged)
	expect("a chunk across the block's end", 2*blockSize()-1, true)
	expect("a chunk of the next block", 2*blockSize(), false)
	expect("the damaged chunk", blockSize()+4950, false)
	expect("its neighbour afterwards", blockSize(), false)
	fetch(damaged)
	fetch(intact)
	expect("the same from another replica", blockSize()+4950, true)
	fetch(intact[:blockSize()+200])
	expect("a chunk that is cut off", blockSize()+150, false)
}

func TestBlocksLeaveChunksHalfOfTheCache(t *testing.T) {
	c, chunk := NewCache(1<<20, time.Hour), span{object: "data", len: 500 << 10}
	c.add(&entry{span: chunk}, time.Now())
	for i := range int64(100) {
		c.add(&entry{span: span{off: i, block: true}, chunk: make([]byte, blockSize())}, time.Now())
	}
	if c.find(chunk, time.Now()) == nil || c.used > c.size || len(c.entries) != 1+16 {
		t.Errorf("the cache has %d entries in %d bytes", len(c.entries), c.used)
	}
}
