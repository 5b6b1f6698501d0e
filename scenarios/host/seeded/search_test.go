package main

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
)

// stuckSearch returns a search of seed 7 whose test binary is a script. The script runs some commands, and then never
// ends. The context ends at that point.
func stuckSearch(t *testing.T, commands string) (context.Context, *search) {
	dir := t.TempDir()
	s := &search{options: &options{first: 7, seeds: 1, parallel: 1}, root: dir, scratch: dir, binary: filepath.Join(dir, "host.test")}
	isStuck := filepath.Join(dir, "fifo")
	script := "#!/bin/sh\n" + commands + "\necho >'" + isStuck + "'\nexec sleep 1000\n"
	if err := errors.Join(os.MkdirAll(filepath.Join(dir, "scenarios", "host"), 0o700), syscall.Mkfifo(isStuck, 0o600),
		os.WriteFile(s.binary, []byte(script), 0o700)); err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	go func() {
		defer cancel()
		_, _ = os.ReadFile(isStuck) // It waits for the script.
	}()
	return ctx, s
}

func TestAnInterruptedSearchNamesItsSeed(t *testing.T) {
	ctx, s := stuckSearch(t, "")
	printed, err := os.Create(filepath.Join(s.scratch, "output"))
	if err != nil {
		t.Fatal(err)
	}
	stdout := os.Stdout
	os.Stdout = printed
	failed := s.runSeeds(ctx)
	os.Stdout = stdout
	out, err := os.ReadFile(printed.Name())
	const want = "host seed 7 was interrupted. If it never ends, repeat it with:\n\tmake host SEED=7 "
	if err := errors.Join(err, printed.Close()); err != nil || failed == nil || !strings.Contains(string(out), want) {
		t.Errorf("it ends with %v, and prints:\n%s%v", failed, out, err)
	}
}

func TestAnInterruptedShrinkNamesItsSmallestFailure(t *testing.T) {
	ctx, s := stuckSearch(t, `for last; do :; done; parts=${last#-parts=}
		fail() { echo "$1" >"$parts"; echo "    host_test.go:9: a record is lost"; exit 1; }
		case "$*" in
		*"-without= "*) fail "p q" ;;
		*"-without=p,q "*) [ -e tried ] || { : >tried; exit 1; } ;;
		*"-without=p "*) fail q ;;
		esac`)
	if err := s.shrinkSeed(ctx); !errors.Is(err, context.Canceled) || !strings.HasSuffix(err.Error(), "make host SEED=7 TRACE=host-7.trace WITHOUT=p") {
		t.Errorf("it ends with %v", err)
	}
}
