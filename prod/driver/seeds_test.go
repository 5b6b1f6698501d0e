package driver

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"pgregory.net/rapid"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/internal/sizes"
	"nova/internal/testkit/steptest"
	"nova/prod/budget"
)

// A driver with a small cache reads, rewrites and deletes objects whose replicas may be missing or damaged, while
// its stores fail. No wrong byte is passed on, each definite answer is true, and what can be done is done.
//
// Spec C8.
func TestSeedsOfObjects(t *testing.T) {
	coverage := steptest.Cover(t)
	rapid.Check(t, steptest.Property(func(c *steptest.Case) {
		s := newObjectSeed(c)
		defer s.driver.Close()
		steptest.Options(coverage, c, &s.driver.options, slices.Concat(undrawnOptions, rowOptions)...)
		watch := steptest.NewWatch(c, s.driver, driverStatistics...)
		watch.CheckWaiters(func() {
			l := &s.driver.stores["a"].uplink
			l.mu.Lock()
			defer l.mu.Unlock()
			l.admit()
		})
		c.Step("write", 6, s.write)
		c.Pauses(6, 10*time.Millisecond, time.Millisecond, time.Second, 2*time.Minute)
		c.Step("read", 6, s.read)
		c.Step("new object", 3, s.add)
		c.Step("delete", 1, s.delete)
		c.Faults(steptest.Pick(c, "faults", 1, 0, 3), "open a", "write", "open", "delete", "read")
		c.Step("harm a body", 1, func() { s.nextBody = steptest.Pick(c, "it", "breaks", "is garbled") })
		c.Run(s.checkCache)
		time.Sleep(time.Hour)
		s.checkCache()
		watch.CheckAsNew(s.driver)
		if n := s.openBodies.Load(); n != 0 {
			c.Fatalf("at rest, %d bodies are open", n)
		}
	}))
}

var (
	// driverStatistics, caches and constants are not compared with those of a new driver.
	driverStatistics = []string{
		"Dials", "Widths", "Incidents", "limitedLog", "hedger.debt", "boundedStore.outages", "uplink.window", "Budget.windowCount", "Budget.lastRate",
		"Cache.held", "Cache.ranges", "Cache.recency", "Staging",
		"footerCache.usedBytes", "footerCache.footers", "footerCache.recency", "footerCache.bulk",
	}
	// rowOptions are drawn by TestSeedsOfJoinedRequests.
	rowOptions = []string{"Gets", "Scans", "Txns", "Joins", "JoinedDelay", "ScanAt"}
	// undrawnOptions are left to the seeds of the core, and of the whole program.
	undrawnOptions = []string{"Dials", "Space", "OnNote", "Copies"}
)

type objectSeed struct {
	*steptest.Case
	driver       *Driver
	sinks        fakeSinks
	fetches      int
	begun, ended int // operations
	opened       time.Time
	originals    []original
	stored       map[core.Obj]string
	doomed       []core.Obj
	guarded      core.Store // A check refuses its deletes.
	writes       map[string]*seedWrite
	failure      error // with which the stores fail
	nextBody     string
	openBodies   atomic.Int64
}

// original is an object as it was written.
type original struct {
	key, text string
	chunks    []format.Chunk
	footer    format.FooterWindow
	unharmed  bool
}

type seedWrite struct {
	want            string
	until           core.Ms
	landed, refused bool
}

const seedBlob = "bytes of a client"

