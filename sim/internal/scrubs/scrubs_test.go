package scrubs_test

import (
	"testing"

	"nova/internal/testkit/tier"
	"nova/sim"
	"nova/sim/clients"
)

func TestARunIsTheSameWithAndWithoutTheScrub(t *testing.T) {
	tier.Long(t)
	for seed := range uint64(3) {
		options := sim.New(sim.Config{Seed: seed}).Options
		with := sim.Run(sim.Config{Seed: seed, Options: new(options), Scene: clients.Nova})
		options.Scrubs = false
		without := sim.Run(sim.Config{Seed: seed, Options: &options, Scene: clients.Nova})
		if with.Breach != nil || with.Sum != without.Sum || with.Count.Met(sim.ScrubPassed) == 0 {
			t.Errorf("seed %d: with %d passes the run has the sum %x and the violation %v, and without any the sum %x",
				seed, with.Count.Met(sim.ScrubPassed), with.Sum, with.Breach, without.Sum)
		}
	}
}
