package exec

import (
	"fmt"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"nova/core"
	"nova/core/format"
)

// Slots of ten times the cache pass through it. Their small chunks and footers stay.
func TestLargeSlotsLeaveTheirSmallChunks(t *testing.T) {
	const room, slots = 8 * largeBytes, 80
	c := NewCache(room)
	tail, footer := format.EncodeTail(format.SlotObject, largeBytes+3, []format.Chunk{{Stream: 1, Count: 1, Len: largeBytes}, {Stream: 2, Count: 1, Off: largeBytes, Len: 3}})
	name := func(i int) core.Obj { return core.Obj{Key: fmt.Sprintf("%03d", i)} }
	for i := range slots {
		slot := append(make([]byte, largeBytes), name(i).Key+tail...)
		c.loadObject(t.Context(), name(i), func(f func()) { go f() }, func(reserve func(int64) bool) ([]byte, bool) { return slot, reserve(int64(len(slot))) })
	}
	if _, ok := c.lookUpRange(name(0), 0, largeBytes); ok || c.Used() > room {
		t.Errorf("%d bytes are held, the first large chunk: %v", c.Used(), ok)
	}
	for i := range slots {
		chunk, _ := c.lookUpRange(name(i), largeBytes, 3)
		got, _ := c.lookUpRange(name(i), footer.Off, footer.Len)
		if string(chunk) != name(i).Key || string(got) != tail[:footer.Len] {
			t.Errorf("slot %d: chunk %q, %d bytes of its footer", i, chunk, len(got))
		}
		c.forget(name(i))
	}
	if c.Used() != 0 || c.largeBytes != 0 {
		t.Errorf("an empty cache counts %d bytes, %d of large objects", c.Used(), c.largeBytes)
	}
}

// The slots that are fetched at once may be larger than the cache.
func TestAFetchWaitsForTheRoomOfOthers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const room, size = 100_000, 20_000
		c := NewCache(room)
		fetch := func(reserve func(int64) bool) ([]byte, bool) {
			ok := reserve(size)
			if c.Used() > room {
				t.Errorf("%d bytes are held", c.Used())
			}
			time.Sleep(time.Second)
			return make([]byte, size), ok
		}
		var all sync.WaitGroup
		for i := range 32 {
			all.Go(func() {
				if _, ok := c.loadObject(t.Context(), slotObj(i), func(f func()) { go f() }, fetch); !ok {
					t.Errorf("slot %d was requested for nothing", i)
				}
			})
		}
		all.Wait()
	})
}