func newObjectSeed(c *steptest.Case) *objectSeed {
	s := &objectSeed{Case: c, sinks: fakeSinks{by: map[int][]byte{}}, stored: map[core.Obj]string{}, writes: map[string]*seedWrite{}}
	s.opened = time.Now()
	c.Latency = steptest.Pick(c, "latency", time.Millisecond, 0)
	s.failure = steptest.Pick[error](c, "failure", steptest.ErrFault, conflictError{}, nil)
	width := steptest.Pick(c, "width", 0, 1, 2)
	o := Options{
		Dials: core.SpecDials(), Meta: &fakeMeta{}, Sinks: &s.sinks, Blobs: fakeBlobs{1: []byte(seedBlob), 3: []byte(seedBlob[2:7]), 4: []byte("wrong")},
		Log:     slog.New(slog.DiscardHandler),
		Stores:  map[core.Store]ObjectStore{"a": seedStore{s, "a"}, "b": seedStore{s, "b"}, "retired": nil},
		Retired: func(name core.Store) bool { return name == "retired" },
		Widths:  Widths{Reads: width, Writes: width, Rewrites: 2 * width, Deletes: width, Fetches: width},
		Buffer:  steptest.Pick[int64](c, "buffer", 1, 0), Unhedged: steptest.Pick(c, "unhedged", false, true),
		Bytes: NewBudget(steptest.Pick[float64](c, "bytes a second", 0, 100_000), 1000),
	}
	o.Dials.DeleteBatch = steptest.Pick(c, "deletes", 1000, 1, 2)
	o.Dials.SizeTrigger = 32 * steptest.Pick[int64](c, "large chunk", 1<<10, 256<<10)
	if size := steptest.Pick[int64](c, "cache", 7000, 0, 3000, 12_000); size > 0 {
		o.Cache = NewCache(size)
		if file := steptest.Pick[int64](c, "staging", 0, 1000, 8000); file > 0 {
			o.Cache.StageIn(NewStagingIn(newMemoryFile(file), file, func(err error) { c.Error(err) }))
		}
	}
	o.Tries, o.Backoff = steptest.Pick(c, "tries", 0, 2), steptest.Pick(c, "backoff", 0, time.Millisecond)
	o.DeleteDelay, o.DeletesPerSecond = steptest.Pick(c, "delete delay", 0, time.Second), steptest.Pick[float64](c, "deletes a second", 0, 10)
	o.FetchWaits, o.OnAnswer = &budget.Meter{}, func(core.Effect, core.Reply, time.Duration) {}
	if steptest.Pick(c, "of an auditor", false, true) {
		pause := steptest.Pick(c, "pause", 0, 5*time.Millisecond)
		o.Pause, o.Rewrites = func() time.Duration { return pause }, func(core.Path) bool { return true }
		o.BeginsOutput = func(core.Path, string) bool { return true }
		o.Requests = map[core.Store]*Budget{"a": NewBudget(200, 2)}
	}
	if steptest.Pick(c, "on a local disk", false, false, true) {
		o.Files = map[core.Store]ObjectStore{"a": o.Stores["a"]}
	}
	if steptest.Pick(c, "intercepted", false, true) {
		o.Interceptor = passThrough{}
	}
	s.guarded = steptest.Pick[core.Store](c, "deletes are refused in", "", "", "b")
	if s.guarded != "" {
		o.DeleteChecks = []DeleteCheck{refuseDeletesIn("another"), refuseDeletesIn(s.guarded)}
	}
	var err error
	s.driver, err = New(o)
	if err != nil {
		c.Fatal(err)
	}
	s.driver.stores["a"].uplink.window = steptest.Pick[int64](c, "window", 0, 1)
	s.add()
	return s
}

func (s *objectSeed) add() {
	o := original{key: keys.Slot("s", uint64(1+s.Below("chain", 4)), uint64(len(s.originals))), unharmed: true}
	if steptest.Pick(s.Case, "settled", false, false, false, true) {
		o.key = fmt.Sprint("data/", len(s.originals))
	}
	for i, n := range steptest.Pick(s.Case, "chunks", []int{20, 1400, 30}, []int{20, 20, 300}, []int{700, 700}, []int{1100}, []int{1100, 20, 1100, 30}, []int{1020, 30}) {
		text := strings.Repeat(fmt.Sprintf("%4d.%4d,", len(s.originals), i), n/10)
		chunk := format.Chunk{Stream: uint64(i + 1), Count: 1, Off: int64(len(o.text)), Len: int64(n), CRC: checksum([]byte(text))}
		o.chunks, o.text = append(o.chunks, chunk), o.text+text
	}
	tail, window := format.EncodeTail(format.SlotObject, int64(len(o.text)), o.chunks)
	o.text, o.footer = o.text+tail, window
	for _, store := range []core.Store{"a", "b"} {
		at, text := core.Obj{Store: store, Key: o.key}, []byte(o.text)
		switch steptest.Pick(s.Case, "replica", "intact", "intact", "wrong byte", "absent", "short") {
		case "intact":
			s.stored[at] = o.text
		case "wrong byte":
			text[steptest.Pick(s.Case, "at", 5, o.footer.Off-1, o.footer.Off+1)] ^= 0x80
			s.stored[at], o.unharmed = string(text), false
		case "short":
			s.stored[at], o.unharmed = o.text[:steptest.Pick(s.Case, "at", 10, o.footer.Off+1)], false
		}
	}
	s.originals = append(s.originals, o)
}

