package cluster

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"nova/core"
	"nova/internal/retry"
	"nova/prod/gate"
	"nova/prod/meta"
)

// dateTolerance is how exactly a store's clock can be read off the dates of its answers, which are
// whole seconds.
const dateTolerance = core.Ms(1500)

// ClockCheck compares the clock of the process with the stores' clocks. Every grace is measured by the first. So while
// they disagree by more than the allowed skew, an auditor deletes nothing, and writes no date by which something
// will be deleted later: a watermark, a second look, the end of a grace (G11, C7).
type ClockCheck struct {
	skew      func() (ahead core.Ms, known bool)
	allowed   core.Ms
	ask       func(context.Context) // sends the stores a request whose answer shows their clock; nil: nobody does
	lastAsked atomic.Int64          // when, on the monotonic clock
}

func NewClockCheck(c *Buckets) *ClockCheck {
	h := &ClockCheck{skew: c.Endpoint.Skew, allowed: c.Dials.Skew + dateTolerance, ask: c.askClock}
	if c.Dials.Skew > 2*dateTolerance { // what cannot be read off a date comes out of the allowance
		h.allowed = c.Dials.Skew - dateTolerance
	}
	return h
}

// askEvery is the pause between two requests that only ask for the clock.
const askEvery = time.Second

// began is the zero of the monotonic clock.
var began = time.Now()

// askClock sends a small request to a store, whose answer shows the clock.
func (c *Buckets) askClock(ctx context.Context) {
	home := c.Stores.Home(core.Standard)
	ctx, cancel := context.WithTimeout(ctx, 2*time.Second)
	defer cancel()
	_, _ = c.Routes[home].Do(ctx, core.Stat(core.Obj{Store: home, Key: "clock"}), nil) // there is no such object: that answer has a date, too
}

// CheckClock fails, and says why, when n requests must not be sent because of the clocks. A store
// whose clock is not known counts as one that disagrees.
//
// While requests are refused, no answer would show that the clocks agree again, or that the one
// answer that said otherwise was a slow one. So CheckClock asks a store for its clock now and
// then.
func (h *ClockCheck) CheckClock(ctx context.Context, what string, n int) error {
	ahead, known := h.measure(ctx)
	switch {
	case !known:
		return fmt.Errorf("%d %s were not sent: no answer of a store has shown its clock yet, so this process cannot check its own, by which it times deletions", n, what)
	case ahead > h.allowed || ahead < -h.allowed:
		return fmt.Errorf("%d %s were not sent: the store's clock is %d ms ahead of this process's, and %d are allowed: set the clocks", n, what, ahead, h.allowed)
	}
	return nil
}

// Lead returns how far this process's clock is certainly ahead of the store's. It fails if that is unknown, or more
// than allowed.
func (h *ClockCheck) Lead(ctx context.Context) (core.Ms, error) {
	storeAhead, known := h.measure(ctx)
	switch {
	case !known:
		return 0, errors.New("no answer of a store has shown its clock yet")
	case -storeAhead > h.allowed:
		return 0, errors.New("this process's clock is ahead of the store's: set the clocks")
	}
	return max(0, -storeAhead-dateTolerance), nil
}

// measure returns how far the store's clock is ahead. If the clocks disagree, it asks now and then.
func (h *ClockCheck) measure(ctx context.Context) (core.Ms, bool) {
	ahead, known := h.skew()
	if off := !known || ahead > h.allowed || ahead < -h.allowed; off && h.ask != nil {
		now, last := int64(time.Since(began))+1, h.lastAsked.Load()
		if (last == 0 || now-last >= int64(askEvery)) && h.lastAsked.CompareAndSwap(last, now) {
			h.ask(ctx)
			ahead, known = h.skew()
		}
	}
	return ahead, known
}

// checkDelete is a driver.DeleteCheck.
func (h *ClockCheck) checkDelete(ctx context.Context, _ core.Store, objects []string) error {
	return h.CheckClock(ctx, "deletes", len(objects))
}

// clockedMetastore is a metastore to which no transaction is sent while the clocks disagree. Reads
// go on.
type clockedMetastore struct {
	meta.Metastore
	*ClockCheck
}

// Txn applies a transaction, unless the clocks disagree.
func (m *clockedMetastore) Txn(ctx context.Context, ws []core.Write) (core.Reply, error) {
	if err := m.CheckClock(ctx, "transactions", 1); err != nil {
		return core.Reply{Outcome: core.Refused}, err
	}
	return m.Metastore.Txn(ctx, ws)
}

// WhileClockIsAsUnproven sets what is unproven of a directory's clock, and returns a context that ends when that changes.
// The machine is then dropped and begun again, as after a reconnection. A new jump stops its writes for far longer than
// it takes to notice.
func (c *Buckets) WhileClockIsAsUnproven(ctx context.Context, unproven *core.Unproven) (_ context.Context, stop func()) {
	if c.Endpoint.Backend() == nil {
		return ctx, func() {}
	}
	was := c.Endpoint.Disk().Unproven
	*unproven = was
	ctx, cancel := context.WithCancelCause(ctx)
	go func() {
		for retry.Sleep(ctx, 10*time.Second) == nil {
			if c.Endpoint.Disk().Unproven != was {
				cancel(gate.ErrReconnected)
			}
		}
	}()
	return ctx, func() { cancel(nil) }
}
