package sim_test

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime/debug"
	"strings"
	"syscall"
	"testing"
	"time"

	"nova/core/law"
	"nova/sim"
	"nova/sim/clients"
	"nova/sim/record"
	"nova/sim/shrink"
	"nova/sim/story"
)

// bugVariable gives the seeds of TestSeed a bug, in a process that a test of this file starts.
const bugVariable = "NOVA_SIM_TEST_BUG"

// plantTestBug replaces the scene if bugVariable is set. From seed 3 on, every seed then violates an invariant. Seed 2
// never ends or overflows its stack, if the variable says so. With "any slot", a whole cluster runs until it writes one.
func plantTestBug(c *sim.Config) {
	bug := os.Getenv(bugVariable)
	if bug == "" {
		return
	}
	debug.SetMaxStack(1 << 20)
	c.Scene = func(s *sim.Sim) {
		switch {
		case bug == "any slot":
			forbidSlots(s)
		case s.Seed > 2 && bug == "many kinds":
			s.BreakLaw(law.Acked, "a record is %s", strings.Repeat("very ", int(s.Seed))+"lost")
		case s.Seed > 2:
			s.BreakLaw(law.Acked, "record %d is %s", s.Seed, [2]string{"lost", "repeated"}[s.Seed%2])
		case s.Seed == 2 && bug == "overflow":
			c.Scene(s)
		case s.Seed == 2 && bug == "endless":
			fmt.Println("seed 2 is stuck")
			for s.Seed == 2 {
				s.Now()
			}
		}
	}
}

// forbidSlots is Nova's scene with one more invariant, which its first slot violates.
func forbidSlots(s *sim.Sim) {
	clients.Nova(s)
	var check func()
	check = func() {
		for _, b := range s.World.Buckets() {
			for i := range b.Len() {
				if key := b.Object(i).Key; strings.HasPrefix(key, "chain/") {
					s.BreakLaw(law.Watched, "%s/%s exists", b.Name, key)
				}
			}
		}
		s.CallAfter(50, check)
	}
	check()
}

// withBug returns a process of this test binary that has a bug, and the folder for its records.
func withBug(t *testing.T, bug, flags string) (cmd *exec.Cmd, records string) {
	records = t.TempDir()
	cmd = exec.CommandContext(t.Context(), os.Args[0], append(strings.Fields(flags), "-record", records)...)
	cmd.Env = append(cmd.Environ(), bugVariable+"="+bug, "GOMAXPROCS=2", "GODEBUG=madvdontneed=1")
	return cmd, records
}

// failingOutput runs a process that must fail, and checks what it prints.
func failingOutput(t *testing.T, cmd *exec.Cmd, want ...string) string {
	t.Helper()
	out, err := cmd.CombinedOutput()
	if err == nil {
		t.Errorf("%s passes", cmd)
	}
	wantInOutput(t, string(out), want...)
	return string(out)
}

func wantInOutput(t *testing.T, out string, want ...string) {
	t.Helper()
	for _, text := range want {
		if !strings.Contains(out, text) {
			t.Errorf("the output lacks %q:\n%.3000s", text, out)
		}
	}
}

func countRecords(t *testing.T, dir string) int {
	t.Helper()
	files, err := filepath.Glob(filepath.Join(dir, "*.record"))
	if err != nil {
		t.Fatal(err)
	}
	return len(files)
}

func TestARangeStopsAfterAFewViolationsAndKeepsOneRecordOfEachKindAndOneShrunk(t *testing.T) {
	var summaries []string
	for _, processors := range []string{"1", "4"} {
		cmd, records := withBug(t, "two kinds", "-seeds 0..1000 -no-backups")
		cmd.Env = append(cmd.Env, "GOMAXPROCS="+processors)
		out := failingOutput(t, cmd, "5 of 8 seeds violated an invariant.", "3 × like seed 3: invariant 3: record 3 is repeated", "2 × like seed 4: ",
			"repeat it: go test ./sim -run TestSeed -seed 4 -v -no-backups\n", "shrink it: go run ./cmd/novasim shrink 4 --no-backups\n",
			"Shrink it to its cause: go run ./cmd/novasim shrink "+records, "run --seeds 8..1000 --no-backups --all\n",
			"Shrinking seed 3, ", "cp "+records+"/law-3-seed-3-")
		if n := strings.Count(out, " is violated at "); n != 1 {
			t.Errorf("it tells %d stories:\n%s", n, out)
		}
		if n := countRecords(t, records); n != 2+1 || strings.Count(out, "Repeat it: ") != 2 {
			t.Errorf("it leaves %d records, and prints:\n%s", n, out)
		}
		_, summary, _ := strings.Cut(out, "5 of 8 seeds")
		summaries = append(summaries, summary)
	}
	if summaries[0] != summaries[1] {
		t.Errorf("the summary depends on the processors:\n%s\n%s", summaries[0], summaries[1])
	}
}