func (s *objectSeed) pick() (original, core.Obj) {
	o := s.originals[max(len(s.originals)-1-s.Below("age", 8), 0)]
	return o, core.Obj{Store: steptest.Pick[core.Store](s.Case, "store", "a", "a", "b", "a", "b", "unknown", "retired", "a"), Key: o.key}
}

// stateOf returns OK, Absent or Damaged for some bytes of a replica, or Unknown if its store cannot be asked.
func (s *objectSeed) stateOf(at core.Obj, off, n int64) core.Outcome {
	text, exists := s.stored[at]
	o := s.originals[slices.IndexFunc(s.originals, func(o original) bool { return o.key == at.Key })]
	switch {
	case at.Store != "a" && at.Store != "b":
		return core.Unknown
	case !exists && (o.unharmed || !slices.Contains(s.doomed, at)):
		return core.Absent
	case len(text) != len(o.text) || text[off:off+n] != o.text[off:off+n]:
		return core.Damaged
	}
	return core.OK
}

func (s *objectSeed) isAbsent(at core.Obj) bool {
	return s.stored[at] == "" && (at.Store == "a" || at.Store == "b")
}

// do performs an operation, and fails unless isTrue accepts the reply. Calm says that no fault has come between.
func (s *objectSeed) do(op core.Op, isTrue func(r core.Reply, calm bool) bool) {
	began := time.Now()
	ctx, cancel := context.WithCancel(s.Context())
	if steptest.Pick(s.Case, "is dropped", false, false, true) {
		time.AfterFunc(time.Millisecond, cancel)
	}
	perform := s.runInMachine
	if steptest.Pick(s.Case, "without a machine", false, true) {
		perform = s.driver.Do
	}
	s.begun++
	endedBefore, renews := s.ended, isRewrite(&op) && !isSlot(op.Obj()) && steptest.Pick(s.Case, "renews its write lease", true, false)
	s.Go(func() {
		defer cancel()
		r := perform(ctx, op)
		if renews && r.Outcome == core.Refused && r.Val == "" && wallClock() >= op.Until {
			op.Until = wallClock() + 1<<30
			s.Locked(func() { s.writes[op.Key].until = op.Until })
			r = perform(ctx, op)
		}
		s.Lock()
		defer s.Unlock()
		s.ended++
		// Budgets, retries at an unknown store and batches of deletes take a while, but nothing needs a timeout.
		if took, beside := time.Since(began), s.begun-endedBefore; !s.DisturbedSince(s.opened) && took > time.Second+time.Duration(beside)*time.Second/2 {
			s.Errorf("without a fault nothing may stall, but %s takes %v as one of %d", op, took, beside)
		}
		if len(op.Body) > 0 && wallClock() < op.Until-1000 {
			if _, kept := s.driver.lateBodies.Load(bodyID{&op.Body[0], len(op.Body)}); kept && ctx.Err() == nil {
				s.Errorf("a body that is not late must not stay in memory, but that of %s does", op)
			}
		}
		if calm := ctx.Err() == nil && !s.DisturbedSince(began); !isTrue(r, calm) {
			s.Errorf("%s of %+v gets %s %.40q; without a fault: %t", op, op.Body, r.Outcome, r.Val, calm)
		}
	})
}

func (s *objectSeed) runInMachine(ctx context.Context, op core.Op) core.Reply {
	var call core.Call
	result := unknown
	err := s.driver.Run(ctx, StepFunc(func(t core.Turn) bool {
		reply, answered := call.Await(t, op)
		if answered {
			result = *reply
		}
		return answered
	}))
	if err != nil && ctx.Err() == nil {
		s.Error(err)
	}
	return result
}

