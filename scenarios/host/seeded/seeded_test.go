package main

import (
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

func TestAToolchainInTheModuleCacheIsRefused(t *testing.T) {
	_, err := toolchain{GOROOT: "/mod/golang.org/toolchain", GOMODCACHE: "/mod"}.editedFiles()
	if err == nil || !strings.Contains(err.Error(), "module cache") {
		t.Errorf("got %v", err)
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
