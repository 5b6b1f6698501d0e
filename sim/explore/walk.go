package explore

import (
	"fmt"
	"math/rand/v2"
	"nova/core/law"
	"nova/sim/internal/cputime"
	"time"
)

// Strategy says how to choose the next move.
type Strategy uint8

const (
	// Random takes any move, and a fault now and then.
	Random Strategy = iota
	// PCT gives a priority to each process, to the clock and to the late requests, and always
	// moves the first. At a few steps, drawn in advance, the first loses its priority. The
	// probability of meeting a bug then depends on how many such changes the bug needs, and
	// not on how many orders there are.
	PCT
	// Guided repeats the beginning of a walk that has met something new, and goes on at
	// random from there.
	Guided
	// Exhaustive visits every state; see Search.
	Exhaustive

	Strategies
)

var strategyNames = [Strategies]string{"random", "pct", "guided", "exhaustive"}

func (s Strategy) String() string {
	if s < Strategies {
		return strategyNames[s]
	}
	return "strategy?"
}

// ParseStrategy returns the strategy of a name.
func ParseStrategy(name string) (Strategy, error) {
	for s := range Strategies {
		if s.String() == name {
			return s, nil
		}
	}
	return 0, fmt.Errorf("strategy %q: it is one of random, pct, guided, exhaustive", name)
}

// WalkOptions says how to walk through one small world.
type WalkOptions struct {
	Strategy Strategy // not Exhaustive
	Seed     uint64
	Runs     int           // walks at most; 0: until Budget is used
	Budget   time.Duration // of processor time; 0: until Runs are done
	Steps    int           // of one walk at most; 0: 2,000

	tables *tables // of earlier walks, so that known steps are not computed again; or nil
}

// WalkResult is what walks have found.
type WalkResult struct {
	World   string
	Runs    int
	Effects int64 // that were delivered or landed
	Took    time.Duration
	New     int64 // steps and landings that no walk has met before
	Breach  *law.Breach
	Trace   []string
}

func (r *WalkResult) String() string {
	s := fmt.Sprintf("%s: %d runs, %d effects, %.2f CPU s, %.0f k effects/CPU s, %d new", r.World, r.Runs, r.Effects,
		r.Took.Seconds(), float64(r.Effects)/max(r.Took.Seconds(), 1e-9)/1000, r.New)
	if r.Breach != nil {
		s += "; VIOLATED: " + r.Breach.String()
	}
	return s
}

// walker walks through one small world again and again.
type walker struct {
	tables   *tables
	options  WalkOptions
	first    state // in which every walk begins
	rng      *rand.Rand
	moves    []move
	ordinary []move
	faults   []move
	path     []walkStep // of the current walk
	corpus   [][]uint16
	prefix   []uint16 // guided: the choices with which the walk begins
	choices  []uint16

	priority        [MaxActors + 2]int // pct: of the processes, the clock, and the late requests
	priorityChanges []int              // pct: steps at which the first loses its priority
	faultSteps      []int              // pct: steps at which a fault strikes
}

// walkStep is one move of a walk, and the state before the move.
type walkStep struct {
	state state
	move  move
}

// Walk walks until a law breaks, the runs are done or the time is used.
func Walk(w *SmallWorld, o WalkOptions) *WalkResult {
	if o.Steps == 0 {
		o.Steps = 2000
	}
	if o.tables == nil {
		o.tables = newTables(w, newFootprints(w.horizon))
	}
	g := &walker{tables: o.tables, options: o, rng: rand.New(rand.NewPCG(o.Seed, 0x6e6f7661))}
	r := &WalkResult{World: w.Name}
	began, before := cputime.Used(), g.tables.newSteps
	g.first = g.tables.firstState()
	for (o.Runs == 0 || r.Runs < o.Runs) && (o.Budget == 0 || r.Runs%64 != 0 || cputime.Used()-began < o.Budget) {
		r.Runs++
		r.Effects += g.walkOnce()
		if g.tables.found != nil {
			break
		}
	}
	r.Took, r.New = cputime.Used()-began, g.tables.newSteps-before
	if r.Breach = g.tables.found; r.Breach != nil {
		for i := range g.path {
			r.Trace = append(r.Trace, g.tables.describe(&g.path[i].state, g.path[i].move))
		}
	}
	return r
}

