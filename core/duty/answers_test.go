package duty

import (
	"fmt"
	"testing"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/internal/testkit/tier"
)

// answered runs a machine and answers its k-th effect with an outcome, as if it
// had not taken effect; it reports whether there was a k-th.
func answered(p *labProc, k int, o core.Outcome) bool {
	for n := 0; !p.Done; n++ {
		i := nextEffect(p, pickFirst)
		if i < 0 {
			return false
		}
		if n != k {
			p.Answer(i)
			continue
		}
		p.Deliver(i, core.Reply{Outcome: o})
		p.RunUntilWait()
		p.LoseSession()
		return true
	}
	return false
}

// C5: every duty, every one of its effects, every answer that is not "it is
// done" and not a lie about what stands. No law is broken, and once the answers
// are honest again the end is the same.
//
// Spec C5.
func TestEveryAnswerOfEveryDuty(t *testing.T) {
	tier.Long(t)
	smallRewrite := func() *lab {
		l := newLab(t)
		l.mintChain("s", 1, core.Express)
		l.create(1, 0)
		l.addBatch("s", 1, false, []append1{{1, 2}}, []append1{{1, 1}})
		l.ripe(core.Express)
		return l
	}
	for name, duty := range map[string]struct {
		world func() *lab
		start func(l *lab) *labProc
		check func(l *lab, at string)
	}{
		"settle rewrite": {smallRewrite, (*lab).settleRewrite, (*lab).settledCheck},
		"settle rewrite multipart": {func() *lab {
			l := smallRewrite()
			l.Dials.PartMin, l.Dials.PartMax = recordSize, 2*recordSize
			return l
		}, (*lab).settleRewrite, (*lab).settledCheck},
		"gc":        {func() *lab { l, _ := gcWorld(t); return l }, (*lab).gc, (*lab).settledCheck},
		"retention": {func() *lab { l := retentionWorld(t); l.armRetention(1); return l }, (*lab).retention, func(*lab, string) {}},
		"teardown": {func() *lab {
			l, _ := teardownWorld(t)
			l.remove(1)
			return l
		}, func(l *lab) *labProc { return l.startProcess(startPass(keys.Teardown, runTeardown)) }, (*lab).settledCheck},
		"trimcheck": {func() *lab {
			l, a, b := trimWorld(t)
			l.complete(a)
			l.complete(b)
			l.PutRow(keys.ChainTrim("s", 1), format.ChainTrim{Rewritten: 2, RewrittenAt: l.Now - l.Dials.ReadGrace}.Encode())
			l.Now = l.Dials.GraceEnd(l.Now)
			return l
		}, func(l *lab) *labProc { return l.startProcess(startPass(keys.TrimCheck, runTrimCheck)) }, func(l *lab, at string) {
			if l.slots() != 0 {
				t.Errorf("%s: %d slots", at, l.slots())
			}
		}},
	} {
		n, world := 0, duty.world()
		for o := core.OK + 1; int(o) < core.Outcomes; o++ {
			if o == core.Absent || o == core.Exists {
				continue
			}
			for k := 0; ; k++ {
				l := world.cloneWorld()
				if !answered(duty.start(l), k, o) {
					break
				}
				n++
				l.settleDown()
				duty.check(l, fmt.Sprintf("%s: %s to effect %d", name, o, k))
				if t.Failed() {
					t.FailNow()
				}
			}
		}
		t.Logf("%s: %d answers", name, n)
	}
}

// A store or a metastore that answers nothing but one thing, for an hour: nothing
// is deleted, condemned or resolved on the strength of it, and all goes on when
// it answers again.
func TestAnHourOfOneAnswer(t *testing.T) {
	tier.Computing(t)
	for o := core.OK + 1; int(o) < core.Outcomes; o++ {
		if o == core.Absent || o == core.Exists {
			continue
		}
		for _, store := range []bool{true, false} {
			if store && (o == core.Damaged || o == core.OutOfRange) {
				continue // definite: markers are parked
			}
			l := rewriteWorld(t)
			l.Dials.PollEvery = 300_000
			l.ripe(core.Express)
			l.remove(2)
			p := l.auditor(0)
			l.deny = func(op *core.Op) (core.Outcome, bool) {
				return o, store && op.IsStore() || !store && op.IsMeta()
			}
			objs := len(l.Objects(""))
			l.runProcessesUntil(l.Now+3_600_000, p)
			if len(l.Objects("")) != objs {
				t.Errorf("%s, store %v: %d objects of %d", o, store, len(l.Objects("")), objs)
			}
			if n := len(l.Keys("park/")); n != 0 {
				t.Errorf("%s, store %v: parked %v", o, store, l.Keys("park/"))
			}
			l.deny = nil
			l.runProcessesUntil(l.Now+24*3_600_000, p)
			p.LoseSession()
			l.settledCheck(fmt.Sprintf("%s, store %v", o, store))
		}
	}
}