func TestAFailingSeedEndsInARegressionTest(t *testing.T) {
	cmd, _ := withBug(t, "any slot", "-seed 7 -no-backups")
	out := failingOutput(t, cmd, "Shrinking seed 7, for up to 4 million effects.\n", " runs: from ", "the story of chain/", "the bytes are stored")
	advice := regexp.MustCompile(`cp (\S+) scenarios/regress/ && go test \./scenarios -run 'TestRegress\$/law-[\w-]+'\n`).FindStringSubmatch(out)
	if advice == nil {
		t.Fatalf("it advises no command:\n%s", out)
	}
	rec, err := record.Read(advice[1])
	if err != nil {
		t.Fatal(err)
	}
	if size := shrink.SizeOf(rec); size.Requests > 5 || rec.Tape != nil {
		t.Errorf("the file is not shrunk: %s", size)
	}
	if x := record.Replay(rec, forbidSlots, nil); !x.Identical || !x.Same || strings.Contains(x.Says(), "the build differs") {
		t.Errorf("with the bug: %s", x.Says())
	}
	if x := record.Replay(rec, clients.Nova, nil); x.Report.Breach != nil || !strings.Contains(x.Says(), "the build differs") {
		t.Errorf("without the bug: %s", x.Says())
	}
	err = story.ShrinkRecord(t.Context(), io.Discard, rec, advice[1], time.Minute, clients.Nova)
	if !errors.Is(err, shrink.ErrHolds) || !strings.Contains(err.Error(), "the build differs") {
		t.Errorf("shrinking without the bug: %v", err)
	}
}

func TestABugWithManyMessagesPrintsFewOfThem(t *testing.T) {
	cmd, records := withBug(t, "many kinds", "-seeds 0..1000")
	cmd.Env = append(cmd.Env, "GOMAXPROCS=16")
	if out := failingOutput(t, cmd); countRecords(t, records) != mostViolations+1 || strings.Count(out, "\n") > 50 {
		t.Errorf("it leaves %d records, and prints:\n%s", countRecords(t, records), out)
	}
}

func TestLaterTestsOfSeedsAreSkippedAfterAViolation(t *testing.T) {
	cmd, _ := withBug(t, "two kinds", "-test.v -test.run ^(TestSeed|TestSeedFlagsPrintLittle)$")
	failingOutput(t, cmd, "--- FAIL: TestSeed ", "--- SKIP: TestSeedFlagsPrintLittle ")
}

// SIGQUIT prints the same stacks as Go's time limit, and does not depend on the speed of the machine.
func TestARangeThatNeverEndsKeepsItsFailuresAndNamesItsSeed(t *testing.T) {
	const named = "Interrupted while seed 2 was running. If it never ends, its log shows where it stops: go run ./cmd/novasim replay 2 --restores\n"
	for signal, want := range map[syscall.Signal]string{
		syscall.SIGINT: named, syscall.SIGTERM: named, syscall.SIGQUIT: `{seed: 2, with: "-restores"}`,
	} {
		cmd, records := withBug(t, "endless", "-seeds 0..4 -restores")
		pipe, err := cmd.StdoutPipe()
		if err != nil {
			t.Fatal(err)
		}
		cmd.Stderr = cmd.Stdout
		if err := cmd.Start(); err != nil {
			t.Fatal(err)
		}
		var out strings.Builder
		for lines, signalled := bufio.NewScanner(pipe), false; lines.Scan(); {
			fmt.Fprintln(&out, lines.Text())
			if !signalled && strings.Contains(out.String(), "is stuck") && strings.Contains(out.String(), "Shrink it") {
				signalled = cmd.Process.Signal(signal) == nil
			}
		}
		if err := cmd.Wait(); err == nil || countRecords(t, records) != 1 {
			t.Errorf("after %v it ends with %v, and leaves %d records", signal, err, countRecords(t, records))
		}
		wantInOutput(t, out.String(), "FAIL: seed 3 violates invariant 3", want)
	}
}

func TestAStackOverflowNamesItsSeed(t *testing.T) {
	cmd, _ := withBug(t, "overflow", "-seeds 0..3")
	failingOutput(t, cmd, "stack overflow", `{seed: 2}`)
}

func TestTheFlagsOfTestSeedCannotPassWithoutTesting(t *testing.T) {
	skipAfterViolation(t)
	const short = " -effects 20 -instant -record="
	for flags, want := range map[string]string{
		"-seed 7 -plan at=delete-before-resolve" + short:      "no invariant was violated, but 1 seed never injected the fault at delete-before-resolve.",
		"-seeds 7..10 -plan at=delete-before-resolve" + short: "no invariant was violated, but 3 seeds never injected the fault at delete-before-resolve.",
		"-seed 7 -effects -1 -instant":                        `"-1" is out of range`,
	} {
		failingOutput(t, exec.CommandContext(t.Context(), os.Args[0], strings.Fields(flags)...), want)
	}
	reached := strings.Fields("-seeds 0..8 -effects 100 -instant -no-backups -record= -plan at=serve.mintWriteEpoch:txn@star=slow")
	if out, err := exec.CommandContext(t.Context(), os.Args[0], reached...).CombinedOutput(); err != nil {
		t.Errorf("a target that is struck fails: %v\n%s", err, out)
	}
}
