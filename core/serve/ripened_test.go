package serve

import (
	"strings"
	"testing"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/core/protocol"
	"nova/internal/testkit/machinetest"
)

// A batch marker that was made ripe for a teardown while its batch is absorbed stays as it is,
// though a stream crosses the size trigger: with the crossing flag only large streams would be
// rewritten, and the teardown would wait for the age cap.
//
// Spec TD4.
func TestACrossingLeavesAMarkerThatIsRipe(t *testing.T) {
	w := newWorld(t, 22, "a")
	w.Dials.AbsorbEvery, w.Dials.SizeTrigger = 1<<40, 1
	c := newClient(w)
	p := w.star("p1", "s1")
	x := w.create("x")
	c.mustOpen(p, x)
	c.await(p, c.append(p, x))
	p.Crash()
	chain, slots := w.batchOf("s1", 1, 9)
	ripened := ""
	w.Fault = func(_ *proc, op *core.Op) machinetest.Fault {
		for _, write := range op.Txn {
			if ripened == "" && write.Verb == core.VPut && strings.HasPrefix(write.Version.Key, "ref/") {
				ripened = w.ripen()
			}
		}
		return machinetest.NoFault
	}
	var a protocol.Absorb
	if v := once(w, "x", func(t core.Turn, e *core.Env) core.Verdict {
		return a.Step(t, e, &protocol.Batch{Chain: &chain, Slots: slots})
	}); v != core.Done || ripened == "" {
		t.Fatalf("absorb: %s, the marker %q was made ripe", v, ripened)
	}
	if marker, err := format.DecodeBatchMarker(w.Row(ripened).Val); err != nil || marker.Crossing || marker.Ready > w.Now {
		t.Errorf("the marker is %+v, %v", marker, err)
	}
	c.verify()
}

// ripen makes the only batch marker ripe, as a teardown does, and returns the marker's key.
func (w *world) ripen() string {
	key, sched := w.Keys("due/denorm/")[0], w.Keys("sched/denorm/")[0]
	due, err := keys.ParseDue(key)
	if err != nil {
		w.Failf("%v", err)
	}
	marker, err := format.DecodeBatchMarker(w.Row(key).Val)
	if err != nil {
		w.Failf("%v", err)
	}
	marker.Ready, marker.Crossing = w.Now, false
	w.DeleteRow(sched)
	w.PutRow(key, marker.Encode())
	w.PutRow(keys.SchedDenorm(due.Shard, w.Now, due.Star, due.Epoch, due.Slot), "")
	return key
}
