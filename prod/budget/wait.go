package budget

import (
	"context"
	"sync/atomic"
	"time"
)

type limitKey struct{}

// Within limits each wait under the returned context. Without it, a wait ends only with its context.
func Within(ctx context.Context, limit time.Duration) context.Context {
	return context.WithValue(ctx, limitKey{}, limit)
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
	limit <-chan time.Time
}

// Begin begins a wait. The caller calls End.
func (m *Meter) Begin(ctx context.Context) *Wait {
	w := &Wait{meter: m, began: time.Now()}
	if limit, ok := ctx.Value(limitKey{}).(time.Duration); ok {
		w.limit = time.After(limit)
	}
	return w
}

// Limit gets a value when the wait has lasted as long as Within allows.
func (w *Wait) Limit() <-chan time.Time { return w.limit }

// Refuse counts a refusal, and returns ErrBusy.
func (w *Wait) Refuse() error {
	w.meter.CountRefusal()
	return ErrBusy
}

// End counts the wait.
func (w *Wait) End() {
	if w.meter != nil {
		w.meter.waits.Add(1)
		w.meter.waited.Add(int64(time.Since(w.began)))
	}
}
