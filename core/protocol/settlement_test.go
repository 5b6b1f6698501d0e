package protocol

import (
	"strings"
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
		case strings.HasPrefix(op.Key, "due/denorm/"):
			reply = core.Reply{Outcome: core.Absent}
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
// The settler must not forget what it has judged, whether it finds nothing or an earlier settler's fence.
func TestASettlerWithSlowStoresPublishesTheCut(t *testing.T) {
	fence := format.EncodeFence("s", 1, 0)
	for name, first := range map[string]core.Reply{
		"absent": {Outcome: core.Absent},
		"fenced": {Val: fence, Size: int64(len(fence))},
	} {
		t.Run(name, func(t *testing.T) { settleSlowly(t, first) })
	}
}

// settleSlowly settles an empty chain until its cut is sent. Reads of slot 0 get the reply first.
func settleSlowly(t *testing.T, first core.Reply) {
	t.Helper()
	e := &core.Env{Dials: core.SpecDials(), Process: "p"}
	x, reads, fenced := core.Exchange{Now: 1_000_000}, 0, false
	var s Settlement
	var inFlight []core.Effect
	for turn := x.Start(); s.Step(turn, e, "s", 1, false) == core.Working && reads < 100; inFlight = inFlight[1:] {
		inFlight = append(inFlight, x.Effects...)
		op, reply := inFlight[0].Op, core.Reply{Rev: 1}
		switch {
		case s.step == settlementPublishCut:
			if !fenced || s.slot != 0 {
				t.Errorf("the cut is %d, want 0; a fence was sent before it: %t", s.slot, fenced)
			}
			return
		case op.Key == keys.ChainConst("s", 1):
			reply.Val = format.ChainConst{Stores: []core.Store{"a"}, Pipeline: 1}.Encode()
		case op.Key == keys.ChainHead("s", 1):
			reply.Val = format.ChainHead{State: format.ChainOpen}.Encode()
		case strings.HasPrefix(op.Key, "due/denorm/"):
			reply = core.Reply{Outcome: core.Absent}
		case op.Kind == core.KCreate:
			fenced = true
		case op.Kind == core.KReadTail:
			reply.Outcome, x.Now, reads = core.Absent, x.Now+2*e.Dials.RequestLife, reads+1
			if op.Key == keys.Slot("s", 1, 0) {
				reply = first
			}
		}
		turn = x.Deliver(inFlight[0].Path, reply)
	}
	t.Fatalf("no cut after %d reads of slots: %s", reads, s.Why)
}

// A claim that its writer leaves behind blocks the chain for other processes.
func TestASettlerKeepsAClaimThatLandsAtItsLastTry(t *testing.T) {
	e := &core.Env{Dials: core.SpecDials(), Process: "p"}
	x, reads := core.Exchange{Now: 1_000_000}, 0
	var k settleClaim
	for turn := x.Start(); k.take(turn, e, &Chain{Star: "s", Epoch: 1}, core.Version{Key: keys.ChainConst("s", 1), Rev: 1}) == core.Working; {
		reply := core.Reply{Outcome: core.Unknown}
		if x.Effects[0].Op.Kind == core.KGet {
			if reads++; reads > claimTries {
				reply = core.Reply{Val: k.attempt, Rev: 7}
			}
		}
		turn = x.Deliver(x.Effects[0].Path, reply)
	}
	if k.mark.Rev != 7 {
		t.Errorf("after %d reads the settler holds %v, want the claim at revision 7", reads, k.mark)
	}
}

func TestEachTakeoverOfAClaimWaitsTwiceAsLong(t *testing.T) {
	e := &core.Env{Dials: core.SpecDials(), Process: "p"}
	// takeOver returns the value that replaces a claim at a time, or "".
	takeOver := func(claim string, at core.Ms) (written string) {
		x := core.Exchange{Now: at}
		var k settleClaim
		for turn := x.Start(); k.take(turn, e, &Chain{Star: "s", Epoch: 1}, core.Version{Key: "const", Rev: 1}) == core.Working; {
			op, reply := x.Effects[0].Op, core.Reply{Outcome: core.Conflict}
			if op.Kind == core.KGet {
				reply = core.Reply{Val: claim, Rev: 7}
			} else if op.Txn[0].Version.Rev == 7 {
				written, reply = op.Txn[len(op.Txn)-1].Val, core.Reply{Rev: 8}
			}
			turn = x.Deliver(x.Effects[0].Path, reply)
		}
		return written
	}
	claim, born := "other/0/0", core.Ms(0)
	for _, seconds := range []core.Ms{30, 60, 120, 240, 480, 960, 1920, 2640, 2640} {
		born += 1000*seconds + 1
		early, next := takeOver(claim, born-1), takeOver(claim, born)
		if early != "" || next == "" {
			t.Fatalf("%s is replaced by %q after %d s, and by %q a moment later", claim, early, seconds, next)
		}
		claim = next
	}
}
