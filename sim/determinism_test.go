package sim_test

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"flag"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"nova/core"
	"nova/core/law"
	"nova/faults"
	"nova/internal/testkit/tier"
	"nova/sim"
	"nova/sim/clients"
)

// comparedSeeds is how many seeds are compared.
const comparedSeeds = 4

// logOf returns the whole log of a seed.
func logOf(t *testing.T, seed uint64) string {
	var b bytes.Buffer
	r := mustHold(t, sim.Config{Seed: seed, Effects: 900, Scene: clients.Nova, Log: &b})
	fmt.Fprintf(&b, "sum %016x, %d effects, %d choices\n", r.Sum, r.Count.Effects, len(r.Tape))
	return b.String()
}

// childEnv is set for a child process of this test: how many seeds' logs the child writes.
const childEnv = "NOVA_SIM_LOGS_OF"

// The log of a seed is the same to the byte in every run: in this process, and in others with one
// processor and with four.
//
// Spec I11: One seed is one log, in every process, on any number of processors, and under the race
// detector
func TestSeedsAreOneEverywhere(t *testing.T) {
	tier.Long(t)
	if n, err := strconv.Atoi(os.Getenv(childEnv)); err == nil { // the child
		w := bufio.NewWriter(os.Stdout)
		for seed := range uint64(n) {
			_, _ = fmt.Fprintf(w, "%s\n%s", nextLog, logOf(t, seed)) // Flush reports the error.
		}
		fmt.Fprintln(w, nextLog)
		if err := w.Flush(); err != nil {
			t.Fatal(err)
		}
		return
	}
	var first [comparedSeeds]string
	for seed := range first {
		first[seed] = logOf(t, uint64(seed))
		if len(first[seed]) < 10_000 {
			t.Errorf("seed %d: a log of %d bytes", seed, len(first[seed]))
		}
		if again := logOf(t, uint64(seed)); again != first[seed] {
			t.Errorf("seed %d, run again in this process:\n%s", seed, differ(first[seed], again))
		}
	}
	for _, procs := range []string{"1", "4"} {
		sameElsewhere(t, first[:], os.Args[0], procs)
	}
}

// Spec I11.
func TestSeedsAreOneUnderTheRaceDetector(t *testing.T) {
	tier.Soak(t)
	var first [comparedSeeds]string
	for seed := range first {
		first[seed] = logOf(t, uint64(seed))
	}
	raced := filepath.Join(t.TempDir(), "raced.test")
	build := exec.Command("go", "test", "-race", "-c", "-o", raced, ".")
	build.Env = append(os.Environ(), "CGO_ENABLED=1")
	if out, err := build.CombinedOutput(); err != nil {
		t.Fatalf("build with the race detector: %v\n%s", err, out)
	}
	sameElsewhere(t, first[:], raced, "2")
}

// sameElsewhere runs the seeds in a child process, from a binary of this test and with so many
// processors, and compares the logs.
func sameElsewhere(t *testing.T, want []string, binary, procs string) {
	t.Helper()
	cmd := exec.Command(binary, "-test.run", "^TestSeedsAreOneEverywhere$")
	cmd.Env = append(os.Environ(), "GOMAXPROCS="+procs, childEnv+"="+strconv.Itoa(len(want)))
	where := filepath.Base(binary) + ", GOMAXPROCS=" + procs
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("%s: %v", where, err)
	}
	logs := strings.Split(string(out), nextLog+"\n")
	if len(logs) != len(want)+2 {
		t.Fatalf("%s: %d logs", where, len(logs)-2)
	}
	for seed := range want {
		if got := logs[seed+1]; got != want[seed] {
			t.Errorf("seed %d, in %s:\n%s", seed, where, differ(want[seed], got))
		}
	}
}

// nextLog stands before each log that a child writes, and after the last.
const nextLog = "-- the log of the next seed"

