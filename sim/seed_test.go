package sim_test

import (
	"bytes"
	"cmp"
	"flag"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"nova/faults"
	"nova/faults/boundaries"
	"nova/internal/human"
	"nova/internal/testkit/tier"
	"nova/sim"
	"nova/sim/clients"
	"nova/sim/coverage"
	"nova/sim/record"
	"nova/sim/shrink"
	"nova/sim/story"
)

var (
	seedFlag    = flag.Uint64("seed", 0, "the seed to run; -v prints an overview of its run")
	seedsFlag   = flag.String("seeds", "", "the seeds to run, as A..B: from A up to, not including, B")
	runsFlag    = flag.Uint64("runs", 0, "how many seeds to run, from -seed on (0: one, if -seed is given; else a few)")
	effectsFlag = flag.Int("effects", 0, "effects of a run before its requests stop (0: the default)")
	instantFlag = flag.Bool("instant", false, "end a run where its requests would stop")
	restoreFlag = flag.Bool("restores", false, "lose the metastore, or set it back, several times in each run")
	bareFlag    = flag.Bool("no-backups", false, "keep no backups in any run")
	planFlag    = flag.String("plan", "", "the fault plan, instead of the seed's own")
	recordFlag  = flag.String("record", "records", "the folder for the record of a run that violates an invariant (empty: none)")
	linesFlag   = flag.Int("lines", 0, "print so many last lines of a seed's log, with its plan and counters")
)

// TestMain lets -seed, -seeds and -runs select TestSeed alone, unless -run selects something else.
func TestMain(m *testing.M) {
	flag.Parse()
	if (isFlagGiven("seed") || isFlagGiven("seeds") || isFlagGiven("runs")) && (!isFlagGiven("test.run") || flag.Lookup("test.run").Value.String() == "TestSeed") {
		if err := flag.Set("test.run", "^TestSeed$"); err != nil {
			panic(err)
		}
		sim.CollectSeldom()
	}
	m.Run()
}

func isFlagGiven(name string) (yes bool) {
	flag.Visit(func(f *flag.Flag) { yes = yes || f.Name == name })
	return yes
}

func configOf(t testing.TB, seed uint64) sim.Config {
	c := sim.Config{Seed: seed, Effects: *effectsFlag, Instant: *instantFlag, Restores: *restoreFlag, NoBackups: *bareFlag, Scene: clients.Nova}
	if *planFlag != "" {
		p, err := faults.Parse(*planFlag)
		if err != nil {
			t.Fatal(err)
		}
		c.Plan = &p
	}
	return c
}

// chosenSeeds returns the seeds that the flags ask for.
func chosenSeeds(t *testing.T) (first, runs uint64) {
	switch {
	case isFlagGiven("seeds"):
		if isFlagGiven("seed") || isFlagGiven("runs") {
			t.Fatal("-seeds names all seeds: leave out -seed and -runs")
		}
		from, to, err := human.ParseRange(*seedsFlag)
		if err != nil {
			t.Fatalf("-seeds: %v", err)
		}
		return from, to - from
	case *runsFlag > 0:
		return *seedFlag, *runsFlag
	case isFlagGiven("seed"):
		return *seedFlag, 1
	case testing.Short():
		return 0, 4
	}
	return 0, 24
}

// TestSeed runs a cluster under the faults of each seed.
//
// Spec R66: In every order of jobs and crashes, each stored object has a watcher
// Spec L7: Limits hold: on the sizes of rows and objects, on the requests that each part of a machine
// has in flight, and on the rates of requests and bytes that are set
// Spec L1, L2, L3, L4, L5, L12, R49, L6, L8, L10, L11, L13.
func TestSeed(t *testing.T) {
	first, runs := chosenSeeds(t)
	if runs == 1 {
		printRun(t, first)
		return
	}
	var (
		mu    sync.Mutex
		sum   story.Totals
		wg    sync.WaitGroup
		seeds = make(chan uint64)
		begin = time.Now()
		bad   int
		kinds = breaches{}
	)
	for range runtime.GOMAXPROCS(0) {
		wg.Go(func() {
			for seed := range seeds {
				c := configOf(t, seed)
				c.Cover = testing.Verbose()
				r := sim.Guarded(c)
				mu.Lock()
				sum.Add(story.TotalsOf(r))
				if r.Breach != nil {
					bad++
					kinds.add(seed, r)
				}
				mu.Unlock()
			}
		})
	}
	for i := range runs {
		seeds <- first + i
	}
	close(seeds)
	wg.Wait()
	if bad > 0 {
		t.Errorf("%d of %d seeds broke a law:\n%s", bad, runs, kinds.text(t))
	}
	if testing.Verbose() {
		took := time.Since(begin)
		fmt.Printf("%d seeds in %v, %.0f effects/s\n%s", runs, took.Round(time.Millisecond), float64(sum.Effects)/took.Seconds(), sum.Text())
	}
}

// TestSeedsRepeat: a seed is a run, to the byte of its log, from the seed and from
// its tape.
func TestSeedsRepeat(t *testing.T) {
	tier.Long(t)
	for seed := range uint64(3) {
		var logs [3]bytes.Buffer
		c := sim.Config{Seed: seed, Effects: 1500, Scene: clients.Nova, Log: &logs[0]}
		a := sim.Run(c)
		c.Log = &logs[1]
		sim.Run(c)
		plan := a.Plan
		c.Seed, c.Plan, c.Tape, c.Log = 0, &plan, a.Tape, &logs[2]
		sim.Run(c)
		if logs[0].String() != logs[1].String() || logs[0].String() != logs[2].String() {
			t.Errorf("seed %d gives %d, %d and from its tape %d bytes of story", seed, logs[0].Len(), logs[1].Len(), logs[2].Len())
		}
	}
}

