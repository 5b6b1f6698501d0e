package serve

import (
	"fmt"
	"testing"

	"nova/core"
	"nova/core/protocol"
	"nova/internal/testkit/tier"
)

// Spec C35.
func TestAWideAbsorbSurvivesACrashAfterEachTransaction(t *testing.T) {
	tier.Computing(t)
	t.Run("star", func(t *testing.T) { absorbWithCrashes(t, func() absorbStep { return new(protocol.Absorb).Step }) })
	t.Run("settlement", func(t *testing.T) { absorbWithCrashes(t, func() absorbStep { return new(protocol.WideAbsorb).Step }) })
}

type absorbStep func(core.Turn, *core.Env, *protocol.Batch) core.Verdict

func absorbWithCrashes(t *testing.T, newAbsorb func() absorbStep) {
	const streams = 500
	w := newWorld(t, 23, "a")
	w.Dials.AbsorbEvery = 1 << 40
	c, p := newClient(w), w.star("p1", "s1")
	var ids []uint64
	for i := range streams {
		ids = append(ids, w.createFor(Leader{}, fmt.Sprint("n", i)))
		c.mustOpen(p, ids[i])
	}
	c.await(p, c.append(p, ids...))
	c.hear()
	p.Crash()
	finish := func(w *world) {
		if chain, slots := w.batchOf("s1", 1, streams); len(slots) > 0 {
			step := newAbsorb()
			once(w, "absorber", func(t core.Turn, e *core.Env) core.Verdict {
				return step(t, e, &protocol.Batch{Chain: &chain, Slots: slots})
			})
		}
		if _, left := w.batchOf("s1", 1, streams); len(left) > 0 || len(w.Keys("ref/")) != streams {
			w.Failf("%d slots are not absorbed, and %d streams have %d refs", len(left), streams, len(w.Keys("ref/")))
		}
		reader := *c
		reader.w = w
		reader.verify()
	}
	crashes := 0
	w.AfterWrite = func(*core.Op) {
		crashes++
		finish(&world{Cluster: w.Clone()})
	}
	finish(w)
	if len(c.acked) != streams || crashes <= streams/w.Dials.StreamsPerTxn {
		t.Errorf("%d chunks were absorbed in %d transactions", len(c.acked), crashes)
	}
}
