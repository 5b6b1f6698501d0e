package duty

import (
	"slices"

	"nova/core"
	"nova/core/format"
	"nova/core/plan"
)

// warmSet stages the slots that the members of one batch will read: it asks the host to fetch them
// into its cache (core.Stage; specification, duties: Settle rewrite, step 2). Each slot is staged
// once, and all of them have at most Dials.WarmSet bytes. No member waits for a staged slot.
type warmSet struct {
	known   []string      // keys of all slots that were added, ascending; immutable
	bytes   int64         // of these slots
	waiting []stagingSlot // added, and not staged yet; immutable
	sending []stagingSlot // being staged now; immutable
	sends   core.Group[core.Call]
}

// stagingSlot is a slot to stage.
type stagingSlot struct {
	replica         core.Obj
	footerOff, size int64
}

// addSources adds the slots whose small range the process will fetch for a new object. Chunks that follow each
// other in a slot are read by their range if one is large, and copied inside the store if together they have
// at least Dials.PartMin bytes. Staging their slot would fetch it for nothing.
func (w *warmSet) addSources(e *core.Env, output *plan.Output) {
	var added []string // ascending, as the sources are
	w.waiting = slices.Clip(w.waiting)
	for i := 0; i < len(output.Chunks); {
		first, n, size := &output.Chunks[i], 1, output.Chunks[i].Chunk.Len
		longest := size
		for i+n < len(output.Chunks) && output.Chunks[i+n].Source == first.Source && output.Chunks[i+n].Chunk.Off == first.Chunk.Off+size {
			size += output.Chunks[i+n].Chunk.Len
			longest = max(longest, output.Chunks[i+n].Chunk.Len)
			n++
		}
		i += n
		if first.Source < 0 || longest >= plan.LargeChunk(&e.Dials) { // A chunk without a source is dead.
			continue
		}
		if source := &output.Sources[first.Source]; size < e.Dials.PartMin || source.Replicas[0].Store != output.Home {
			added = w.add(e, source, added)
		}
	}
	w.known = mergeSorted(w.known, added)
}

// add adds a slot, unless it was added before or there is no room. It appends the slot's key to
// added, the keys that known does not have yet.
func (w *warmSet) add(e *core.Env, source *plan.Source, added []string) []string {
	replica, size := source.Replicas[0], source.Footer.Off+source.Footer.Len+format.TrailerSize
	_, known := slices.BinarySearch(w.known, replica.Key)
	known = known || len(added) > 0 && added[len(added)-1] == replica.Key
	if known || w.bytes+size > e.Dials.WarmSet {
		return added
	}
	w.bytes += size
	w.waiting = append(w.waiting, stagingSlot{replica, source.Footer.Off, size})
	return append(added, replica.Key)
}

// mergeSorted merges two ascending lists, and changes neither.
func mergeSorted(many, few []string) []string {
	if len(few) == 0 {
		return many
	}
	all := make([]string, 0, len(many)+len(few))
	for _, key := range few {
		i, _ := slices.BinarySearch(many, key)
		all, many = append(append(all, many[:i]...), key), many[i:]
	}
	return append(all, many...)
}

// Step reports whether every slot that was added is staged.
func (w *warmSet) Step(t core.Turn, e *core.Env) bool {
	for {
		if len(w.sending) == 0 {
			if len(w.waiting) == 0 {
				return true
			}
			w.sending, w.waiting = w.waiting, nil
		}
		if !w.sends.Run(t, len(w.sending), e.Dials.MemberWidth, func(i int, c *core.Call, t core.Turn) bool {
			slot := &w.sending[i]
			_, answered := c.AwaitFunc(t, func() core.Op { return core.StageSlot(slot.replica, slot.footerOff, slot.size) })
			return answered
		}) {
			return false
		}
		w.sends, w.sending = core.Group[core.Call]{}, nil
	}
}