// differ returns the first line that differs in two logs, with a few lines before.
func differ(a, b string) string {
	as, bs := strings.Split(a, "\n"), strings.Split(b, "\n")
	for i := range as {
		if i >= len(bs) || as[i] != bs[i] {
			other := "(the end)"
			if i < len(bs) {
				other = bs[i]
			}
			return strings.Join(as[max(0, i-6):i], "\n") + "\n- " + as[i] + "\n+ " + other
		}
	}
	return "the first is the beginning of the other"
}

// The difference of two logs is shown with the lines before it.
func TestDiffer(t *testing.T) {
	a := "1\n2\n3\n4\n5\n6\n7\n8\n9\n"
	if got := differ(a, strings.Replace(a, "8", "x", 1)); got != "2\n3\n4\n5\n6\n7\n- 8\n+ x" {
		t.Errorf("%q", got)
	}
	if got := differ(a, a[:4]); !strings.HasSuffix(got, "- 3\n+ ") {
		t.Errorf("%q", got)
	}
}

// The command that makes a run again has everything that the run was given, in flags of TestSeed.
//
// Spec I21.
func TestAgain(t *testing.T) {
	at, err := faults.ParseAim("put-before-commit")
	if err != nil {
		t.Fatal(err)
	}
	late := faults.Plan{}
	late.Rate[faults.Late] = 7
	for want, c := range map[string]sim.Config{
		"-effects 60":                                     {},
		"-effects 60 -instant":                            {Instant: true},
		"-effects 60 -restores":                           {Restores: true},
		"-effects 60 -no-backups":                         {NoBackups: true},
		`-plan "late=7 at=put-before-commit" -effects 60`: {At: at, Plan: &late},
		`-plan "none" -effects 60 -instant`:               {Instant: true, Plan: &faults.Plan{}},
	} {
		c.Seed, c.Effects, c.Scene = 3, 60, clients.Nova
		if got := mustHold(t, c).Again(); got != "go test ./sim -run TestSeed -seed 3 -v "+want {
			t.Errorf("%s\nwant %s", got, want)
		}
	}
	for _, name := range []string{"seed", "plan", "effects", "instant", "restores", "no-backups"} {
		if flag.Lookup(name) == nil {
			t.Errorf("TestSeed has no flag -%s", name)
		}
	}
}

// The fingerprint of a run that breaks a law does not depend on whether anybody reads the log.
// Otherwise a replay with a log would never be identical.
//
// Spec I8.
func TestABreachHasOneFingerprint(t *testing.T) {
	skipAfterViolation(t)
	broken := func(c sim.Config) *sim.Report {
		c.Seed, c.Effects = 3, 400
		c.Scene = func(s *sim.Sim) {
			clients.Nova(s)
			s.CallAt(sim.Epoch+800, func() { s.BreakLaw(law.Contract, "a law that this test breaks") })
		}
		return sim.Guarded(c)
	}
	silent := broken(sim.Config{})
	if silent.Breach == nil || silent.Count.Effects == 0 {
		t.Fatalf("after %d effects: %v", silent.Count.Effects, silent.Breach)
	}
	for who, c := range map[string]sim.Config{"a log": {Log: io.Discard}, "a watcher": {Watch: func(*sim.Event) {}}} {
		if r := broken(c); r.Sum != silent.Sum || r.Lines != silent.Lines {
			t.Errorf("with %s it is another run: %016x in %d lines, and %016x in %d without", who, r.Sum, r.Lines, silent.Sum, silent.Lines)
		}
	}
}

var randomRuns = flag.Int("random", 12, "fault plans and workloads that TestRandomPlans draws (make soak: more)")

