package budget

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// take takes from a pool that must have enough.
func take(t *testing.T, ctx context.Context, p *Pool, least, most int64) *Reservation {
	t.Helper()
	c, err := p.Borrow(ctx, least, most)
	if err != nil {
		t.Fatal(err)
	}
	return c
}

// The fuller a pool is, the less a loan gets, but never less than it needs.
func TestManyFindSomething(t *testing.T) {
	p := NewPool(800)
	var got []int64
	for range 4 {
		got = append(got, take(t, t.Context(), p, 10, 90).Bytes())
	}
	if got[0] != 90 || got[1] != 88 || got[2] != 77 || got[3] != 68 {
		t.Errorf("of 800 bytes four loans of up to 90 got %v", got)
	}
	if c := take(t, t.Context(), p, 400, 400); c.Bytes() != 400 || p.TryBorrow(t.Context(), 78, 78) != nil || p.TryBorrow(t.Context(), 77, 77) == nil {
		t.Errorf("%d bytes are lent", p.UsedBytes())
	}
}

// Whoever waits gets his turn in the order in which he came, also when he needs more than
// those behind him, and more than the pool has.
func TestTheLineIsKept(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := NewPool(100)
		first := take(t, t.Context(), p, 60, 60)
		var order []int64
		var mu sync.Mutex
		var all sync.WaitGroup
		ask := func(ctx context.Context, n int64) {
			all.Go(func() {
				c, err := p.Borrow(ctx, n, n)
				if err != nil {
					return
				}
				mu.Lock()
				order = append(order, n)
				mu.Unlock()
				time.Sleep(time.Second)
				c.Return()
			})
			synctest.Wait()
		}
		leaves, leave := context.WithCancel(t.Context())
		ask(leaves, 50)
		ask(t.Context(), 500)
		ask(t.Context(), 30)
		ask(t.Context(), 10)
		if len(order) != 0 || p.TryBorrow(t.Context(), 1, 1) != nil {
			t.Errorf("%v overtook those who had waited", order)
		}
		leave()
		first.Return()
		all.Wait()
		if len(order) != 3 || order[0] != 500 || p.UsedBytes() != 0 {
			t.Errorf("after the first loan went, %v were granted; %d bytes are still lent", order, p.UsedBytes())
		}
	})
}

// Spec H4: A silent reader or long upload keeps the memory that it holds, until others need it
func TestOnlyWhoStandsStillIsRecalled(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := NewPool(100)
		silent, done := Recallable(t.Context())
		defer done()
		busy, leave := Recallable(t.Context())
		for _, ctx := range []context.Context{silent, busy, t.Context()} { // the last cannot be recalled
			c := take(t, ctx, p, 30, 30)
			context.AfterFunc(ctx, c.Return)
			if ctx == busy {
				var client sync.WaitGroup
				client.Go(func() {
					for ctx.Err() == nil {
						time.Sleep(Patience / 2)
						c.Moved()
					}
				})
				defer client.Wait()
				defer leave()
			}
		}
		time.Sleep(time.Hour)
		if silent.Err() != nil || busy.Err() != nil {
			t.Fatal("a loan was recalled, and nobody wanted its bytes")
		}
		began := time.Now()
		take(t, t.Context(), p, 30, 30).Return()
		if waited := time.Since(began); waited != lookEvery {
			t.Errorf("with a silent client before it, a loan was granted after %v", waited)
		}
		if !errors.Is(context.Cause(silent), ErrRecalled) || busy.Err() != nil {
			t.Errorf("the silent client's context ended with %v, the busy one's with %v", context.Cause(silent), context.Cause(busy))
		}
	})
}

func TestWhoWaitsForAStoreIsRecalledLater(t *testing.T) {
	const answers = 2 * Patience
	for _, c := range []struct {
		what  string
		hangs bool
		want  time.Duration
	}{{"the store hangs", true, storePatience}, {"the store answers, and the client is silent", false, answers + Patience}} {
		synctest.Test(t, func(t *testing.T) {
			p := NewPool(100)
			ctx, done := Recallable(t.Context())
			defer done()
			context.AfterFunc(ctx, take(t, ctx, p, 100, 100).Return)
			AwaitsStore(ctx, true)
			time.AfterFunc(answers, func() { AwaitsStore(ctx, c.hangs) })
			began := time.Now()
			take(t, t.Context(), p, 30, 30).Return()
			if waited := time.Since(began); waited < c.want || waited > c.want+Patience/2 {
				t.Errorf("%s: the loan was recalled after %v, want %v", c.what, waited, c.want)
			}
		})
	}
}

func TestNoMoreIsRecalledThanIsWaitedFor(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := NewPool(1000)
		var recalled atomic.Int64
		for range 100 {
			ctx, done := Recallable(context.Background())
			defer done()
			l := take(t, ctx, p, 10, 10)
			context.AfterFunc(ctx, func() { recalled.Add(1); l.Return() })
		}
		var waiters sync.WaitGroup
		for _, n := range []int64{10, 25} {
			waiters.Go(func() { take(t, t.Context(), p, n, n) })
		}
		waiters.Wait()
		if time.Sleep(time.Minute); recalled.Load() != 4 {
			t.Errorf("%d loans of 10 bytes were recalled for 35", recalled.Load())
		}
	})
}

// A recalled loan may wait for something else than its client, and stand.
func TestLoansThatDoNotComeBackHoldUpNoRecall(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := NewPool(1000)
		for i := range 1000 {
			ctx, done := Recallable(context.Background())
			defer done()
			if l := take(t, ctx, p, 1, 1); i == 0 {
				context.AfterFunc(ctx, l.Return)
			}
		}
		ctx, cancel := context.WithTimeout(t.Context(), 4*Patience)
		defer cancel()
		take(t, ctx, p, 1, 1)
	})
}
