package runner

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"sync"

	"nova/sim"
)

// Run is a run that has ended.
type Run struct {
	Config sim.Config
	Report *sim.Report
}

// Runner makes runs, and knows those that have not ended. The zero value is ready for use.
type Runner struct {
	Parallel int // how many seeds of a range run at a time; less than 1: one

	mu      sync.Mutex
	running map[*sim.Config]bool
}

// Run makes one run. A panic is its violation.
func (r *Runner) Run(c sim.Config) Run {
	defer r.begin(&c)()
	return Run{c, sim.Guarded(c)}
}

func (r *Runner) begin(c *sim.Config) (end func()) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.running == nil {
		r.running = map[*sim.Config]bool{}
	}
	r.running[c] = true
	return func() {
		r.mu.Lock()
		defer r.mu.Unlock()
		delete(r.running, c)
	}
}

// Unfinished returns the runs that have begun and not ended, in the order of their seeds.
func (r *Runner) Unfinished() (runs []sim.Config) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for c := range r.running {
		runs = append(runs, *c)
	}
	slices.SortFunc(runs, func(a, b sim.Config) int { return cmp.Compare(a.Seed, b.Seed) })
	return runs
}

// seedsAhead bounds, for each parallel run, the seeds that have begun and wait for their turn to be taken.
const seedsAhead = 8

// Each runs a configuration with so many seeds, from its own seed on. It passes the runs to take in the order of
// their seeds, until take returns false. So what take sees does not depend on Parallel. If ended is not nil, it gets
// each run before that, as soon as the run has ended. The caller's goroutine calls both.
//
// If the context ends, take gets the runs that have ended behind an unfinished one. Each never waits for a run that
// is no longer needed, because with a bug a run may never end.
func (r *Runner) Each(ctx context.Context, c sim.Config, seeds uint64, ended func(Run), take func(Run) bool) {
	most := uint64(max(r.Parallel, 1))
	results := make(chan Run, most)
	waiting := map[uint64]Run{} // by the number of the seed in the range
	var begun, running, taken uint64
	receive := func(run Run) {
		running--
		waiting[run.Report.Seed-c.Seed] = run
		if ended != nil {
			ended(run)
		}
	}
	for taken < seeds && ctx.Err() == nil {
		if run, isNext := waiting[taken]; isNext {
			delete(waiting, taken)
			if taken++; !take(run) {
				return
			}
			continue
		}
		for ; begun < seeds && running < most && begun-taken < seedsAhead*most; begun++ {
			running++
			r.start(c, c.Seed+begun, results)
		}
		select {
		case run := <-results:
			receive(run)
		case <-ctx.Done():
		}
	}
	for len(results) > 0 {
		receive(<-results)
	}
	for _, n := range slices.Sorted(maps.Keys(waiting)) {
		if !take(waiting[n]) {
			return
		}
	}
}

// start begins the run of a seed. The channel must have room for it.
func (r *Runner) start(c sim.Config, seed uint64, results chan<- Run) {
	c.Seed = seed
	end := r.begin(&c)
	go func() {
		run := Run{c, sim.Guarded(c)}
		end()
		results <- run
	}()
}
