package duty

import (
	"slices"
	"strings"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/core/protocol"
)

// CopyCheck reads every copy of an absorbed slot, or of an object of a backup or the change log,
// and makes the object's row of damage/copies say which are missing or damaged.
//
// A backup is written to the stores that answer, so it counts as missing only if none has it intact.
//
// Done: Bad is the finding. Again: the metastore gave no definite answer, or the row has changed.
type CopyCheck struct {
	task
	step   copyCheckStep
	row    core.Row // of damage/copies; Rev 0: there is none
	store  int      // index of the store that is read
	absent int      // stores without the object of a backup
	reads  uint8    // of this store's sealed object; see core.DamagedReads
	tail   protocol.ReadSlot
	footer format.Footer
	sums   protocol.Checksums

	Bad      []core.Store // immutable
	Unknown  []core.Store // that gave no definite answer; immutable
	Intact   bool         // some store has an intact copy
	Recorded bool         // a row says what was found
}

type copyCheckStep uint8

const (
	copyCheckChooseStore copyCheckStep = iota
	copyCheckReadSealed
	copyCheckReadFooter
	copyCheckChunks
	copyCheckFindBatch
	copyCheckReadRow
	copyCheckWriteRow
)

// Step checks the object in some stores. With readOnly the finding is not recorded.
func (c *CopyCheck) Step(t core.Turn, e *core.Env, key string, stores []core.Store, readOnly bool) core.Verdict {
	sealed := strings.HasPrefix(key, keys.OwnPrefix)
	for {
		switch core.AtStep(&t, c.step) {
		case copyCheckChooseStore:
			switch {
			case c.store < len(stores) && sealed:
				c.step = copyCheckReadSealed
			case c.store < len(stores):
				c.step = copyCheckReadFooter
			case c.Bad != nil && !sealed:
				c.step = copyCheckFindBatch
			case sealed && c.absent+len(c.Bad) == len(stores):
				c.Bad, c.step = stores, copyCheckReadRow
			default:
				c.step = copyCheckReadRow
			}
		case copyCheckReadSealed:
			reply, answered := c.call.Await(t, core.ReadTail(core.Obj{Store: stores[c.store], Key: key}, format.MaxSealed))
			if !answered {
				return core.Working
			}
			if reply.Outcome == core.Absent {
				c.absent, c.store, c.reads, c.step = c.absent+1, c.store+1, 0, copyCheckChooseStore
				continue
			}
			_, err := format.Unseal(key, reply.Val)
			definite := reply.Outcome == core.OK || protocol.IsBad(reply.Outcome)
			if c.reads++; err == nil || !definite || c.reads == core.DamagedReads {
				c.judge(stores, definite, err == nil)
			}
		case copyCheckReadFooter:
			v := c.tail.Step(t, e, stores[c.store:c.store+1], key, format.FooterWindow{})
			if v == core.Working {
				return v
			}
			if c.footer, c.step = c.tail.Footer, copyCheckChunks; c.footer == "" {
				c.judge(stores, v != core.Again, false)
			}
		case copyCheckChunks:
			v := c.sums.Step(t, core.Obj{Store: stores[c.store], Key: key}, c.footer, protocol.AllRecords(), true)
			if v == core.Working {
				return v
			}
			c.judge(stores, v == core.Done, c.sums.Bad == nil)
		case copyCheckFindBatch: // After the stores: a slot without a marker may be gone by right.
			marker, v := c.findBatch(t, e, key)
			if v != core.Done {
				return v
			}
			if c.step = copyCheckReadRow; marker.Rev == 0 {
				c.Bad, c.Unknown = nil, nil
			}
		case copyCheckReadRow:
			if readOnly {
				return core.Done
			}
			reply, answered := c.call.Await(t, core.Get(keys.DamagedCopies(key)))
			if !answered {
				return core.Working
			}
			if _, definite := reply.Found(); !definite {
				return core.Again
			}
			c.row, c.step = reply.Row(keys.DamagedCopies(key)), copyCheckWriteRow
			if next := c.nextValue(t.Now, stores); next == c.row.Val {
				c.Recorded = next != ""
				return core.Done
			}
		case copyCheckWriteRow:
			v := c.do(t, func() core.Op {
				if next := c.nextValue(t.Now, stores); next != "" {
					return core.Txn(core.If(c.row.Version), core.Put(c.row.Key, next))
				}
				return core.Txn(core.If(c.row.Version), core.Del(c.row.Key))
			})
			c.Recorded = v == core.Done && c.Bad != nil
			return v
		}
	}
}

// judge takes what one store has shown, and goes on to the next.
func (c *CopyCheck) judge(stores []core.Store, definite, intact bool) {
	c.step, c.tail, c.footer, c.sums = copyCheckChooseStore, protocol.ReadSlot{}, "", protocol.Checksums{}
	switch {
	case !definite:
		c.Unknown = append(slices.Clip(c.Unknown), stores[c.store])
	case !intact:
		c.Bad = append(slices.Clip(c.Bad), stores[c.store])
	}
	c.store, c.reads, c.Intact = c.store+1, 0, c.Intact || definite && intact
}

// nextValue is what the row must say; "": it must go. Of a store that gave no answer it says what
// it said before.
func (c *CopyCheck) nextValue(now core.Ms, stores []core.Store) string {
	was, err := format.DecodeDamagedCopies(c.row.Val)
	next := format.DamagedCopies{Stores: stores, Since: was.Since}
	if err != nil {
		next.Since = now
	}
	for _, s := range stores {
		if slices.Contains(c.Bad, s) || slices.Contains(c.Unknown, s) && slices.Contains(was.Bad, s) {
			next.Bad = append(next.Bad, s)
		}
	}
	if next.Bad == nil {
		return ""
	}
	return next.Encode()
}

// findBatch reads the batch marker that owes the rewrite of a slot. Rev 0: there is none.
func (d *task) findBatch(t core.Turn, e *core.Env, slotKey string) (core.Row, core.Verdict) {
	star, epoch, slot, err := keys.ParseSlot(slotKey)
	if err != nil {
		return core.Row{}, core.Done
	}
	page, v := d.scan(t, func() core.Op {
		shard, back := keys.ShardOfChain(star, epoch, e.Dials.Shards), min(slot, uint64(e.Dials.BatchSlots()-1))
		return core.Scan(keys.DueDenorm(shard, star, epoch, slot-back), keys.DueDenorm(shard, star, epoch, slot)+"\x00", int(back)+1)
	})
	if v != core.Done {
		return core.Row{}, v
	}
	for _, r := range page.Rows {
		marker, err := format.DecodeBatchMarker(r.Val)
		if err != nil {
			t.Explain("a batch marker of the chain does not decode")
			return core.Row{}, core.Again
		}
		if slices.ContainsFunc(marker.Slots, func(s format.BatchSlot) bool { return s.Slot == slot && s.State != format.SlotWrittenOff }) {
			return r, core.Done
		}
	}
	return core.Row{}, core.Done
}
