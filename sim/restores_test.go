package sim_test

import (
	"testing"

	"nova/internal/testkit/tier"
	"nova/sim"
	"nova/sim/clients"
	"nova/sim/record"
)

func TestRestoresViolateNothing(t *testing.T) {
	tier.Computing(t)
	var sum sim.Count
	for seed := uint64(0); seed < 16 || sum.Restores.LateAcks == 0 && seed < 200; seed++ { // Few runs have one.
		sum.Add(&mustHold(t, sim.Config{Seed: seed, Restores: true, Scene: clients.Nova}).Count)
	}
	if c := sum.Restores; c.Restored <= c.Runs || c.WithOldProcesses == 0 || c.Trials == 0 || c.Accepted == 0 || c.Refused == 0 || c.Outrun == 0 || c.LateAcks == 0 || c.Proven == 0 || c.OneBucket == 0 {
		t.Errorf("%d runs had %s: want some of each, and more restores than runs", c.Runs, c)
	}
}

func TestARunWithRestoresReplays(t *testing.T) {
	tier.Computing(t)
	skipAfterViolation(t)
	for seed := range uint64(3) {
		first := record.Run(sim.Config{Seed: seed, Restores: true, Scene: clients.Nova})
		path, err := first.Record.Write(t.TempDir())
		if err != nil {
			t.Fatal(err)
		}
		read, err := record.Read(path)
		if err != nil {
			t.Fatal(err)
		}
		first.Count.Restores.Runs = 0 // A record has the disasters, and not the flag that forced them.
		if again := record.Repeat(read, sim.Config{Scene: clients.Nova}); again.Sum != first.Sum || again.Count.Restores != first.Count.Restores {
			t.Errorf("seed %d had %s, and its replay %s: %s", seed, first.Count.Restores, again.Count.Restores, again.Fit)
		}
	}
}
