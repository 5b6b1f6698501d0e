package shrink

import (
	"math/rand/v2"
	"slices"
	"strings"

	"nova/core/law"
	"nova/faults"
	"nova/sim"
	"nova/sim/record"
)

// faultAims returns the aims that make another run strike where a record's run was struck.
func (s *search) faultAims(rec *record.Record) []faults.Aim {
	return s.repeat(rec, sim.Config{Scene: s.options.Scene, Cover: true, Instant: !reachesCalm(rec)}).StruckAims
}

// readableEvents is the size of a record that other runs may improve only in the first tenth of the budget.
const readableEvents = 100

// reduceBestRun reduces the record, and then other runs with the same breach until one has become short. It
// leaves the smallest as the best record, and a sixth of the budget to reduce that further.
func (s *search) reduceBestRun(rec *record.Record) {
	end, budget, now := s.until, s.options.Budget, s.options.Now
	lastStart := end.Add(-budget / 6)
	best, others := s.reduction, otherRuns{rec: rec, plan: rec.Plan, effects: 500}
	for found := true; ; found = s.beginOtherRun(&others) {
		if found {
			s.until = now().Add(min(budget/5, end.Sub(now())))
			s.reduce()
			if SizeOf(s.best).events() <= SizeOf(best.best).events() {
				best = s.reduction
			}
		}
		s.until = lastStart
		if SizeOf(best.best).events() <= readableEvents {
			s.until = end.Add(budget/10 - budget)
		}
		if s.isOver() || SizeOf(best.best).events() <= fewEvents {
			break
		}
	}
	s.reduction, s.until = best, end
}

// otherRuns says how to draw runs that resemble a record's.
type otherRuns struct {
	rec     *record.Record
	plan    faults.Plan
	effects int // at most, before the faults end: it grows until runs have the breach
}

// beginOtherRun draws a run, and begins with its record if it has the same kind of breach. The run has fewer
// kinds of fault, which strike more often, or strike where the record's faults strike. Most runs are
// orderly, so that their records need no order.
func (s *search) beginOtherRun(o *otherRuns) bool {
	const mostEffects = 12_000
	if s.rng.IntN(6) == 0 {
		return s.begin(s.thinned(o.rec))
	}
	if s.aims == nil {
		s.aims = append([]faults.Aim{}, s.faultAims(o.rec)...)
	}
	plan := o.plan
	if s.rng.IntN(4) > 0 {
		plan = s.withAims(varyRates(plan, s.rng))
	}
	c := sim.Config{Seed: s.rng.Uint64() >> 32, Plan: &plan, Effects: 50 + s.rng.IntN(o.effects), Scene: s.options.Scene,
		Instant: !reachesCalm(o.rec), Orderly: s.rng.IntN(5) > 0}
	if s.rng.IntN(8) > 0 {
		s.resemble(&c, o.rec)
	}
	s.runs++
	r := unlessAbandoned(s, func() *sim.Report { return sim.Guarded(c) })
	if r == nil || r.Breach == nil || r.Breach.Law != o.rec.Breach.Law || opening(r.Breach) != opening(o.rec.Breach) {
		o.effects = min(mostEffects, o.effects+o.effects/16)
		return false
	}
	o.plan, o.effects = plan, max(100, c.Effects)
	other := record.Run(c).Record
	other.Planted = o.rec.Planted
	return s.begin(other)
}

// thinned returns a record without its order, and without a random share of its other choices.
func (s *search) thinned(rec *record.Record) *record.Record {
	x, percent := *rec, s.rng.IntN(50)
	x.Lines = slices.DeleteFunc(loosened(rec.Lines, isFault), func(l *record.Line) bool {
		return isOrder(l) || (isMove(l) || isFault(l) || l.Do == record.DoAsk) && s.rng.IntN(100) < percent
	})
	return &x
}

// opening returns the first plain words of a breach. What follows them may list all that a trial has done.
func opening(b *law.Breach) string {
	const most = 10
	words := slices.DeleteFunc(strings.Fields(b.What), func(word string) bool { return strings.ContainsAny(word, "0123456789/-") })
	return strings.Join(words[:min(len(words), most)], " ")
}

// resemble gives a run the dials and options of a record. Few seeds would draw the same hardship or
// theme, or lose their metastore within a short run.
func (s *search) resemble(c *sim.Config, rec *record.Record) {
	c.Dials, c.Options, c.Dialect = &rec.Dials, rec.Options, &rec.Dialect
	c.Restores = slices.ContainsFunc(rec.Lines, isRequest(sim.AskDisaster.String())) && s.rng.IntN(2) == 0
	if s.rng.IntN(3) > 0 { // The first choices are the actors, and how often clients ask for what.
		const shared, all = 300, 1 << 18
		c.Tape = append(make([]uint32, 0, all), rec.Tape[:min(len(rec.Tape), shared)]...)
		for len(c.Tape) < all {
			c.Tape = append(c.Tape, s.rng.Uint32())
		}
	}
}

// varyRates returns a plan with some kinds of fault dropped, and others more or less frequent.
func varyRates(p faults.Plan, rng *rand.Rand) faults.Plan {
	for _, k := range faults.AllKinds() {
		switch rng.IntN(6) {
		case 0:
			p.Rate[k] = 0
		case 1:
			p.Rate[k] = min(faults.Million/2, p.Rate[k]*4)
		case 2:
			p.Rate[k] = (p.Rate[k] + 1) / 2
		}
	}
	return p
}

// withAims adds some of the aims to a plan, two times in three. Late aims are drawn more often.
// Half of these plans strike nowhere else.
func (s *search) withAims(p faults.Plan) faults.Plan {
	if len(s.aims) == 0 || s.rng.IntN(3) == 0 {
		return p
	}
	if s.rng.IntN(2) == 0 {
		p.Rate = faults.Plan{}.Rate
	}
	p.Aims, p.Tour = faults.Plan{}.Aims, 0
	for i := range 1 + s.rng.IntN(len(p.Aims)) {
		back := s.rng.IntN(1 + s.rng.IntN(len(s.aims)))
		a := s.aims[len(s.aims)-1-back]
		if a.Every = a.Kind != faults.None && s.rng.IntN(4) == 0; i == 0 || a != p.Aims[0] {
			p.AddAim(a)
		}
	}
	return p
}
