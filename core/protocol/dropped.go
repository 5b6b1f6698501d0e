package protocol

import (
	"fmt"

	"nova/core"
	"nova/core/format"
)

// droppedSlots looks for slots at and above a cut. They were never acknowledged, unless the stores have
// lost the slot at the cut. So they stay for Dials.KeepDropped, and the settle marker watches them.
type droppedSlots struct {
	reads  core.Group[core.Call]
	found  bool // something that is no fence: a read may have damaged an intact slot
	unsure bool
}

// look reports whether every store was asked. It names the slots as they are dropped, and as they go.
func (d *droppedSlots) look(t core.Turn, e *core.Env, c *Chain, head *format.ChainHead) bool {
	end := head.Cut + uint64(c.Const.Pipeline) // Only fences lie further.
	return d.reads.Run(t, c.replicas(head.Cut, end), e.Dials.FootersAbreast, func(i int, call *core.Call, t core.Turn) bool {
		obj, slot := c.replica(head.Cut, i)
		if head.State == format.ChainCut && slot == head.Cut { // It was just judged.
			return true
		}
		r, answered := call.Await(t, core.ReadTail(obj, format.TailRead))
		if !answered {
			return false
		}
		is := judgeReplica(r)
		d.found, d.unsure = d.found || is == replicaSlot || is == replicaTorn, d.unsure || is == replicaUnknown
		if is == replicaSlot && (head.State == format.ChainCut || t.Now >= head.SweptAt+e.Dials.KeepDropped) {
			reportDropped(t, obj, r)
		}
		return true
	})
}

// afterLook returns the step after a look for dropped slots. While they stay, the settle marker comes
// back as often as that of a living star: a later one would look dated by a wrong clock.
func (s *Settlement) afterLook(now core.Ms, e *core.Env) settlementStep {
	found, unsure := s.dropped.found, s.dropped.unsure
	s.dropped, s.Kept = droppedSlots{}, 0
	switch {
	case s.head.Val.State == format.ChainCut: // A store that does not answer holds up no open.
		return settlementMarkSwept
	case found:
		s.Kept = s.head.Val.SweptAt + e.Dials.KeepDropped
	}
	switch {
	case now < s.Kept:
		s.Purge = min(s.Kept, now+e.Dials.LiveHeadProbe)
		return s.leave(core.Done)
	case unsure:
		return s.leave(core.Again)
	}
	return settlementPurgeGarbage
}

// droppedChunks bounds how many chunks the report of a dropped slot names.
const droppedChunks = 32

// reportDropped names a slot above the cut, with its records. The key tells this note from
// the one that ends a sweep: core.NoteKinds is the length of exported arrays, and cannot grow.
func reportDropped(t core.Turn, slot core.Obj, read *core.Reply) {
	what := fmt.Sprintf("%s in %s", slot.Key, slot.Store)
	tail, _ := format.ParseTail(read.Val, read.Size) // A long or damaged footer names no records.
	for i := range min(tail.Footer.Len(), droppedChunks) {
		c := tail.Footer.Chunk(i)
		what += fmt.Sprintf("; stream %d, records %d to %d", c.Stream, c.First, c.End()-1)
	}
	if more := tail.Footer.Len() - droppedChunks; more > 0 {
		what += fmt.Sprintf("; %d more chunks", more)
	}
	t.NoteOf(core.NoteGarbageSwept, 1, what)
}
