package coverage_test

import (
	"bytes"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"nova/core/keys"
	"nova/core/law"
	"nova/faults"
	"nova/faults/boundaries"
	"nova/internal/testkit/tier"
	"nova/sim"
	"nova/sim/clients"
	"nova/sim/coverage"
)

// A run can be aimed at each row of the crash table: some seed is cut there, and every law holds to
// the end of the run.
//
// Spec I1, R67, R68, R69, R70, R71, R72, R73, R74, R75, R76, R77, R78.
func TestCrashTable(t *testing.T) {
	tier.Computing(t)
	for i := range faults.Table {
		name := faults.Table[i].Name
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			at, err := faults.ParseAim(name)
			if err != nil {
				t.Fatal(err)
			}
			const most = 50
			for seed := range uint64(most) {
				plan := faults.DrawPlan(seed).Without(faults.CutMark)
				plan.Aims = [2]faults.Aim{at}
				r := sim.Run(sim.Config{Seed: seed, Plan: &plan, Effects: 6000, Scene: clients.Nova})
				if r.Breach != nil {
					t.Fatalf("seed %d: %v", seed, r.Breach)
				}
				if r.Count.TableRows[i] > 0 {
					t.Logf("seed %d stands there %d times", seed, r.Count.TableRows[i])
					return
				}
			}
			t.Errorf("none of %d seeds stands at it", most)
		})
	}
}

// The plans of TestCrashTable have other faults, which cut at the rows too. Here the aim is the only one.
//
// Spec I1.
func TestAnAimAloneCutsAtItsRow(t *testing.T) {
	tier.Long(t)
	at, err := faults.ParseAim(faults.Table[0].Name)
	if err != nil {
		t.Fatal(err)
	}
	cuts := func(seed uint64, aim faults.Aim) int64 {
		plan := faults.Plan{Aims: [2]faults.Aim{aim}}
		return sim.Run(sim.Config{Seed: seed, Plan: &plan, Effects: 6000, Scene: clients.Nova, NoBackups: true}).Count.TableRows[0]
	}
	for seed := range uint64(20) {
		if cuts(seed, at) > 0 && cuts(seed, faults.Aim{}) == 0 {
			return
		}
	}
	t.Error("no seed is cut there only with the aim")
}

// A run that has passed a crash point without a cut is cut there if it is made again with an aim, on
// the side of the aim.
func TestScoutsLeadBack(t *testing.T) {
	tier.Long(t)
	const seed = 11
	base := sim.Config{Seed: seed, Effects: 1500, Scene: clients.Nova, Cover: true}
	first := sim.Run(base)
	if first.Breach != nil {
		t.Fatal(first.Breach)
	}
	var sum sim.Count
	sum.Add(&first.Count)
	var scout coverage.Scout
	scout.Remember(first)
	runs := scout.RunsWithAims(&sum, 0)
	if len(runs) < 100 {
		t.Fatalf("%d places to go back to", len(runs))
	}
	for k := 0; k < len(runs); k += 31 { // some of them
		c := base
		c.Plan, c.At = runs[k].Plan, runs[k].At
		at := c.At
		if at.Row > 0 {
			continue
		}
		r := sim.Run(c)
		if r.Breach != nil {
			t.Errorf("%s: %v", at, r.Breach)
		}
		if p := r.Count.CrashPoints[boundaries.CrashPointIndex(at.Boundary-1, at.Role)]; p.CutOn[at.Side] == 0 {
			t.Errorf("%s: passed %d times, and not cut", at, p.Passed)
		}
	}
	if more := scout.RunsWithAims(&sum, 1); len(more) != 0 {
		t.Errorf("one run passed the crash points, and Scout has %d more", len(more))
	}
}

// Counting crash points does not change a run.
func TestCoverChangesNothing(t *testing.T) {
	for seed := range uint64(3) {
		c := sim.Config{Seed: seed, Effects: 800, Scene: clients.Nova}
		a := sim.Run(c)
		c.Cover = true
		if b := sim.Run(c); a.Sum != b.Sum || a.Lines != b.Lines {
			t.Errorf("seed %d is another run when it is watched", seed)
		}
	}
}

