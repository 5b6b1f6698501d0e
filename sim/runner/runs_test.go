package runner

import (
	"context"
	"os"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"nova/core/law"
	"nova/faults"
	"nova/sim"
)

// Whatever order seeds end in, they are taken in their own. No more run at a time than may, and few begin after the last
// one that is taken.
func TestSeedsAreTakenInOrder(t *testing.T) {
	for _, parallel := range []int{-1, 1, 3} {
		synctest.Test(t, func(t *testing.T) {
			var running, begun atomic.Int64
			most := int64(max(parallel, 1))
			scene := func(s *sim.Sim) {
				begun.Add(1)
				if n := running.Add(1); n > most {
					t.Errorf("%d seeds run at a time, and %d may", n, most)
				}
				time.Sleep(time.Duration(s.Seed*7%5) * time.Second)
				running.Add(-1)
			}
			var taken []uint64
			runner := Runner{Parallel: parallel}
			runner.Each(t.Context(), sim.Config{Seed: 10, Scene: scene}, 100, nil, func(run Run) bool {
				taken = append(taken, run.Config.Seed)
				return run.Config.Seed < 15
			})
			time.Sleep(time.Minute)
			if !slices.Equal(taken, []uint64{10, 11, 12, 13, 14, 15}) || begun.Load() > 6+seedsAhead*(most-1) {
				t.Errorf("with %d in parallel, %d seeds have begun, and %v were taken", parallel, begun.Load(), taken)
			}
		})
	}
}

// stuckAt returns a scene in which one seed ends only with the test.
func stuckAt(t *testing.T, seed uint64) sim.Config {
	return sim.Config{Restores: true, Scene: func(s *sim.Sim) {
		if s.Seed == seed {
			<-t.Context().Done()
		}
	}}
}

func TestASeedThatNeverEndsHidesNoOther(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
		defer cancel()
		var early, taken []uint64
		runner := Runner{Parallel: 2}
		runner.Each(ctx, stuckAt(t, 1), 4, func(run Run) {
			if ctx.Err() == nil {
				early = append(early, run.Config.Seed)
			}
		}, func(run Run) bool {
			taken = append(taken, run.Config.Seed)
			return true
		})
		if want := []uint64{0, 2, 3}; !slices.Equal(early, want) || !slices.Equal(taken, want) {
			t.Errorf("%v have ended before the interruption, and %v were taken", early, taken)
		}
		if text := Nova.Interrupted(runner.Unfinished()); strings.Count(text, "\n") != 1 || !strings.HasSuffix(text, ": nova sim replay 1 --restores\n") {
			t.Error(text)
		}
	})
}

func TestARangeDoesNotWaitForASeedThatItDoesNotNeed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		runner := Runner{Parallel: 2}
		runner.Each(t.Context(), stuckAt(t, 1), 4, nil, func(Run) bool { return false }) // The bubble fails if it waits.
		if unfinished := runner.Unfinished(); len(unfinished) != 1 || unfinished[0].Seed != 1 {
			t.Errorf("these are running: %v", unfinished)
		}
	})
}

func TestEachTargetMustBeStruckByOneSeed(t *testing.T) {
	a, b := faults.Aim{Row: 1}, faults.Aim{Row: 2}
	plan := faults.Plan{Aims: [2]faults.Aim{a, b}}
	r := Range{Config: sim.Config{Plan: &plan}}
	for _, c := range []struct {
		strikes [2]int
		missed  []faults.Aim
	}{{[2]int{}, []faults.Aim{a, b}}, {[2]int{0, 3}, []faults.Aim{a}}, {[2]int{}, []faults.Aim{a}}, {[2]int{1, 0}, nil}} {
		r.Add(Run{r.Config, &sim.Report{Plan: plan, Strikes: c.strikes}})
		if !slices.Equal(r.Missed(), c.missed) {
			t.Errorf("after %d runs, %v are missed, want %v", r.Runs, r.Missed(), c.missed)
		}
	}
	drawn, broken := Range{}, Range{Config: r.Config}
	drawn.Add(Run{Report: &sim.Report{Plan: plan}})
	broken.Add(Run{r.Config, &sim.Report{Plan: plan, Breach: &law.Breach{}}})
	if drawn.Missed() != nil || broken.Missed() != nil {
		t.Errorf("a plan that nobody gave misses %v, and a run with a violation %v", drawn.Missed(), broken.Missed())
	}
}

func TestRecordsAreBoundedAndKeepTheirNames(t *testing.T) {
	run := new(Runner).Run(sim.Config{Seed: 7, Restores: true, Scene: func(s *sim.Sim) { s.BreakLaw(law.Acked, "a record is lost") }})
	records := Records{Dir: t.TempDir()}
	first, err := records.Write(run)
	if err != nil {
		t.Fatal(err)
	}
	records.MostBytes = 2 * records.bytes
	second, _ := records.Write(run)
	third, err := records.Write(run)
	if files, _ := os.ReadDir(records.Dir); err != nil || len(files) != 2 || first == second || third != "" {
		t.Errorf("the records are %q, %q and %q, in %d files: %v", first, second, third, len(files), err)
	}
	if text := Nova.Commands(run, first); !strings.HasSuffix(text, "Without that file:      nova sim replay 7 --restores\n") {
		t.Error(text)
	}
	run.Config.Tape = []uint32{}
	if text := Violation(run) + Nova.Commands(run, ""); strings.Contains(text, "7") {
		t.Errorf("a run that its seed does not give is named by the seed:\n%s", text)
	}
}