func (s *objectSeed) read() {
	o, at := s.pick()
	c := steptest.Pick(s.Case, "chunk", o.chunks...)
	s.fetches++
	op := steptest.Pick(s.Case, "read", core.StageSlot(at, o.footer.Off, int64(len(o.text))), core.Fetch(at, c.Off, c.Len, c.CRC, s.fetches),
		core.ReadRange(at, o.footer.Off, o.footer.Len), core.Check(at, c.Off, c.Len, c.CRC),
		core.ReadRange(at, c.Off, c.Len), core.ReadRange(at, o.footer.Off, 8))
	if op.Kind == core.KStage {
		s.do(op, func(core.Reply, bool) bool { return true })
		return
	}
	stored := seedStore{s, at.Store}.read(at.Key, op.Off, op.Len)
	s.do(op, func(r core.Reply, calm bool) bool {
		s.sinks.mu.Lock()
		defer s.sinks.mu.Unlock()
		want, state := o.text[op.Off:op.Off+op.Len], s.stateOf(at, op.Off, op.Len)
		switch {
		case r.Outcome == core.Absent:
			return s.isAbsent(at)
		case r.Outcome == core.Damaged, r.Outcome == core.OutOfRange:
			return state == core.Damaged
		case r.Outcome != core.OK:
			return state == core.Unknown || !calm && r.Outcome == core.Unknown
		case op.Kind == core.KReadRange: // The cache may answer for a deleted object.
			return r.Val == want || r.Val == stored.Val && stored.Outcome == core.OK
		case op.Num == core.NoSink:
			return stored.Val == want
		}
		return string(s.sinks.by[int(op.Num)]) == want
	})
}

func (s *objectSeed) delete() {
	for range 1 + s.Below("keys", 3) {
		_, at := s.pick()
		if at.Store == s.guarded {
			s.do(core.Delete(at), func(r core.Reply, calm bool) bool {
				return r.Outcome == core.Refused || (r.Outcome == core.Unknown && !calm)
			})
			continue
		}
		s.doomed = append(s.doomed, at)
		s.do(core.Delete(at), func(r core.Reply, calm bool) bool {
			if at.Store == "unknown" {
				return r.Outcome != core.OK
			}
			return r.Outcome == core.OK && s.stored[at] == "" || r.Outcome == core.Unknown && !calm
		})
	}
}

func (s *objectSeed) drawBody() (body []core.Piece, want string) {
	for range 1 + s.Below("sources", 3) {
		switch steptest.Pick(s.Case, "piece", "chunks", "chunks", "literal", "blob") {
		case "literal":
			body, want = slices.Concat(body, core.LiteralBody(""), core.LiteralBody("text")), want+"text"
		case "blob": // The first two are intact, and the third is damaged.
			b := steptest.Pick(s.Case, "blob", [][3]int64{{1, 2, 5}, {3, 0, 5}, {4, 0, 5}, {2, 2, 5}, {1, -1, 5}, {1, 2, 99}}...)
			p := core.Piece{Kind: core.Blob, Blob: uint64(b[0]), Off: b[1], Len: b[2], CRC: checksum([]byte(seedBlob[2:7]))}
			body, want = append(body, p), want+seedBlob[2:7]
		default:
			o, at := s.pick()
			p := core.Piece{Kind: core.Range, From: at, NoCRC: steptest.Pick(s.Case, "no checksum", false, false, true) && o.unharmed}
			if steptest.Pick(s.Case, "names the footer", true, true, true, false) {
				p.FooterOff, p.FooterLen = o.footer.Off, o.footer.Len
			}
			if other := steptest.Pick[core.Store](s.Case, "also in", "b", "a"); other != at.Store {
				p.Also = []core.Obj{{Store: other, Key: o.key}}
			}
			for _, c := range o.chunks[s.Below("first", len(o.chunks)):] {
				p.Off, p.Len, p.CRC = c.Off, c.Len, c.CRC
				body, want = append(body, p), want+o.text[c.Off:c.Off+c.Len]
			}
		}
	}
	return body, want
}

