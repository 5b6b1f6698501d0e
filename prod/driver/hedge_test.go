package driver

import (
	"context"
	"io"
	"log/slog"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"nova/core"
	"nova/core/keys"
	"nova/prod/meta"
)

// scriptedStore answers its nth request as a script says.
type scriptedStore struct {
	ObjectStore
	script       func(n int64) (time.Duration, core.Outcome)
	stallsBody   int64 // of this request
	sent, flying atomic.Int64
}

func (s *scriptedStore) Do(ctx context.Context, _ core.Op, _ *Body) (core.Reply, error) {
	s.flying.Add(1)
	defer s.flying.Add(-1)
	after, outcome := s.script(s.sent.Add(1))
	select {
	case <-time.After(after):
		return core.Reply{Outcome: outcome, Size: 4}, nil
	case <-ctx.Done():
		return unknown, ctx.Err()
	}
}

func (s *scriptedStore) Open(ctx context.Context, _ string, _, _ int64) (io.ReadCloser, core.Reply, error) {
	reply, err := s.Do(ctx, core.Op{}, nil)
	if s.sent.Load() != s.stallsBody {
		return io.NopCloser(strings.NewReader("data")), reply, err
	}
	r, w := io.Pipe()
	context.AfterFunc(ctx, func() { _ = w.CloseWithError(ctx.Err()) })
	return r, reply, err
}

func (s *scriptedStore) Put(int, []byte) error { return nil }

func (s *scriptedStore) driver(t *testing.T) *Driver {
	d, err := New(Options{Dials: core.SpecDials(), Meta: struct{ meta.Metastore }{}, Stores: map[core.Store]ObjectStore{"s": s}, Sinks: s, Log: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(d.Close)
	return d
}

// Spec R14.
func TestSlowRequestsAreSentAgain(t *testing.T) {
	const ms, usual, never, warm = time.Millisecond, 30 * time.Millisecond, time.Hour, 10
	slot := core.Obj{Store: "s", Key: keys.Slot("star", 1, 0)}
	create := func(o core.Obj) core.Op { return core.Create(o, core.LiteralBody("data"), 1<<41) }
	fetch := core.Op{Kind: core.KFetch, Store: "s", Key: slot.Key, Len: 4, CRC: checksum([]byte("data"))}
	for _, c := range []struct {
		name         string
		op           core.Op
		usual, first time.Duration   // latencies
		outcomes     [2]core.Outcome // of the first copy, and of later ones
		stallsBody   int64
		want         core.Outcome
		took         time.Duration
		copies       int64
	}{
		{name: "unanswered slot", op: create(slot), usual: usual, first: never, took: 230 * ms, copies: 2},
		{name: "distant store", op: create(slot), usual: 300 * ms, first: never, took: 1200 * ms, copies: 2},
		{name: "the first copy wins", op: create(slot), usual: usual, first: 210 * ms, took: 210 * ms, copies: 2},
		{name: "503", op: create(slot), usual: usual, first: usual, outcomes: [2]core.Outcome{core.Unknown}, took: 110 * ms, copies: 2},
		{name: "refused", op: create(slot), usual: usual, first: usual, outcomes: [2]core.Outcome{core.Refused}, want: core.Refused, took: usual, copies: 1},
		{name: "refused after a copy that may land", op: create(slot), usual: usual, first: usual, outcomes: [2]core.Outcome{core.Unknown, core.Refused}, want: core.Unknown, took: 470 * ms, copies: 4},
		{name: "settled object", op: create(core.Obj{Store: "s", Key: "data/x"}), usual: usual, first: never, want: core.Unknown, took: time.Minute, copies: 1},
		{name: "tail", op: core.ReadTail(slot, 4), usual: usual, first: never, took: 230 * ms, copies: 2},
		{name: "fetch", op: fetch, usual: usual, first: never, took: 230 * ms, copies: 2},
		{name: "stalled body", op: fetch, usual: usual, first: usual, stallsBody: warm + 1, took: bodyStall + 110*ms, copies: 2},
	} {
		synctest.Test(t, func(t *testing.T) {
			s := &scriptedStore{stallsBody: c.stallsBody, script: func(n int64) (time.Duration, core.Outcome) {
				switch {
				case n <= warm:
					return c.usual, core.OK
				case n == warm+1:
					return c.first, c.outcomes[0]
				}
				return c.usual, c.outcomes[1]
			}}
			d := s.driver(t)
			for range warm {
				d.Do(t.Context(), c.op)
			}
			budget, charged := newCountedBudget()
			d.stores["s"].requests = budget
			began := time.Now()
			got := d.Do(t.Context(), c.op).Outcome
			if n := charged(); n != c.copies {
				t.Errorf("%s: %d requests are charged, want %d", c.name, n, c.copies)
			}
			if took := time.Since(began).Round(ms); got != c.want || took > c.took || took < c.took-25*ms || s.sent.Load()-warm != c.copies || s.flying.Load() != 0 {
				t.Errorf("%s: %s after %v and %d copies, of which %d are in flight", c.name, got, took, s.sent.Load()-warm, s.flying.Load())
			}
		})
	}
}

func TestHedgesAreBounded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const reads = 2000
		s := &scriptedStore{script: func(n int64) (time.Duration, core.Outcome) {
			if n%12 == 0 {
				return time.Second, core.OK
			}
			return time.Millisecond, core.OK
		}}
		d := s.driver(t)
		for range reads {
			d.Do(t.Context(), core.ReadTail(core.Obj{Store: "s", Key: "key"}, 4))
		}
		if extra := s.sent.Load() - reads; extra < reads/hedgeCost || extra > reads/hedgeCost+hedgeBurst {
			t.Errorf("%d hedges for %d reads", extra, reads)
		}
	})
}

func TestTheHedgeOfASlotFollowsTheStoresLatency(t *testing.T) {
	const ms, warm = time.Millisecond, 40
	for usual, want := range map[time.Duration]time.Duration{5 * ms: 50 * ms, 12 * ms: 84 * ms, 30 * ms: 200 * ms, 600 * ms: 1800 * ms} {
		synctest.Test(t, func(t *testing.T) {
			d := (&scriptedStore{script: func(n int64) (time.Duration, core.Outcome) {
				if n == warm+1 {
					return time.Hour, core.OK
				}
				return usual, core.OK
			}}).driver(t)
			began := time.Now()
			for range warm + 1 {
				d.Do(t.Context(), createOf(keys.Slot("star", 1, 0)))
			}
			if got := (time.Since(began) - (warm+1)*usual).Round(ms); got != want {
				t.Errorf("at %v a PUT is hedged after %v, want %v", usual, got, want)
			}
		})
	}
}

func TestAListingOfTheWholeLogMayBeSlow(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := &scriptedStore{script: func(int64) (time.Duration, core.Outcome) { return 32 * time.Second, core.OK }}
		if got := s.driver(t).Do(t.Context(), core.List("s", keys.LogsPrefix, "", 10)).Outcome; got != core.OK {
			t.Error(got)
		}
	})
}
