package simcli

import (
	"context"
	"errors"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"nova/core/law"
	"nova/sim"
	"nova/sim/record"
	"nova/sim/runner"
)

// buggySeeds returns runs of unequal length. Seeds 3 and 5 violate an invariant, and one seed ends only with the test.
func buggySeeds(t *testing.T, stuck uint64) sim.Config {
	return sim.Config{Scene: func(s *sim.Sim) {
		time.Sleep(time.Duration(s.Seed*7%5) * time.Second)
		switch s.Seed {
		case stuck:
			<-t.Context().Done()
		case 3, 5:
			s.BreakLaw(law.Acked, "a record is lost")
		}
	}}
}

func TestARangeThatEndsPrintsTheSameWhateverRunsInParallel(t *testing.T) {
	for _, o := range []simRun{{}, {all: true}, {terse: true}} {
		var first string
		for _, o.parallel = range []int{1, 2, 16} {
			synctest.Test(t, func(t *testing.T) {
				stuck := uint64(4) // It comes after the first violation.
				if o.all {
					stuck = 99
				}
				var out strings.Builder
				err := o.seeds(t.Context(), &out, io.Discard, buggySeeds(t, stuck), 0, 10)
				if o.parallel == 1 {
					first = out.String()
				}
				commands := "Repeat it:              " + string(o.program()) + " replay 3\nShrink it to its cause: " + string(o.program()) + " shrink 3\n"
				if err == nil || out.String() != first || !strings.Contains(first, commands) {
					t.Errorf("%+v ends with %v, and prints:\n%s\nOne seed at a time prints:\n%s", o, err, &out, first)
				}
				time.Sleep(time.Minute) // The seeds that were begun ahead of their turn end.
			})
		}
	}
}

func TestAnInterruptedRangeNamesItsSeedsAndKeepsItsFailures(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
		defer cancel()
		o := simRun{parallel: 2}
		var out strings.Builder
		err := o.seeds(ctx, &out, io.Discard, buggySeeds(t, 2), 0, 10)
		named := runner.Nova.Interrupted([]sim.Config{{Seed: 2}})
		if !errors.Is(err, errInterrupted) || !strings.Contains(out.String(), named) || !strings.HasPrefix(out.String(), "FAIL: seed 3 violates") {
			t.Errorf("it ends with %v, and prints:\n%s", err, &out)
		}
	})
}

func TestViolationsBehindAStuckSeedArePrintedEarlyAndDoNotDelayASignal(t *testing.T) {
	dir := t.TempDir()
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
		defer cancel()
		o := simRun{parallel: 2, all: true, page: filepath.Join(dir, "page"), records: runner.Records{Dir: dir}}
		var out, errs strings.Builder
		err := o.seeds(ctx, &out, &errs, buggySeeds(t, 2), 0, 10)
		if early := errs.String(); strings.Count(early, "FAIL: ") != 1 || !strings.Contains(early, "nova sim replay 3\n") {
			t.Errorf("before the signal it prints:\n%s", early)
		}
		files, _ := os.ReadDir(dir)
		if !errors.Is(err, errInterrupted) || len(files) != 1 || !strings.Contains(out.String(), "nova sim replay 5\n") {
			t.Errorf("it ends with %v, leaves %v, and prints:\n%s", err, files, &out)
		}
	})
}

// If a run never ends, it is the first one.
func TestTheFirstRunOfAReplayHasTheLog(t *testing.T) {
	var logged []bool
	cfg := sim.Config{Scene: func(s *sim.Sim) { logged = append(logged, s.Log != nil) }}
	rec := record.Run(cfg).Record
	logged = nil
	if x := record.Replay(rec, cfg.Scene, io.Discard); !x.Identical || !logged[0] {
		t.Errorf("of a record, these runs have the log: %v: %s", logged, x.Says())
	}
	logged = nil
	if err := replaySeed(io.Discard, cfg, true, filepath.Join(t.TempDir(), "page"), ""); err != nil || !logged[0] {
		t.Errorf("of a seed, these runs have the log: %v: %v", logged, err)
	}
}
