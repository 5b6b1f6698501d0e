package simcli

import (
	"strings"
	"testing"

	"nova/core/law"
	"nova/faults"
	"nova/sim"
)

func TestARangeEndsWithOneScreen(t *testing.T) {
	_, out, _ := nova(t, "", "sim", "run", "--seeds", "6..8", "--effects", "200")
	_, screen, passed := strings.Cut(out, "\nPASS: seeds 6..8")
	if !passed || strings.Count(screen, "\n") > 24 || !strings.HasSuffix(screen, ": nova sim run --seeds 8..10 --effects 200\n") {
		t.Errorf("it ends with:\n%s", screen)
	}
	for _, row := range faults.Table {
		if !strings.Contains(screen, "\n  "+row.Name+" ") {
			t.Errorf("%s has no line", row.Name)
		}
	}
}

func TestASummarySaysWhatToDoAboutAFailure(t *testing.T) {
	report := &sim.Report{Breach: &law.Breach{Law: law.Watched, What: "a leak"}}
	report.Plan.AddAim(faults.Aim{Row: 1})
	for next, result := range map[string]*rangeResult{
		"shrink 7 --restores":                  {broken: 1, report: report, shown: sim.Config{Seed: 7, Restores: true}},
		"shrink 7 --plan at=intent-before-put": {broken: 1, report: report, shown: sim.Config{Seed: 7, At: faults.Aim{Row: 1}}},
		"run --seeds 0..1000 --cover":          {to: 10, uncovered: true},
	} {
		o := simRun{cover: true}
		if got := o.summary(&sim.Config{}, result); !strings.HasPrefix(got, "\nFAIL: ") || !strings.HasSuffix(got, ": nova sim "+next+"\n") {
			t.Errorf("want a failure and %q:%s", next, got)
		}
	}
}
