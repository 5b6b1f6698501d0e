package main

import (
	"os"
	"slices"
	"strings"
	"syscall"
	"testing"
	"testing/fstest"
)

// inModule changes to a folder that has a table of jobs and a file of tests.
func inModule(t *testing.T, table, tests string) {
	t.Chdir(t.TempDir())
	files := fstest.MapFS{tableFile: {Data: []byte(table)}, "sim/a_test.go": {Data: []byte("package sim\n" + tests)}}
	if err := os.CopyFS(".", files); err != nil {
		t.Fatal(err)
	}
}

// expectStart runs make soak, whose jobs note their names in the file ran.
func expectStart(t *testing.T, wantRan, wantSaid string, args ...string) {
	t.Helper()
	writeFile(t, "ran", "")
	var said strings.Builder
	if err := soak(args, &said); err != nil {
		said.WriteString("error: " + err.Error())
	}
	ran, err := os.ReadFile("ran")
	failsRightly := strings.Contains(said.String(), "error: ") == strings.Contains(wantSaid, "error: ")
	if err != nil || string(ran) != wantRan || !strings.Contains(said.String(), wantSaid) || !failsRightly {
		t.Fatalf("ran %q (%v), want %q and %q in:\n%s", ran, err, wantRan, wantSaid, &said)
	}
}

func writeFile(t *testing.T, name, text string) {
	t.Helper()
	if err := os.WriteFile(name, []byte(text), 0o755); err != nil {
		t.Fatal(err)
	}
}

func TestARoundContinuesWhereItHasStopped(t *testing.T) {
	inModule(t, `
		waits 2 printf {slice} >>ran
		waits 1 printf k >>ran; cp .nova/soak/round.json killed.json
		waits 1 printf f >>ran; test -e mended
		waits 1 printf s >>ran; test -e installed || echo '--- SKIP: TestX'`, "")
	const failure = "error: jobs have FAILED. To repeat:\n  printf f >>ran; test -e mended #"
	expectStart(t, "", "0 passed, 0 failed, 0 not run, 5 left", "-for=-1s")
	expectStart(t, "01kfs", failure)
	if err := os.Rename("killed.json", ".nova/soak/round.json"); err != nil { // A kill during the third job leaves this.
		t.Fatal(err)
	}
	expectStart(t, "kfs", failure)
	expectStart(t, "1", failure, "-only=printf 1")
	expectStart(t, "", "error: no job matches", "-only=other")
	writeFile(t, "mended", "")
	expectStart(t, "fs", "error: jobs have skipped a test. Provide what their output asks for, and run make soak again:\n  printf s")
	writeFile(t, "installed", "")
	expectStart(t, "s", "5 passed, 0 failed, 0 not run, 0 left.")
	expectStart(t, "01kfs", "0 left")
}

func TestAFailingJobDoesNotKeepTheOthersFromNewCommits(t *testing.T) {
	inModule(t, `
		waits 2 printf {slice} >>ran
		waits 1 printf f >>ran; test -e mended`, "")
	programs := t.TempDir()
	t.Setenv("PATH", programs+":"+os.Getenv("PATH"))
	writeFile(t, programs+"/git", "#!/bin/sh\ncat commit")

	writeFile(t, "commit", "first")
	expectStart(t, "01f", "2 passed on first\nerror: ")
	expectStart(t, "f", "2 passed on first\nerror: ")
	writeFile(t, "commit", "second")
	expectStart(t, "0", "1 passed on first\n  1 passed on second\nerror: ", "-only=printf 0")
	writeFile(t, "commit", "third")
	expectStart(t, "f10", "2 passed on third\nerror: ")
	writeFile(t, "commit", "fourth")
	writeFile(t, "mended", "")
	expectStart(t, "f", "0 left.\n  2 passed on third\n  1 passed on fourth\n")
}

// Each end of a named pipe waits for the other.
func TestTwoComputingJobsRunAtOnce(t *testing.T) {
	inModule(t, "computes 1 printf both >pipe\ncomputes 1 cat pipe >>ran", "")
	if err := syscall.Mkfifo("pipe", 0o600); err != nil {
		t.Fatal(err)
	}
	expectStart(t, "both", "2 passed, 0 failed")
}

func TestARoundFindsItsTests(t *testing.T) {
	inModule(t, "waits 2 {test} ./sim -run '^TestListed$' -seed {seed}", `
		func TestQuick(t *T) {}
		func TestListed(t *T) { tier.Soak(t) }
		func TestSoak(t *T) { tier.Soak(t) }
		func TestLongForm(t *T) { tier.Tools(t); if tier.Selected("soak") {} }`)
	test := expandTest("{test} ./sim -run ")
	want := []job{
		{test + "'^TestListed$' -seed 7", false}, {test + "'^TestListed$' -seed 1007", false},
		{test + "'^TestSoak$'", true}, {test + "'^TestLongForm$'", true},
	}
	if jobs, err := listJobs(7); err != nil || !slices.Equal(jobs, want) {
		t.Errorf("got %v, %v", jobs, err)
	}
}
