package budget

import (
	"context"
	"sync/atomic"
	"time"
)

type limitKey struct{}

type limit struct {
	longest time.Duration
	reached atomic.Bool
}

// Within limits each wait under the returned context. Without it, a wait ends only with its context.
func Within(ctx context.Context, longest time.Duration) context.Context {
	return context.WithValue(ctx, limitKey{}, &limit{longest: longest})
}

// WasRefused reports whether a wait under ctx has ended with ErrBusy since the last call. It is for
// callers of a machine, which sees only that its request has failed and returns no ErrBusy.
func WasRefused(ctx context.Context) bool {
	l, ok := ctx.Value(limitKey{}).(*limit)
	return ok && l.reached.Swap(false)
}

// Meter counts the waits for one resource. Its methods may be called on nil.
type Meter struct{ waits, waited, refusals atomic.Int64 }

// Counts is what a Meter has counted since it was made.
type Counts struct {
	Waits    int64         // that have ended
	Waited   time.Duration // their sum
	Refusals int64         // waits that have reached their limit, and recalls
}

// Counts reads the meter.
func (m *Meter) Counts() Counts {
	if m == nil {
		return Counts{}
	}
	return Counts{Waits: m.waits.Load(), Waited: time.Duration(m.waited.Load()), Refusals: m.refusals.Load()}
}

// CountRefusal counts a client that was refused or cut off.
func (m *Meter) CountRefusal() {
	if m != nil {
		m.refusals.Add(1)
	}
}

// Wait is one wait for a resource, which need not be a pool.
type Wait struct {
	meter *Meter
	began time.Time
	limit *limit
	timer <-chan time.Time
}

// Begin begins a wait. The caller calls End.
func (m *Meter) Begin(ctx context.Context) *Wait {
	w := &Wait{meter: m, began: time.Now()}
	if l, ok := ctx.Value(limitKey{}).(*limit); ok {
		w.limit, w.timer = l, time.After(l.longest)
	}
	return w
}

// Limit gets a value when the wait has lasted as long as Within allows.
func (w *Wait) Limit() <-chan time.Time { return w.timer }

// Refuse ends a wait that has reached its Limit: it counts a refusal, and returns ErrBusy.
func (w *Wait) Refuse() error {
	w.meter.CountRefusal()
	w.limit.reached.Store(true)
	return ErrBusy
}

// End counts the wait.
func (w *Wait) End() {
	if w.meter != nil {
		w.meter.waits.Add(1)
		w.meter.waited.Add(int64(time.Since(w.began)))
	}
}
