package clients

import (
	"strings"
	"testing"

	"nova/core"
	"nova/internal/testkit/tier"
	"nova/sim"
)

// Crash points do not tell a merge from another rewrite, so their coverage would not miss the merges.
func TestSeedsMergeUnderFaults(t *testing.T) {
	tier.Computing(t)
	var struck, besideDamage, besideRestores bool
	for seed := range uint64(1000) {
		s := sim.New(sim.Config{Seed: seed})
		if !s.Options.Merges {
			continue
		}
		scene := func(run *sim.Sim) {
			s = run
			Nova(run)
		}
		report := sim.Guarded(sim.Config{Seed: seed, Instant: true, Scene: scene, Watch: func(e *sim.Event) {
			if e.Step == "protocol.commitWriteEntry" && reapChecks(e.Op) > 1 {
				struck = struck || e.What == "FAULT"
				besideDamage = besideDamage || s.Options.Theme == sim.DamagedObjects
				besideRestores = besideRestores || s.LosesMetastore()
			}
		}})
		if report.Breach != nil {
			t.Fatalf("seed %d: %v", seed, report.Breach)
		}
		if struck && besideDamage && besideRestores {
			return
		}
	}
	t.Errorf("merges with a fault at the commit: %t; beside damage: %t; beside restores: %t", struck, besideDamage, besideRestores)
}

func reapChecks(op *core.Op) (n int) {
	for _, w := range op.Txn {
		if strings.HasPrefix(w.Version.Key, "due/reap/") {
			n++
		}
	}
	return n
}
