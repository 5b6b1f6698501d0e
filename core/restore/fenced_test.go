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

// moveOverFences gives a stream four slots in an old chain, and two records from cut on in the next. The
// old chain's last two slots are fences in the first store. The log has lost its cut.
func (c *cluster) moveOverFences(stream, old, next, cut uint64) (epochs []uint64) {
	for epoch := uint64(1); epoch <= 2; epoch++ {
		if epoch == old {
			c.fillChain("old", epoch, 0, 4, stream)
		} else {
			c.fillChain("next", epoch, cut, 2, stream)
		}
	}
	for slot := uint64(2); slot < 4; slot++ {
		key := keys.Slot("old", old, slot)
		c.Bucket(stores[0]).Remove(key)
		c.World.PutObject(stores[0], key, world.Literal(format.EncodeFence("old", old, slot)), c.Now)
	}
	return append(slices.Repeat([]uint64{old}, int(cut)), next, next)
}

// The stream's next chain shows which of the fenced slots the cut has dropped.
func TestASlotBesideAFenceReplacesNoAcknowledgedRecord(t *testing.T) {
	for _, order := range [][2]uint64{{1, 2}, {2, 1}} {
		for _, cut := range []uint64{2, 3, 4} {
			t.Run(fmt.Sprintf("epoch %d is cut at %d", order[0], cut), func(t *testing.T) {
				c := newCluster(t)
				id := c.create("s")
				want := c.moveOverFences(id, order[0], order[1], cut)
				c.Meta = world.Meta{}
				c.Meta.KeepHistory(16)
				report, _ := c.restore(Order{AcceptLoss: true})
				if got := c.epochsOf(id); !slices.Equal(got, want) || report.OfStreams != nil {
					t.Errorf("the records are from the epochs %v, want %v; the losses are %q", got, want, report.Losses)
				}
				c.verify()
			})
		}
	}
}

func TestARestoreToATimeKeepsTheRecordsAfterAFencedSlot(t *testing.T) {
	c := newCluster(t)
	id := c.create("s")
	want := c.moveOverFences(id, 1, 2, 4)
	if report, _ := c.past(c.Now); !slices.Equal(c.epochsOf(id), want) {
		t.Errorf("the records are from the epochs %v, want %v: %+v", c.epochsOf(id), want, report)
	}
}
