package driver

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"pgregory.net/rapid"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/internal/testkit/tier"
)

const roundTrip = 30 * time.Millisecond

// distantStore counts reads and their bytes. An answer begins after a round trip, and then takes time to arrive.
type distantStore struct {
	*fakeStore
	perByte       time.Duration
	gets, fetched atomic.Int64
}

func (s *distantStore) Open(ctx context.Context, key string, off, n int64) (io.ReadCloser, core.Reply, error) {
	s.count(n)
	r, reply, err := s.fakeStore.Open(ctx, key, off, n)
	return &slowReader{r, ctx, s.perByte * time.Duration(n)}, reply, err
}

func (s *distantStore) Do(ctx context.Context, op core.Op, body *Body) (core.Reply, error) {
	if op.Kind == core.KReadRange {
		s.count(op.Len)
	}
	return s.fakeStore.Do(ctx, op, body)
}

func (s *distantStore) count(bytes int64) {
	time.Sleep(roundTrip)
	s.gets.Add(1)
	s.fetched.Add(bytes)
}

// addSlots stores the slots [first, end), which are alike, and returns the pieces of each of their chunks.
func (f *fakeStore) addSlots(first, end int, chunkBytes ...int) (bodies [][]core.Piece) {
	var text []byte
	var chunks []format.Chunk
	for i, n := range chunkBytes {
		b := []byte(random(n))
		chunks = append(chunks, format.Chunk{Stream: uint64(i + 1), Count: 1, Off: int64(len(text)), Len: int64(n), CRC: checksum(b)})
		text = append(text, b...)
	}
	tail, w := format.EncodeTail(format.SlotObject, int64(len(text)), chunks)
	text, bodies = append(text, tail...), make([][]core.Piece, len(chunks))
	for slot := first; slot < end; slot++ {
		o := slotObj(slot)
		f.objects[o.Key] = text
		for i, c := range chunks {
			bodies[i] = append(bodies[i], core.Piece{Kind: core.Range, From: o, Off: c.Off, Len: c.Len, CRC: c.CRC, FooterOff: w.Off, FooterLen: w.Len})
		}
	}
	return bodies
}

func slotObj(i int) core.Obj { return core.Obj{Store: "a", Key: keys.Slot("s", 1, uint64(i))} }

// backlog is slots of one chain, which a driver with the sizes of nova serve rewrites.
type backlog struct {
	scale             int  // divides those sizes, the speed of a connection, and the size of a full slot
	slots, beforeBulk int  // so many of the first have no large chunk
	quiet, quietBytes int  // streams, and the length of their chunks
	oneIn             int  // a quiet stream is rewritten from this part of the slots
	oldLayout         bool // the small chunks come first
	noStaging         bool
	skipsBulk         bool // the bulk stream is not rewritten
	members           int
	perSecond         float64 // the byte budget; 0: it only counts
	patient           bool    // as that of an auditor is
	pause             time.Duration
	firstReplica      string // "absent" or "hung"; "": there is only one
}

// cost is GETs and their bytes.
type cost struct{ gets, bytes int64 }

func (l backlog) smallRange() int64 {
	return int64(l.quiet*l.quietBytes) + format.FooterSize(l.quiet+1)
}

func (l backlog) exceedsCache() bool {
	return l.noStaging && int64(l.slots)*l.smallRange() > int64(48<<20/l.scale)
}

// store writes the slots. It returns the bodies to upload, and what they may cost.
func (l backlog) store(in *fakeStore) (bodies [][]core.Piece, most cost) {
	small, large := slices.Repeat([]int{l.quietBytes}, l.quiet), 4<<20/l.scale
	largeAt := l.quiet
	if !l.oldLayout {
		largeAt = 0
	}
	bodies = in.addSlots(0, l.beforeBulk, small...)
	mixed := in.addSlots(l.beforeBulk, l.slots, slices.Insert(small, largeAt, large)...)
	bulk, draw := mixed[largeAt], rand.New(rand.NewPCG(1, 1))
	smallRange := l.smallRange()
	most = cost{int64(l.slots), int64(l.slots) * smallRange}
	if len(bulk) > 0 { // Each slot needs its footer first, but for those that are fetched whole.
		most = cost{2 * most.gets, most.bytes + int64(8*large)}
	}
	for i, later := range slices.Delete(mixed, largeAt, largeAt+1) {
		bodies[i] = slices.DeleteFunc(append(bodies[i], later...), func(core.Piece) bool { return draw.IntN(l.oneIn) > 0 })
		n := int64(len(bodies[i]))
		if l.exceedsCache() { // An auditor's horizon avoids this. It must still end.
			most = cost{most.gets + 3*n, most.bytes + 2*n*smallRange}
		} else if l.oldLayout && len(bulk) > 0 {
			most.gets += n
		}
	}
	if !l.skipsBulk {
		bodies = slices.AppendSeq(bodies, slices.Chunk(bulk, 4))
		most = cost{most.gets + int64(len(bulk)), most.bytes + int64(len(bulk)*large)}
	}
	return bodies, most
}

