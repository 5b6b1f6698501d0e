package sim_test

import (
	"bytes"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"nova/faults/boundaries"
	"nova/internal/human"
	"nova/internal/testkit/tier"
	"nova/sim"
	"nova/sim/clients"
	"nova/sim/coverage"
	"nova/sim/runner"
	"nova/sim/story"
)

var (
	seedFlag    = numberFlag("seed", "the seed to run; a failure is shrunk and explained, and -v prints an overview of the run")
	seedsFlag   = flag.String("seeds", "", "the seeds to run, as A..B: from A up to, not including, B")
	runsFlag    = numberFlag("runs", "how many seeds to run, from -seed on (0: one, if -seed is given; else a few)")
	effectsFlag = numberFlag("effects", "length of the fault phase, in effects; then clients stop, and only a few auditor crashes follow (0: the seed chooses)")
	instantFlag = flag.Bool("instant", false, "end each run after its fault phase")
	restoreFlag = flag.Bool("restores", false, "lose the metastore, or set it back, several times in each run")
	bareFlag    = flag.Bool("no-backups", false, "keep no backups in any run")
	planFlag    = flag.String("plan", "", "the fault plan, instead of the seed's own; commas or blanks between the kinds")
	recordFlag  = flag.String("record", "records", "the folder for the replay file of a run that violates an invariant (empty: none)")
	linesFlag   = numberFlag("lines", "print so many last lines of a seed's log, with its plan and counters")
)

// numberFlag declares a flag that reads numbers as nova sim does: 010 is ten.
func numberFlag(name, usage string) *uint64 {
	n := new(uint64)
	flag.Func(name, usage, func(text string) (err error) {
		*n, err = human.ParseUint(text)
		return err
	})
	return n
}

// singleValue refuses a second value, which would silently replace the first.
type singleValue struct {
	flag.Value
	given *string
}

func (v *singleValue) Set(text string) error {
	if v.given != nil && *v.given != text {
		return errors.New("it is given more than once, but takes only one value")
	}
	v.given = &text
	return v.Value.Set(text)
}

// String is also called on the zero value.
func (*singleValue) String() string { return "" }

// What the flags ask for: the run of the first seed, and the number of seeds.
var (
	chosen      sim.Config
	chosenSeeds uint64
)

// TestMain lets -seed, -seeds and -runs select TestSeed alone, unless -run selects something else.
func TestMain(m *testing.M) {
	for _, name := range []string{"seed", "seeds", "runs", "effects", "plan"} {
		f := flag.Lookup(name)
		f.Value = &singleValue{Value: f.Value}
	}
	flag.Parse()
	if err := readFlags(); err != nil {
		fmt.Println(err)
		os.Exit(2)
	}
	plantTestBug(&chosen)
	found.records.Dir = *recordFlag
	if *recordFlag != "" && !filepath.IsAbs(*recordFlag) { // A test runs in its package's folder, and the command is typed in the root.
		found.records.Dir = filepath.Join("..", *recordFlag)
	}
	switch namesSeeds := isFlagGiven("seed") || isFlagGiven("seeds") || isFlagGiven("runs"); {
	case !namesSeeds:
		found.records.MostBytes = mostRecordBytes
	case !isFlagGiven("test.run") || flag.Lookup("test.run").Value.String() == "TestSeed":
		if err := flag.Set("test.run", "^TestSeed$"); err != nil {
			panic(err)
		}
		sim.CollectSeldom()
	}
	if !isFlagGiven("test.fuzz") { // Go's fuzzer handles signals itself.
		nameSeedsOnSignal()
	}
	m.Run()
}

func isFlagGiven(name string) (yes bool) {
	flag.Visit(func(f *flag.Flag) { yes = yes || f.Name == name })
	return yes
}

