package driver

import (
	"context"
	"io"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"nova/core"
)

// slowStore is a store whose reads take a while, or end with their context.
type slowStore struct {
	*fakeStore
	takes time.Duration
}

func (p *slowStore) Open(ctx context.Context, key string, off, n int64) (io.ReadCloser, core.Reply, error) {
	r, reply, err := p.fakeStore.Open(ctx, key, off, n)
	if r != nil {
		r = &slowReader{r, ctx, p.takes}
	}
	return r, reply, err
}

type slowReader struct {
	io.ReadCloser
	ctx   context.Context
	takes time.Duration
}

func (r *slowReader) Read(b []byte) (int, error) {
	select {
	case <-time.After(r.takes):
	case <-r.ctx.Done():
		return 0, r.ctx.Err()
	}
	r.takes = 0
	return r.ReadCloser.Read(b)
}

// The time that a fetch has grows with its length. So a long fetch over a slow
// connection succeeds, and a short fetch that takes as long is given up.
func TestALongFetchHasLonger(t *testing.T) { synctest.Test(t, longFetchHasLonger) }

func longFetchHasLonger(t *testing.T) {
	const service = 200 // ms
	src := random(1 << 20)
	f := newFixture(t, func(o *Options) {
		o.Dials.Service, o.Tries = service, 1
		o.Stores["a"] = &slowStore{o.Stores["a"].(*fakeStore), 600 * time.Millisecond}
		o.Cache = NewCache(8 << 20)
	})
	f.a.objects["source"], f.a.objects["small"] = []byte(src), []byte("0123456789")
	f.do(t, core.Fetch(objA, 0, 1<<20, checksum([]byte(src)), 1), core.OK)
	f.do(t, core.Fetch(core.Obj{Store: "a", Key: "small"}, 0, 10, checksum([]byte("0123456789")), 2), core.Unknown)
	// The same holds for slots that are read into the cache.
	for key, want := range map[string]bool{"long": true, "short": false} {
		_, footer := slotAt(f.a, key, map[string]string{"long": src, "short": "0123456789"}[key])
		if ok := f.stage(core.Obj{Store: "a", Key: key}, footer, footer.Off)(t.Context()); ok != want {
			t.Errorf("%s came into the cache: %v, want %v", key, ok, want)
		}
	}
}

// hungStore is a store that takes every request and answers none.
type hungStore struct{ *fakeStore }

func (hungStore) Do(ctx context.Context, _ core.Op, _ *Body) (core.Reply, error) {
	<-ctx.Done()
	return unknown, ctx.Err()
}

func (hungStore) Delete(ctx context.Context, _ []string) ([]core.Reply, error) {
	<-ctx.Done()
	return nil, ctx.Err()
}

func (hungStore) Open(ctx context.Context, _ string, _, _ int64) (io.ReadCloser, core.Reply, error) {
	<-ctx.Done()
	return nil, unknown, ctx.Err()
}

// Store b hangs, and has requests of one kind enough to fill every bound. A request of the
// same kind to store a is answered at once.
func TestAHangingStoreHoldsUpNoOther(t *testing.T) {
	at := func(s core.Store, key string) core.Obj { return core.Obj{Store: s, Key: key} }
	source := random(100)
	for _, x := range []struct {
		what string
		op   func(core.Store) core.Op
	}{
		{"delete", func(s core.Store) core.Op { return core.Delete(at(s, "k")) }},
		{"read", func(s core.Store) core.Op { return core.Stat(at(s, "k")) }},
		{"write", func(s core.Store) core.Op { return core.Create(at(s, "k"), core.LiteralBody("x"), soonEnough()) }},
		{"beginning of an upload", func(s core.Store) core.Op { return core.CreateUpload(at(s, "k"), soonEnough()) }},
		{"fetch", func(s core.Store) core.Op { return core.Fetch(at(s, "source"), 0, 100, checksum([]byte(source)), 1) }},
	} {
		t.Run(x.what, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				f := newFixture(t, func(o *Options) { o.Stores["b"] = hungStore{newFakeStore()} })
				f.a.objects["source"] = []byte(source)
				ctx, cancel := context.WithCancel(t.Context())
				defer cancel()
				for range 150 {
					go f.Do(ctx, x.op("b"))
					time.Sleep(10 * time.Millisecond)
				}
				began := time.Now()
				f.Do(ctx, x.op("a"))
				if took := time.Since(began); took > time.Second {
					t.Errorf("store b hangs, and store a answers after %s", took)
				}
			})
		})
	}
}

// The byte budget takes one part each ten seconds. 32 parts wait for their turn, and the
// right of all ends after 95 seconds. No part is charged whose turn comes later.
func TestNoPartIsPaidForThatComesTooLate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const size = 100_000
		f := newFixture(t, func(o *Options) { o.Bytes = NewBudget(size/10, size/10) })
		src := random(size)
		f.a.objects["source"] = []byte(src)
		began, until := time.Now(), core.Ms(time.Now().Add(95*time.Second).UnixMilli())
		var landed, refused atomic.Int64
		var all sync.WaitGroup
		for i := range 32 {
			all.Go(func() {
				part := core.UploadPart(core.Obj{Store: "b", Key: string(rune('a' + i))}, "u", 1, []core.Piece{piece(objA, src, 0, size)}, until)
				switch r := f.Do(t.Context(), part); r.Outcome {
				case core.OK:
					landed.Add(1)
				case core.Refused:
					refused.Add(1)
				default:
					t.Errorf("a part was answered %s", r.Outcome)
				}
			})
		}
		all.Wait()
		if f.options.Bytes.Wait(t.Context(), size/10) != nil { // when all that was taken is paid off
			t.Fatal("the budget refuses a burst")
		}
		paid := int64(time.Since(began) / (10 * time.Second))
		t.Logf("%d parts landed, %d were refused, and %d were paid for", landed.Load(), refused.Load(), paid)
		if paid > landed.Load() || landed.Load() < 9 || landed.Load()+refused.Load() != 32 {
			t.Errorf("%d parts landed, %d were refused, and the budget was charged for %d", landed.Load(), refused.Load(), paid)
		}
	})
}

// TestAWaitOutlivesNoClock: a wait of 300 ms begins while the clock is ten years ahead.
// The wait ends after 300 ms, although the clock is then set right again.
//
// Spec F14: A wait lasts no longer than it was to last by the clock as it began
func TestAWaitOutlivesNoClock(t *testing.T) { synctest.Test(t, testAWaitOutlivesNoClock) }

func testAWaitOutlivesNoClock(t *testing.T) {
	const tenYears = core.Ms(10 * 365 * 86_400_000)
	var ahead atomic.Int64
	ahead.Store(int64(tenYears))
	began := make(chan struct{})
	var once atomic.Bool
	f := newFixture(t, func(o *Options) {
		o.Now = func() core.Ms {
			if ahead.Load() > 0 && once.Load() {
				select {
				case <-began:
				default:
					close(began)
				}
			}
			return core.Ms(time.Now().UnixMilli() + ahead.Load())
		}
	})
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	start := time.Now()
	until := f.options.Now() + 300
	once.Store(true)
	got := make(chan core.Reply, 1)
	go func() { got <- f.waitUntil(ctx, until, 300) }()
	<-began // the wait has looked at the clock
	time.Sleep(20 * time.Millisecond)
	ahead.Store(0)
	if r := <-got; r.Outcome != core.OK {
		t.Errorf("the wait ended %s", r.Outcome)
	}
	if took := time.Since(start); took != 300*time.Millisecond {
		t.Errorf("the wait took %v", took)
	}
}
