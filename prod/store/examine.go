package store

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"nova/core/format"
	"nova/internal/retry"
)

// Need is something that Nova relies on, and what a store has shown of it.
type Need struct {
	Name string
	Err  error // nil: the store has it. Only one that wraps ErrAbility shows that it does not.
}

// Examine is a thorough Probe of a server, for people. It returns every check that was run, in a fixed
// order, and repeats the race of creates.
// It judges the bucket's rules by what they do to some clusters, if any are given.
func (s *Store) Examine(ctx context.Context, clusters []format.Cluster) (needs []Need) {
	const lanes, racesPerLane = 10, 10
	p := &probe{s: s, ctx: ctx, findings: &findings{judged: clusters, thorough: true}}
	defer p.cleanUp()
	_, _ = s.medium.runChecks(p) // The results have each error.
	for _, c := range slices.Concat([]check{firstCheck}, slices.Concat(s.sequences()...)) {
		result, ran := p.results.Load(c.name)
		if !ran || c.name == leftoversCheck.name {
			continue
		}
		need := result.(Need)
		if c.name == raceCheck.name && need.Err == nil {
			need.Name += fmt.Sprintf(", %d times", lanes*racesPerLane)
			need.Err = concurrently(slices.Repeat([][]check{slices.Repeat([]check{c}, racesPerLane)}, lanes), p.runApart)
			if need.Err != nil && !errors.Is(need.Err, ErrAbility) { // A slow store cannot prove so many new connections in time.
				s.awaitAnswers(ctx)
				need.Err = p.runApart(slices.Repeat([]check{c}, lanes*racesPerLane))
			}
		}
		needs = append(needs, need)
	}
	if !s.e.about.RefusesLateWrites {
		s.e.log.Info("this store cannot refuse a late write, so that is not checked: Nova checks the time itself, and later removes what still lands late")
	}
	return needs
}

// awaitAnswers gives a store that counts as silent a minute to answer again.
func (s *Store) awaitAnswers(ctx context.Context) {
	for range 60 {
		if s.guard == nil || !s.guard.silent.Load() || retry.Sleep(ctx, time.Second) != nil {
			return
		}
	}
}
