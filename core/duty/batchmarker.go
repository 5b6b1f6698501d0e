package duty

import (
	"slices"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
)

// Unripe reports whether a batch marker could be made ripe: it is neither ripe nor parked,
// and waits for no missing slot. A marker that is parked or waits needs an operator.
func Unripe(now core.Ms, row core.Row) bool {
	_, err := keys.ParseDue(row.Key)
	marker, damaged := format.DecodeBatchMarker(row.Val)
	return err == nil && damaged == nil && !marker.Parked && marker.Missing == 0 && marker.Ready > now
}

// Ripen is the transaction that makes an Unripe batch marker ripe at once. Teardowns and
// decommissions wait for the marker, so its rewrite leaves nothing to the age cap.
func Ripen(now core.Ms, row core.Row) core.Op {
	marker, _ := format.DecodeBatchMarker(row.Val)
	return putRipe(now, row, marker)
}

// ripen makes a batch marker ripe, and reports whether that was answered or not necessary.
func ripen(c *core.Call, t core.Turn, row core.Row) bool {
	if !c.Sent() && !Unripe(t.Now, row) {
		return true
	}
	_, answered := c.AwaitFunc(t, func() core.Op { return Ripen(t.Now, row) })
	return answered
}

// MissingIn is the slots of [from, to) that a batch marker calls missing, whether or not a
// person has accepted their loss. No duty looks at a parked marker: it has none.
func MissingIn(row core.Row, from, to uint64) (slots []uint64) {
	marker, err := format.DecodeBatchMarker(row.Val)
	if err != nil || marker.Parked {
		return nil
	}
	for i := range marker.Slots {
		s := &marker.Slots[i]
		if (s.State == format.SlotMissing || s.State == format.SlotAccepted) && s.Slot >= from && s.Slot < to {
			slots = append(slots, s.Slot)
		}
	}
	return slots
}

// AcceptLoss is the transaction by which a person accepts that slots of a batch are lost:
// some of those that MissingIn returned. The marker is ripe at once, and the settle rewrite
// looks for the slots once more.
func AcceptLoss(now core.Ms, row core.Row, slots []uint64) core.Op {
	marker, _ := format.DecodeBatchMarker(row.Val)
	for i := range marker.Slots {
		if slices.Contains(slots, marker.Slots[i].Slot) {
			marker.Slots[i].State = format.SlotAccepted
		}
	}
	if marker.Encode() == row.Val { // Accepting again must not send the marker to the end of the queue.
		now = min(now, marker.Ready)
	}
	return putRipe(now, row, marker)
}

// putRipe puts a new form of a batch marker, ripe now, and moves its schedule row. Without
// the crossing flag the rewrite takes streams below the size trigger too.
func putRipe(now core.Ms, row core.Row, marker format.BatchMarker) core.Op {
	key, _ := keys.ParseDue(row.Key)
	due, was := Due{Due: key}, marker.Ready
	marker.Ready, marker.Crossing = now, false
	return core.Txn(reschedule([]core.Write{core.If(row.Version), core.Put(row.Key, marker.Encode())}, schedule(&due, was), schedule(&due, now), "")...)
}