func readFlags() (err error) {
	first := *seedFlag
	switch {
	case isFlagGiven("seeds"):
		if isFlagGiven("seed") || isFlagGiven("runs") {
			return errors.New("-seeds names all seeds: leave out -seed and -runs")
		}
		from, to, err := human.ParseRange(*seedsFlag)
		if err != nil {
			return fmt.Errorf("-seeds: %w", err)
		}
		first, chosenSeeds = from, to-from
	case *runsFlag > 0:
		chosenSeeds = *runsFlag
	case isFlagGiven("seed"):
		chosenSeeds = 1
	case testing.Short():
		chosenSeeds = 4
	default:
		chosenSeeds = 24
	}
	options := runner.Options{Plan: *planFlag, Effects: int(*effectsFlag), Instant: *instantFlag, Restores: *restoreFlag, NoBackups: *bareFlag}
	chosen, err = options.Config(first)
	return err
}

// TestSeed runs a cluster under the faults of each seed.
//
// Spec R66: In every order of jobs and crashes, each stored object has a watcher
// Spec L7: Limits hold: on the sizes of rows and objects, on the requests that each part of a machine
// has in flight, and on the rates of requests and bytes that are set
// Spec L1, L2, L3, L4, L5, L12, R49, L6, L8, L10, L11, L13.
func TestSeed(t *testing.T) {
	if chosenSeeds == 1 {
		printRun(t, chosen)
		return
	}
	c, begin := chosen, time.Now()
	c.Cover = testing.Verbose()
	sum := eachSeed(t, c, chosenSeeds, func(*sim.Report) {}).Totals
	if testing.Verbose() {
		took := time.Since(begin)
		fmt.Printf("%d seeds in %v, %.0f effects/s\n%s", chosenSeeds, took.Round(time.Millisecond), float64(sum.Effects)/took.Seconds(), sum.Text())
	}
}

// TestSeedsRepeat: a seed is a run, to the byte of its log, from the seed and from
// its tape.
func TestSeedsRepeat(t *testing.T) {
	tier.Long(t)
	for seed := range uint64(3) {
		var logs [3]bytes.Buffer
		c := sim.Config{Seed: seed, Effects: 1500, Scene: clients.Nova, Log: &logs[0]}
		a := mustHold(t, c)
		c.Log = &logs[1]
		mustHold(t, c)
		plan := a.Plan
		c.Seed, c.Plan, c.Tape, c.Log = 0, &plan, a.Tape, &logs[2]
		mustHold(t, c)
		if logs[0].String() != logs[1].String() || logs[0].String() != logs[2].String() {
			t.Errorf("seed %d gives %d, %d and from its tape %d bytes of story", seed, logs[0].Len(), logs[1].Len(), logs[2].Len())
		}
	}
}

// printRun runs one seed. With -v it prints an overview, and with -lines the end of the log.
func printRun(t *testing.T, c sim.Config) {
	var log bytes.Buffer
	var overview story.Overview
	c.Log, c.Watch = &log, overview.Watch
	run := seedRunner.Run(c)
	r := run.Report
	if isFlagGiven("lines") {
		fmt.Println(tail(log.String(), int(min(*linesFlag, uint64(r.Lines)))))
		fmt.Printf("seed %d: a log of %d lines, sum %016x\n", c.Seed, strings.Count(log.String(), "\n"), r.Sum)
		fmt.Println("plan:", r.Plan)
		fmt.Print(r.Count.String())
	}
	if testing.Verbose() {
		fmt.Print(overview.Text(r))
		if !isFlagGiven("lines") {
			fmt.Printf("For the log, add -lines %d. For a page: nova sim replay SEED --html FILE\n", r.Lines)
		}
	}
	result := runner.Range{Config: c, From: c.Seed, To: c.Seed + 1}
	result.Add(run)
	if r.Breach != nil {
		found.announce(t, run)
		found.explain(t, run)
		t.Errorf("Seed %d has violated an invariant, as printed above. This test repeats it: %s", c.Seed, r.Again())
	}
	if result.Missed() != nil {
		t.Error(runner.Novasim.MissedTargets(&result, ""))
	}
}

