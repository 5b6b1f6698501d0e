package main

import (
	"math/rand/v2"
	"slices"

	"nova/faults"
	"nova/sim"
)

const (
	warmUp     = 30      // runs before any is varied
	corpusSize = 64      // runs that can be varied
	tapeLength = 1 << 19 // of a varied run
)

// feature is a counter of the simulator, and the magnitude that it has reached in a run.
type feature struct{ counter, magnitude int }

// parent is a run that has reached something rare.
type parent struct {
	config   sim.Config
	tape     []uint32
	features []feature
	points   []int // the crash points that it has passed
	effects  int64
	children int
}

// guide varies the runs that reach the most rare features for their cost.
type guide struct {
	random *rand.Rand
	runs   int
	seen   map[feature]int // by how many runs
	passed map[int]int     // the same for crash points
	corpus []*parent
	noise  []uint32
}

func newGuide(seed uint64) *guide {
	g := &guide{random: rand.New(rand.NewPCG(seed, 1)), seen: map[feature]int{}, passed: map[int]int{}}
	for range 2 * tapeLength {
		g.noise = append(g.noise, g.random.Uint32())
	}
	return g
}

func featuresOf(c *sim.Count) (features []feature) {
	counters := slices.Concat(c.Notes[:], c.Faults[:], c.Requests[:], c.Duties[:], c.Situations[:], c.TableRows[:])
	for kind := range c.Outcomes {
		counters = append(counters, c.Outcomes[kind][:]...)
	}
	for _, point := range c.CrashPoints {
		counters = append(counters, point.Passed)
	}
	for i, n := range counters {
		for magnitude := 0; n > 0; magnitude, n = magnitude+1, n/8 {
			features = append(features, feature{i, magnitude})
		}
	}
	return features
}

func (g *guide) worth(p *parent) (rarity float64) {
	for _, f := range p.features {
		n := float64(g.seen[f])
		rarity += 1 / (n * n)
	}
	return rarity / float64(p.effects+5000) / float64(1+p.children)
}

// learn notes the coverage of a run that has passed.
func (g *guide) learn(c sim.Config, r *sim.Report) {
	g.runs++
	c.Plan, c.Tape = &r.Plan, nil
	p := &parent{config: c, tape: r.Tape, features: featuresOf(&r.Count), effects: r.Count.Effects}
	for _, f := range p.features {
		g.seen[f]++
	}
	for i, point := range r.Count.CrashPoints {
		if point.Passed > 0 {
			g.passed[i]++
			p.points = append(p.points, i)
		}
	}
	if g.corpus = append(g.corpus, p); len(g.corpus) > corpusSize {
		worst := slices.Index(g.worths(), slices.Min(g.worths()))
		g.corpus = slices.Delete(g.corpus, worst, worst+1)
	}
}

func (g *guide) worths() (all []float64) {
	for _, p := range g.corpus {
		all = append(all, g.worth(p))
	}
	return all
}

// next returns a plain run, or half of the time a varied one. That keeps a parent's dials and options,
// or a longer part of its tape, and may aim a fault at one of its rarest crash points.
func (g *guide) next(plain sim.Config) sim.Config {
	plain.Cover = true
	if g.runs < warmUp || g.random.IntN(2) == 0 {
		return plain
	}
	worths := g.worths()
	p := g.corpus[slices.Index(worths, slices.Max(worths))]
	p.children++
	c, plan := p.config, *p.config.Plan
	c.Tape = p.tape
	kept := len(sim.New(c).Tape().DrawnChoices())
	if g.random.IntN(2) == 0 {
		kept = max(kept, g.random.IntN(len(p.tape)/2+1))
	}
	c.Tape = slices.Concat(p.tape[:kept], g.noise[g.random.IntN(tapeLength):][:tapeLength])
	plan.Tour, plan.Aims = faults.DrawPlan(plain.Seed).Tour, faults.Plan{}.Aims
	if len(p.points) > 0 && g.random.IntN(2) == 0 {
		slices.SortFunc(p.points, func(a, b int) int { return g.passed[a] - g.passed[b] })
		point := p.points[g.random.IntN(min(8, len(p.points)))]
		if aim, ok := faults.AimWithKind(point, faults.Tour(1).Kind(point, g.random.IntN(1000))); ok {
			plan.AddAim(aim)
		}
	}
	c.Plan = &plan
	return c
}
