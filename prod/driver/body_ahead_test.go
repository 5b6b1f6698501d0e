package driver

import (
	"fmt"
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"pgregory.net/rapid"

	"nova/core"
)

// The slots exceed the cache, and their streams are rewritten one after the other.
func TestEachByteIsFetchedOnce(t *testing.T) {
	const large, slots, cache = 4 << 10, 96, 288 << 10
	for _, c := range []struct {
		name        string
		chunkBytes  []int
		cache       int64
		pause       time.Duration
		least, most time.Duration // for all streams
	}{
		{"large chunks are read ahead", []int{large, large}, cache, 0, 0, 2 * slots / runsAhead * roundTrip},
		{"without room they are read in turn", []int{large, large}, large, 0, 2 * slots * roundTrip, 2 * slots * roundTrip},
		{"they yield to appends", []int{large}, cache, time.Second, slots / 8 * time.Second / 2, (slots/8 + 1) * time.Second},
		{"small chunks share a fetch", []int{large - 1, large - 1}, cache, 0, 0, slots * roundTrip},
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				store := &distantStore{fakeStore: newFakeStore()}
				f := newFixture(t, func(o *Options) {
					o.Dials.SizeTrigger, o.Stores["a"] = 32*large, store
					o.Cache, o.Pause = NewCache(c.cache), func() time.Duration { return c.pause }
					o.Cache.StageIn(NewStagingIn(newMemoryFile(1<<20), 1<<20, func(err error) { t.Error(err) }))
				})
				bodies := store.addSlots(0, slots, c.chunkBytes...)
				total := slots * int64(len(store.objects[slotObj(0).Key]))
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

// A body that is short, or has very many short ranges, is stored if each read is in time, however long all of them take.
func TestDrawnRewritesFromASlowStore(t *testing.T) {
	const chunk, veryMany = 1 << 10, 300
	rapid.Check(t, func(t *rapid.T) {
		rapid.SyncTest(t, func(t *rapid.T) {
			store, ranges := newFakeStore(), oneOf(t, "ranges", 40, 3, veryMany)
			slow := &slowStore{store, oneOf(t, "a read takes", bodyStall*9/10, bodyStall/10, roundTrip)}
			o := Options{
				Dials: core.SpecDials(), Meta: &fakeMeta{}, Stores: map[core.Store]ObjectStore{"a": slow}, Log: slog.New(slog.DiscardHandler),
				Cache: NewCache(oneOf[int64](t, "cache", 1<<20, chunk)), Buffer: oneOf[int64](t, "buffer", 40, veryMany) * chunk,
			}
			o.Dials.SizeTrigger = 32 * chunk // Each chunk is read directly.
			d, err := New(o)
			if err != nil {
				t.Fatal(err)
			}
			defer d.Close()
			r := publish(d, "data/1", store.addSlots(0, ranges, chunk)[0])
			if stored := len(store.objects["data/1"]); r.Outcome != core.OK || stored != ranges*chunk {
				t.Errorf("slow reads must not fail a rewrite: it ends with %s %s, and stores %d bytes", r.Outcome, r.Val, stored)
			}
		})
	})
}
