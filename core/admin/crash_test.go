package admin

import (
	"fmt"
	"math/rand/v2"
	"testing"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/internal/testkit/machinetest"
	"nova/internal/testkit/tier"
)

// cuts are the faults that each effect meets. CrashBefore comes first.
var cuts = []machinetest.Fault{
	machinetest.CrashBefore, machinetest.CrashAfter, machinetest.CrashDelayed, machinetest.ReplyLost, machinetest.Dropped,
}

// cutAtEffect runs the operator's k-th effect into a cut; it reports whether there was a
// k-th. What is to land late is left in late.
func (r *rig) cutAtEffect(p *machinetest.Process, k int, how machinetest.Fault) (struck bool, late *core.Op) {
	r.Until("the cut", func() bool {
		q, i, _ := r.Next()
		if q != p || p.Replies != k {
			return p.Done
		}
		struck = true
		if op := p.Pending[i].Op; how == machinetest.CrashDelayed && op.Mutates() {
			late = &op
		}
		p.Inject(i, how)
		if p.Dead {
			p.Exit()
		}
		return true
	})
	return struck, late
}

// The operator is cut at every effect, in every way; another run goes on, and
// what it leaves is always the same.
//
// Spec ND3.
func TestConvergesAfterEveryCut(t *testing.T) {
	tier.Computing(t)
	if testing.Short() {
		t.Skip("a thousand clusters")
	}
	base := newRig(t)
	a, b := drained(base)
	// Something in the prefix that no duty comes for: the sweeps have work to do.
	ghost := func(r *rig) {
		r.object(core.Obj{Store: "std-b", Key: keys.Slot("s1", 9, 0)}, format.EncodeFence("s1", 9, 0))
		r.object(core.Obj{Store: "std-a", Key: keys.Slot("s1", 1, 0)}, format.EncodeFence("s1", 1, 0))
	}
	// Of a read that is cut it does not matter whether it landed.
	mutates := map[int]bool{}
	n := 0
	for _, how := range cuts {
		for k := 0; ; k++ {
			if read := !mutates[k]; how != machinetest.CrashBefore && read && how != machinetest.ReplyLost && k < len(mutates) {
				continue
			}
			r := base.cloneWorld()
			reaped := false
			r.AfterWrite = func(*core.Op) {
				if _, ok := r.row(keys.ChainConst("s1", 1)); !ok && !reaped {
					reaped = true
					ghost(r)
				}
			}
			r.auditor()
			p, d, v := r.operator(Order{Star: "s1", Wait: true})
			if how == machinetest.CrashBefore {
				r.Deny = func(q *machinetest.Process, op *core.Op) (core.Outcome, bool) {
					if q == p {
						mutates[p.Replies] = op.Mutates()
					}
					return 0, false
				}
			}
			struck, late := r.cutAtEffect(p, k, how)
			if !struck {
				break
			}
			n++
			if late != nil {
				at := r.Now + r.Dials.RequestLife/2
				var wait, land core.Call
				waited := false
				r.start("late", func(t core.Turn, _ *core.Env) bool {
					if !waited {
						if _, ok := wait.Await(t, core.Wait(at)); !ok {
							return false
						}
						waited = true
					}
					_, ok := land.Await(t, *late)
					return ok
				})
			}
			if p.Over() {
				d, *v = r.decommission(Order{Star: "s1", Wait: true})
			} else {
				r.Until("the end of the decommission", func() bool { return p.Done })
			}
			if late != nil {
				r.passTime(r.Dials.RequestLife)
			}
			r.finished(d, *v, a, b)
			if t.Failed() {
				t.Fatalf("%s effect %d", how, k)
			}
		}
	}
	if n < 300 {
		t.Errorf("only %d cuts", n)
	}
	t.Logf("%d cuts", n)
}

// C5: every kind of answer to any one effect. None of them may let the record, the
// reap or a sweep come too early; the next run goes on.
func TestUnderEveryAnswer(t *testing.T) {
	tier.Computing(t)
	if testing.Short() {
		t.Skip("a thousand clusters")
	}
	base := newRig(t)
	a, b := drained(base)
	for _, o := range []core.Outcome{core.Unknown, core.Refused, core.NoSpace, core.Conflict, core.Absent} {
		for k := 0; ; k++ {
			r := base.cloneWorld()
			n := 0
			r.auditor()
			p, d, v := r.operator(Order{Star: "s1", Wait: true})
			r.Deny = func(q *machinetest.Process, op *core.Op) (core.Outcome, bool) {
				if q != p || op.Kind == core.KWait || !possible(o, op) {
					return 0, false
				}
				n++
				if n == k+1 && o == core.Absent {
					r.Land(*op) // An earlier attempt has deleted the object.
				}
				return o, n == k+1
			}
			r.Until(fmt.Sprintf("%s at %d: the end", o, k), func() bool { return p.Done })
			if n <= k {
				break
			}
			r.finished(d, *v, a, b)
		}
	}
}

// possible reports whether an operation may have an answer: a lie is no fault.
func possible(o core.Outcome, op *core.Op) bool {
	switch o {
	case core.NoSpace:
		if op.Kind != core.KTxn {
			return false
		}
		for i := range op.Txn {
			if v := op.Txn[i].Verb; v == core.VPut || v == core.VPutLeased {
				return true
			}
		}
		return false
	case core.Conflict:
		return op.Kind == core.KTxn
	case core.Absent:
		return op.Kind == core.KDelete
	}
	return true
}

// Two operators, two auditors, and a star that tries to come back, in many orders.
func TestTwoOperators(t *testing.T) {
	tier.Long(t)
	seeds := 60
	if testing.Short() {
		seeds = 5
	}
	base := newRig(t)
	a, b := drained(base)
	for seed := range uint64(seeds) {
		r := base.cloneWorld()
		r.Rand = rand.New(rand.NewPCG(seed, 1))
		r.auditor()
		r.auditor()
		p, d, v := r.operator(Order{Star: "s1", Wait: true})
		q, d2, v2 := r.operator(Order{Star: "s1", Wait: true, CoolDown: seed%2 == 1, Force: seed%3 == 2})
		if seed%2 == 0 {
			r.Until("the record", func() bool { _, ok := r.row(keys.Decommission("s1")); return ok })
			r.star("s1")
		}
		r.Until(fmt.Sprintf("seed %d: the end", seed), func() bool { return p.Done && q.Done })
		r.finished(d, *v, a, b)
		r.finished(d2, *v2, a, b)
	}
}
