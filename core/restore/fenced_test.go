package restore

import (
	"fmt"
	"slices"
	"testing"

	"nova/core/format"
	"nova/core/keys"
	"nova/sim/world"
)

// epochsOf returns the epoch of the chain that has each record of a stream.
func (c *cluster) epochsOf(stream uint64) (epochs []uint64) {
	for _, row := range c.Rows(keys.RefRange(stream, 0)) {
		ref, _ := format.DecodeRef(row.Val) // verify reports a row that does not decode.
		epochs = append(epochs, slices.Repeat([]uint64{ref.Epoch}, int(ref.End-ref.First))...)
	}
	return epochs
}

// The log has lost the cut of a chain, whose third slot is a fence in one store and has a record in the other.
// The stream's next chain shows whether the cut dropped that slot, or kept it.
func TestASlotBesideAFenceReplacesNoAcknowledgedRecord(t *testing.T) {
	for _, order := range [][2]uint64{{1, 2}, {2, 1}} {
		for _, cut := range []uint64{2, 3} {
			old, next := order[0], order[1]
			t.Run(fmt.Sprintf("epoch %d is cut at %d", old, cut), func(t *testing.T) {
				c := newCluster(t)
				id := c.create("s")
				for epoch := uint64(1); epoch <= 2; epoch++ {
					if epoch == old {
						c.fillChain("old", epoch, 0, 3, id)
					} else {
						c.fillChain("next", epoch, cut, 2, id)
					}
				}
				key := keys.Slot("old", old, 2)
				c.Bucket(stores[0]).Remove(key)
				c.World.PutObject(stores[0], key, world.Literal(format.EncodeFence("old", old, 2)), c.Now)

				c.Meta = world.Meta{}
				c.Meta.KeepHistory(16)
				report, _ := c.restore(Order{AcceptLoss: true})
				want := append(slices.Repeat([]uint64{old}, int(cut)), next, next)
				if got := c.epochsOf(id); !slices.Equal(got, want) || report.OfStreams != nil {
					t.Errorf("the records are from the epochs %v, want %v; the losses are %q", got, want, report.Losses)
				}
				c.verify()
			})
		}
	}
}