// Any plan of faults and any tape make a run that comes to its end and breaks no law. Package rapid
// draws both, also such as no seed draws. A violation ends the test with its record, which nova sim shrink
// reduces further than rapid could.
//
// Spec I12: Generated plans and workloads, and any choice tape, run to an end
func TestRandomPlans(t *testing.T) {
	skipAfterViolation(t)
	test, runs := t, *randomRuns
	if err := flag.Set("rapid.checks", strconv.Itoa(runs)); err != nil {
		t.Fatal(err)
	}
	// Rapid prints its seed only if the property fails, and Go discards a test's log if a run never ends.
	again := fmt.Sprintf("go test ./sim -v -run '^TestRandomPlans$' -random %d -rapid.seed %s", runs, fixRapidSeed(t))
	fmt.Println("These random plans are those of:", again)
	rapid.Check(t, func(t *rapid.T) {
		// Each kind that is on has any rate at which work still gets done.
		p := faults.Plan{}
		for _, k := range faults.AllKinds() {
			if rapid.Bool().Draw(t, k.String()+" on") {
				p.Rate[k] = rapid.Uint32Range(1, highestRate(k)).Draw(t, k.String())
			}
		}
		c := sim.Config{
			Tape:    append([]uint32{}, rapid.SliceOfN(rapid.Uint32(), rapid.IntRange(0, 2000).Draw(t, "least"), 4000).Draw(t, "tape")...),
			Plan:    &p,
			Effects: rapid.IntRange(1, 1500).Draw(t, "effects"),
			Scene:   clients.Nova,
		}
		if test.Failed() {
			return
		}
		if run := seedRunner.Run(c); run.Report.Breach != nil {
			found.announce(test, run)
			test.Errorf("The plan %q has violated an invariant, as printed above. The further tests of seeds are skipped. Repeat it: %s", p, again)
		}
	})
}

// fixRapidSeed returns rapid's seed. If none was given, it draws one that lasts until the test ends.
func fixRapidSeed(t *testing.T) string {
	seed := flag.Lookup("rapid.seed").Value
	if seed.String() == "0" {
		t.Cleanup(func() { _ = seed.Set("0") }) // It had this value before.
		if err := seed.Set(strconv.FormatUint(1+rand.Uint64N(1<<48), 10)); err != nil {
			t.Fatal(err)
		}
	}
	return seed.String()
}

// highestRate returns the highest rate at which a seed draws a kind: work still gets done then.
func highestRate(k faults.Kind) uint32 {
	d := faults.Plan{}
	for seed := range uint64(64) {
		if p := faults.DrawPlan(seed); p.Rate[k] > d.Rate[k] {
			d.Rate[k] = p.Rate[k]
		}
	}
	return max(1, d.Rate[k])
}

// Any bytes are the tape of a run. The run comes to its end after a bounded number of effects,
// breaks no law, and is the same run when it is made again.
//
// Spec I12.
func FuzzTape(f *testing.F) {
	skipAfterViolation(f)
	f.Add([]byte{})
	f.Add([]byte{1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12, 13, 14, 15, 16})
	for seed := range uint64(3) {
		var b []byte
		for _, c := range seedRunner.Run(sim.Config{Seed: seed, Effects: 150, Scene: clients.Nova}).Report.Tape {
			b = binary.AppendUvarint(b, uint64(c))
		}
		f.Add(b[:min(len(b), 1000)])
	}
	f.Fuzz(func(t *testing.T, b []byte) {
		choices := []uint32{}
		for len(b) > 0 && len(choices) < 20_000 {
			v, n := binary.Uvarint(b)
			if n <= 0 {
				v, n = uint64(b[0]), 1
			}
			choices, b = append(choices, uint32(v)), b[n:]
		}
		plan := faults.DrawPlan(uint64(len(choices)))
		const effects = 600
		run := func() *sim.Report {
			run := seedRunner.Run(sim.Config{Tape: choices, Plan: &plan, Effects: effects, Scene: clients.Nova})
			found.announce(t, run)
			return run.Report
		}
		r := run()
		if r.Breach != nil {
			t.Fatalf("plan %q: %v", plan, r.Breach)
		}
		// After the faulty phase there is the work that is left, and auditors look for more as
		// long as the run lasts.
		if r.Count.Effects > 400*effects || r.Duration > 2*core.Ms(600_000) {
			t.Errorf("%d effects in %d ms", r.Count.Effects, r.Duration)
		}
		if again := run(); again.Sum != r.Sum {
			t.Errorf("the same tape is two runs: %016x and %016x", r.Sum, again.Sum)
		}
	})
}
