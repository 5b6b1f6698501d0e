package replay

import (
	"fmt"

	"nova/core"
	"nova/core/law"
	"nova/sim"
	"nova/sim/checks"
	"nova/sim/world"
)

// partialLaws judges a run whose world may be known only in part.
type partialLaws struct {
	sim.Lawless
	budget        checks.Budget
	judge         *law.Judge
	whole         bool
	brokenBefore  map[string]bool   // breaches that the world had at the beginning: something is not known
	absentObjects map[core.Obj]bool // that are known not to exist
}

// judgeBeginning judges the world before anything moves. A whole world must not break a law then.
func (l *partialLaws) judgeBeginning(x *scene, d *core.Dials) error {
	l.judge = law.NewJudge(d, &x.stores, x.world.Checksum)
	l.judge.SetTime(x.result.Now)
	l.judge.AddSnapshot(checks.Snapshot(x.world))
	for _, b := range l.judge.Check() {
		if l.whole && l.judges(b.Law) {
			return fmt.Errorf("go on from turn %d: %w: there, %s", x.options.From, ErrNotWhole, b)
		}
		l.brokenBefore[fmt.Sprint(b.Law, b.Key)] = true
	}
	return nil
}

// judges reports whether a law can be judged. In a world that is known only in part, a missing
// watcher, object or record may only be unknown, so laws 1 to 3 cannot be judged. Law 4 is held
// for the live refs that are known.
func (l *partialLaws) judges(n law.Law) bool {
	if l.whole {
		return n <= 6
	}
	return n == 0 || n >= 4 && n <= 6
}

// judgedLaws lists the laws that are judged, for people.
func judgedLaws(whole bool) string {
	if whole {
		return "contract, 1 watched, 2 bytes, 3 acked (what is in rows), 4 reader, 5 cursors, 6 immutable, 7 budget"
	}
	return "contract, 1 (of settled objects whose watchers are known), 4 reader (of refs that are known), 5 cursors, 6 immutable, 7 budget"
}

// WorldChanged judges some changes of the world.
func (l *partialLaws) WorldChanged(s *sim.Sim, _ *core.Op, cs []world.Change) {
	l.judge.SetTime(s.Now())
	for i := range cs {
		if cs[i].Kind == world.ObjectDel {
			l.absentObjects[core.Obj{Store: cs[i].Store, Key: cs[i].Key}] = true
		}
		l.judge.Apply(checks.LawChange(&cs[i]))
	}
	for _, b := range l.judge.Check() {
		// A settled object that a known row watches keeps a watcher, whatever else is unknown.
		judged := l.judges(b.Law) || b.Law == law.Watched && isSettledName(b.Key)
		if judged && !l.brokenBefore[fmt.Sprint(b.Law, b.Key)] {
			s.BreakLaw(b.Law, "%s", b.Text())
			return
		}
	}
	for n, of := range l.judge.Report().Evaluated {
		if l.judges(law.Law(n)) {
			s.Count.LawChecks[n] = max(s.Count.LawChecks[n], int64(of))
		}
	}
}

// EffectSent judges how much a process has in flight.
func (l *partialLaws) EffectSent(s *sim.Sim, e *sim.Effect) { l.budget.Sent(s, e) }
