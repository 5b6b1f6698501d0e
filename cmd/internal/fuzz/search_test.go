package fuzz

import (
	"context"
	"fmt"
	"io"
	"log"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/fstest"

	"nova/core/law"
	"nova/internal/testkit/tier"
	"nova/sim"
	"nova/sim/clients"
	"nova/sim/record"
	"nova/sim/shrink"
)

// bugsVariable makes the test binary a worker. Its value names the bugs of that worker's build.
const bugsVariable = "FUZZ_TEST_BUGS"

func TestMain(m *testing.M) {
	bugs, isWorker := os.LookupEnv(bugsVariable)
	if !isWorker {
		os.Exit(m.Run())
	}
	if err := Serve(sceneWith(bugs)); err != nil {
		log.Fatal(err)
	}
}

// sceneWith returns short runs of Nova, in which the seed's last digit selects a bug.
func sceneWith(bugs string) func(*sim.Sim) {
	return func(s *sim.Sim) {
		s.Effects, s.Instant = 100, true
		clients.Nova(s)
		if bug := [10]string{1: "busy", 2: "panic", 3: "overflow", 5: "busy"}[s.Seed%10]; bug != "" && strings.Contains(bugs, bug) {
			s.Choices = buggy{s.Choices, s, bug}
		}
	}
}

type buggy struct {
	sim.Choices
	sim *sim.Sim
	bug string
}

func (b buggy) DoNext() bool {
	if b.bug == "overflow" {
		return b.DoNext()
	}
	switch s, moved := b.sim, b.Choices.DoNext(); {
	case s.Count.Effects < 60:
		return moved
	case b.bug == "panic":
		panic(fmt.Sprint("index ", s.Seed))
	case s.Count.RequestsOf(sim.AskCreate) > 0:
		s.BreakLaw(law.Acked, "star-%d is busy", s.Seed)
	default: // A shrinker that keeps only the invariant would end here.
		s.BreakLaw(law.Acked, "star-%d is idle", s.Seed)
	}
	return false
}

func script(t *testing.T, text string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "script")
	if err := os.WriteFile(path, []byte("#!/bin/sh\n"+text+"\n"), 0o700); err != nil {
		t.Fatal(err)
	}
	return path
}

func options(t *testing.T, dir, bugs string, runs int64) Options {
	t.Helper()
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	return Options{
		Dir: dir, Runs: runs, First: new(uint64(0)), Parallel: 1, Shrink: Budget{Time: patience, Runs: 60},
		Worker:  []string{script(t, fmt.Sprintf("%s='%s' exec '%s'", bugsVariable, bugs, self))},
		Program: "nova sim", Quote: filepath.Base, Progress: io.Discard,
	}
}

// wantSearch runs a search, and checks how many failures it has and what its summary says.
func wantSearch(t *testing.T, ctx context.Context, o Options, failures int, says ...string) {
	t.Helper()
	var out strings.Builder
	if got, err := Search(ctx, o, &out); err != nil || got != failures {
		t.Fatalf("%d failures, want %d: %v\n%s", got, failures, err, &out)
	}
	for _, want := range says {
		if !strings.Contains(out.String(), want) {
			t.Errorf("the summary lacks %q:\n%s", want, &out)
		}
	}
}

func wantFiles(t *testing.T, dir string, want ...string) {
	t.Helper()
	entries, err := os.ReadDir(dir)
	var got []string
	for _, e := range entries {
		got = append(got, e.Name())
	}
	if err != nil || !slices.Equal(got, want) {
		t.Errorf("the files are %q, want %q: %v", got, want, err)
	}
}

func TestASearchKeepsEachFailureOnce(t *testing.T) {
	tier.Long(t)
	dir := t.TempDir()
	o := options(t, dir, "busy panic overflow", 4)
	wantSearch(t, t.Context(), o, 3, "FAIL: 3 distinct failures. Ran 4 seeds",
		"invariant 3: star-1 is busy\n  nova sim replay seed-1.record --story  # 1 seed\n", "panic: index 2",
		"fatal error: stack overflow\n  nova sim replay 3  # 1 seed; output in seed-3.txt\n")
	o.Runs, o.Parallel = 9, 2
	wantSearch(t, t.Context(), o, 3, "13 seeds in all", "seed-1.record --story  # 3 seeds\n", "seed-2.record --story  # 2 seeds\n", "from seed 13.")
	wantFiles(t, dir, summaryFile, stateFile, "seed-1.record", "seed-2.record", "seed-3.txt")

	// The next build has one of the bugs, and a user has dismissed another.
	if err := os.Remove(filepath.Join(dir, "seed-3.txt")); err != nil {
		t.Fatal(err)
	}
	wantSearch(t, t.Context(), options(t, dir, "busy", 3), 1, "seed-1.record --story  # 4 seeds\n", "Moved to gone: 1 failure ")
	wantSearch(t, t.Context(), options(t, dir, "", 1), 0, "PASS", "\n  simulated  ", " crash points in the code\n", "\n  excused ")
	wantFiles(t, dir, summaryFile, goneFolder, stateFile)
	wantFiles(t, filepath.Join(dir, goneFolder), "seed-1.record", "seed-2.record")
}