// walkOnce walks from the first state until nothing moves any more.
func (g *walker) walkOnce() (effects int64) {
	x := g.tables
	s := g.first
	g.prepare()
	met := x.newSteps
	for n := 0; n < g.options.Steps && x.found == nil; n++ {
		g.moves = x.moves(&s, g.moves[:0], true)
		g.ordinary, g.faults = g.ordinary[:0], g.faults[:0]
		for _, m := range g.moves {
			switch m.kind {
			case cutProcess, loseEffect, landWithoutReply, delayEffect:
				g.faults = append(g.faults, m)
			default:
				g.ordinary = append(g.ordinary, m)
			}
		}
		if len(g.ordinary) == 0 && (len(g.faults) == 0 || g.rng.IntN(4) > 0) {
			if !x.isDueBeyondHorizon(&s) {
				x.judgeRest(s.history)
			}
			break
		}
		m := g.choose(n)
		if m.kind < cutProcess {
			effects++
		}
		g.path = append(g.path, walkStep{s, m})
		s = x.stateAfter(&s, m, true)
	}
	if g.options.Strategy == Guided && x.newSteps > met && len(g.corpus) < 4096 {
		g.corpus = append(g.corpus, append([]uint16(nil), g.choices...))
	}
	return effects
}

// prepare draws what the strategy needs for the next walk.
func (g *walker) prepare() {
	g.path, g.choices, g.prefix = g.path[:0], g.choices[:0], nil
	switch g.options.Strategy {
	case PCT:
		for i, r := range g.rng.Perm(len(g.priority)) {
			g.priority[i] = r + 100
		}
		g.priorityChanges, g.faultSteps = g.priorityChanges[:0], g.faultSteps[:0]
		for range g.rng.IntN(4) {
			g.priorityChanges = append(g.priorityChanges, g.rng.IntN(120))
		}
		left := g.tables.world.Faults
		for range g.rng.IntN(int(left.Cuts+left.Lost+left.Late) + 1) {
			g.faultSteps = append(g.faultSteps, g.rng.IntN(100))
		}
	case Guided:
		if len(g.corpus) > 0 && g.rng.IntN(8) > 0 {
			old := g.corpus[len(g.corpus)-1-min(g.rng.IntN(len(g.corpus)), g.rng.IntN(len(g.corpus)))]
			g.prefix = old[:g.rng.IntN(len(old)+1)]
		}
	}
}

// choose picks the move of a step.
func (g *walker) choose(n int) move {
	if n < len(g.prefix) && int(g.prefix[n]) < len(g.moves) {
		g.choices = append(g.choices, g.prefix[n])
		return g.moves[g.prefix[n]]
	}
	var m move
	switch {
	case len(g.ordinary) == 0:
		m = g.faults[g.rng.IntN(len(g.faults))]
	case g.options.Strategy == PCT:
		m = g.chooseByPriority(n)
	case len(g.faults) > 0 && g.rng.IntN(24) == 0:
		m = g.faults[g.rng.IntN(len(g.faults))]
	default:
		m = g.ordinary[g.rng.IntN(len(g.ordinary))]
	}
	if g.options.Strategy == Guided {
		for i := range g.moves {
			if g.moves[i] == m {
				g.choices = append(g.choices, uint16(i))
			}
		}
	}
	return m
}

// chooseByPriority picks a move of whoever has the highest priority, or a fault if one was
// drawn for this step.
func (g *walker) chooseByPriority(n int) move {
	who := func(m move) int {
		switch m.kind {
		case advanceTime:
			return MaxActors
		case landLateRequest, loseLateRequests:
			return MaxActors + 1
		}
		return int(m.proc)
	}
	first := -1
	for _, m := range g.ordinary {
		if k := who(m); first < 0 || g.priority[k] > g.priority[first] {
			first = k
		}
	}
	for i, at := range g.priorityChanges {
		if at == n {
			g.priority[first] = i
		}
	}
	for _, at := range g.faultSteps {
		if at == n && len(g.faults) > 0 {
			return g.faults[g.rng.IntN(len(g.faults))]
		}
	}
	k := 0
	for _, m := range g.ordinary {
		if who(m) == first {
			g.ordinary[k] = m
			k++
		}
	}
	return g.ordinary[g.rng.IntN(k)]
}
