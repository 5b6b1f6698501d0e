package shrink_test

import (
	"errors"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"nova/core"
	"nova/core/law"
	"nova/faults"
	"nova/internal/testkit/tier"
	"nova/sim"
	"nova/sim/record"
	"nova/sim/shrink"
)

// sloppy is a machine that writes a row and promises it, without asking whether the row landed.
type sloppy struct {
	call core.Call
	step uint8
	n    int
}

func (m *sloppy) Step(t core.Turn) bool {
	for {
		key := strconv.Itoa(m.n)
		switch m.step {
		case 0:
			if _, ok := m.call.Await(t, core.Txn(core.Put("row/"+key, ""))); !ok {
				return false
			}
			m.step = 1
		case 1:
			if _, ok := m.call.Await(t, core.Give("done", key)); !ok {
				return false
			}
			m.n++
			m.step = 0
		}
	}
}

type actor struct{}

func (actor) Name() string                      { return "sloppy" }
func (actor) NewMachine(*sim.Proc) core.Machine { return &sloppy{} }
func (actor) Gave(p *sim.Proc, _, v string)     { check(p.Sim, v) }

func check(s *sim.Sim, v string) {
	if _, ok := s.World.Meta.Lookup("row/" + v); !ok {
		s.BreakLaw(law.Acked, "row %s was promised and is not there", v)
	}
}

// The breach needs one lost write and one promise: everything else goes.
//
// Spec I9: A failure shrinks, for three chosen mutants to at most 12 events, and its story tells at
// most 12; the shrunk files run in every test
func TestShrink(t *testing.T) {
	tier.Long(t)
	scene := func(s *sim.Sim) { s.StartProcess(actor{}) }
	found := 0
	for seed := range uint64(400) {
		c := sim.Config{Seed: seed, Effects: 500, Scene: scene, Instant: true}
		r := sim.Run(c)
		if r.Breach == nil || r.Lines < 40 {
			continue
		}
		found++
		rec := record.Run(c).Record
		var log strings.Builder
		small, r2, runs, err := shrink.Shrink(rec, shrink.Options{Scene: scene, Runs: 600, Log: &log})
		if err != nil {
			t.Fatalf("seed %d: %v", seed, err)
		}
		for line := range strings.Lines(log.String()) {
			if _, size, _ := strings.Cut(line, ":"); strings.Count(log.String(), size) != 1 {
				t.Errorf("seed %d: the log repeats a size:\n%s", seed, &log)
			}
		}
		if n := shrink.SizeOf(small); n.Faults > 1 || n.Moves > 2 {
			t.Errorf("seed %d: after %d runs: %s became %s", seed, runs, shrink.SizeOf(rec), n)
		}
		text, err := record.Decode(small.Encode())
		if err != nil {
			t.Fatal(err)
		}
		again := record.Replay(text, scene, nil)
		if says := again.Says(); strings.Contains(says, "match") || slices.ContainsFunc(text.Lines, again.Report.Fit.Unused) {
			t.Errorf("seed %d: what is left seems stale: %s\n%s", seed, says, again.Report.Fit)
		}
		if !again.Identical || !again.Same || again.Report.Sum != r2.Sum {
			t.Errorf("seed %d: what is left does not repeat: %s", seed, again.Says())
		}
		if found == 5 {
			break
		}
	}
	if found < 5 {
		t.Errorf("%d breaches to shorten", found)
	}
	rec := record.Run(sim.Config{Seed: 1, Effects: 50, Scene: scene, Instant: true, Plan: &faults.Plan{}}).Record
	if _, _, _, err := shrink.Shrink(rec, shrink.Options{Scene: scene}); !errors.Is(err, shrink.ErrHolds) {
		t.Errorf("a record without a breach: %v", err)
	}
	rec.Breach = &law.Breach{Law: law.Acked, What: "it was"}
	if _, _, _, err := shrink.Shrink(rec, shrink.Options{Scene: scene}); !errors.Is(err, shrink.ErrHolds) {
		t.Errorf("a record whose law holds: %v", err)
	}
}

// leftActor reports a breach of law 8 for each promised row that is missing. The breaches are of
// two kinds, in turn.
type leftActor struct{ actor }

func (leftActor) Gave(p *sim.Proc, _, v string) {
	if _, ok := p.Sim.World.Meta.Lookup("row/" + v); !ok {
		n, _ := strconv.Atoi(v)
		p.Sim.BreakLaw(law.Drains, "%d ms after the faults have stopped, %s: %s exists", n, sim.WorkLeft, [2]string{"a marker", "an intent"}[n%2])
	}
}

// A shorter record of a breach of law 8 must leave the same kind of work over.
func TestShrinkKeepsWhatIsLeft(t *testing.T) {
	tier.Long(t)
	scene := func(s *sim.Sim) { s.StartProcess(leftActor{}) }
	kinds := map[string]bool{}
	for seed := uint64(0); seed < 400 && len(kinds) < 2; seed++ {
		c := sim.Config{Seed: seed, Effects: 500, Scene: scene, Instant: true}
		if r := sim.Run(c); r.Breach == nil || r.Lines < 60 {
			continue
		}
		rec := record.Run(c).Record
		kind := shrink.BreachKind(rec.Breach)
		if kinds[kind] {
			continue
		}
		kinds[kind] = true
		small, r, _, err := shrink.Shrink(rec, shrink.Options{Scene: scene, Runs: 300})
		if err != nil {
			t.Fatalf("seed %d: %v", seed, err)
		}
		if shrink.BreachKind(small.Breach) != kind || shrink.BreachKind(r.Breach) != kind {
			t.Errorf("seed %d: %q became %q", seed, kind, small.Breach.What)
		}
		if n := shrink.SizeOf(small); n.Faults > 1 {
			t.Errorf("seed %d: %s became %s", seed, shrink.SizeOf(rec), n)
		}
	}
	if len(kinds) < 2 {
		t.Errorf("%d kinds of what is left", len(kinds))
	}
}

func TestACountedBudgetEndsTheSearchAtTheSameRun(t *testing.T) {
	const budget = 300
	var plan faults.Plan
	plan.Rate[faults.Dropped] = faults.Million / 10
	var runs []*sim.Sim
	scene := func(s *sim.Sim) {
		runs = append(runs, s)
		s.StartProcess(actor{})
	}
	rec := record.Run(sim.Config{Plan: &plan, Effects: 500, Instant: true, Scene: scene}).Record
	countRuns := func(effects time.Duration) int {
		runs = nil
		if _, _, _, err := shrink.Shrink(rec, shrink.Options{Scene: scene, Budget: effects * shrink.EffectTime}.Counted()); err != nil {
			t.Fatal(err)
		}
		return len(runs)
	}
	if few, again, all := countRuns(budget), countRuns(budget), countRuns(1000*budget); few != again || few >= all {
		t.Errorf("a small budget gives %d runs and then %d, and a large one %d", few, again, all)
	}
}
