package exec

import (
	"context"
	"fmt"
	"io"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
)

const roundTrip = 30 * time.Millisecond

// distantStore delays reads, and counts their bytes.
type distantStore struct {
	*fakeStore
	fetched atomic.Int64
}

func (s *distantStore) Open(ctx context.Context, key string, off, n int64) (io.ReadCloser, core.Reply, error) {
	time.Sleep(roundTrip)
	r, reply, err := s.fakeStore.Open(ctx, key, off, n)
	if n < 0 {
		n = reply.Size
	}
	s.fetched.Add(n)
	return r, reply, err
}

// addSlots stores slots with a chunk of each stream, and returns each stream's pieces and the bytes of all slots.
func (s *distantStore) addSlots(slots int, chunkBytes []int) (bodies [][]core.Piece, total int64) {
	bodies = make([][]core.Piece, len(chunkBytes))
	for slot := range uint64(slots) {
		o, text := core.Obj{Store: "a", Key: keys.Slot("s", 1, slot)}, ""
		var chunks []format.Chunk
		for i, n := range chunkBytes {
			text += random(n)
			p := piece(o, text, len(text)-n, n)
			bodies[i], chunks = append(bodies[i], p), append(chunks, format.Chunk{Stream: uint64(i + 1), Count: 1, Off: p.Off, Len: p.Len})
		}
		tail, _ := format.EncodeTail(format.SlotObject, int64(len(text)), chunks)
		s.objects[o.Key] = []byte(text + tail)
		total += int64(len(text + tail))
	}
	return bodies, total
}

// The slots exceed the cache, and their streams are rewritten one after the other.
func TestEachByteIsFetchedOnce(t *testing.T) {
	const large, slots, cache = 4 << 10, 72, 160 << 10
	for _, c := range []struct {
		name        string
		chunkBytes  []int
		cache       int64
		pause       time.Duration
		least, most time.Duration // for all streams
	}{
		{"large chunks are read ahead", []int{large, large}, cache, 0, 0, 2 * slots / runsAhead * roundTrip},
		{"without room they are read in turn", []int{large, large}, large, 0, 2 * slots * roundTrip, 2 * slots * roundTrip},
		{"they yield to appends", []int{large}, cache, time.Second, slots / runsAhead * time.Second / 2, 10 * time.Second},
		{"small chunks share a fetch", []int{large - 1, large - 1}, cache, 0, 0, slots * roundTrip},
		{"a staged slot has its large chunks too", []int{large - 1, large}, cache, 0, 0, slots * roundTrip},
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				store := &distantStore{fakeStore: newFakeStore()}
				f := newFixture(t, func(o *Options) {
					o.Dials.SizeTrigger, o.Dials.ManySlots, o.Stores["a"] = 32*large, 0, store
					o.Cache, o.Pause = NewCache(c.cache), func() time.Duration { return c.pause }
					o.Cache.StageIn(NewStagingIn(make(memoryFile, 1<<20), 1<<20, func(err error) { t.Error(err) }))
				})
				bodies, total := store.addSlots(slots, c.chunkBytes)
				began := time.Now()
				for i, body := range bodies {
					f.do(t, core.Create(core.Obj{Store: "a", Key: fmt.Sprint("data/", i)}, body, soonEnough()), core.OK)
				}
				if took := time.Since(began); store.fetched.Load() > total || took < c.least || took > c.most {
					t.Errorf("%d bytes of %d are fetched in %v, want %v to %v", store.fetched.Load(), total, took, c.least, c.most)
				}
			})
		})
	}
}
