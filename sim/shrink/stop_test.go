package shrink_test

import (
	"context"
	"errors"
	"strings"
	"testing"
	"testing/synctest"

	"nova/faults"
	"nova/sim"
	"nova/sim/record"
	"nova/sim/shrink"
)

func TestAStoppedSearchDoesNotWaitForARunThatNeverEnds(t *testing.T) {
	var plan faults.Plan
	plan.Rate[faults.Dropped] = faults.Million / 10
	scene := func(s *sim.Sim) { s.StartProcess(actor{}) }
	rec := record.Run(sim.Config{Plan: &plan, Effects: 500, Instant: true, Scene: scene}).Record
	for _, stuckRun := range []int{1, 2, 4} {
		synctest.Test(t, func(t *testing.T) {
			stop, runs := make(chan struct{}), 0
			var log strings.Builder
			small, _, _, err := shrink.Shrink(rec, shrink.Options{Log: &log, Stop: stop, Scene: func(s *sim.Sim) {
				if runs++; runs == stuckRun {
					close(stop)
					<-t.Context().Done()
					return
				}
				scene(s)
			}})
			if strings.Count(log.String(), " was abandoned ") != 1 {
				t.Errorf("run %d is stuck, and the log is:\n%s", stuckRun, &log)
			}
			if stuckRun == 1 {
				if !errors.Is(err, context.Canceled) {
					t.Errorf("without any replay, it returns %v", err)
				}
				return
			}
			if err != nil {
				t.Fatal(err)
			}
			if x := record.Replay(small, scene, nil); !x.Identical || !x.Same {
				t.Errorf("after run %d was abandoned, the record does not repeat: %s", stuckRun, x.Says())
			}
		})
	}
}