// An excuse of a crash point names the test that comes there instead, and the test exists.
//
// Spec I3.
func TestExcusesNameTests(t *testing.T) {
	for name, why := range coverage.CrashPointExcuses {
		if strings.HasPrefix(why, coverage.NeverPassed) {
			continue
		}
		pkg, test, _ := strings.Cut(why[strings.LastIndexByte(why, ' ')+1:], ".")
		files, err := filepath.Glob(filepath.Join("..", "..", pkg, "*_test.go"))
		found := false
		for _, f := range files {
			text, err := os.ReadFile(f)
			if err != nil {
				t.Fatal(err)
			}
			found = found || test != "" && bytes.Contains(text, []byte("func "+test+"(t *testing.T)"))
		}
		if err != nil || !found {
			t.Errorf("%s: %s has no test %s", name, pkg, test)
		}
	}
}

// Many runs together fail if something without an excuse was not reached, and say what.
//
// Spec I3: Runs end with what they reached. With `--cover` they fail where a law was never evaluated, a fault never
// struck or a duty never worked; what they need not reach is listed with reasons. From 100 runs with the default
// options on, they also fail without it, unless few seeds reach what is missing
func TestCoverageFails(t *testing.T) {
	plan := faults.Plan{}
	var few coverage.Reached
	few.Add(sim.Run(sim.Config{Seed: 2, Plan: &plan, Effects: 300, Scene: clients.Nova, Cover: true}))
	end := func(c *coverage.Reached, whole bool) (string, bool) {
		var b bytes.Buffer
		ok, err := c.End(&b, whole)
		if err != nil {
			t.Fatal(err)
		}
		return b.String(), ok
	}
	if text, ok := end(&few, false); !ok || !strings.Contains(text, "rows reached 0/12; points cut before 0/") {
		t.Errorf("one run without faults, %v:\n%s", ok, text)
	}
	text, ok := end(&few, true)
	for _, want := range []string{"fault late", "row lost-race", "sides of crash points", "not cut: protocol.rewriteResolveIntent:txn@denorm before, after, silent (passed "} {
		if ok || !strings.Contains(text, want) {
			t.Errorf("%v, and no word of %q:\n%s", ok, want, text)
		}
	}
	many := few.Sum
	many.Runs = coverage.RunsForRarePoints
	if n, m := len(coverage.ExcusedCrashPoints(&few.Sum)), len(coverage.ExcusedCrashPoints(&many)); m == 0 || n <= m {
		t.Errorf("%d points are excused of few runs, and %d of many", n, m)
	}
	for _, c := range []*sim.Count{&few.Sum, &many} {
		lines := strings.Join(coverage.ExcuseLines(c), "\n")
		if n := strings.Count(lines, "exempt: crash point "); n != len(coverage.ExcusedCrashPoints(c)) || !strings.Contains(lines, "exempt: note foreign: a key that") ||
			strings.Contains(lines, ": rare") != (c.Runs < coverage.RunsForRareKinds) {
			t.Errorf("%d of %d points with a reason, of %d runs:\n%s", n, len(coverage.ExcusedCrashPoints(c)), c.Runs, lines)
		}
	}
	few.Sum.Runs = coverage.RunsForEveryLaw // as if all of them had been like it
	if text, ok := end(&few, false); ok || !strings.Contains(text, "uncovered: fault cut-before") || strings.Contains(text, "uncovered: invariant") {
		t.Errorf("many runs without faults, %v:\n%s", ok, text)
	}
	whole := few
	for l := range law.Laws {
		whole.Sum.LawChecks[l] = 1
	}
	for i := range whole.Sum.Faults {
		whole.Sum.Faults[i] = 1
	}
	for i := range whole.Sum.Duties {
		whole.Sum.Duties[i] = 1
	}
	if text, ok := end(&whole, false); !ok {
		t.Errorf("every fault struck, and every duty worked:\n%s", text)
	}
	whole.Sum.Duties[3] = 0
	if text, ok := end(&whole, false); ok || !strings.Contains(text, "uncovered: duty reap\n") {
		t.Errorf("a duty never worked, %v:\n%s", ok, text)
	}
	whole.Sum.Duties[3], whole.Sum.LawChecks[law.Reader] = 1, 0
	if text, ok := end(&whole, false); ok || !strings.Contains(text, "uncovered: invariant 4 reader\n") {
		t.Errorf("a law was never evaluated, %v:\n%s", ok, text)
	}
}

