package scrub

import (
	"nova/core"
	"nova/core/format"
	"nova/core/internal/fanout"
	"nova/core/keys"
)

// markersPage is how many batch markers one scan reads. Each may name thousands of slots.
const markersPage = 16

// slotWalk goes through the slots that wait for their rewrite, which the batch markers name. Its position is a
// key among those markers.
type slotWalk struct {
	step    slotStep
	calls   fanout.Calls
	markers []core.Row // of the page; immutable
	more    bool
	window  window
}

type slotStep uint8

const (
	slotsReadMarkers slotStep = iota
	slotsReadChains
	slotsCompare
)

// next takes one step. With readsAll it suspects every slot, and otherwise those that a listing contradicts.
func (w *slotWalk) next(t core.Turn, e *core.Env, position string, readsAll bool) (*batch, core.Verdict) {
	for {
		switch core.AtStep(&t, w.step) {
		case slotsReadMarkers:
			page, v := w.calls.One(t, func() core.Op {
				first, _ := keys.MarkersRange(keys.Denorm, 0)
				_, end := keys.MarkersRange(keys.Denorm, keys.MaxShards-1)
				return core.Scan(max(first, position, w.window.end), end, e.Dials.Limit(markersPage))
			})
			if v != core.Done {
				return nil, v
			}
			w.markers, w.more, w.step = page.Rows, page.More, slotsReadChains
		case slotsReadChains: // After the markers: the head then has the cut of each slot that a settlement has absorbed.
			rows, v := w.calls.All(t, 2*len(w.markers), func(i int) core.Op {
				due, _ := keys.ParseDue(w.markers[i/2].Key) // A foreign key has no chain.
				if i%2 == 0 {
					return core.Get(keys.ChainConst(due.Star, due.Epoch))
				}
				return core.Get(keys.ChainHead(due.Star, due.Epoch))
			})
			if v != core.Done {
				return nil, v
			}
			return w.takeChains(&e.Dials, rows, readsAll), v
		case slotsCompare:
			found, v := w.window.compare(t, &e.Dials, keys.SlotsPrefix)
			if found != nil {
				w.step = slotsReadMarkers
			}
			return found, v
		}
	}
}

// takeChains takes the constants and the head of each marker's chain. With readsAll it returns a batch.
func (w *slotWalk) takeChains(d *core.Dials, chains []core.Reply, readsAll bool) *batch {
	page := &batch{last: !w.more}
	for i, marker := range w.markers {
		page.suspects = append(page.suspects, slotsOf(marker, chains[2*i].Val, chains[2*i+1].Val)...)
		page.position = marker.Key + "\x00"
	}
	w.markers, w.step = nil, slotsReadMarkers
	if readsAll {
		for _, slot := range page.suspects {
			page.objects, page.bytes = page.objects+1, page.bytes+slot.size
		}
		return page
	}
	w.window.gather(d, page.suspects, page.position, page.last)
	if w.window.closed {
		w.step = slotsCompare
	}
	return nil
}

// slotsOf returns the slots of a batch marker that are not known to be missing. It returns none if a row does
// not decode, which nova verify reports.
func slotsOf(row core.Row, constRow, headRow string) (slots []object) {
	due, badKey := keys.ParseDue(row.Key)
	marker, badMarker := format.DecodeBatchMarker(row.Val)
	chain, badConst := format.DecodeChainConst(constRow)
	head, badHead := format.DecodeChainHead(headRow)
	if badKey != nil || badMarker != nil || badConst != nil || badHead != nil {
		return nil
	}
	for _, s := range marker.Slots {
		if s.State == format.SlotStands {
			slots = append(slots, object{
				key: keys.Slot(due.Star, due.Epoch, s.Slot), size: s.Footer.Off + s.Footer.Len + format.TrailerSize, stores: chain.Stores,
				mayLackReplicas: head.State != format.ChainOpen && s.Slot+uint64(chain.Pipeline) >= head.Cut,
			})
		}
	}
	return slots
}
