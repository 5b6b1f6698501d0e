package cluster

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"nova/core"
	"nova/prod/meta"
)

func TestAnUnknownClockHidesNothing(t *testing.T) {
	asked := false
	clock := &ClockCheck{
		skew: func() (core.Ms, bool) { return 0, false },
		ask:  func(context.Context) { asked = true },
	}
	if _, err := clock.Lead(t.Context()); err == nil || !asked {
		t.Errorf("asked the store: %v: %v", asked, err)
	}
}

// An auditor does not delete by a clock that is off (G11).
//
// Spec C7: A process's clock jumps ten years ahead for one pass. Nothing is trimmed or reaped
// because of it.
// Spec G11.
func TestNothingIsDeletedByAClockThatIsOff(t *testing.T) {
	ahead := core.Ms(0)
	known := false
	clock := &ClockCheck{skew: func() (core.Ms, bool) { return ahead, known }, allowed: 100}
	for _, c := range []struct {
		ahead core.Ms
		known bool
		sent  bool
	}{{0, false, false}, {5000, false, false}, {99, true, true}, {-99, true, true}, {101, true, false}, {-315_360_000_000, true, false}} {
		ahead, known = c.ahead, c.known
		if err := clock.checkDelete(t.Context(), "std", []string{"a", "b"}); (err == nil) != c.sent {
			t.Errorf("a clock %d ms off: the check of a delete says %v", c.ahead, err)
		}
		meta := &countedMeta{}
		reply, err := (&clockedMetastore{Metastore: meta, ClockCheck: clock}).Txn(t.Context(), nil)
		if sent := meta.txns == 1; sent != c.sent || sent == (err != nil) || (!sent && reply.Outcome != core.Refused) {
			t.Errorf("a clock %d ms off: %d transactions were sent, %v, %v", c.ahead, meta.txns, reply.Outcome, err)
		}
	}
}

// countedMeta counts the transactions that reach it.
type countedMeta struct {
	meta.Metastore
	txns int
}

func (m *countedMeta) Txn(context.Context, []core.Write) (core.Reply, error) {
	m.txns++
	return core.Reply{}, nil
}

// G11: while the clocks disagree nothing is sent that condemns; and it is found
// out by itself when they agree again, though nothing else would be sent.
//
// Spec G11.
func TestTheClockIsAskedFor(t *testing.T) { synctest.Test(t, testTheClockIsAskedFor) }

func testTheClockIsAskedFor(t *testing.T) {
	ahead, known, asked := core.Ms(0), false, 0
	h := &ClockCheck{skew: func() (core.Ms, bool) { return ahead, known }, allowed: 100}
	h.ask = func(context.Context) { asked++ }
	if h.CheckClock(t.Context(), "deletes", 1) == nil || asked != 1 {
		t.Errorf("a clock that nobody knows: asked %d times", asked)
	}
	if h.CheckClock(t.Context(), "deletes", 1) == nil || asked != 1 {
		t.Errorf("at once again: asked %d times", asked)
	}
	time.Sleep(askEvery)
	h.ask = func(context.Context) { asked++; known = true }
	if err := h.CheckClock(t.Context(), "deletes", 1); err != nil || asked != 2 {
		t.Errorf("the answer agrees: %v, asked %d times", err, asked)
	}
	for _, off := range []core.Ms{101, -101} {
		ahead = off
		time.Sleep(askEvery)
		h.ask = func(context.Context) { ahead = 100 }
		if err := h.CheckClock(t.Context(), "deletes", 1); err != nil {
			t.Errorf("%d ms off, and the answer agrees: %v", off, err)
		}
	}
	ahead, h.ask = 101, nil
	if h.CheckClock(t.Context(), "deletes", 1) == nil {
		t.Error("a clock that is off is not refused")
	}
}
