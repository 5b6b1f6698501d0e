package sim_test

import (
	"testing"

	"nova/faults"
	"nova/internal/testkit/tier"
	"nova/sim"
	"nova/sim/clients"
)

// checkDutiesMeetFaults checks in how many runs rewrites and reaps have crashed, or met other faults.
func checkDutiesMeetFaults(t *testing.T, runs []sim.Count) {
	check := func(what string, oneIn int, times func(*sim.Count) int64) {
		n := 0
		for i := range runs {
			if times(&runs[i]) > 0 {
				n++
			}
		}
		t.Logf("%d of %d seeds %s", n, len(runs), what)
		if n*oneIn < len(runs) {
			t.Errorf("at least one seed in %d must %s", oneIn, what)
		}
	}
	for name, oneIn := range map[string]int{"put-before-commit": 2, "commit-before-resolve": 2, "unconfirmed-probe": 3, "delete-before-resolve": 3} {
		row, ok := faults.RowNamed(name)
		if !ok {
			t.Fatalf("the crash table has no row %s", name)
		}
		check("crash at "+name, oneIn, func(c *sim.Count) int64 { return c.TableRows[row] })
	}
	check("reap an object beside clients and faults", 4, func(c *sim.Count) int64 { return c.Met(sim.ReapUnderFaults) })
}

// These are the seeds that a newcomer tries. TestSeedsReachEverything checks the same of others.
func TestTheFirstSeedsCrashTheDuties(t *testing.T) {
	tier.Computing(t)
	var runs []sim.Count
	eachSeed(t, sim.Config{Scene: clients.Nova, Cover: true}, 30, func(r *sim.Report) { runs = append(runs, r.Count) })
	checkDutiesMeetFaults(t, runs)
}
