package story_test

import (
	"regexp"
	"slices"
	"strings"
	"testing"

	"nova/faults"
	"nova/internal/testkit/tier"
	"nova/sim"
	"nova/sim/clients"
	"nova/sim/story"
)

// The job of a reap-check's last write has its delete, and nothing of the jobs before and beside it.
func TestAJobHasItsOwnMutations(t *testing.T) {
	tier.Long(t)
	want := regexp.MustCompile(`step:\n.* delete +\S+/data/\S+ +ok +duty.reapDelete\n.* txn +due/reap/\S+ +\w+ +duty.reapResolve\nthe last transaction`)
	jobs := 0
	for seed := uint64(0); jobs < 20; seed++ {
		if seed == 50 {
			t.Fatalf("only %d reap-checks have deleted", jobs)
		}
		var all []*sim.Event
		var log strings.Builder
		sim.Run(sim.Config{Seed: seed, Plan: &faults.Plan{}, Effects: 2000, Scene: clients.Nova, Log: &log,
			Watch: func(e *sim.Event) { all = append(all, e) }})
		for i, e := range all {
			if e.Step != "duty.reapDelete" {
				continue
			}
			next := slices.IndexFunc(all[i+1:], func(x *sim.Event) bool { return x.Proc == e.Proc && x.Path == e.Path && x.Step != "" })
			job, _ := story.JobOf(all[:i+next+2])
			text := strings.Join(job.Lines(func(e *sim.Event) string { return e.Proc }), "\n")
			if jobs++; !want.MatchString(text) || !strings.Contains(log.String(), e.Op.Key+" -> ok in duty.reapDelete\n") {
				t.Fatalf("seed %d, line %d:\n%s", seed, e.Line, text)
			}
		}
	}
}
