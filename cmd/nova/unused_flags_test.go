package main

import (
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"
)

func TestOnlyCommandsThatUseAFlagListIt(t *testing.T) {
	want := map[string]string{
		"undo-window": "auditor, init, serve, star", "auditor-orphan-grace": "auditor, init, serve, star",
		"backup-every": "auditor, serve", "denorm-linger": "auditor, decommission, serve, star",
	}
	listing := map[string][]string{}
	for queue := []*cobra.Command{newRoot()}; len(queue) > 0; queue = append(queue[1:], queue[0].Commands()...) {
		for name := range want {
			if f := queue[0].Flags().Lookup(name); f != nil && !f.Hidden {
				listing[name] = append(listing[name], queue[0].Name())
			}
		}
	}
	for name := range want {
		if got := strings.Join(slices.Sorted(slices.Values(listing[name])), ", "); got != want[name] {
			t.Errorf("--%s is listed by %s, want %s", name, got, want[name])
		}
	}
	if _, help, _ := nova(t, "", "help", "deletions"); strings.Contains(help, "--s3") || !strings.Contains(help, "--postgres ") {
		t.Errorf("nova deletions needs only the metastore:\n%s", help)
	}
}

func TestAnUndoWindowThatChangesNothingWarns(t *testing.T) {
	simulate(t, oneBucket, func(c *simulated) {
		const warning = "has no effect on nova pause: the cluster keeps its undo window"
		for _, flag := range []string{"--undo-window", "--auditor-read-grace"} {
			out := c.says(true, flag+" "+warning, "pause all --for 1h --reason mistake --backup-every 1h "+flag+" 7d")
			if strings.Count(out, flag) != 1 {
				c.Errorf("an advised command repeats %s:\n%s", flag, out)
			}
		}
		c.says(false, "the window is 10m", "status"+oneBucket)
	})
}

func TestCommandsTakeTheClustersOrphanGrace(t *testing.T) {
	simulate(t, oneBucket+" --auditor-orphan-grace=2h", func(c *simulated) {
		c.flags = oneBucket
		c.says(true, "every invariant holds", "verify")
		c.says(true, "", "backup now")
		c.says(false, "unused objects kept for 2h", "backup now --auditor-orphan-grace=1h")
	})
}
