package driver

import (
	"context"
	"sync"
	"time"

	"golang.org/x/time/rate"

	"nova/internal/retry"
)

// Budget bounds a rate, of bytes or of requests. A budget of requests also learns: when
// a store asks for fewer (503 SlowDown), the budget sinks to nearly the rate that the
// store takes, and grows back slowly. A nil Budget bounds nothing.
type Budget struct {
	limiter *rate.Limiter
	max     rate.Limit
	burst   int  // at most
	waiter  gate // only one caller waits for the limiter: a new limit holds for all others at once

	mu          sync.Mutex
	changedAt   time.Time // when the limit changed last
	loweredAt   time.Time // when the limit was lowered last
	windowStart time.Time // when windowCount began
	windowCount int       // requests that the store took since windowStart
	refusals    int       // and those that it did not
	lastRate    float64   // requests a second in the last whole window
}

const (
	budgetWindow      = 500 * time.Millisecond // the rate is measured over such a time
	budgetLowerFactor = 0.8                    // a store that asks for fewer requests gets this share of the last rate
	budgetGrowFactor  = 1.05                   // growth after a window with few such answers
	budgetLeapFactor  = 1.3                    // growth when the limit has not been lowered for budgetLongQuiet
	budgetFewRefusals = 0.1                    // of a window's requests: a store refuses some at any rate
	budgetLongQuiet   = 2 * time.Second
	budgetMinRate     = 1 // a second
	// budgetIdleRate replaces a lower measured rate while most of the budget is unused. That shows how little
	// was sent, and not what the store takes. Only further such answers lower the budget below it.
	budgetIdleRate = 200
)

// NewBudget makes a budget of perSecond a second, in bursts of at most burst. With
// perSecond 0 there is no bound until a store asks for fewer requests.
func NewBudget(perSecond float64, burst int) *Budget {
	l := rate.Limit(perSecond)
	if perSecond <= 0 {
		l = rate.Inf
	}
	return &Budget{limiter: rate.NewLimiter(l, max(1, burst)), max: l, burst: max(1, burst), waiter: make(gate, 1), windowStart: time.Now()}
}

// Wait blocks until the budget holds n or a whole burst, and takes n. What was missing is a
// debt, which the next caller waits out: so a caller whose ctx ends before its turn has
// taken nothing. Wait fails only if ctx ends, or would end before.
func (b *Budget) Wait(ctx context.Context, n int64) error {
	if b == nil || n == 0 || b.limiter.Limit() == rate.Inf {
		return ctx.Err()
	}
	if err := b.waiter.enter(ctx); err != nil {
		return err
	}
	defer b.waiter.leave()
	// Evenly spaced requests would take each place of a full store as it becomes free. So a lowered
	// budget is spent in groups, and appends get through between them.
	if limit := b.limiter.Limit(); limit < b.max && b.limiter.Tokens() < 1 {
		_ = retry.Sleep(ctx, time.Duration(float64(b.limiter.Burst()/2)/float64(limit)*float64(time.Second))) // WaitN meets the end of ctx.
	}
	for {
		first := min(n, int64(b.limiter.Burst()))
		err := b.limiter.WaitN(ctx, int(first))
		if err == nil {
			b.takeAtOnce(n - first)
			return nil
		}
		if ctx.Err() != nil {
			return ctx.Err()
		}
		if first <= int64(b.limiter.Burst()) { // otherwise the burst was lowered meanwhile: try again
			return err // the wait would outlast ctx's deadline
		}
	}
}

// takeWithin reports whether the caller's turn has come in time. A context with a deadline would fail at
// once where the wait is too long, although the limit can rise.
func takeWithin(ctx context.Context, take func(context.Context, int64) error, n int64, long time.Duration) bool {
	turn, cancel := context.WithCancel(ctx)
	defer cancel()
	defer time.AfterFunc(long, cancel).Stop()
	return long > 0 && take(turn, n) == nil
}

// takeAtOnce takes n from the budget at once, whatever the budget holds.
func (b *Budget) takeAtOnce(n int64) {
	for b != nil && n > 0 {
		k := min(n, int64(b.limiter.Burst()))
		b.limiter.ReserveN(time.Now(), int(k))
		n -= k
	}
}

// Rate returns what the budget allows a second at present, +Inf for no bound.
func (b *Budget) Rate() float64 { return float64(b.limiter.Limit()) }

// noteAnswer takes note of how a request ended. A definite answer shows that the store takes
// requests, whatever it says: that an object is absent, too.
func (b *Budget) noteAnswer(definite bool, err error) {
	if b == nil {
		return
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	now := time.Now()
	if retry.IsThrottled(err) {
		b.refusals++
	} else {
		b.windowCount++
	}
	elapsed := now.Sub(b.windowStart)
	seen := max(b.lastRate, float64(b.windowCount)/max(elapsed, budgetWindow/5).Seconds())
	overloaded := retry.IsThrottled(err) && float64(b.refusals) >= budgetFewRefusals*seen*budgetWindow.Seconds()
	if elapsed >= budgetWindow {
		b.lastRate = float64(b.windowCount) / elapsed.Seconds()
		b.windowStart, b.windowCount, b.refusals = now, 0, 0
	}
	limit := b.limiter.Limit()
	switch {
	case overloaded && now.Sub(b.loweredAt) >= budgetWindow: // otherwise the request was sent before the limit was lowered
		if rate.Limit(seen) < limit/2 {
			seen = max(seen, budgetIdleRate)
		}
		b.setLimit(max(min(limit, rate.Limit(seen))*budgetLowerFactor, min(limit, budgetMinRate)), now)
		b.loweredAt = now
	case definite && limit < b.max && now.Sub(b.changedAt) >= budgetWindow:
		grow := rate.Limit(budgetGrowFactor)
		if now.Sub(b.loweredAt) > budgetLongQuiet {
			grow = budgetLeapFactor
		}
		b.setLimit(min(limit*grow, b.max), now)
	}
}

func (b *Budget) setLimit(l rate.Limit, now time.Time) {
	b.limiter.SetLimit(l)
	b.changedAt = now
	// A burst of more than a quarter second's requests would exceed a low rate.
	b.limiter.SetBurst(max(1, int(min(l/4, rate.Limit(b.burst)))))
}
