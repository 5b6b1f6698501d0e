package driver

import (
	"errors"
	"fmt"
	"math"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/time/rate"
	"pgregory.net/rapid"

	"nova/core"
	"nova/core/format"
	"nova/internal/testkit/tier"
)

// A store asked for fewer requests, a while ago. Since then it has answered each, and
// each time that there is no such object: the budget grows back.
func TestBudgetGrowsByAnyDefiniteAnswer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFixture(t, func(o *Options) { o.Requests = map[core.Store]*Budget{"a": NewBudget(0, 64)} })
		f.a.before = func(core.Op) (core.Outcome, error) { return core.Unknown, slowDown{} }
		f.do(t, core.Stat(objA), core.Unknown)
		slow := f.options.Requests["a"].Rate()
		f.a.before = func(core.Op) (core.Outcome, error) { return core.Absent, errors.New("404: no such key") }
		for range 40 {
			f.do(t, core.Stat(objA), core.Absent)
			time.Sleep(time.Second)
		}
		if now := f.options.Requests["a"].Rate(); now < 100*slow {
			t.Errorf("%.1f requests a second were allowed after the store asked for fewer, and %.1f after 40 quiet seconds", slow, now)
		}
	})
}

// newCountedBudget returns a budget that never blocks, and a function that tells how much was
// taken from the budget since its last call.
func newCountedBudget() (b *Budget, taken func() int64) {
	const burst = 1 << 30
	b = NewBudget(1e-6, burst)
	last := float64(burst)
	return b, func() int64 {
		now := b.limiter.Tokens()
		n := last - now
		last = now
		return int64(math.Round(n))
	}
}

// The byte budget is charged for the bytes that the process fetches, and so not for
// a copy inside the store. The request budget is charged for every write, and for a read
// of a source only if it goes to the store.
//
// Spec R13, R14, RC7, GC6, R10.
func TestWhatBudgetsAreChargedFor(t *testing.T) { synctest.Test(t, testWhatBudgetsAreChargedFor) }

func testWhatBudgetsAreChargedFor(t *testing.T) {
	requests, sent := newCountedBudget()
	bytes, moved := newCountedBudget()
	f := newFixture(t, func(o *Options) {
		o.Requests, o.Bytes, o.Cache = map[core.Store]*Budget{"a": requests, "b": requests}, bytes, NewCache(400_000)
	})
	small, mixed := f.a.addSlots(0, 1, 900, 89_100), f.a.addSlots(1, 2, 300_000, 100, 50)
	f.a.objects["large"] = []byte(random(300_000))
	large := core.Obj{Store: "a", Key: "large"}
	at := func(key string) core.Obj { return core.Obj{Store: "a", Key: key} }
	for _, x := range []struct {
		what            string
		op              core.Op
		requests, bytes int64
	}{
		{"a literal", core.Create(at("o1"), core.LiteralBody("0123456789"), soonEnough()), 1, 0},
		{"a small chunk, whose slot comes into the cache", core.Create(at("o2"), small[0], soonEnough()), 2, 90_000 + format.FooterSize(2)},
		{"another chunk of that slot", core.Create(at("o3"), small[1], soonEnough()), 1, 0},
		{"a small chunk behind a large one", core.UploadPart(at("o4"), "u", 1, mixed[1], soonEnough()), 3, 150 + format.FooterSize(3)},
		{"that large chunk", core.UploadPart(at("o4b"), "u", 2, mixed[0], soonEnough()), 2, 300_000},
		{"a part that the store copies", core.CopyPart(at("o5"), "u", 1, piece(large, string(f.a.objects["large"]), 0, 200_000), soonEnough()), 1, 0},
		{"a copy that the store cannot do", core.CopyPart(core.Obj{Store: "b", Key: "o6"}, "u", 1, piece(large, string(f.a.objects["large"]), 0, 200_000), soonEnough()), 2, 200_000},
		{"the start of an upload", core.CreateUpload(at("o7"), soonEnough()), 1, 0},
		{"its completion", core.Complete(at("o7"), "u", []string{"tag"}, soonEnough()), 1, 0},
		{"its abort", core.Abort(at("o7"), "u"), 1, 0},
		{"a stat", core.Stat(large), 1, 0},
		{"a footer", core.ReadRange(large, 0, 100), 1, 0},
		{"a tail", core.ReadTail(large, 100), 1, 0},
		{"a listing", core.List("a", "o", "", 10), 1, 0},
		{"a listing of uploads", core.ListUploads(large), 1, 0},
		{"a chunk that is checked", core.Check(large, 0, 700, checksum(f.a.objects["large"][:700])), 1, 700},
		{"a chunk from the store", core.Fetch(large, 0, 800, checksum(f.a.objects["large"][:800]), 1), 1, 800},
		{"a chunk from the cache", core.Fetch(slotObj(0), 0, 900, small[0][0].CRC, 2), 0, 0},
	} {
		f.a.copyless, f.b.copyless = false, true
		f.do(t, x.op, core.OK)
		if r, b := sent(), moved(); r != x.requests || b != x.bytes {
			t.Errorf("%s: charged %d requests and %d bytes, want %d and %d", x.what, r, b, x.requests, x.bytes)
		}
	}
	// A batch of deletes takes one request from the budget.
	m := newFan(1000, func(i int) core.Op { return core.Delete(at(fmt.Sprint("k", i))) })
	if err := f.Run(t.Context(), m); err != nil {
		t.Fatal(err)
	}
	if r := sent(); r != int64(len(f.a.deletes)) || r != 1 {
		t.Errorf("1000 deletes: charged %d requests for %d batches", r, len(f.a.deletes))
	}
}

