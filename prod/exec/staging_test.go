package exec

import (
	"bytes"
	"os"
	"testing"

	"pgregory.net/rapid"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/core/plan"
)

func slotObj(i int) core.Obj { return core.Obj{Key: keys.Slot("s", 1, uint64(i))} }

// The file returns a slot's own bytes or none, keeps the newest, and stays within its size.
func TestStagingIsARing(t *testing.T) {
	const size = 10*pageBytes + 100
	dir := t.TempDir()
	rapid.Check(t, func(t *rapid.T) {
		s, err := NewStaging(dir, size, func(err error) { t.Error(err) })
		if err != nil {
			t.Fatal(err)
		}
		defer s.Close()
		var slots [][]byte
		for i, n := range rapid.SliceOfN(rapid.IntRange(1, 3*pageBytes), 1, 40).Draw(t, "lengths") {
			slots = append(slots, bytes.Repeat([]byte{byte(i)}, n))
			s.add(slotObj(i), slots[i])
			for k, want := range slots {
				if got, ok := s.read(slotObj(k), 0, int64(len(want))); ok && !bytes.Equal(got, want) || !ok && k >= i-1 {
					t.Fatalf("after slot %d, slot %d is held: %v, with %d bytes", i, k, ok, len(got))
				}
			}
		}
		info, err := s.file.(*os.File).Stat()
		if files, _ := os.ReadDir(dir); err != nil || info.Size() > size || len(files) > 0 {
			t.Fatalf("the file: %v, %v; in the directory: %v", info, err, files)
		}
	})
}

// Slots of small chunks, short or long, outlast the cache's memory in the file.
func TestEvictedSlotsAreStaged(t *testing.T) {
	const room, slots = 8 * largeBytes, 80
	for _, chunkBytes := range []int64{largeBytes / 8, largeBytes - 1} {
		failures := 0
		staging, err := NewStaging(t.TempDir(), 100*largeBytes, func(error) { failures++ })
		if err != nil {
			t.Fatal(err)
		}
		c := NewCache(room)
		c.StageIn(staging)
		tail, _ := format.EncodeTail(format.SlotObject, chunkBytes, []format.Chunk{{Stream: 1, Count: 1, Len: chunkBytes}})
		load := func(i int) {
			slot := append(bytes.Repeat([]byte{byte(i)}, int(chunkBytes)), tail...)
			c.loadObject(t.Context(), slotObj(i), func(f func()) { go f() }, func(reserve func(int64) bool) ([]byte, bool) { return slot, reserve(int64(len(slot))) })
		}
		for i := range slots {
			load(i)
		}
		for i := range slots {
			if got, _ := c.lookUpRange(slotObj(i), chunkBytes-1, 1); !bytes.Equal(got, []byte{byte(i)}) || c.Used() > room {
				t.Fatalf("slot %d with a chunk of %d bytes: %v, and %d bytes in memory", i, chunkBytes, got, c.Used())
			}
		}
		if c.forget(slotObj(0)); staging.holds(slotObj(0)) {
			t.Error("a slot that was deleted or found damaged is still staged")
		}
		staging.Close()
		load(slots)
		if _, ok := c.lookUpRange(slotObj(1), 0, 1); ok || failures == 0 {
			t.Errorf("a file that fails has given a slot: %v, and %d failures were told", ok, failures)
		}
	}
}

func TestStagingHoldsAsManySmallSlotsAsARewritePlans(t *testing.T) {
	const slots, slotBytes = 100 * pageSlots, 300
	s, err := NewStaging(t.TempDir(), slots*(slotBytes+plan.StagedOverhead), func(err error) { t.Error(err) })
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	for i := range slots {
		s.add(slotObj(i*1237%slots), make([]byte, slotBytes)) // Each stream has slots all over the chain.
	}
	for i := range slots {
		if !s.holds(slotObj(i)) {
			t.Fatalf("slot %d would be fetched again", i)
		}
	}
	for i := range slots {
		s.add(slotObj(slots+i*pageSlots), make([]byte, slotBytes))
	}
	if most := s.size / pageBytes * 5 / 4; int64(len(s.pages)) > most {
		t.Errorf("the index of scattered slots has %d pages, want at most %d", len(s.pages), most)
	}
}

// A slot may reach the file after a reader has missed it, and before that reader's fetch begins.
func TestAStagedSlotIsFetchedAgainOnlyIfTheFileFails(t *testing.T) {
	staging, err := NewStaging(t.TempDir(), 1<<20, func(err error) { t.Error(err) })
	if err != nil {
		t.Fatal(err)
	}
	c, slot := NewCache(1<<20), []byte("slot")
	c.StageIn(staging)
	staging.add(slotObj(0), slot)
	fetches := func() bool {
		_, ok := c.loadObject(t.Context(), slotObj(0), func(f func()) { go f() }, func(reserve func(int64) bool) ([]byte, bool) { return slot, reserve(4) })
		return ok
	}
	if fetches() {
		t.Fatal("a slot is fetched that the file has")
	}
	staging.Close()
	if _, ok := c.lookUpRange(slotObj(0), 0, 1); ok || !fetches() {
		t.Error("a slot that the file has lost is not fetched")
	}
}
