// Package novabin builds nova for tests, from the working tree or from a release, and runs it.
package novabin

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strconv"
	"strings"
	"sync"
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

// Postgres is the commit of the release that introduced PostgreSQL as a metastore. It has format 3.
const Postgres = "880c36be"

// Guard is the commit of the release that introduced the guard of auditors. It has format 3.
const Guard = "fcddb264"

// Undo is the commit of the release that introduced the recovery of streams. It has format 3.
const Undo = "25f18df4"

// Workers is the commit of the release that introduced workers. It has format 3.
const Workers = "ad9bb49e"

// Exec is the commit of the release that introduced --exec for workers. It has format 3.
const Exec = "667a9859"

// OwnBucket is the commit of the release that introduced one rule for the bucket of a start. It has format 3.
const OwnBucket = "95cb9b7d"

// Pebble is the commit of the release that introduced Pebble as a metastore. It has format 3.
const Pebble = "5fd3d2ac"

// Latest is the commit of the last release.
const Latest = Pebble

// current is the working tree's executable in Go's cache, once a test has built it.
var current struct {
	sync.Mutex
	path string
}

// Current builds nova from the working tree.
func Current(tb testing.TB) Binary {
	tb.Helper()
	exe := filepath.Join(tb.TempDir(), "nova")
	current.Lock()
	defer current.Unlock()
	if current.path != "" && exec.CommandContext(tb.Context(), "cp", current.path, exe).Run() == nil {
		return Binary(exe)
	}
	// Unlike go build, go run keeps the executable in Go's cache, so all tests share one link. The run that links
	// it names a temporary file instead, whose copying fails above.
	current.path = runTool(tb, moduleRoot(tb), "go", "run", "-buildvcs=false", "-exec", `sh -c 'cp "$0" "$1" && echo "$0"'`, "./cmd/nova", exe)
	return Binary(exe)
}

// building is held while a release is built, because the tests of a process share the names of unfinished files.
var building sync.Mutex

// Release builds nova from a commit of the repository's history, which a shallow clone lacks.
// The executable is kept in the user's cache directory.
func Release(tb testing.TB, commit string) Binary {
	tb.Helper()
	cache, err := os.UserCacheDir()
	if err != nil {
		cache = tb.TempDir()
	}
	exe := filepath.Join(cache, "nova-servers", strings.Join([]string{"nova", commit, runtime.Version(), runtime.GOOS, runtime.GOARCH}, "-"))
	building.Lock()
	defer building.Unlock()
	if _, err := os.Stat(exe); err == nil {
		return Binary(exe)
	}
	unfinished := exe + "." + strconv.Itoa(os.Getpid())
	// The compiler must not starve the servers of other tests.
	runTool(tb, sourceOf(tb, cache, commit), "nice", "go", "build", "-buildvcs=false", "-ldflags=-w", "-o", unfinished, "./cmd/nova")
	if err := os.Rename(unfinished, exe); err != nil {
		tb.Fatal(err)
	}
	return Binary(exe)
}

// sourceOf unpacks a commit in a fixed place, because Go's build cache goes by the path.
func sourceOf(tb testing.TB, cache, commit string) string {
	tb.Helper()
	source := filepath.Join(cache, "nova", "source-"+commit)
	unfinished, archive := source+"."+strconv.Itoa(os.Getpid()), filepath.Join(tb.TempDir(), "source.tar")
	if err := os.MkdirAll(unfinished, 0o755); err != nil {
		tb.Fatal(err)
	}
	defer func() { _ = os.RemoveAll(unfinished) }()
	runTool(tb, moduleRoot(tb), "git", "archive", "--output", archive, commit)
	runTool(tb, unfinished, "tar", "-xf", archive)
	if err := os.Rename(unfinished, source); err != nil && !errors.Is(err, os.ErrExist) {
		tb.Fatal(err)
	}
	return source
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
	cmd.Dir, cmd.Env = dir, append(os.Environ(), "CGO_ENABLED=0") // as releases are built
	out, err := cmd.CombinedOutput()
	if err != nil {
		tb.Fatalf("%s: %v\n%s", cmd, err, out)
	}
	return strings.TrimSpace(string(out))
}