// Enough seeds reach every operation, outcome, verdict, fault, law and request,
// but for what is excused with a reason; and nothing is excused that is reached
// by many.
//
// Spec L9: Over 200 seeds every kind of fault is injected, and every law is evaluated on something. A
// fault counts only if it changes something
func TestSeedsReachEverything(t *testing.T) {
	tier.Computing(t)
	if testing.Short() {
		t.Skip("some hundred seeds")
	}
	var (
		sum     sim.Count
		lengths []int64
		counts  []sim.Count
	)
	c := chosen
	c.Seed, c.Cover = 7_000_000, true
	eachSeed(t, c, 200, func(r *sim.Report) {
		sum.Add(&r.Count)
		counts = append(counts, r.Count)
		lengths = append(lengths, r.Count.Effects)
	})
	for _, what := range coverage.Uncovered(&sum) {
		t.Errorf("never: %s", what)
	}
	checkCrashPointExcuses(t, &sum)
	checkDutiesMeetFaults(t, counts)
	missing := sum.Missing()
	for what, why := range coverage.KindExcuses {
		if !slices.Contains(missing, what) && !strings.HasPrefix(why, "rare") {
			t.Errorf("%s is excused (%s), and was reached", what, why)
		}
	}
	slices.Sort(lengths)
	if median := lengths[len(lengths)/2]; median < 2000 {
		t.Errorf("%s: at least 2000 in the median", coverage.Spread(lengths))
	}
	t.Log(coverage.Spread(lengths))
}

// checkCrashPointExcuses checks that each excuse is of a crash point in the list, and that no run
// has passed one that is excused for good.
func checkCrashPointExcuses(t *testing.T, c *sim.Count) {
	for name, why := range coverage.CrashPointExcuses {
		boundary, role, hasRole := strings.Cut(name, "@")
		if i := boundaries.IndexNamed(boundary); i < 0 || hasRole && boundaries.CrashPointIndex(i, role) < 0 {
			t.Errorf("%s is excused (%s), and there is no such crash point", name, why)
		}
	}
	many := *c
	many.Runs = coverage.RunsForRarePoints // what is rare may be reached
	for _, i := range slices.Concat(coverage.ExcusedCrashPoints(&many), coverage.UnreachableCrashPoints()) {
		if n := c.CrashPoints[i].Passed; n > 0 {
			t.Errorf("%s is excused, and was reached %d times", boundaries.CrashPoints()[i], n)
		}
	}
}

// With -seed the package runs that seed alone, and prints text.
func TestSeedFlagRunsOneSeed(t *testing.T) {
	skipAfterViolation(t)
	out, err := exec.CommandContext(t.Context(), os.Args[0], "-record=", "-seed", "7", "-effects", "1500", "-lines", "1000000", "-test.v").Output()
	if tests := bytes.Count(out, []byte("=== RUN")); err != nil || tests != 1 || slices.Contains(out, 0) || !bytes.Contains(out, []byte("seed 7: a log of")) {
		t.Errorf("%v: %d tests ran; the first NUL is at %d", err, tests, bytes.IndexByte(out, 0))
	}
}

func TestSeedFlagsPrintLittle(t *testing.T) {
	skipAfterViolation(t)
	for flags, want := range map[string]string{
		"-seed 7":                         "\nseed 7: every invariant holds\n",
		"-seeds 7":                        "\nseed 7: every invariant holds\n",
		"-seeds 7..9":                     "\n2 seeds in ",
		"-seed 7 -runs 2":                 "\n2 seeds in ",
		"-seed 010":                       "\nseed 10: every invariant holds\n",
		"-seeds 7..9 -plan late=5,slow=7": "\n2 seeds in ",
		"-seed 7 -effects 99999999":       "--effects 99999999: give how many",
		"-seed 7 -restores -no-backups":   "--restores needs backups",
		"-seeds 9..7":                     "A below B",
		"-seeds 7..9 -seed 7":             "leave out -seed",
	} {
		// The output says whether it has passed.
		if !strings.Contains(flags, "-effects") {
			flags = "-effects 50 " + flags
		}
		out, _ := exec.CommandContext(t.Context(), os.Args[0], strings.Fields("-instant -record= -test.v "+flags)...).Output()
		if !bytes.Contains(out, []byte(want)) || bytes.Count(out, []byte("\n")) > 16 {
			t.Errorf("%s: want %q in at most 16 lines:\n%.2000s", flags, want, out)
		}
	}
}
