package serve

import (
	"slices"
	"testing"

	"nova/core"
	"nova/core/format"
	"nova/core/protocol"
)

// A star that cannot absorb drops its pending slots before it mints. They still decide its next stores.
func TestAnAbandonedEpochChoosesItsNextStores(t *testing.T) {
	class := []core.Store{"a", "b"}
	e := core.Env{Dials: core.SpecDials(), Stores: core.Stores{ByClass: [core.Classes][]core.Store{class}}}
	for inA, want := range map[replicaStep][]core.Store{replicaStands: {"a"}, replicaRest: class} {
		s := Star{step: starRollMintEpoch, chain: protocol.Chain{Epoch: 1, Const: format.ChainConst{Stores: class, Pipeline: 1}}}
		s.beginEpoch()
		s.pipeline.next, s.absorber.broken = 1, true
		copy(s.pipeline.at(0).replicas[:], []replica{{step: inA, writing: true}, {step: replicaFailed, writing: true}})
		x := core.Exchange{Now: 1000}
		turn := x.Start()
		if !s.mustRoll(turn, &e) || s.giveUpEpoch(turn, turn, &e) != starMintEpoch {
			t.Fatal("the star does not abandon its epoch")
		}
		if got := s.nextStores(x.Now, &e); !slices.Equal(got, want) {
			t.Errorf("b has failed, and the replica in a is at step %d: the next chain is in %v, want %v", inA, got, want)
		}
	}
}