// New seeds often miss what few seeds reach, so only --cover demands that.
func TestOnlyCoverDemandsWhatFewSeedsReach(t *testing.T) {
	usual := sim.Count{Runs: 150}
	for _, counts := range [][]int64{usual.LawChecks[:], usual.Faults[:], usual.Duties[:]} {
		for i := range counts {
			counts[i] = 1
		}
	}
	usual.Duties[keys.GC], usual.Faults[faults.Ahead], usual.Faults[faults.CutUpload] = 0, 0, 0
	restores := sim.Count{Runs: 150, Restores: sim.RestoreCount{
		Runs: 150, Restored: 1, WithOldProcesses: 1, Trials: 1, Accepted: 1, Refused: 1, Outrun: 1, Slow: 1, OneBucket: 1,
	}}
	for sum, rare := range map[*sim.Count][]string{
		&usual:    {"duty gc", "fault ahead", "fault cut-upload", "situation round-awaited"},
		&restores: {"acknowledgement during a quick restore", "restore to a time after a clock was ahead", "overlap of chains"},
	} {
		reached := coverage.Reached{Sum: *sum}
		if gaps := reached.Gaps(false); len(gaps) > 0 {
			t.Errorf("a range fails for %q", gaps)
		}
		for _, what := range rare {
			if !slices.Contains(reached.Gaps(true), what) {
				t.Errorf("--cover does not demand %q", what)
			}
		}
	}
	restores.Restores.Refused = 0
	if gaps := (&coverage.Reached{Sum: restores}).Gaps(false); !slices.Equal(gaps, []string{"refused snapshot"}) {
		t.Errorf("a range without a refused snapshot fails for %q", gaps)
	}
}

// A row of the crash table needs cuts in 30 of 1,000 seeds, however often each is cut there.
func TestEachRowNeedsItsShareOfSeeds(t *testing.T) {
	var reached coverage.Reached
	for seed := range 1000 {
		r := &sim.Report{Count: sim.Count{Runs: 1, CrashPoints: make([]sim.CrashPointCount, len(boundaries.CrashPoints()))}}
		for row := range faults.Rows {
			if seed < 29+row {
				r.Count.TableRows[row] = 5
			}
		}
		reached.Add(r)
	}
	var b strings.Builder
	if _, err := reached.End(&b, true); err != nil {
		t.Fatal(err)
	}
	_, gaps, _ := strings.Cut(b.String(), "uncovered: ")
	if strings.Count(gaps, ", row ") != 1 || !strings.Contains(gaps, ", row "+faults.Table[0].Name) {
		t.Errorf("only the first row has too few seeds, and these are uncovered: %s", gaps)
	}
	if table := reached.CrashTable(); strings.Count(table, "too few: --cover requires 30") != 1 {
		t.Error(table)
	}
}

// Further seeds look for a crash point that many runs have not passed, until one does.
func TestFurtherSeeds(t *testing.T) {
	const lucky = coverage.RunsForRareKinds + 2
	needed, _ := coverage.Uncut(&sim.Count{})
	var reached coverage.Reached
	run := func(c sim.Config) {
		r := &sim.Report{Seed: c.Seed, Count: sim.Count{Runs: 1}}
		cut := sim.CrashPointCount{Passed: 1, CutOn: [faults.Sides]int64{1, 1, 1}}
		r.Count.CrashPoints = slices.Repeat([]sim.CrashPointCount{cut}, len(boundaries.CrashPoints()))
		if c.Seed != lucky {
			r.Count.CrashPoints[needed[0].Point] = sim.CrashPointCount{}
		}
		if c.At == (faults.Aim{}) {
			reached.Add(r)
		}
	}
	for seed := range uint64(coverage.RunsForRareKinds) {
		run(sim.Config{Seed: seed})
	}
	reached.Steer(sim.Config{}, run)
	if left, _ := coverage.Uncut(&reached.Sum); left != nil || reached.Sum.Runs != lucky+1 {
		t.Errorf("%v are left after %d runs", left, reached.Sum.Runs)
	}
}
