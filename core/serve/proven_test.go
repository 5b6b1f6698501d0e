package serve

import (
	"testing"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/internal/testkit/machinetest"
)

// Only the star's memory proves that its last slot, which the store has lost, was acknowledged.
func TestARollCutsOffNothingThatItAcknowledged(t *testing.T) {
	w := newWorld(t, 1, "a")
	w.Dials.AbsorbEvery = w.Dials.ReadGrace
	c, x, p := newClient(w), w.create("x"), w.star("p1", "s1")
	c.mustOpen(p, x)
	c.await(p, c.append(p, x))
	w.Bucket("a").Lose(keys.Slot("s1", 1, 0))
	w.PutObject(core.Obj{Store: "a", Key: keys.Slot("s1", 1, 1)}, format.EncodeFence("s1", 1, 1))
	if a := c.await(p, c.append(p, x)); a.Outcome != Failed {
		t.Errorf("the append behind the lost slot: %+v", a)
	}
	head, err := format.DecodeChainHead(w.Row(keys.ChainHead("s1", 1)).Val)
	if err != nil || head.Cut != 1 || w.noted(core.NoteMissing) == 0 {
		t.Errorf("the head is %+v (%v), and %d slots are reported", head, err, w.noted(core.NoteMissing))
	}
}

func TestARefusalReadsNoUnchangedDescriptor(t *testing.T) {
	w := newWorld(t, 1, "a")
	w.Dials.StreamIdle = w.Dials.ReadGrace
	w.PutRow(keys.Notices, "")
	c, x, p := newClient(w), w.create("x"), w.star("p1", "s1")
	c.mustOpen(p, x)
	reads := 0
	w.Fault = func(_ *proc, op *core.Op) machinetest.Fault {
		if op.Kind == core.KGet && op.Key == keys.Stream(x) {
			reads++
		}
		return machinetest.NoFault
	}
	for changes := range 3 {
		for range 2 {
			a := c.await(p, c.appendOn(p, Terms{Condition: Condition{HasNext: true, Next: 7}}, x))
			if a.Acks[0].Reason != Moved || reads != changes {
				t.Fatalf("after %d notices and %d reads of the descriptor: %+v", changes, reads, a)
			}
		}
		w.Must(core.Txn(core.Put(keys.Notices, ""), core.Put(keys.Notice(x), "")))
	}
}
