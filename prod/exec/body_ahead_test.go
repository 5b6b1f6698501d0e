package exec

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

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
					o.Cache.StageIn(NewStagingIn(make(memoryFile, 1<<20), 1<<20, func(err error) { t.Error(err) }))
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