func TestASearchSaysThatShrinkingRanOutOfTime(t *testing.T) {
	tier.Long(t)
	o := options(t, t.TempDir(), "busy", 2)
	o.Shrink.Time = 1
	wantSearch(t, t.Context(), o, 1, "# 1 seed; shrinking ran out of time")
}

// interrupter interrupts a search at its first failure.
type interrupter context.CancelFunc

func (interrupt interrupter) Write(line []byte) (int, error) {
	if strings.Contains(string(line), " fails: ") {
		interrupt()
	}
	return len(line), nil
}

func TestAnInterruptedSearchShrinksItsRecordLater(t *testing.T) {
	tier.Long(t)
	o := options(t, t.TempDir(), "busy", 0)
	size := func() shrink.Size {
		t.Helper()
		rec, err := record.Read(filepath.Join(o.Dir, "seed-1.record"))
		if err != nil {
			t.Fatal(err)
		}
		if x := record.Replay(rec, sceneWith("busy"), nil); !strings.Contains(x.Says(), "star-1 is busy") {
			t.Errorf("the record does not repeat the failure: %s", x.Says())
		}
		return shrink.SizeOf(rec)
	}
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	o.Progress = interrupter(cancel)
	wantSearch(t, ctx, o, 1, "Ran 2 seeds", "not yet shrunk")
	long := size()
	o.Runs = 1
	wantSearch(t, t.Context(), o, 1, "3 seeds in all", "# 1 seed\n")
	if short := size(); short.Moves >= long.Moves || short.Requests >= long.Requests {
		t.Errorf("%s were shrunk to %s", long, short)
	}
}

func TestASearchRepeatsWhatAKillLeftUnfinished(t *testing.T) {
	tier.Long(t)
	o := options(t, t.TempDir(), "panic", 2)
	killed, err := openDirectory(o.Dir, new(uint64(2)))
	if err != nil {
		t.Fatal(err)
	}
	killed.beginSeed("")
	killed.finish(killed.beginSeed(""))
	if _, err := Search(t.Context(), o, io.Discard); err == nil || !strings.Contains(err.Error(), "another search is running") {
		t.Errorf("a second search in the directory: %v", err)
	}
	if err := killed.save(); err != nil || killed.close() != nil {
		t.Fatal(err)
	}
	wantSearch(t, t.Context(), o, 1, "seed-2.record", "3 seeds in all", "from seed 5.")
}

func TestASearchKeepsFailingHostSeeds(t *testing.T) {
	tier.Long(t)
	o := options(t, t.TempDir(), "", 2*(seedsPerHostSeed+1))
	tree := t.TempDir()
	t.Chdir(tree)
	if err := os.MkdirAll("scenarios/host", 0o700); err != nil || os.WriteFile("go.mod", nil, 0o600) != nil {
		t.Fatal(err)
	}
	o.Host = script(t, `seed=${3#-first=}; mkdir -p ../../.nova/host/$seed
		echo "--- FAIL: TestX"; echo "    host_test.go:12: stream $seed has lost a record"; exit 1`)
	wantSearch(t, t.Context(), o, 1, "30 seeds and 2 host seeds", "stream 0 has lost a record\n  make host SEED=0  # 2 seeds; output in host-seed-0.txt\n")
	wantFiles(t, filepath.Join(tree, ".nova", "host"))
	o.Host, o.Runs = "", 1
	wantSearch(t, t.Context(), o, 1, "not tried again")
	o.Host = script(t, "exit 0")
	wantSearch(t, t.Context(), o, 0, "Moved to gone")
}

