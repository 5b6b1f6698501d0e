package checks

import (
	"testing"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/sim"
	"nova/sim/world"
)

// A rewrite may refuse an intact object only if it is not the planned one, and some harm explains why.
func TestAnIntactOutputIsRefusedOnlyIfItDiffers(t *testing.T) {
	tailOf := func(chunks ...format.Chunk) string {
		tail, _ := format.EncodeTail(format.SettledObject, 0, chunks)
		return tail
	}
	first, second := format.Chunk{Stream: 7, Count: 1}, format.Chunk{Stream: 7, First: 1, Count: 1}
	other := second
	other.CRC++
	object := core.Obj{Store: "std-a", Key: reaped}
	for _, c := range []struct {
		name, standing, harmed string
		refused                bool
	}{
		{"the planned object", tailOf(first, second), keys.Slot("s", 1, 0), false},
		{"a shorter one", tailOf(first), keys.Slot("s", 1, 0), false},
		{"another, after harm to a slot", tailOf(first, other), keys.Slot("s", 1, 0), true},
		{"another, after harm to another stream", tailOf(first, other), keys.Settled{Bucket: "b", Stream: 8, Epoch: 1}.Key(), false},
	} {
		s, o := sim.New(sim.Config{Tape: []uint32{}}), newOutputs()
		s.RecordFault(sim.FaultRecord{Cause: sim.HarmedObject, Keys: []string{c.harmed}})
		p := &sim.Proc{Sim: s}
		o.sent(&sim.Effect{Proc: p, Op: core.Create(object, core.LiteralBody(tailOf(first, second)), sim.Epoch)})
		stood := map[string]*world.Object{reaped: {Key: reaped, Body: world.Literal(c.standing)}}
		o.replied(&sim.Effect{Proc: p, Op: core.ReadTail(object, format.TailRead)}, &core.Reply{}, stood)
		intent := format.Intent{Store: object.Store, Birth: sim.Epoch, Condemned: true, Generation: 1, CreatedRev: 5}
		condemn := world.Change{Kind: world.RowPut, New: true, Key: keys.DueOrphan(0, reaped), Val: intent.Encode()}
		if got := o.refused(s, &sim.Effect{Proc: p, SentByClock: sim.Epoch}, &condemn); got != c.refused {
			t.Errorf("%s may be refused: %t", c.name, got)
		}
	}
}
