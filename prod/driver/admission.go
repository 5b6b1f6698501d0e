package driver

import (
	"context"
	"sync"
	"time"
)

// admission spends Options.Bytes so that it delays no output of a rewrite until the orphan duty condemns it.
//
// Once the budget has been busy for a quarter of the patience, or owes as much, no further output begins. After all
// of it, the unfinished ones fetch without waiting, for as long again. The next outputs begin when that debt is paid.
type admission struct {
	budget   *Budget
	patience time.Duration // 0: callers always wait for the budget

	mu        sync.Mutex
	busySince time.Time // see busyFor
}

func newAdmission(o *Options) *admission {
	a := &admission{budget: o.Bytes}
	if o.Bytes != nil && o.BeginsOutput != nil {
		a.patience = time.Duration(o.Dials.OrphanGrace/2) * time.Millisecond
	}
	return a
}

// wait is Budget.Wait, for no longer than the patience lasts.
func (a *admission) wait(ctx context.Context, n int64) error {
	busy := a.busyFor()
	if busy >= 2*a.patience {
		return a.budget.Wait(ctx, n)
	}
	if !takeWithin(ctx, a.budget.Wait, n, a.patience-busy) && ctx.Err() == nil {
		a.takeAtOnce(n)
	}
	return ctx.Err()
}

func (a *admission) takeAtOnce(n int64) {
	a.busyFor() // The budget may have been full until now.
	a.budget.takeAtOnce(n)
}

// busyFor returns how long ago the budget was full, or had paid the debt of its outputs.
func (a *admission) busyFor() time.Duration {
	if a.patience == 0 {
		return 0
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	bursts := a.budget.limiter.Tokens() / float64(a.budget.burst)
	if bursts >= 1 || (bursts >= -1 && time.Since(a.busySince) >= 2*a.patience) { // Checks alone may keep it empty.
		a.busySince = time.Now()
	}
	return time.Since(a.busySince)
}

// isBehind reports whether no further output may begin.
func (a *admission) isBehind() bool {
	return a.patience > 0 && max(a.busyFor().Seconds(), -a.budget.limiter.Tokens()/a.budget.Rate()) > a.patience.Seconds()/4
}
