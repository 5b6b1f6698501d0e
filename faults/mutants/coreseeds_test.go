package mutants

import (
	"context"
	"reflect"
	"slices"
	"testing"

	"nova/faults"
	"nova/internal/testkit/tier"
	"nova/sim"
)

// corePool is from how many seeds the search chooses those that resemble a stale one.
const corePool = 6000

// coreSeed runs mutant i at its recorded seed, if it has one, and then at up to o.Seeds others until it is
// killed. It also returns how many seeds have run.
func (o *Options) coreSeed(ctx context.Context, builds *Builds, i int, asIs *sound, kills map[string]kill) (r Result, runs int) {
	r.Bug = &builds.bugs[i]
	a, fate, err := builds.Wake(ctx, i)
	if err != nil {
		r.Fate, r.Why = fate, err.Error()
		return r, 0
	}
	one := *o
	one.Seeds = 1
	endsAt := func(seed uint64) bool {
		runs++
		r = Result{Bug: r.Bug, From: seed, Seed: seed, Took: r.Took, Passed: r.Passed}
		one.hunt(ctx, a, &r, asIs)
		return r.Fate == Killed && !r.wrongLaw() || r.Fate == NotRun
	}
	known, isKnown := kills[r.Bug.Name]
	if isKnown && endsAt(known.seed) {
		return r, runs
	}
	seeds := firstSeeds()
	if isKnown {
		seeds = similarCoreSeeds(r.Bug, known.seed)
	}
	for _, seed := range seeds[:o.Seeds] {
		if endsAt(seed) {
			break
		}
	}
	return r, runs
}

func firstSeeds() []uint64 {
	seeds := make([]uint64, corePool)
	for i := range seeds {
		seeds[i] = uint64(i)
	}
	return seeds
}

// similarCoreSeeds returns other seeds, those first whose runs begin most like that of a stale one. A change
// of the code shifts a run's events, but not the theme, options, dials and faults that the mutant needed.
func similarCoreSeeds(bug *Planted, stale uint64) []uint64 {
	c := sim.Config{Seed: stale, Restores: slices.Contains(bug.With, "-restores"), NoBackups: slices.Contains(bug.With, "-no-backups")}
	if slices.Contains(bug.With, "-plan") { // All seeds then have the same faults.
		c.Plan = &faults.Plan{Rate: [faults.Kinds]uint32{faults.Late: 1}}
	}
	model := sim.New(c)
	seeds := slices.DeleteFunc(firstSeeds(), func(seed uint64) bool { return seed == stale })
	scores := make([]int, corePool)
	for _, c.Seed = range seeds {
		scores[c.Seed] = similarity(model, sim.New(c))
	}
	slices.SortStableFunc(seeds, func(a, b uint64) int { return scores[b] - scores[a] })
	return seeds
}

func similarity(a, b *sim.Sim) int {
	const themeWeight, optionWeight = 20, 2
	score := optionWeight*equalFields(&a.Options, &b.Options) + equalFields(&a.Dials, &b.Dials)
	if a.Options.Theme == b.Options.Theme {
		score += themeWeight
	}
	for _, kind := range faults.AllKinds() {
		if a.Plan.Has(kind) && b.Plan.Has(kind) {
			score++
		}
	}
	return score
}

func equalFields[T comparable](a, b *T) (n int) {
	x, y := reflect.ValueOf(a).Elem(), reflect.ValueOf(b).Elem()
	for i := range x.NumField() {
		if x.Field(i).Equal(y.Field(i)) {
			n++
		}
	}
	return n
}

func TestAStaleCoreSeedIsReplacedByOneOfItsTheme(t *testing.T) {
	tier.Long(t)
	hasTheme := func(seed uint64) bool { return sim.New(sim.Config{Seed: seed}).Options.Theme == sim.DeadStars }
	stale := uint64(slices.IndexFunc(firstSeeds(), hasTheme))
	for _, seed := range similarCoreSeeds(&Planted{}, stale)[:10] {
		if seed == stale || !hasTheme(seed) {
			t.Errorf("seed %d is among the first to replace seed %d", seed, stale)
		}
	}
}
