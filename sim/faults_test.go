package sim_test

import (
	"testing"

	"nova/core"
	"nova/core/format"
	"nova/faults"
	"nova/internal/testkit/tier"
	"nova/sim"
	"nova/sim/clients"
)

// These seeds once broke law 8, and the mistake was the simulator's. It took for new work a process
// that registered late, and a transaction that was in flight as the faults ended. And it let a
// request land after hours, because a wrong clock had dated the request's end.
func TestFalseAlarms(t *testing.T) {
	const jumps = "at=protocol.settlementReadHead:get@settle=every-jump at=serve.replicaCreate:create@star=every-late lease-lost=4000"
	for _, run := range []struct {
		seed uint64
		plan string // none: the seed's own
	}{{18498, ""}, {29239, ""}, {500, jumps}} {
		c := sim.Config{Seed: run.seed, Scene: clients.Nova}
		if run.plan != "" {
			p, err := faults.Parse(run.plan)
			if err != nil {
				t.Fatal(err)
			}
			c.Plan = &p
		}
		if r := mustHold(t, c); r.Count.Effects < 1000 {
			t.Errorf("seed %d has only %d effects", run.seed, r.Count.Effects)
		}
	}
}

// A read that is struck has the outcome Damaged, or one byte of its answer is another, or the end
// of the answer is missing. A read that is not struck is answered as it landed.
//
// Spec I19: A short or damaged tail is also one that is answered with OK: a byte of it is another,
// or there are too few, and nothing but the frames of a format notices
func TestDamagedAnswers(t *testing.T) {
	tier.Computing(t)
	plan, err := faults.Parse("damaged-tip=300000")
	if err != nil {
		t.Fatal(err)
	}
	var said, other, short, sound int
	for seed := range uint64(12) {
		landed, struck := map[string]core.Reply{}, map[string]bool{}
		watch := func(e *sim.Event) {
			if e.Op == nil || e.Op.Kind != core.KReadRange && e.Op.Kind != core.KReadTail {
				return
			}
			at := e.Proc + " " + e.Path
			switch e.What {
			case "land":
				landed[at] = *e.Reply
			case "FAULT":
				struck[at] = true
			case "reply":
				was, fell := landed[at]
				switch is := *e.Reply; {
				case !struck[at]:
					sound++
					if !fell || is.Val != was.Val || is.Outcome != was.Outcome {
						t.Errorf("seed %d, %s %s: answered %s %q, not struck, and landed as %s %q", seed, at, e.Op, is.Outcome, is.Val, was.Outcome, was.Val)
					}
				case is.Outcome == core.Damaged:
					said++
				case is.Outcome == core.OK && len(is.Val) < len(was.Val):
					short++
				case is.Outcome == core.OK && othersIn(is.Val, was.Val) == 1:
					other++
				case is.Outcome == core.OK && len(was.Val) == format.TrailerSize && is.Val == was.Val: // Only the trailer was read.
				case !fell || is.Outcome != was.Outcome || is.Outcome == core.OK:
					t.Errorf("seed %d, %s %s: struck, and answered %s %q; it landed as %s %q", seed, at, e.Op, is.Outcome, is.Val, was.Outcome, was.Val)
				}
				delete(landed, at)
				delete(struck, at)
			}
		}
		mustHold(t, sim.Config{Seed: seed, Scene: clients.Nova, Plan: &plan, Watch: watch, NoBackups: true})
	}
	if said < 100 || other < 30 || short < 30 || sound < 300 {
		t.Errorf("%d were told, %d had another byte, %d were short, %d were sound: too few of some", said, other, short, sound)
	}
	t.Logf("%d told, %d another byte, %d short, %d sound", said, other, short, sound)
}

// othersIn counts the bytes that differ, or returns -1 if the lengths differ.
func othersIn(a, b string) (n int) {
	if len(a) != len(b) {
		return -1
	}
	for i := range len(a) {
		if a[i] != b[i] {
			n++
		}
	}
	return n
}

// Spec I18.
func TestAClientsClockCanBeFarAhead(t *testing.T) {
	var plan faults.Plan
	plan.Rate[faults.Ahead] = faults.Million
	for seed := range uint64(20) {
		r := mustHold(t, sim.Config{Seed: seed, Plan: &plan, Effects: 2000, Scene: clients.Nova, NoBackups: true})
		if r.Count.Faults[faults.Ahead] > 0 {
			return
		}
	}
	t.Error("no client's clock was ahead")
}