func (s *objectSeed) write() {
	body, want := s.drawBody()
	w, n := &seedWrite{want: want}, len(s.writes)
	to := core.Obj{Key: steptest.Pick(s.Case, "key", fmt.Sprint("data/new", n), keys.Slot("new", 1, uint64(n)))}
	to.Store = steptest.Pick[core.Store](s.Case, "to", "a", "a", "a", "a", "unknown", "a")
	op := core.Create(to, body, wallClock()+steptest.Pick[core.Ms](s.Case, "lease", 1<<30, 1<<30, 3, 0, 1<<30))
	if len(body) == 1 && body[0].Kind == core.Range && !isSlot(to) {
		op = core.CopyPart(to, "upload", 1, body[0], op.Until)
	}
	s.writes[to.Key], w.until = w, op.Until
	s.do(op, func(r core.Reply, calm bool) bool {
		var absent, damaged, unreadable, invalid bool // some piece is
		for _, p := range body {
			damaged, unreadable = damaged || p.Blob == 4, unreadable || p.Blob == 4
			invalid = invalid || (p.Kind == core.Blob && (p.Blob == 2 || p.Off < 0 || p.Len != 5))
			if places := append([]core.Obj{p.From}, p.Also...); p.Kind == core.Range {
				has := func(state core.Outcome) bool {
					return slices.ContainsFunc(places, func(at core.Obj) bool { return s.stateOf(at, p.Off, p.Len) == state })
				}
				unreadable, damaged = unreadable || !has(core.OK), damaged || has(core.Damaged)
				absent = absent || !slices.ContainsFunc(places, func(at core.Obj) bool { return !s.isAbsent(at) })
			}
		}
		w.refused = r.Outcome == core.Refused || r.Outcome == core.Damaged
		switch {
		case r.Outcome == core.Unknown:
			return !calm
		case !w.refused || w.landed:
			return !w.refused && w.landed
		case r.Outcome == core.Damaged: // A read that has gone on at another replica cannot tell which was wrong.
			return damaged && (unreadable || !calm)
		case r.Val == SourceAbsent:
			return absent
		case r.Val == SourceUnavailable:
			return unreadable || !calm
		}
		return invalid || to.Store == "unknown" || wallClock() >= w.until
	})
}

func (s *objectSeed) checkCache() {
	c := s.driver.options.Cache
	if c == nil {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	var held int64
	for _, e := range c.ranges {
		r := e.Value.(smallRange)
		held += r.size()
		o := s.originals[slices.IndexFunc(s.originals, func(o original) bool { return o.key == r.slot.Key })]
		var start int64
		for _, chunk := range o.chunks {
			if chunk.Len >= s.driver.options.Dials.SizeTrigger/32 {
				start = chunk.Off + chunk.Len
			}
		}
		isOfAFooter := r.start+int64(len(r.bytes)) == o.footer.Off+o.footer.Len // Some reads name other ranges.
		if isSettled(r.slot) || (isOfAFooter && r.start != start) || int64(cap(r.bytes)) > r.size() {
			s.Fatalf("the cache must keep only a slot's small range, from %d on, but has %d bytes of %v from %d", start, cap(r.bytes), r.slot, r.start)
		}
	}
	f := &c.footers
	f.mu.Lock()
	defer f.mu.Unlock()
	var footers int64
	for _, e := range f.footers {
		footers += int64(len(e.Value.(*cachedFooter).reply.Val))
	}
	if footers != f.usedBytes || footers > c.maxBytes/16 || len(f.bulk) > sizes.Limit(maxBulkChains, 2) {
		s.Fatalf("footers must be bounded: %d bytes count as %d, and %d chains are noted", footers, f.usedBytes, len(f.bulk))
	}
	if f.recency.Len() != len(f.footers) || c.recency.Len() != len(c.ranges) {
		s.Fatal("the cache's lists must have what its maps have")
	}
	if held != c.held || held+c.reserved > c.maxBytes {
		s.Fatalf("a cache of %d bytes holds %d, counts %d, and has reserved %d", c.maxBytes, held, c.held, c.reserved)
	}
}
