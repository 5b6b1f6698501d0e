package serve

import (
	"slices"
	"testing"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/core/protocol"
	"nova/internal/testkit/machinetest"
)

// A star that cannot absorb drops its pending slots before it mints. They still decide its next stores.
func TestAnAbandonedEpochChoosesItsNextStores(t *testing.T) {
	class := []core.Store{"a", "b"}
	e := core.Env{Dials: core.SpecDials(), Stores: core.Stores{ByClass: [core.Classes][]core.Store{class}}}
	for inA, want := range map[replicaStep][]core.Store{replicaStands: {"a"}, replicaRest: class} {
		s := Star{step: starRollMintEpoch, rolledAt: 1000, chain: protocol.Chain{Epoch: 1, Const: format.ChainConst{Stores: class, Pipeline: 1}}}
		s.beginEpoch()
		s.pipeline.next, s.absorber.broken = 1, true
		copy(s.pipeline.at(0).replicas[:], []replica{{step: inA, writing: true}, {step: replicaFailed, writing: true}})
		x := core.Exchange{Now: 1000}
		turn := x.Start()
		if !s.mustRoll(turn, &e) || s.giveUpEpoch(turn, turn, &e) != starMintEpoch {
			t.Fatal("the star does not abandon its epoch")
		}
		if got := s.nextStores(&e); !slices.Equal(got, want) {
			t.Errorf("b has failed, and the replica in a is at step %d: the next chain is in %v, want %v", inA, got, want)
		}
	}
}

func TestASlowRollLeavesOutTheStoreThatCausedIt(t *testing.T) {
	w := newWorld(t, 5, "a", "b", "c")
	c, p, x := newClient(w), w.star("p1", "s1"), w.create("x")
	c.mustOpen(p, x)
	w.Bucket("b").Down = true
	w.Fault = func(_ *proc, op *core.Op) machinetest.Fault {
		if op.Key == keys.CounterEpoch {
			w.Now += 2 * w.Dials.LiveHeadProbe
		}
		return machinetest.NoFault
	}
	c.append(p, x)
	second := keys.ChainConst("s1", 2)
	w.Until("the second epoch", func() bool { return w.HasRow(second) })
	if chain, err := format.DecodeChainConst(w.Row(second).Val); err != nil || !slices.Equal(chain.Stores, []core.Store{"a", "c"}) {
		t.Errorf("the second epoch is in %v: %v", chain.Stores, err)
	}
}