// A budget follows what its store takes: after one refusal while it is idle, beside a client at the store's limit,
// while all is refused, and afterwards.
func TestDrawnThrottling(t *testing.T) {
	tier.Long(t)
	rapid.Check(t, func(t *rapid.T) {
		rapid.SyncTest(t, func(t *rapid.T) {
			const most = 400
			b, takes := NewBudget(most, 64), rapid.IntRange(60, 200).Draw(t, "the store's limit")
			send := func(long time.Duration, store *rate.Limiter) (served, refused float64) { // a second
				for began := time.Now(); time.Since(began) < long && b.Wait(t.Context(), 1) == nil; {
					if store.Allow() {
						served++
						b.noteAnswer(true, nil)
					} else {
						refused++
						b.noteAnswer(false, slowDown{})
					}
				}
				return served / long.Seconds(), refused / long.Seconds()
			}
			unlimited := rate.NewLimiter(rate.Inf, 0)
			time.Sleep(time.Minute)
			b.noteAnswer(false, slowDown{})
			if served, _ := send(2*time.Second, unlimited); served < 150 {
				t.Errorf("one refusal leaves an idle budget %.0f requests a second", served)
			}
			if oneOf(t, "an outage", false, true) {
				if _, refused := send(30*time.Second, rate.NewLimiter(0, 0)); b.Rate() != 1 {
					t.Errorf("%.0f refusals a second leave a rate of %.1f", refused, b.Rate())
				}
				if served, _ := send(20*time.Second, unlimited); b.Rate() != most {
					t.Errorf("%.0f answers a second raise the rate to %.0f", served, b.Rate())
				}
			}
			store := rate.NewLimiter(rate.Limit(takes), takes/oneOf(t, "bursts a second", 1, 2))
			send(3*time.Second, store)
			var client sync.WaitGroup
			defer client.Wait()
			client.Go(func() {
				for range 50 {
					time.Sleep(151 * time.Millisecond)
					served := store.Allow()
					time.Sleep(50 * time.Millisecond)
					if !served && !store.Allow() {
						t.Error("the client's second try is refused too")
					}
				}
			})
			if served, refused := send(10*time.Second, store); served < 0.7*float64(takes) || refused > served/8 {
				t.Errorf("a second, %.0f requests are served and %.0f refused", served, refused)
			}
		})
	})
}
