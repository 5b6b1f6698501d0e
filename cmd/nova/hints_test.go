package main

import (
	"strings"
	"testing"
)

func TestANearMissNamesWhatIsRight(t *testing.T) {
	for _, c := range []struct {
		line string
		code int
		says string // "": it guesses nothing
	}{
		{"statsu", 1, "mean nova status?"},
		{"STATUS", 1, "mean nova status?"},
		{"statsu --data x", 2, "mean nova status?"},
		{"streams", 1, "mean nova stream?"},
		{"server", 1, "mean nova serve?"},
		{"append logs", 1, "mean nova stream append?"},
		{"stream raed", 2, "mean nova stream read?"},
		{"stream -b some-basin raed logs --follow", 2, "mean nova stream read?"},
		{"basin lsit", 2, "mean nova basin ls?"},
		{"sim run --seed 42", 2, "mean --seeds?"},
		{"sim run -seeds=42", 2, "mean --seeds?"},
		{"stream read logs --sever x", 2, "mean --server?"},
		{"serve --data-dir x", 2, "mean --data?"},
		{"--version", 2, "mean nova version?"},
		{"stream read", 2, "accepts 1 arg(s), received 0\nUsage: nova stream read NAME"},
		{"basin create a b", 2, "Usage: nova basin create NAME"},
		{"sim explore", 2, "--all, or --world with some of the names that --list prints"},
		{"sim explore --world x", 1, "--list"},
		{"nonsense", 1, ""},
		{"demo --brsk", 2, ""}, // --brisk is hidden.
	} {
		code, out, errs := nova(t, "", strings.Fields(c.line)...)
		guessesWildly := c.says == "" && strings.Contains(errs, "Did you mean")
		if code != c.code || out != "" || !strings.Contains(errs, c.says) || guessesWildly || len(errs) > 200 {
			t.Errorf("nova %s: %d, %q%q, want %d and %q", c.line, code, out, errs, c.code, c.says)
		}
	}
}
