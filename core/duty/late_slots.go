package duty

import (
	"math"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
)

// lateSlots deletes the slots and fences of one store whose keys were emptied before: below
// trimmed, at or above the cut of a settled chain, or of a decommissioned star. The listing skips
// the live slots of each chain, so it costs one request for each chain and each straggler.
type lateSlots struct {
	task
	step  lateSlotStep
	after string // the key being judged, and then where the listing goes on

	star        string
	epoch, slot uint64
	proof       core.Version // the row that condemns the key
}

type lateSlotStep uint8

const (
	lateListSlot lateSlotStep = iota
	lateReadCursors
	lateReadHead
	lateReadDecommission
	lateAskFloor
	lateAwaitFloor
	lateDeleteSlot
)

// Step reports whether the walk is over. It waits for backups until a time at most.
func (d *lateSlots) Step(t core.Turn, e *core.Env, store core.Store, until core.Ms) bool {
	for {
		switch core.AtStep(&t, d.step) {
		case lateListSlot:
			page, v := d.scan(t, func() core.Op { return core.List(store, keys.SlotsPrefix, d.after, 1) })
			if v != core.Done || len(page.Items) == 0 {
				return v != core.Working
			}
			var foreign error
			d.after = page.Items[0].Key
			if d.star, d.epoch, d.slot, foreign = keys.ParseSlot(d.after); foreign == nil {
				d.step = lateReadCursors
			}
		case lateReadCursors:
			cursors, v := lookup(&d.task, t, keys.ChainTrim(d.star, d.epoch), format.DecodeChainTrim)
			switch {
			case v == core.Working:
				return false
			case v != core.Done:
				d.step = d.skipThrough(math.MaxUint64)
			case cursors.Rev == 0:
				d.step = lateReadDecommission
			case d.slot < cursors.Val.Trimmed:
				d.proof, d.step = cursors.Version, lateAskFloor
			default:
				d.step = lateReadHead
			}
		case lateReadHead:
			head, v := read(&d.task, t, keys.ChainHead(d.star, d.epoch), format.DecodeChainHead)
			switch {
			case v == core.Working:
				return false
			case v != core.Done || head.Val.State != format.ChainSettled: // Until then the fences must stay.
				d.step = d.skipThrough(math.MaxUint64)
			case d.slot < head.Val.Cut:
				d.step = d.skipThrough(head.Val.Cut - 1)
			default:
				d.proof, d.step = head.Version, lateAskFloor
			}
		case lateReadDecommission: // A missing record alone condemns nothing: the metastore may have lost it.
			record, v := read(&d.task, t, keys.Decommission(d.star), format.DecodeDecommission)
			switch {
			case v == core.Working:
				return false
			case v == core.Done && record.Val.Phase == format.DecommissionDone:
				d.proof, d.step = record.Version, lateAskFloor
			default:
				d.step = d.skipThrough(math.MaxUint64)
			}
		case lateAskFloor: // The row is not read again: the cursors of a busy chain are always newer than the backups.
			covered, v := d.backedUp(t, e, d.proof, 0) // These slots have been deleted once, so no kept backup names them.
			switch {
			case v == core.Working:
				return false
			case covered:
				d.step = lateDeleteSlot
			case t.Now < until && until <= t.Now+e.Dials.LateSweep:
				d.step = lateAwaitFloor
			default:
				d.step = lateListSlot
			}
		case lateAwaitFloor:
			if d.do(t, func() core.Op { return core.Wait(t.Now + e.Dials.PollEvery) }) == core.Working {
				return false
			}
			d.step = lateAskFloor
		case lateDeleteSlot:
			if d.do(t, func() core.Op { return core.Delete(core.Obj{Store: store, Key: d.after}) }) == core.Working {
				return false
			}
			d.step = lateListSlot
		}
	}
}

// skipThrough has the listing go on behind a slot of the chain.
func (d *lateSlots) skipThrough(slot uint64) lateSlotStep {
	d.after = keys.Slot(d.star, d.epoch, slot)
	return lateListSlot
}