// printRun runs one seed. With -v it prints an overview, and with -lines the end of the log.
func printRun(t *testing.T, seed uint64) {
	var log bytes.Buffer
	var events []*sim.Event
	var overview story.Overview
	c := configOf(t, seed)
	c.Log, c.Watch = &log, func(e *sim.Event) {
		events = append(events, e)
		overview.Watch(e)
	}
	r := sim.Guarded(c)
	if isFlagGiven("lines") {
		fmt.Println(tail(log.String(), *linesFlag))
		fmt.Printf("seed %d: a log of %d lines, sum %016x\n", seed, strings.Count(log.String(), "\n"), r.Sum)
		fmt.Println("plan:", r.Plan)
		fmt.Print(r.Count.String())
	}
	if testing.Verbose() {
		fmt.Print(overview.Text(r))
		if !isFlagGiven("lines") {
			fmt.Printf("For the log, add -lines %d. For a page: nova sim replay SEED --html FILE\n", r.Lines)
		}
	}
	if r.Breach != nil {
		fmt.Println(story.Tell(events, r.Breach).Text())
		t.Errorf("seed %d: %v\n    repeat it: %s%s", seed, r.Breach, r.Again(), writeRecord(t, configOf(t, seed)))
	}
}

// writeRecord runs what broke a law again, and writes its record, unless -record is empty.
func writeRecord(t interface{ Error(...any) }, c sim.Config) string {
	if *recordFlag == "" {
		return ""
	}
	dir := *recordFlag
	if !filepath.IsAbs(dir) { // A test runs in its package's folder, and the command is typed in the root.
		dir = filepath.Join("..", dir)
	}
	path, err := record.Run(c).Record.Write(dir)
	if err != nil {
		t.Error(err)
	}
	return "\n    its record: go run ./cmd/novasim replay --story " + strconv.Quote(filepath.Join(*recordFlag, filepath.Base(path)))
}

// breaches groups what was found: breaches that differ in their numbers only are
// of one kind, and the shortest story stands for all of them.
type breaches map[string]*foundBreach

type foundBreach struct {
	n    int
	seed uint64
	r    *sim.Report
}

func (b breaches) add(seed uint64, r *sim.Report) {
	k := shrink.BreachKind(r.Breach)
	f := b[k]
	if f == nil {
		f = &foundBreach{seed: seed, r: r}
		b[k] = f
	}
	f.n++
	if r.Lines < f.r.Lines || r.Lines == f.r.Lines && seed < f.seed {
		f.seed, f.r = seed, r
	}
}

// text lists the kinds, and writes the record of each.
func (b breaches) text(t *testing.T) string {
	keys := slices.Collect(maps.Keys(b))
	slices.SortFunc(keys, func(x, y string) int { return cmp.Or(b[y].n-b[x].n, strings.Compare(x, y)) })
	var out strings.Builder
	for _, k := range keys {
		f := b[k]
		fmt.Fprintf(&out, "%5d ×  seed %d (%s): %v\n         repeat it: %s%s\n",
			f.n, f.seed, f.r.Plan, f.r.Breach, f.r.Again(), writeRecord(t, configOf(t, f.seed)))
	}
	return out.String()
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
		mu      sync.Mutex
		wg      sync.WaitGroup
		sum     sim.Count
		lengths []int64
		counts  []sim.Count
		seeds   = make(chan uint64)
	)
	for range runtime.GOMAXPROCS(0) {
		wg.Go(func() {
			for seed := range seeds {
				c := configOf(t, seed)
				c.Cover = true
				r := sim.Run(c)
				mu.Lock()
				sum.Add(&r.Count)
				counts = append(counts, r.Count)
				lengths = append(lengths, r.Count.Effects)
				if r.Breach != nil {
					t.Errorf("seed %d: law %d: %s%s", seed, r.Breach.Law, r.Breach.What, writeRecord(t, c))
				}
				mu.Unlock()
			}
		})
	}
	for seed := range uint64(200) {
		seeds <- 7_000_000 + seed
	}
	close(seeds)
	wg.Wait()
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
	out, err := exec.CommandContext(t.Context(), os.Args[0], "-seed", "7", "-effects", "1500", "-lines", "1000000", "-test.v").Output()
	if tests := bytes.Count(out, []byte("=== RUN")); err != nil || tests != 1 || slices.Contains(out, 0) || !bytes.Contains(out, []byte("seed 7: a log of")) {
		t.Errorf("%v: %d tests ran; the first NUL is at %d", err, tests, bytes.IndexByte(out, 0))
	}
}

func TestSeedFlagsPrintLittle(t *testing.T) {
	for flags, want := range map[string]string{
		"-seed 7":             "\nseed 7: every invariant holds\n",
		"-seeds 7":            "\nseed 7: every invariant holds\n",
		"-seeds 7..9":         "\n2 seeds in ",
		"-seed 7 -runs 2":     "\n2 seeds in ",
		"-seeds 9..7":         "A below B",
		"-seeds 7..9 -seed 7": "leave out -seed",
	} {
		// The output says whether it has passed.
		out, _ := exec.CommandContext(t.Context(), os.Args[0], strings.Fields(flags+" -effects 50 -instant -test.v")...).Output()
		if !bytes.Contains(out, []byte(want)) || bytes.Count(out, []byte("\n")) > 16 {
			t.Errorf("%s: want %q in at most 16 lines:\n%.2000s", flags, want, out)
		}
	}
}
