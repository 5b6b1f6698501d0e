// Package novabin builds nova for tests: from the working tree, or from a release.
package novabin

import (
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strconv"
	"strings"
	"testing"
)

// Binary is the path of a nova executable.
type Binary string

// Format1 is the commit of the release that introduced format 1.
const Format1 = "1876dfd"

// Format2 is the commit of the release that introduced format 2.
const Format2 = "296b210"

// Format3 is the commit of the release that introduced format 3.
const Format3 = "4f3d9da3"

// Latest is the commit of the last release.
const Latest = Format3

// Current builds nova from the working tree.
func Current(tb testing.TB) Binary {
	tb.Helper()
	exe := filepath.Join(tb.TempDir(), "nova")
	build(tb, moduleRoot(tb), exe)
	return Binary(exe)
}

// Release builds nova from a commit of the repository's history, which a shallow clone lacks.
// The executable is kept in the user's cache directory.
func Release(tb testing.TB, commit string) Binary {
	tb.Helper()
	cache, err := os.UserCacheDir()
	if err != nil {
		cache = tb.TempDir()
	}
	exe := filepath.Join(cache, "nova-servers", strings.Join([]string{"nova", commit, runtime.Version(), runtime.GOOS, runtime.GOARCH}, "-"))
	if _, err := os.Stat(exe); err == nil {
		return Binary(exe)
	}
	source, unfinished := tb.TempDir(), exe+"."+strconv.Itoa(os.Getpid())
	archive := filepath.Join(source, "source.tar")
	runTool(tb, moduleRoot(tb), "git", "archive", "--output", archive, commit)
	runTool(tb, source, "tar", "-xf", archive)
	build(tb, source, unfinished)
	if err := os.Rename(unfinished, exe); err != nil {
		tb.Fatal(err)
	}
	return Binary(exe)
}

func build(tb testing.TB, source, exe string) {
	tb.Helper()
	runTool(tb, source, "go", "build", "-buildvcs=false", "-ldflags=-w", "-o", exe, "./cmd/nova")
}

// startDir is the working directory before an embedded S3 server changes it.
var startDir, _ = os.Getwd()

func moduleRoot(tb testing.TB) string {
	tb.Helper()
	return filepath.Dir(runTool(tb, startDir, "go", "env", "GOMOD"))
}

func runTool(tb testing.TB, dir, tool string, args ...string) string {
	tb.Helper()
	cmd := exec.CommandContext(tb.Context(), tool, args...)
	cmd.Dir = dir
	out, err := cmd.CombinedOutput()
	if err != nil {
		tb.Fatalf("%s: %v\n%s", cmd, err, out)
	}
	return strings.TrimSpace(string(out))
}