func TestASearchKeepsFailingCasesOfComponents(t *testing.T) {
	tier.Long(t)
	o := options(t, t.TempDir(), "", seedsPerHostSeed+2)
	t.Chdir(t.TempDir())
	source := "func TestA(t *T) {\n\trapid.Check" + "(t, steptest.Property(run))\n}\n"
	if err := os.CopyFS(".", fstest.MapFS{"go.mod": {}, "scenarios/host/a_test.go": {Data: []byte(source)}}); err != nil {
		t.Fatal(err)
	}
	build := func(component string) {
		o.Host = script(t, "exit 0")
		binaries := fstest.MapFS{"scenarios-host.test": {Data: []byte("#!/bin/sh\n" + component), Mode: 0o700}}
		if err := os.CopyFS(o.Host+".components", binaries); err != nil {
			t.Fatal(err)
		}
	}
	build(`echo "[rapid] failed after 0 tests: a record is lost"; echo "To reproduce, specify $1 $2"; exit 1`)
	wantSearch(t, t.Context(), o, 1, "1 host seed and 1 run of components",
		"a record is lost\n  make components ONLY=scenarios/host/TestA SEED=1  # 1 seed; output in TestA-0.txt\n")
	build("exit 0")
	o.Runs = 1
	wantSearch(t, t.Context(), o, 0, "Moved to gone")
}

func TestASearchRefusesWhatItCannotUse(t *testing.T) {
	o := options(t, t.TempDir(), "", 1)
	wantError := func(says string) {
		t.Helper()
		if _, err := Search(t.Context(), o, io.Discard); err == nil || !strings.Contains(err.Error(), says) {
			t.Errorf("got %v, want %q", err, says)
		}
	}
	o.Worker = []string{script(t, "echo no such flag; exit 2")}
	wantError("start a worker: exit status 2: no such flag")
	for _, damaged := range []string{`{"Version":`, `{"Version":2}`, `{"Version":1,"Failures":[null]}`} {
		if err := os.WriteFile(filepath.Join(o.Dir, stateFile), []byte(damaged), 0o600); err != nil {
			t.Fatal(err)
		}
		wantError("delete it to begin anew")
	}
}

func TestAProcessThatDoesNotEndIsAskedForItsStacks(t *testing.T) {
	w := worker{command: options(t, "", "", 0).Worker}
	if err := w.start(t.Context()); err != nil {
		t.Fatal(err)
	}
	timedOut, _ := supervise(t.Context(), w.process, 0, w.process.Wait) // An idle worker waits for ever.
	if got := death(w.stop(), timedOut, w.printed.take()); got.What != "the run does not end" || !strings.Contains(got.Output, "fuzz.Serve") {
		t.Errorf("got %+v", got)
	}
}

func TestTheDirectoryIsBounded(t *testing.T) {
	tier.Long(t)
	d, err := openDirectory(t.TempDir(), nil)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = d.close() }()
	for seed := range mostFailures + 3 {
		if _, err := d.keep(&failure{run: d.beginSeed(""), Count: 1}, outcome{What: strings.Repeat("x", seed+1)}); err != nil {
			t.Fatal(err)
		}
		if seed == mostFailures+1 {
			s := search{Options: Options{Quote: filepath.Base}, dir: d}
			screen := s.summary(failuresPerScreen, stepsPerScreen)
			if strings.Count(screen, "\n") > 24 || !strings.Contains(screen, "lists all 50.") || !strings.Contains(screen, "2 more seeds were not kept") {
				t.Errorf("the summary is:\n%s", screen)
			}
			err = retireAll(d)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	err = retireAll(d)
	if gone, _ := os.ReadDir(d.pathOf(goneFolder)); err != nil || len(gone) != mostFailures {
		t.Errorf("%d files are in %s: %v", len(gone), goneFolder, err)
	}
}

func TestAShorterRunReplacesARecordThatDidNotShrink(t *testing.T) {
	d, err := openDirectory(t.TempDir(), new(uint64(0)))
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = d.close() }()
	for seed, size := range []int{100, 10, 90, 40} { // Seed 1 ends while the record of seed 0 is being shrunk.
		if _, err := d.keep(&failure{run: d.beginSeed(""), Count: 1}, outcome{What: "lost", Record: make([]byte, size)}); err != nil {
			t.Fatal(err)
		}
		if seed == 1 {
			d.Failures[0].Shrunk = true
		}
	}
	wantFiles(t, d.path, stateFile, "seed-3.record")
	if f := d.Failures[0]; len(d.Failures) != 1 || f.Count != 4 || !f.needsShrinking() {
		t.Errorf("the first of %d failures is %+v", len(d.Failures), f)
	}
}

func retireAll(d *directory) (err error) {
	for len(d.Failures) > 0 && err == nil {
		err = d.retire(d.Failures[0])
	}
	return err
}
