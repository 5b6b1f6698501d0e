package main

import (
	"os"
	"slices"
	"strings"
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

func TestARoundContinuesWhereItHasStopped(t *testing.T) {
	inModule(t, `
		waits 2 printf {slice} >>ran
		waits 1 printf k >>ran; cp .nova/soak/round.json killed.json
		waits 1 printf f >>ran; test -e mended
		waits 1 printf s >>ran; echo '--- SKIP: TestX'`, "")
	start := func(wantRan, wantSaid string, args ...string) {
		t.Helper()
		if err := os.WriteFile("ran", nil, 0o644); err != nil {
			t.Fatal(err)
		}
		var said strings.Builder
		if err := soak(args, &said); err != nil {
			said.WriteString("error: " + err.Error())
		}
		ran, err := os.ReadFile("ran")
		failsRightly := strings.Contains(said.String(), "error: ") == strings.HasPrefix(wantSaid, "error: ")
		if err != nil || string(ran) != wantRan || !strings.Contains(said.String(), wantSaid) || !failsRightly {
			t.Fatalf("ran %q (%v), want %q and %q in:\n%s", ran, err, wantRan, wantSaid, &said)
		}
	}
	const failure = "error: jobs have FAILED. To repeat:\n  printf f >>ran; test -e mended #"
	start("", "0 passed, 0 failed, 0 not run, 5 left", "-for=-1s")
	start("01kfs", failure)
	if err := os.Rename("killed.json", ".nova/soak/round.json"); err != nil { // A kill during the third job leaves this.
		t.Fatal(err)
	}
	start("kfs", failure)
	start("1", failure, "-only=printf 1")
	start("", "error: no job matches", "-only=other")
	if err := os.Mkdir("mended", 0o755); err != nil {
		t.Fatal(err)
	}
	start("f", "4 passed, 0 failed, 1 not run, 0 left.\nNot run, because a test was skipped:\n  printf s")
	start("01kfs", "0 left")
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
