package main

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestAReleaseThatDoesNotFitIsNamed(t *testing.T) {
	other := toolchain{GOROOT: t.TempDir(), GOVERSION: "go1.99"}
	wantMisfit := func(cause string) {
		t.Helper()
		_, err := other.editedFiles()
		if err == nil || !strings.Contains(err.Error(), "does not fit go1.99") || !strings.Contains(err.Error(), cause) {
			t.Errorf("got %v, want the release and %q", err, cause)
		}
	}
	wantMisfit("no such file")
	path := filepath.Join(other.GOROOT, "src", edits()[0].file)
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		t.Fatal(err)
	}
	for text, cause := range map[string]string{"package runtime": "0 times", strings.Repeat(edits()[0].anchor, 2): "2 times"} {
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		wantMisfit(cause)
	}
}

// fakeGo puts a script into PATH as the go command.
func fakeGo(t *testing.T, script string) {
	t.Helper()
	dir := t.TempDir()
	t.Setenv("PATH", dir)
	if err := os.WriteFile(filepath.Join(dir, "go"), []byte("#!/bin/sh\n"+script), 0o700); err != nil {
		t.Fatal(err)
	}
}

func TestTheFittingReleaseIsObtained(t *testing.T) {
	t.Setenv("GOTOOLCHAIN", "local")
	fakeGo(t, `echo '{"GOROOT": "/mod/'$GOTOOLCHAIN'", "GOMODCACHE": "/mod"}'`)
	got, err := obtainToolchain(t.Context(), t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	if target, err := os.Readlink(got.GOROOT); err != nil || target != "/mod/"+fittingRelease {
		t.Errorf("%s leads to %q: %v", got.GOROOT, target, err)
	}
	fakeGo(t, "exit 1")
	if _, err := obtainToolchain(t.Context(), t.TempDir()); err == nil || !strings.Contains(err.Error(), "GOTOOLCHAIN="+fittingRelease) {
		t.Errorf("offline, the error has no remedy: %v", err)
	}
}

func TestCoverageIsTheUnionOfTheSeeds(t *testing.T) {
	root := t.TempDir()
	if err := os.WriteFile(filepath.Join(root, "x.go"), []byte("one\ntwo\nif err != nil {\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	var c coverage
	for _, counts := range []string{"10", "01"} {
		profile := fmt.Sprintf("mode: set\nnova/x.go:1.1,1.3 1 %c\nnova/x.go:2.1,2.3 2 %c\nnova/x.go:3.15,4.1 1 0\n", counts[0], counts[1])
		if err := c.add(profile); err != nil {
			t.Fatal(err)
		}
	}
	var out strings.Builder
	const want = "not entered: x.go:3: if err != nil {\n 75.0% of    4 statements: .\n 75.0% of    4 statements: all\n 75.0% of    4 statements: x.go\n"
	if err := c.report(&out, root); err != nil || out.String() != want {
		t.Errorf("%v:\n%s", err, &out)
	}
}

func TestTheFirstDifferenceOfTracesIsShown(t *testing.T) {
	if err := compareTraces("a\nb\n", "a\nb\n"); err != nil {
		t.Error(err)
	}
	for second, want := range map[string]string{"a\nc\n": "line 2:\nb\nc", "a\nb\nc\n": "line 3:\n\nc"} {
		if err := compareTraces("a\nb\n", second); err == nil || !strings.HasSuffix(err.Error(), want) {
			t.Errorf("%q: got %v, want %q", second, err, want)
		}
	}
}
