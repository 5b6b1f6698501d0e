package driver

import (
	"context"
	"sync/atomic"
	"testing"
	"time"

	"pgregory.net/rapid"

	"nova/core"
)

// withholding lets no reply through.
type withholding struct{ passThrough }

func (withholding) Passes(*core.Op, *core.Reply) bool { return false }

func (withholding) Perform(context.Context, core.Op, func(core.Op) core.Reply) core.Reply {
	return unknown
}

// A machine reads chunks from files, and footers through a cache that earlier machines have filled. The short
// ways save requests and lose no time, and nothing gets past the interceptor or comes from a retired store.
func TestDrawnReadsThatNeedNotWait(t *testing.T) {
	template := newFakeStore()
	pieces := append(template.addSlots(0, 3, 100)[0], template.addSlots(3, 6, 100, smallSlot)[0]...)
	rapid.Check(t, func(t *rapid.T) {
		rapid.SyncTest(t, func(t *rapid.T) {
			var requests, measured atomic.Int64
			latency, width := oneOf(t, "latency", 0, 2*time.Millisecond), oneOf(t, "width", 16, 1, 100)
			files, store := newFakeStore(), newFakeStore()
			files.objects, store.objects = template.objects, template.objects
			files.before = func(core.Op) (core.Outcome, error) { time.Sleep(latency); return core.OK, nil }
			store.before = func(op core.Op) (core.Outcome, error) { requests.Add(1); return files.before(op) }
			o := Options{
				Meta: &fakeMeta{}, Stores: map[core.Store]ObjectStore{"a": store}, Files: map[core.Store]ObjectStore{"a": files},
				Widths: Widths{Fetches: width}, OnAnswer: func(core.Effect, core.Reply, time.Duration) { measured.Add(1) },
			}
			lanes, readsFooters := make([][]core.Op, oneOf(t, "reads", 32, 1, 100)), oneOf(t, "footers", false, true)
			if readsFooters {
				o.Cache = NewCache(1 << 20)
			}
			for i := range lanes {
				p := pieces[i%len(pieces)]
				lanes[i] = []core.Op{core.Fetch(p.From, p.Off, p.Len, p.CRC, i)}
				if readsFooters {
					lanes[i][0] = core.ReadRange(p.From, p.FooterOff, p.FooterLen)
				}
			}
			for range 2 {
				sinks, way := &fakeSinks{by: map[int][]byte{}}, oneOf(t, "replies are", "passed", "withheld", "retired", "not intercepted")
				o.Sinks, o.Retired = sinks, func(core.Store) bool { return way == "retired" }
				o.Interceptor = map[string]Interceptor{"passed": passThrough{}, "withheld": withholding{}}[way]
				for i, calls := range runLanes(t, o, width, lanes) {
					op, want := lanes[i][0], ""
					if way != "withheld" && way != "retired" {
						want = string(template.objects[op.Key][op.Off:][:op.Len])
					}
					got := calls[0]
					isRight := got.Outcome != core.OK && sinks.by[i] == nil
					if want != "" {
						isRight = got.Outcome == core.OK && got.Val+string(sinks.by[i]) == want
					}
					if !isRight || got.answered > time.Duration(2+i/width)*latency {
						t.Fatalf("read %d is wrong or late: %+v, with %d bytes in its sink", i, got, len(sinks.by[i]))
					}
				}
			}
			if n := requests.Load(); (readsFooters && n > int64(len(pieces))) || (!readsFooters && latency == 0 && n > 0) {
				t.Errorf("%d requests go the long way", n)
			}
			if measured.Load() != int64(2*len(lanes)) {
				t.Errorf("%d of %d reads are measured", measured.Load(), 2*len(lanes))
			}
		})
	})
}
