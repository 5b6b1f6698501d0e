package sim_test

import (
	"context"
	"fmt"
	"os"
	"os/signal"
	"path/filepath"
	"runtime"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"

	"nova/internal/failures"
	"nova/internal/human"
	"nova/sim"
	"nova/sim/runner"
	"nova/sim/story"
)

// The tests of this package run Nova's seeds through eachSeed or mustHold. These print a violation as soon as it is
// found, tell the story of the first, and keep the output short if a mistake makes most seeds fail.

// mostViolations ends a range of seeds. It also bounds the kinds of violation that are printed and recorded.
const mostViolations = 5

// mostRecordBytes bounds the records that a plain go test leaves.
const mostRecordBytes = 16 << 20

var (
	seedRunner = runner.Runner{Parallel: runtime.GOMAXPROCS(0)}
	found      = findings{kinds: map[string]bool{}}
)

// findings are the violations that the tests of this process have found.
type findings struct {
	exist     atomic.Bool
	explained sync.Once

	mu      sync.Mutex // is held while a violation is printed and recorded; runs do not wait for it
	kinds   map[string]bool
	records runner.Records
}

// announce prints and records a run's violation, if it is the first of its kind. It writes to standard output,
// because Go holds a test's own log back until the test ends, and discards it at a time-out.
func (f *findings) announce(t testing.TB, run runner.Run) {
	if run.Report.Breach == nil {
		return
	}
	f.exist.Store(true)
	f.mu.Lock()
	defer f.mu.Unlock()
	kind := failures.Kind(run.Report.Breach.String())
	if f.kinds[kind] || len(f.kinds) == mostViolations {
		return
	}
	f.kinds[kind] = true
	fmt.Print(runner.Violation(run))
	path, err := f.records.Write(run)
	if err != nil {
		t.Error(err)
	}
	fmt.Print(runner.Novasim.Commands(run, fromRoot(path)))
}

// explain shrinks a run's violation and prints its story, if it is the first of the process. It does not hold mu, so
// that Ctrl-C ends the process meanwhile.
func (f *findings) explain(t testing.TB, run runner.Run) {
	f.explained.Do(func() {
		path, err := f.records.Explain(os.Stdout, run)
		if err != nil {
			t.Error(err)
		}
		if path != "" {
			fmt.Println("\n" + runner.KeepCommand(fromRoot(path)))
		}
	})
}

// fromRoot returns the path of a record for a command that is typed in the module's root, or "" for none.
func fromRoot(path string) string {
	if path == "" {
		return ""
	}
	return filepath.Join(*recordFlag, filepath.Base(path))
}

// nameSeedsOnSignal makes Ctrl-C name the seeds that are running, before it ends the process.
func nameSeedsOnSignal() {
	signals := make(chan os.Signal, 1)
	signal.Notify(signals, os.Interrupt, syscall.SIGTERM)
	go func() {
		<-signals
		unfinished := seedRunner.Unfinished()
		found.mu.Lock() // A record is written to its end.
		fmt.Print(runner.Novasim.Interrupted(unfinished), "FAIL: the tests were interrupted.\n")
		os.Exit(1)
	}()
}

// skipAfterViolation skips a test of seeds if an earlier test has found a violation, which it would mostly find again.
func skipAfterViolation(t testing.TB) {
	t.Helper()
	if found.exist.Load() {
		t.Skip("an earlier test has found a violation")
	}
}

// mustHold makes a run, and ends the test if an invariant is violated.
func mustHold(t *testing.T, c sim.Config) *sim.Report {
	t.Helper()
	skipAfterViolation(t)
	run := seedRunner.Run(c)
	if found.announce(t, run); run.Report.Breach != nil {
		found.explain(t, run)
		t.Fatal("A run has violated an invariant, as printed above. The further tests of seeds are skipped.")
	}
	return run.Report
}

// eachSeed runs so many seeds from that of a configuration on, and passes their reports to take, in order. It ends the
// test if an invariant is violated, or if no seed has injected the fault at a target of the plan.
func eachSeed(t *testing.T, c sim.Config, seeds uint64, take func(*sim.Report)) *runner.Range {
	t.Helper()
	skipAfterViolation(t)
	result := &runner.Range{Config: c, From: c.Seed, To: c.Seed + seeds}
	var violations []runner.Run
	seedRunner.Each(context.Background(), c, seeds, func(run runner.Run) { found.announce(t, run) }, func(run runner.Run) bool {
		result.Add(run)
		take(run.Report)
		if run.Report.Breach != nil {
			found.explain(t, run)
			violations = append(violations, run)
		}
		return len(violations) < mostViolations
	})
	if violations != nil {
		t.Fatal(summary(result, violations))
	}
	if result.Missed() != nil {
		t.Fatal(runner.Novasim.MissedTargets(result, ""))
	}
	return result
}

// summary lists the violations of a range by their kinds, each with its first seed. Unlike the lines of announce, it
// does not depend on the order in which runs have ended.
func summary(r *runner.Range, violations []runner.Run) string {
	var b strings.Builder
	fmt.Fprintf(&b, "%d of %s violated an invariant.\n", r.Broken, human.Count(r.Runs, "seed"))
	counts := map[string]int{}
	for _, run := range violations {
		counts[failures.Kind(run.Report.Breach.String())]++
	}
	for _, run := range violations {
		breach := run.Report.Breach.String()
		if kind := failures.Kind(breach); counts[kind] > 0 {
			fmt.Fprintf(&b, "%d × like seed %d: %s\n    repeat it: %s\n    shrink it: %s shrink %s\n", counts[kind], run.Config.Seed,
				story.ShortKey(breach), run.Report.Again(), runner.Novasim, runner.Arguments(run.Config, run.Report))
			delete(counts, kind)
		}
	}
	if next := r.From + uint64(r.Runs); next != r.To {
		fmt.Fprintf(&b, "The test stops after %d violations. This runs all its other seeds: %s --all", mostViolations, runner.Novasim.RunCommand(&r.Config, next, r.To))
	}
	return strings.TrimSpace(b.String())
}