// rewrite uploads all bodies, and judges the cost. It runs in a bubble.
func (l backlog) rewrite(t rapid.TB) {
	store := &distantStore{fakeStore: newFakeStore(), perByte: 20 * time.Duration(l.scale)}
	bodies, most := l.store(store.fakeStore)
	store.before = func(core.Op) (core.Outcome, error) { // It ends a rewrite that would go on for ever.
		if store.gets.Load() > 2*most.gets {
			return core.Absent, nil
		}
		return core.OK, nil
	}
	budget, charged := newCountedBudget()
	if l.perSecond > 0 {
		budget = NewBudget(l.perSecond, int(l.perSecond))
	}
	var pauses atomic.Int64
	o := Options{
		Dials: core.SpecDials(), Meta: &fakeMeta{}, Stores: map[core.Store]ObjectStore{"a": store}, Log: slog.New(slog.DiscardHandler),
		Cache: NewCache(int64(128 << 20 / l.scale)), Buffer: int64(8 << 20 / l.scale), Bytes: budget,
		Pause: func() time.Duration { pauses.Add(1); return l.pause },
	}
	o.Dials.SizeTrigger /= int64(l.scale)
	if l.patient {
		o.BeginsOutput = func(core.Path, string) bool { return true }
	}
	var longest int64
	for _, body := range bodies {
		longest = max(longest, core.BodySize(body))
		for i := 0; l.firstReplica != "" && i < len(body); i++ {
			body[i].Also, body[i].From.Store = []core.Obj{body[i].From}, "b"
		}
	}
	o.Stores["b"] = newFakeStore()
	if l.firstReplica == "hung" {
		o.Stores["b"] = hungStore{}
	}
	if !l.noStaging {
		const size = 32 << 20
		o.Cache.StageIn(NewStagingIn(newMemoryFile(size), size, func(err error) { t.Error(err) }))
	}
	d, err := New(o)
	if err != nil {
		t.Fatal(err)
	}
	defer d.Close()
	var all sync.WaitGroup
	members, began := make(gate, l.members), time.Now()
	grace := time.Duration(o.Dials.OrphanGrace) * time.Millisecond
	requireWithinBudget := func() { // One body or slot may be a debt, and so may footers.
		debt := longest + int64(4<<20/l.scale) + l.smallRange() + int64(l.slots)*format.FooterSize(l.quiet+1)
		if n := store.fetched.Load(); l.perSecond > 0 && !l.exceedsCache() && float64(n-debt) > l.perSecond*(2+time.Since(began).Seconds()) {
			t.Errorf("%d bytes exceed the budget of %v without need", n, time.Since(began))
		}
	}
	defer time.AfterFunc(grace/2-time.Second, requireWithinBudget).Stop()
	for i, body := range bodies {
		members <- struct{}{}
		all.Go(func() {
			defer members.leave()
			if err := d.Run(d.ctx, newFan(1, func(int) core.Op { return core.Get("watermark") })); err != nil {
				t.Error(err)
			}
			requireWithinBudget()
			announced := time.Now()
			r := publish(d, fmt.Sprint("data/", i), body)
			if took := time.Since(announced); r.Outcome != core.OK || (l.patient && took > grace*2/3) {
				t.Errorf("upload %d ends with %s %s after %v", i, r.Outcome, r.Val, took)
			}
		})
	}
	all.Wait()
	got := cost{store.gets.Load(), store.fetched.Load()}
	t.Logf("%+v costs %+v in %v", l, got, time.Since(began))
	if got.gets > most.gets || got.bytes > most.bytes {
		t.Errorf("the cost is %+v, want at most %+v", got, most)
	}
	inTurn := time.Duration(got.gets)*(roundTrip+l.pause) + time.Duration(got.bytes)*store.perByte
	allowed := time.Second + 2*l.pause + inTurn/5
	if l.perSecond > 0 {
		allowed += time.Duration(1.2*float64(got.bytes)/l.perSecond) * time.Second
	}
	if l.firstReplica == "hung" {
		allowed += 2 * d.serviceTime()
	}
	if took := time.Since(began); took > allowed {
		t.Errorf("reads that need %v one after the other take %v, want at most %v", inTurn, took, allowed)
	}
	if n := pauses.Load(); n < got.gets/8-int64(len(bodies)) {
		t.Errorf("%d reads yield to appends only %d times", got.gets, n)
	}
	if window := d.stores["a"].uplink.window; window < firstWindow {
		t.Errorf("slow reads have narrowed a fast uplink to %d bytes", window)
	}
	if used := o.Cache.Used(); !l.noStaging && used > o.Cache.maxBytes/2 {
		t.Errorf("%d bytes are in memory, although there is a staging file", used)
	}
	if l.perSecond == 0 {
		if n := charged(); n < got.bytes || (n > got.bytes*11/10 && l.firstReplica == "") {
			t.Errorf("%d bytes are fetched, and %d charged", got.bytes, n)
		}
	} else if err := budget.Wait(d.ctx, 1); err != nil || float64(got.bytes) > l.perSecond*(2+time.Since(began).Seconds()) {
		t.Errorf("%d bytes exceed the budget of %v: %v", got.bytes, time.Since(began), err)
	}
}

