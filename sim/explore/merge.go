package explore

import (
	"slices"

	"nova/core/duty"
	"nova/core/format"
	"nova/core/keys"
)

// In these models a rewrite merges two objects, each in a catalog row of its own, with the records of a slot.

// mergeLeaves is what remains of a merge without the duties that delete.
var mergeLeaves = []string{intents, intentSchedule, trimMarkers, reapMarkers, slotObjects, settledObjects}

func mergeRetry() *SmallWorld {
	b := newBuilder("merge-retry", "an auditor merges two objects and a slot; it is cut, or not answered, and begins again",
		auditor("auditor-a", duty.DenormWork))
	b.putSettledObject(1, 1)
	b.putSettledObject(1, 1)
	b.putRipeSlot()
	return b.finish(FaultBudget{Cuts: 1, Lost: 1}, mergeLeaves...)
}

func mergeFirst() *SmallWorld {
	b := newBuilder("merge-first", "a merge, and the GC rewrite of its first object, derive the same key",
		auditor("auditor-a", duty.DenormWork), auditor("auditor-b", duty.GCWork))
	b.putHalfDeadObject(1)
	b.putSettledObject(1, 1)
	b.putRipeSlot()
	return b.finish(FaultBudget{}, mergeLeaves...)
}

func mergeLast() *SmallWorld {
	b := newBuilder("merge-last", "the last object of a merge is trimmed and collected meanwhile",
		auditor("auditor-a", duty.DenormWork), auditor("auditor-b", duty.GCWork), trimClient(1, 2))
	b.putSettledObject(1, 1)
	last := b.putSettledObject(1, 1, 1)
	b.putRow(keys.DueGC(0, recordSize, objectKey(1, &last)), format.ReapMarker{Footer: last.Footer, Dead: recordSize}.Encode())
	b.putRipeSlot()
	return b.finish(FaultBudget{}, slices.Concat(mergeLeaves, []string{"due/retention/"})...) // No auditor runs the daily GC.
}

// putRipeSlot gives stream 1 a record whose rewrite is due as the model begins. Every output takes one request.
func (b *builder) putRipeSlot() {
	d := &b.world.Dials
	d.PartMin, d.PartMax = 1000, 2000
	clear(d.AgeCap[:])
	b.putSettledChain(slotPart{1, 1})
}
