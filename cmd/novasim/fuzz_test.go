package main

import (
	"bytes"
	"os"
	"slices"
	"strings"
	"testing"

	"nova/internal/testkit/tier"
)

// TestMain lets the test binary stand in for novasim when a search starts its workers, or a test needs a process.
func TestMain(m *testing.M) {
	if slices.Index(os.Args, "fuzz") == 1 || slices.Index(os.Args, "replay") == 1 {
		main()
	}
	os.Exit(m.Run())
}

func TestTheFuzzCommand(t *testing.T) {
	tier.Long(t)
	dir := t.TempDir()
	for _, c := range []struct {
		flags string
		code  int
		says  string
	}{
		{"--runs 2 --first 10", 0, "PASS: no failure. Ran 2 seeds"},
		{"--runs 1 --first 10", 0, "continues from seed 13"},
		{"--for 1ns", 0, "3 seeds in all"},
		{"--runs -1", 2, "cannot be negative"},
		{"--parallel 0", 2, "at least 1"},
		{"--budget 0", 2, "must be positive"},
		{"--dir=", 2, "give a directory"},
		{"--changed-since no-such-commit", 2, "read the folder core of commit no-such-commit"},
		{"--host-binary missing", 2, "make hunt builds"},
	} {
		var out bytes.Buffer
		args := append([]string{"fuzz"}, strings.Fields(c.flags)...)
		if !strings.Contains(c.flags, "--dir") {
			args = append(args, "--dir", dir)
		}
		code := run(args, &out, &out)
		if code != c.code || !strings.Contains(out.String(), c.says) {
			t.Errorf("%s: exit %d, want %d and %q:\n%s", c.flags, code, c.code, c.says, &out)
		}
	}
}
