package simcli

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/spf13/cobra"

	"nova/cmd/internal/cli"
	"nova/internal/testkit/tier"
	"nova/sim"
	"nova/sim/clients"
	"nova/sim/record"
)

func TestSimRecords(t *testing.T) {
	tier.Long(t)
	dir := t.TempDir()
	path, err := record.Run(sim.Config{Seed: 6, Effects: 200, Scene: clients.Nova}).Record.Write(dir)
	if err != nil {
		t.Fatal(err)
	}
	page := filepath.Join(dir, "page.html")
	for _, c := range []struct {
		args []string
		code int
		says string
	}{
		{[]string{"sim", "replay", path}, 0, "identical: every invariant holds"},
		{[]string{"sim", "replay", path, "--log"}, 0, " reply "},
		{[]string{"sim", "replay", path, "--log"}, 0, sim.LogHeading + "     1 "},
		{[]string{"sim", "replay", path, "--log"}, 0, " answer   to request "},
		{[]string{"sim", "shrink", path}, 1, "the replay file has no violation"},
		{[]string{"sim", "shrink", "6", "--effects", "200"}, 0, "there is nothing to shrink"},
		{[]string{"sim", "run", "--seeds", "6..8", "--effects", "200", "--html", page, "--progress"}, 0, "page: "},
	} {
		code, out, errs := nova(t, "", c.args...)
		if code != c.code || !strings.Contains(out+errs, c.says) {
			t.Errorf("nova %s: exit %d, want %d and %q:\n%.300s%.300s", strings.Join(c.args, " "), code, c.code, c.says, out, errs)
		}
	}
	if b, err := os.ReadFile(page); err != nil || !strings.HasPrefix(string(b), "<!doctype html>") {
		t.Errorf("no page: %v", err)
	}
}

// Spec I3.
func TestARunThatCoversTooLittleFails(t *testing.T) {
	tier.Long(t)
	code, out, errs := nova(t, "", "sim", "run", "--seeds", "6", "--effects", "1", "--instant", "--record=", "--cover", "--counters")
	if code != 1 || !strings.Contains(out, " 0 broken\n") || !strings.Contains(out, "uncovered: ") || !strings.Contains(out, "FAIL: ") {
		t.Errorf("exit %d:\n%.2000s%s", code, out, errs)
	}
}

// Spec I3.
func TestAHundredRunsAreJudgedWithoutCover(t *testing.T) {
	var o simRun
	var r rangeResult
	r.reached.Sum.Runs = 99
	few := o.gaps(&sim.Config{}, &r)
	r.reached.Sum.Runs = 100
	if many, short := o.gaps(&sim.Config{}, &r), o.gaps(&sim.Config{Effects: 1}, &r); len(few) > 0 || len(many) == 0 || len(short) > 0 {
		t.Errorf("99 empty runs lack %q, 100 lack %q, and 100 with --effects lack %q", few, many, short)
	}
}

func TestWritingAFilePrintsNoLog(t *testing.T) {
	tier.Long(t)
	for _, flag := range []string{"--html", "--picture"} {
		path := filepath.Join(t.TempDir(), "file")
		args := []string{"sim", "replay", "6", "--effects", "50", "--instant", flag, path}
		code, out, errs := nova(t, "", args...)
		if _, err := os.Stat(path); err != nil || code != 0 || strings.Count(out, "\n") > 16 || !strings.HasSuffix(out, ": "+path+"\n") {
			t.Errorf("%s: exit %d, %v:\n%.2000s%s", flag, code, err, out, errs)
		}
		if _, out, _ := nova(t, "", append(args, "--log")...); !strings.Contains(out, " reply ") {
			t.Errorf("%s --log prints no log:\n%s", flag, out)
		}
	}
}

func TestSimProgress(t *testing.T) {
	var out strings.Builder
	p := newSimProgress(&out, true, 3)
	c := &sim.Count{Effects: 5000}
	for range 3 {
		p.ran(c, 1)
	}
	p.end()
	if got := out.String(); !strings.HasPrefix(got, "3 of 3 seeds, ") || !strings.HasSuffix(got, " coverage goals reached, 1 failed\n") || strings.Count(got, "\n") != 1 {
		t.Errorf("off a terminal it says %q", got)
	}
	if got := p.text(c, 0, 2*time.Second); !strings.Contains(got, "2500 effects/s, 0 of ") {
		t.Errorf("%q", got)
	}
	if p := newSimProgress(&out, false, 3); p != nil {
		t.Error("it speaks unasked")
	}
}

// nova runs one command line of `nova sim` in this process.
func nova(t *testing.T, stdin string, args ...string) (code int, out, errs string) {
	t.Helper()
	var o, e strings.Builder
	root := &cobra.Command{Use: "nova"}
	root.AddCommand(New())
	root.SetArgs(args)
	root.SetIn(strings.NewReader(stdin))
	root.SetOut(&o)
	root.SetErr(&e)
	code = cli.Execute(t.Context(), root, 1)
	return code, o.String(), e.String()
}
