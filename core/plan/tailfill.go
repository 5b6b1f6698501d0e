package plan

import (
	"slices"

	"nova/core"
	"nova/core/format"
)

const (
	// mostMerged is how many objects one output replaces at most. Its commit arms a reap-check for each.
	mostMerged = 16
	// triggersPerObject bounds a merge, so that what meets the size trigger is written at most twice.
	triggersPerObject = 3
	// objectsPerPolicy is into how many objects the time of an age policy is divided. An object is
	// deleted only once its newest record has expired.
	objectsPerPolicy = 20
	// An object of up to smallFloors times Dials.TailFillFloor is merged once it grows by 1/smallGrowth.
	// Copying it is cheap beside its entry and its inodes, and most streams have no larger one.
	smallFloors, smallGrowth = 64, 3
)

// Pass takes the next ref of the stream that lies before Rows.
func (c *Candidates) Pass(ref RefRow) {
	switch {
	case ref.Kind != format.CatalogRow:
		c.earlier, c.Catalog = nil, RefRow{}
	case endsAt(&c.Catalog, ref.First):
		rows := append(slices.Clip(c.earlier), c.Catalog)
		c.earlier, c.Catalog = rows[max(len(rows)-mostMerged, 0):], ref
	default:
		c.earlier, c.Catalog = nil, ref
	}
}

// fillTail makes an output replace those of the stream's last objects that are worth merging with rows.
// Their entries may be in several catalog rows: a row begins whenever a chain is rewritten before the
// one that preceded it.
func (c *Candidates) fillTail(d *core.Dials, st *core.Stores, o *Output, rows []RefRow) {
	catalog := append(slices.Clip(c.earlier), c.Catalog)
	var tail []format.Entry
	for i := len(catalog) - 1; i >= 0 && len(tail) < mostMerged; i-- {
		tail = slices.Concat(catalog[i].Entries, tail)
	}
	n := c.countMerged(d, tail, rows)
	if n == 0 {
		return
	}
	first := len(catalog) - 1
	index := len(catalog[first].Entries) - n
	for index < 0 {
		o.mergedRows = slices.Insert(o.mergedRows, 0, catalog[first].Version)
		first--
		index += len(catalog[first].Entries)
	}
	o.Catalog, o.merged = catalog[first], slices.Concat(tail[len(tail)-n+1:])
	o.revise(st, index)
}

// countMerged returns how many of the last entries of tail are merged with rows: the most that are within
// the floor together, or whose largest grows enough by all that follows it. So the copies of a byte and
// the objects of a stream grow with the logarithm of its size.
func (c *Candidates) countMerged(d *core.Dials, tail []format.Entry, rows []RefRow) (merged int) {
	added := objectSize(rows, c.Watermark)
	var copied, largest, afterLargest int64
	// One whole row must fit. Dead bytes of the objects count, so that a second run chooses the same.
	bytes, chunks := liveRowBytes(&rows[0], c.Watermark), len(rows[0].Spans)
	for n := 1; n <= min(len(tail), mostMerged); n++ {
		e := &tail[len(tail)-n]
		bytes, chunks = bytes+e.Bytes, chunks+chunkCount(e.Footer)
		if !canFill(e, c.Watermark) || e.First < c.MergeFrom || bytes > d.OutputCap || chunks > d.OutputChunks {
			break
		}
		size := liveSize(e, c.Watermark)
		if size >= largest {
			largest, afterLargest = size, copied+added
		}
		copied += size
		switch {
		case c.leavesToExpire(d, e, rows, added):
			return merged
		case copied <= d.TailFillFloor, afterLargest >= c.leastGrowth(d, largest) && copied+added < triggersPerObject*d.SizeTrigger:
			merged = n
		}
		if e.LiveFrom > e.First { // Its object may lack the records below, and all earlier ones are dead.
			break
		}
	}
	return merged
}

// leastGrowth is how many bytes make it worth copying an object. Usually it must double. An age policy
// keeps objectsPerPolicy objects anyway, so merging small ones sooner would save little.
func (c *Candidates) leastGrowth(d *core.Dials, size int64) int64 {
	if c.MaxAge == 0 && size/smallFloors < d.TailFillFloor {
		return size / smallGrowth
	}
	return size
}

// leavesToExpire reports whether an age policy makes an object complete. An old one would keep expired
// records. A large one is merged only with about as many new bytes, because the policy bounds the
// number of objects anyway.
func (c *Candidates) leavesToExpire(d *core.Dials, e *format.Entry, rows []RefRow, added int64) bool {
	isOld := rows[0].Spans[0].Chunk.Oldest-e.Oldest >= c.MaxAge/objectsPerPolicy
	isLarge := liveSize(e, c.Watermark) > max(d.TailFillFloor, d.SizeTrigger/8, added+added/2)
	return c.MaxAge > 0 && (isOld || isLarge)
}

// liveSize estimates how much of an object a merge copies. It assumes records of equal size.
func liveSize(e *format.Entry, watermark uint64) int64 {
	if watermark <= e.First {
		return e.Bytes
	}
	return int64(float64(e.Bytes) * float64(e.End()-watermark) / float64(e.Count))
}

// objectSize is about the size of an object that holds only rows. Its footer may outweigh small records.
func objectSize(rows []RefRow, watermark uint64) int64 {
	chunks := 0
	for i := range rows {
		chunks += len(rows[i].Spans)
	}
	return liveBytes(rows, watermark) + format.FooterSize(chunks) + format.TrailerSize
}
