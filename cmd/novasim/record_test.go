package main

import (
	"bytes"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"nova/internal/testkit/tier"
	"nova/sim"
	"nova/sim/clients"
	"nova/sim/record"
)

func TestReplayAndShrink(t *testing.T) {
	tier.Long(t)
	dir := t.TempDir()
	path, err := record.Run(sim.Config{Seed: 5, Effects: 200, Scene: clients.Nova}).Record.Write(dir)
	if err != nil {
		t.Fatal(err)
	}
	page := filepath.Join(dir, "page.html")
	for _, c := range []struct {
		args string
		code int
		says string
	}{
		{"replay " + path, 0, "identical: every invariant holds"},
		{"replay -log " + path, 0, " land "},
		{"replay -story -html " + page + " " + path, 0, "identical"},
		{"shrink " + path, 1, "the replay file has no violation"},
		{"replay", 2, "requires at least 1 arg"},
		{"shrink", 2, "accepts 1 arg"},
		{"replay -nope", 2, "-nope"},
		{"replay " + filepath.Join(dir, "none"), 2, "no such file"},
		{"shrink " + filepath.Join(dir, "none"), 2, "no such file"},
	} {
		var out bytes.Buffer
		if code := run(strings.Fields(c.args), &out, &out); code != c.code || !strings.Contains(out.String(), c.says) {
			t.Errorf("novasim %s: exit %d, want %d and %q:\n%.400s", c.args, code, c.code, c.says, out.String())
		}
	}
	if b, err := os.ReadFile(page); err != nil || !bytes.HasPrefix(b, []byte("<!doctype html>")) {
		t.Errorf("no page: %v", err)
	}
}
