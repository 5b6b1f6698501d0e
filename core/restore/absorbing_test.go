package restore

import (
	"fmt"
	"slices"
	"testing"

	"nova/core"
	"nova/core/duty"
	"nova/core/format"
	"nova/core/keys"
	"nova/core/protocol"
)

// absorbRefs absorbs the first n slots of chain s/1, but stops before the checkpoint moves.
func (c *cluster) absorbRefs(n uint64) {
	c.Helper()
	constants, err := format.DecodeChainConst(c.Row(keys.ChainConst("s", 1)).Val)
	if err != nil {
		c.Fatal(err)
	}
	batch := protocol.Batch{Chain: &protocol.Chain{Star: "s", Epoch: 1, Const: constants}, Restoring: true} // No star has claimed the stream.
	for slot := range n {
		var read protocol.ReadSlot
		c.must(false, func(t core.Turn, e *core.Env) core.Verdict {
			return read.Step(t, e, stores, keys.Slot("s", 1, slot), format.FooterWindow{})
		})
		batch.Slots = append(batch.Slots, protocol.SlotFooter{Slot: slot, Window: read.Window, Footer: read.Footer})
	}
	c.fails = func(op *core.Op) bool {
		return slices.ContainsFunc(op.Txn, func(w core.Write) bool { return w.Verb == core.VPut && w.Version.Key == keys.ChainHead("s", 1) })
	}
	var absorb protocol.Absorb
	c.run(false, func(t core.Turn, e *core.Env) core.Verdict { return absorb.Step(t, e, &batch) })
	c.fails = nil
}

// audit runs the duties until every grace has passed several times. Their deletes wait for no backup.
func (c *cluster) audit() {
	c.Dials.BackupEvery = 0
	for range 8 {
		c.Now += max(c.Dials.AgeCap[core.Standard], c.Dials.OrphanGrace, 2*c.Dials.ReadGrace)
		for queue := range keys.Queue(keys.Queues) {
			var drains duty.Drains
			c.must(false, func(t core.Turn, e *core.Env) core.Verdict {
				if drains.Pass(t, e, queue) {
					return core.Done
				}
				return core.Working
			})
		}
	}
}

// A backup from the middle of an absorb has refs to slots above the checkpoint. If such a slot is lost, the restore
// reports it and leaves the ref. The batch's marker must then lead the operator to it, as for an absorbed slot.
func TestALostSlotWithARefInTheBackupIsWrittenOff(t *testing.T) {
	const absorbed, written = 4, 6
	for lost := range uint64(absorbed) {
		t.Run(fmt.Sprint("slot ", lost), func(t *testing.T) {
			c := newCluster(t)
			id := c.create("s")
			c.fill(id, written)
			c.absorbRefs(absorbed)
			c.wantEnd(id, absorbed)
			c.backUp()
			c.remove(keys.Slot("s", 1, lost))
			c.restoreWith("is missing or damaged")
			c.wantEnd(id, written)

			c.audit()
			row := c.Row(keys.DueDenorm(keys.ShardOfChain("s", 1, c.Dials.Shards), "s", 1, 0))
			if missing := duty.MissingIn(row, 0, written); !slices.Equal(missing, []uint64{lost}) {
				t.Fatalf("the marker calls the slots %v missing", missing)
			}
			c.Must(duty.AcceptLoss(c.Now, row, []uint64{lost}))
			c.audit()

			var settled, givenUp []uint64
			for _, row := range c.Rows(keys.RefRange(id, 0)) {
				ref, _ := format.DecodeRef(row.Val) // verify reports a row that does not decode.
				for _, entry := range ref.Entries {
					for record := entry.First; record < entry.End(); record++ {
						if settled = append(settled, record); entry.Lost {
							givenUp = append(givenUp, record)
						}
					}
				}
			}
			if len(settled) != written || !slices.Equal(givenUp, []uint64{lost}) {
				t.Errorf("the catalog has the records %v, of which %v are lost", settled, givenUp)
			}
			if left := slices.Concat(c.Keys("due/denorm/"), c.Keys("park/"), c.keysUnder(keys.SlotsPrefix)); left != nil {
				t.Errorf("%v are left", left)
			}
			c.verify()
		})
	}
}