// publish sends a body as a machine does: again, if its write lease has ended before it was sent.
func publish(d *Driver, key string, body []core.Piece) (r core.Reply) {
	for range 1000 {
		op := core.Create(core.Obj{Store: "a", Key: key}, body, d.options.Dials.NotAfter(wallClock()))
		r = d.Do(d.ctx, op)
		if r.Outcome != core.Refused || r.Val != "" || wallClock() < op.Until {
			break
		}
	}
	return r
}

// Whatever shares a slot, each byte is fetched and charged once, and no upload fails.
//
// Spec R11, R13.
func TestDrawnBacklogs(t *testing.T) {
	tier.Computing(t)
	rapid.Check(t, func(t *rapid.T) {
		pick := func(what string, values ...int) int { return rapid.SampledFrom(values).Draw(t, what) }
		l := backlog{
			scale: 128, slots: 420, beforeBulk: pick("slots before the bulk", 0, 100, 420),
			quiet: pick("quiet streams", 1, 4, 20), quietBytes: pick("their bytes", 10, 800), oneIn: pick("one in", 10, 1),
			oldLayout: rapid.Bool().Draw(t, "old layout"), noStaging: rapid.Bool().Draw(t, "no staging file"),
			members: pick("members", 8, 64), perSecond: float64(pick("bytes a second", 0, 8<<10, 500)),
			skipsBulk: rapid.Bool().Draw(t, "skips the bulk"),
		}
		l.patient = l.perSecond > 0 && rapid.Bool().Draw(t, "patient")
		switch trouble := oneOf(t, "trouble", "", "outlasts the orphan grace", "hung", "yields", "", "absent", ""); trouble {
		case "outlasts the orphan grace":
			l.perSecond, l.patient, l.noStaging, l.skipsBulk, l.members = float64(l.smallRange()/20), true, false, true, 2
		case "hung": // Only the cache turns from such a replica. After a direct read, the machine does.
			l.perSecond, l.patient, l.noStaging, l.firstReplica, l.beforeBulk = 0, false, false, trouble, l.slots
			l.members = 64 // An upload that began later would try it again, and the others would wait for that room in the cache.
		case "absent":
			l.perSecond, l.patient, l.noStaging, l.firstReplica = 0, false, false, trouble
		case "yields":
			l.perSecond, l.patient, l.noStaging, l.pause = 0, false, false, 2*time.Second
		}
		rapid.SyncTest(t, func(t *rapid.T) { l.rewrite(t) })
	})
}

func TestAnUploadKeepsItsTurnAmongFetches(t *testing.T) {
	tier.Long(t)
	l := backlog{scale: 128, slots: 420, quiet: 20, quietBytes: 800, oneIn: 1, noStaging: true, skipsBulk: true, members: 8, perSecond: 500}
	synctest.Test(t, func(t *testing.T) { l.rewrite(t) })
}

func TestBacklogsOfFullSize(t *testing.T) {
	tier.Long(t)
	for name, l := range map[string]backlog{
		"many quiet streams":          {slots: 400, quiet: 128, quietBytes: 100, oneIn: 10},
		"quiet streams in every slot": {slots: 1000, quiet: 8, quietBytes: 100, oneIn: 1},
		"a low budget":                {slots: 40, quiet: 1, quietBytes: 100, oneIn: 1, perSecond: 100_000},
		"the longest output from the old layout, yielding to appends": {
			slots: 1 << 14, quiet: 1, quietBytes: 1100, oneIn: 1, oldLayout: true, pause: time.Second / 4,
		},
	} {
		l.scale, l.members, l.skipsBulk = 1, 8, true
		t.Run(name, func(t *testing.T) { synctest.Test(t, func(t *testing.T) { l.rewrite(t) }) })
	}
}

func TestATimeoutLeavesTheCacheItsRanges(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFixture(t, func(o *Options) { o.Stores["b"], o.Cache = hungStore{}, NewCache(8<<20) })
		body := f.a.addSlots(0, 2, 100)[0]
		body[1].From.Store = "b"
		for range 2 {
			if r := publish(f.Driver, "data/1", body); r.Val != SourceUnavailable || f.a.opened(slotObj(0).Key) != 1 {
				t.Errorf("%+v after %d fetches of the available slot", r, f.a.opened(slotObj(0).Key))
			}
		}
	})
}
