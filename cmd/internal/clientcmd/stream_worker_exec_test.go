package clientcmd

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"nova/prod/s2"
)

func TestAHandlerThatTakes150RecordsARunGetsThrough600(t *testing.T) {
	const handler = `awk 'NR > 150 { exit 1 } END { print $2 }'`
	withTailServer(t, 600, func(s *tailServer) {
		s.wantRun(1, "150", "records 0 to 599 of \"m/a\"\n--limit N", "--exec", handler)
		s.wantRun(1, "150", `records 0 to 150 of "m/a"`, "--exec", handler, "--limit", "151")
		s.wantRun(0, "149 299 449 599", "", "--exec", handler, "--limit", "150")
	})
}

func TestALimitOnlyLowersTheSizeOfABatch(t *testing.T) {
	for limit, want := range map[string]string{"0": "1000 400", "999": "999 401", "1001": "1000 400", "18446744073709551615": "1000 400"} {
		withTailServer(t, 700, func(s *tailServer) {
			s.streams["m/b"] = recordRange{0, 700}
			s.wantRun(2, "", "batches of --exec", "--limit", limit)
			s.wantRun(0, want, "", "--exec", "wc -l", "--limit", limit)
		})
	}
}

func TestAFailureNamesItsRecords(t *testing.T) {
	withTailServer(t, 5, func(s *tailServer) {
		s.wantRun(1, "", "The batch has record 3 of \"m/a\"\n", "--exec", "grep -v 3 >/dev/null", "--limit", "1")
	})
	fence := s2.Record{Headers: []s2.Header{{Value: []byte("fence")}}}
	records := []s2.SequencedRecord{{Position: s2.Position{SeqNum: 7}}, {Position: s2.Position{SeqNum: 8}, Record: fence}}
	for want, w := range map[string]*workerCommand{
		`record 7 of "\n9", and records of 2 more streams` + "\n--limit":                      {format: textLines},
		`records 7 to 8 of "\n9", and records of 2 more streams` + "\nIt has a trim or fence": {format: jsonLines, getsCommands: true},
	} {
		for i := range 12 {
			must(t, w.handle(s2.StreamTail{StreamInfo: s2.StreamInfo{Name: fmt.Sprint("\n", i)}}, records))
		}
		if got := w.summary.String(); !strings.Contains(got, want) {
			t.Errorf("the summary lacks %q: %s", want, got)
		}
	}
}

func TestAProgramThatFailsAnywhereInTheCommandFailsTheBatch(t *testing.T) {
	for _, script := range []string{
		"no-such-filter | cat",
		`awk '$2 == 99 { exit 1 }' | cat`,
		"cat >/dev/full; echo stored",
		"cat >/no/such/folder/file\necho stored",
		"(cat | false; true) | cat",
		"result=$(false; cat)",
	} {
		withTailServer(t, 1500, func(s *tailServer) {
			s.wantRun(1, "", "repeats its 1000 records: exit status", "--exec", script)
			s.wantRun(0, "1000 500", "", "--exec", "cat | wc -l")
		})
	}
}

func TestACommandThatReadsPartOfItsBatchFailsIt(t *testing.T) {
	for _, script := range []string{`read -r l; echo "$l"`, "head -1"} {
		withTailServer(t, 1500, func(s *tailServer) {
			s.wantRun(1, "m/a 0", "has read only 6 of the batch's 7890 bytes", "--exec", script)
			s.wantRun(0, "1000 500", "", "--exec", "wc -l")
		})
	}
	withTailServer(t, 2, func(s *tailServer) {
		s.wantRun(0, "m/a 0 m/a 1", "", "--exec", `read -r l; echo "$l"`, "--limit", "1")
	})
}

func TestACommandMayLeaveItsInputUntouched(t *testing.T) {
	for script, want := range map[string]string{"echo woken": "woken woken", "cat /dev/stdin | wc -l": "1000 500"} {
		withTailServer(t, 1500, func(s *tailServer) {
			s.wantRun(0, want, "", "--exec", script)
			s.wantRun(0, "", "", "--exec", script)
		})
	}
}

func TestAGrepWithoutMatchesIsToldHowToPass(t *testing.T) {
	const recipe = "{ grep PATTERN || [ $? = 1 ]; }"
	withTailServer(t, 3, func(s *tailServer) {
		s.wantRun(1, "", recipe, "--exec", "grep PATTERN | cat")
		s.wantRun(0, "", "", "--exec", recipe+" | cat")
	})
}

// Whichever shell has pipefail, a command's output stays what it is in /bin/sh.
func TestEchoIsThatOfSh(t *testing.T) {
	const script = `echo 'a\tb'; echo -n c`
	want, err := exec.Command("/bin/sh", "-c", script).Output()
	must(t, err)
	withTailServer(t, 1, func(s *tailServer) {
		s.wantRun(0, strings.Join(strings.Fields(string(want)), " "), "", "--exec", script)
	})
}

func TestAShellWithoutPipefailGetsNoPipeline(t *testing.T) {
	sh, missing := filepath.Join(t.TempDir(), "sh"), filepath.Join(t.TempDir(), "bash")
	syscall.ForkLock.RLock() // A child of another test must not inherit the open file, which would then be busy.
	err := os.WriteFile(sh, []byte("#!/bin/sh\n[ \"$3\" != pipefail ] || exit 2\nexec /bin/sh \"$@\"\n"), 0o700)
	syscall.ForkLock.RUnlock()
	must(t, err)
	if _, err := chooseShell(sh, missing, "a || b | c"); !strings.Contains(fmt.Sprint(err), "install bash") {
		t.Errorf("a pipeline gets: %v", err)
	}
	for script, succeeds := range map[string]bool{"false || true": true, "false; true": false} {
		plain, err := chooseShell(sh, missing, script)
		must(t, err)
		if err := plain.command(script).Run(); (err == nil) != succeeds {
			t.Errorf("%q ends with %v", script, err)
		}
	}
}
