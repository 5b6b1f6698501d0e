package shrink

import (
	"math/rand/v2"
	"slices"
	"time"

	"nova/core/law"
	"nova/faults"
	"nova/sim"
	"nova/sim/record"
)

// faultAims returns the aims that make another run strike where a record's run was struck.
func faultAims(rec *record.Record, scene func(*sim.Sim)) []faults.Aim {
	return record.Repeat(rec, sim.Config{Scene: scene, Cover: true, Instant: !reachesCalm(rec)}).StruckAims
}

// longRecord is the number of lines from which a record is not reduced itself, because each
// replay costs too much. The search first looks for a shorter run with the same breach.
const longRecord = 2000

// findShorterRun draws other runs and returns the record of the shortest with the same kind of
// breach, or rec itself. The runs have fewer kinds of fault, which strike more often, or strike
// where the record's faults strike. findShorterRun takes a quarter of the time and of the runs at
// most, so that some are left to reduce what it finds.
func (s *search) findShorterRun(rec *record.Record) *record.Record {
	until, kind, rng := time.Now().Add(s.options.Budget/4), BreachKind(rec.Breach), s.rng
	best, plan, lines := sim.Config{}, rec.Plan, 0
	lastRun := s.runs + s.options.Runs/4
	for most := 4000; !s.isOver() && s.runs < lastRun && time.Now().Before(until) && most > 100; {
		p := s.withAims(varyRates(plan, rng))
		c := sim.Config{Seed: rng.Uint64() >> 32, Plan: &p, Effects: 50 + rng.IntN(most), Scene: s.options.Scene, Instant: rec.Breach.Law != law.Drains}
		if rng.IntN(4) > 0 {
			s.resemble(&c, rec)
		}
		s.runs++
		x := sim.Guarded(c)
		if x.Breach == nil || x.Breach.Law != rec.Breach.Law || BreachKind(x.Breach) != kind || lines > 0 && x.Lines >= lines {
			continue
		}
		best, plan, lines, most = c, p, x.Lines, max(100, min(most, c.Effects))
		if lines < 400 {
			break
		}
	}
	if lines == 0 {
		return rec
	}
	x := record.Run(best).Record
	x.Planted = rec.Planted
	s.logGain(x)
	return x
}

// resemble gives a run the dials and options of a record. Few seeds would draw the same hardship or
// theme, or lose their metastore within a short run.
func (s *search) resemble(c *sim.Config, rec *record.Record) {
	c.Dials, c.Options, c.Dialect = &rec.Dials, rec.Options, &rec.Dialect
	c.Restores = slices.ContainsFunc(rec.Lines, isRequest(sim.AskDisaster.String())) && s.rng.IntN(2) == 0
	c.Instant = c.Instant && !reachesCalm(rec)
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
