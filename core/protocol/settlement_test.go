package protocol

import (
	"testing"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
)

// A settler stalls with its claim intact, while the star absorbs slots and an auditor trims them.
func TestAStalledSettlerFencesNoTrimmedSlot(t *testing.T) {
	const absorbed = 9
	e := &core.Env{Dials: core.SpecDials(), Process: "p"}
	head, x := format.ChainHead{State: format.ChainOpen}, core.Exchange{Now: 1_000_000}
	var s Settlement
	var inFlight []core.Effect
	for turn := x.Start(); s.Step(turn, e, "s", 1, false) == core.Working; inFlight = inFlight[1:] {
		inFlight = append(inFlight, x.Effects...)
		op, reply := inFlight[0].Op, core.Reply{Rev: 1}
		switch {
		case op.Key == keys.ChainConst("s", 1):
			reply.Val = format.ChainConst{Stores: []core.Store{"a"}, Pipeline: 1}.Encode()
		case op.Key == keys.ChainHead("s", 1):
			reply.Val = head.Encode()
		case op.Kind == core.KCreate:
			if want := keys.Slot("s", 1, absorbed); op.Key != want {
				t.Errorf("the first fence is %s, want %s", op.Key, want)
			}
			return
		case op.Kind == core.KReadTail:
			if reply.Outcome = core.Absent; head.Checkpoint == 0 {
				head.Checkpoint, x.Now = absorbed, x.Now+e.Dials.ReadGrace
			}
		}
		turn = x.Deliver(inFlight[0].Path, reply)
	}
	t.Fatalf("the settlement ends without a fence: %s", s.Why)
}

// Each read of a slot takes longer than a request may live, so the head is read again before a fence.
func TestASettlerWithSlowStoresFences(t *testing.T) {
	e := &core.Env{Dials: core.SpecDials(), Process: "p"}
	x, reads := core.Exchange{Now: 1_000_000}, 0
	var s Settlement
	var inFlight []core.Effect
	for turn := x.Start(); s.Step(turn, e, "s", 1, false) == core.Working && reads < 100; inFlight = inFlight[1:] {
		inFlight = append(inFlight, x.Effects...)
		op, reply := inFlight[0].Op, core.Reply{Rev: 1}
		switch {
		case op.Key == keys.ChainConst("s", 1):
			reply.Val = format.ChainConst{Stores: []core.Store{"a"}, Pipeline: 1}.Encode()
		case op.Key == keys.ChainHead("s", 1):
			reply.Val = format.ChainHead{State: format.ChainOpen}.Encode()
		case op.Kind == core.KCreate:
			return
		case op.Kind == core.KReadTail:
			reply.Outcome, x.Now, reads = core.Absent, x.Now+2*e.Dials.RequestLife, reads+1
		}
		turn = x.Deliver(inFlight[0].Path, reply)
	}
	t.Fatalf("no fence after %d reads of slots: %s", reads, s.Why)
}
