package protocol

import (
	"cmp"
	"slices"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/core/plan"
)

// addSlots adds the batch's slots to what the marker holds. It reports whether the marker
// stands and holds all of them already.
func (a *Absorb) addSlots(now core.Ms, e *core.Env, b *Batch) (stands bool) {
	m := a.marker.Val
	if a.marker.Rev == 0 {
		class := b.Chain.Const.Class
		m = format.BatchMarker{Class: class, Birth: now, Ready: plan.Ready(&e.Dials, class, now, false)}
	} else {
		a.scheduled = m.Ready
	}
	slots := slices.Clone(m.Slots)
	for _, s := range b.Slots {
		if _, has := slices.BinarySearchFunc(m.Slots, s.Slot, func(x format.BatchSlot, slot uint64) int { return cmp.Compare(x.Slot, slot) }); !has {
			slots = append(slots, format.BatchSlot{Slot: s.Slot, Footer: s.Window})
		}
	}
	slices.SortFunc(slots, func(x, y format.BatchSlot) int { return cmp.Compare(x.Slot, y.Slot) })
	found := m.Missing != 0 && markFound(slots, b)
	if found && !slices.ContainsFunc(slots, func(s format.BatchSlot) bool { return s.State != format.SlotStands }) {
		m.Missing = 0
	}
	stands = a.marker.Rev != 0 && len(slots) == len(m.Slots) && !m.Parked && !found
	if len(slots) > len(m.Slots) && !b.Restoring { // A restore keeps the cluster's format, which may lack the field.
		m.Load = b.load(&e.Dials)
	}
	if a.marker.Rev == 0 && m.Load.Busy > 0 {
		m.Crossing, m.Ready = true, plan.Ready(&e.Dials, m.Class, now, true)
	}
	m.Slots, m.Parked = slots, false
	a.marker.Val = m
	return stands
}

func (a *Absorb) armMarker(e *core.Env, b *Batch) []core.Write {
	c := b.Chain
	ws := append(a.guards(b), core.If(a.marker.Version),
		core.Put(a.marker.Key, a.marker.Val.Encode()),
		core.Put(keys.SchedDenorm(c.shard(e), a.marker.Val.Ready, c.Star, c.Epoch, b.first()), ""))
	if a.marker.Rev != 0 { // Perhaps it was parked: now it runs again.
		ws = append(ws, core.Del(keys.Park(keys.Denorm, a.marker.Key)))
	}
	return ws
}

// load counts what the batch will occupy, from which an auditor decides when to rewrite its chain.
func (b *Batch) load(d *core.Dials) format.BatchLoad {
	load := format.BatchLoad{Streams: int64(b.Streams)}
	var streams []uint64 // of each chunk
	for _, s := range b.Slots {
		load.Staged += plan.StagedSize(d, s.Footer, s.Window)
		load.Busy += plan.BusySize(d, s.Footer)
		for i := range s.Footer.Len() {
			streams = append(streams, s.Footer.Chunk(i).Stream)
		}
	}
	slices.Sort(streams)
	rowBegins := 0
	for i, stream := range streams {
		if i == 0 || stream != streams[rowBegins] || i-rowBegins == d.SpansPerRow {
			load.Rows, rowBegins = load.Rows+1, i
		}
	}
	return load
}
