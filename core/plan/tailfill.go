package plan

import (
	"nova/core"
	"nova/core/format"
)

const (
	// objectsPerPolicy is into how many objects the time of an age policy is divided. An object is
	// deleted only once its newest record has expired.
	objectsPerPolicy = 20
	// An object that was filled manyFills times is complete sooner, as one of mostObjectsPerPolicy.
	manyFills            = 15
	mostObjectsPerPolicy = 64
	// triggersPerObject bounds an early tail-fill, so that what meets the size trigger is written
	// at most twice.
	triggersPerObject = 3
	// copiedPerAdded does the same for the smaller rewrites of a stream with an age policy. That takes
	// more objects, whose number the policy bounds.
	copiedPerAdded = 1.5
)

// worthFilling reports whether a rewrite copies the stream's last object in order to add rows to it.
func (c *Candidates) worthFilling(d *core.Dials, tail *format.Entry, rows []RefRow) bool {
	switch {
	case d.TailFillFloor == 0:
		return true
	case c.MaxAge > 0 && rows[0].Spans[0].Chunk.Oldest-tail.Oldest >= longestSpan(tail, c.MaxAge):
		return false
	}
	return !c.Early || c.isInProportion(d, tail, rows)
}

// longestSpan is for how long after its first record an object takes more.
func longestSpan(tail *format.Entry, maxAge core.Ms) core.Ms {
	if tail.Revision >= manyFills {
		return maxAge / mostObjectsPerPolicy
	}
	return maxAge / objectsPerPolicy
}

// isInProportion reports whether a tail-fill before the age cap adds enough for what it copies.
func (c *Candidates) isInProportion(d *core.Dials, tail *format.Entry, rows []RefRow) bool {
	copied, floor := tail.Bytes, c.Watermark
	if floor > tail.First { // Trimmed records are not copied: assume equal sizes.
		copied = int64(float64(copied) * float64(tail.End()-floor) / float64(tail.Count))
	}
	if copied <= d.TailFillFloor {
		return true
	}
	added := liveBytes(rows, floor)
	if c.MaxAge > 0 && float64(copied) > copiedPerAdded*float64(added) {
		return false
	}
	return copied+added < triggersPerObject*d.SizeTrigger && copied <= added*(d.OutputCap/d.SizeTrigger)
}
