package serve

import (
	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/core/plan"
)

// Extent is consecutive records of a stream as bytes of one object.
type Extent struct {
	First uint64
	Count uint64
	At    []core.Obj // replicas: any of them has the bytes; immutable
	Off   int64
	Len   int64
	Saved int64  `json:",omitzero"` // see format.Chunk
	CRC   uint32 // CRC-32C of the bytes
	// Timestamp is that of the first record. No other has an earlier one, whatever its bytes say.
	Timestamp uint64
	Lost      bool    // the range is truly lost: reading it is an error that names it
	Newest    core.Ms // record time of the last record; a Fetch does not use it
}

// End is the sequence number after the extent's last.
func (x *Extent) End() uint64 { return x.First + x.Count }

// PlainLen is the length of the bytes once they are decompressed.
func (x *Extent) PlainLen() int64 { return x.Len + x.Saved }

// ReadPlan finds where the records of a stream lie. Records that are acknowledged and not
// absorbed yet are not in the plan.
//
// Done: either Reason is None, and Extents hold whole chunks that cover [from, Next), of
// which the first may begin before from; or Reason says why not. Again: nothing definite.
type ReadPlan struct {
	step    planStep
	call    core.Call
	tries   uint8
	misfit  Reason // what did not fit in the last try
	bucket  string
	covered uint64     // the parts hold the records from the start up to here
	parts   []planPart // of the rows, in order; immutable
	footers core.Results[planFooter]
	reads   core.Group[core.Call]

	Extents   []Extent // immutable
	Next      uint64
	Watermark uint64  // the watermark; with ByAge, the end of records that have expired
	ByAge     bool    // the reason is Trimmed by the reader's own clock
	MaxAge    core.Ms // the stream's age policy: whoever uses the plan later applies an AgeLimit again
	// Until is how long the plan may be used: half the read grace from before its rows were
	// read. So no object of the plan is deleted while it is in use.
	Until  core.Ms
	Reason Reason
}

type planStep uint8

const (
	planReadStream planStep = iota
	planReadWatermark
	planReadRows
	planReadFooters
	planMakeExtents
	planDone
)

// planPart is what one span or catalog entry holds.
type planPart struct {
	extent Extent
	footer format.FooterWindow // of a settled object
	cut    bool                // the footer has to say which chunks the extent is made of
}

type planFooter struct {
	footer format.Footer
	reason Reason // why there is none
}

// planParts bounds the entries and spans of one plan.
const planParts = 1024

// planTries bounds how often a plan is made anew because what it found was
// superseded while it was being made.
const planTries = 4

// Step plans a read of at most limit records, from a sequence number on, to whole
// chunks.
func (p *ReadPlan) Step(t core.Turn, e *core.Env, id, from, limit uint64) core.Verdict {
	for {
		switch core.AtStep(&t, p.step) {
		case planReadStream: // 1. The descriptor.
			stream, reason, v := readStream(&p.call, t, id)
			if reason != None {
				return p.end(reason, v)
			}
			p.bucket, p.MaxAge, p.step = stream.Val.Bucket, stream.Val.MaxAge, planReadWatermark
		case planReadWatermark: // 2. The watermark: reads below it fail at once.
			watermark, reason, v := lookup(&p.call, t, keys.Trim(id), format.DecodeNumber)
			p.Watermark = watermark.Val
			switch {
			case reason != None:
				return p.end(reason, v)
			case from < p.Watermark:
				return p.end(Trimmed, v)
			case p.tries == planTries: // Neither a trim nor a deletion explains what does not fit.
				return p.end(p.misfit, v)
			}
			p.covered, p.Until, p.step = from, t.Now+e.Dials.PlanTTL, planReadRows
		case planReadRows: // 3. The rows, from the one that covers from.
			reply, answered := p.call.AwaitFunc(t, func() core.Op {
				start, end := keys.RefRange(id, p.covered)
				return core.Scan(start, end, e.Dials.ScanPage)
			})
			switch {
			case !answered:
				return core.Working
			case reply.Outcome != core.OK:
				return p.end(Undecided, core.Again)
			}
			if next := p.ageLimit(e).skipRows(reply.Rows, from); next > 0 {
				return p.endExpired(next)
			}
			if reason := p.addRows(e, reply.Rows, id, from, limit); reason != None {
				p.step = p.startOver(reason)
			} else if !reply.More || len(reply.Rows) == 0 || p.full(&e.Dials, from, limit) {
				p.step = planReadFooters
			}
		case planReadFooters: // 4. The footers of settled objects: which chunk lies where.
			if !p.readFooters(t, e) {
				return core.Working
			}
			p.step = planMakeExtents
		case planMakeExtents:
			extents, next, reason := p.extents(id, from, limit)
			if unreadable := reason == Missing || reason == Damaged; unreadable && p.tries > 0 && next > from {
				reason = None // The records before the object are read. The next plan begins with it, and fails.
			}
			switch reason {
			case None:
				if next := p.skipChunks(e, id, extents); next > 0 {
					return p.endExpired(next)
				}
				*p = ReadPlan{step: planDone, Extents: extents, Next: next, MaxAge: p.MaxAge, Watermark: p.Watermark, Until: p.Until}
			case Undecided:
				return p.end(reason, core.Again)
			default:
				p.step = p.startOver(reason)
			}
		case planDone:
			return core.Done
		}
	}
}

// end ends the plan without extents, unless an answer is still to come. After Again the
// plan can be made anew.
func (p *ReadPlan) end(r Reason, v core.Verdict) core.Verdict {
	switch v {
	case core.Done:
		*p = ReadPlan{step: planDone, Reason: r, Watermark: p.Watermark}
	case core.Again:
		*p = ReadPlan{}
	}
	return v
}

// startOver begins the plan anew, and returns its first step. What did not fit may have
// been rewritten, trimmed or deleted in between. The last try only looks whether it was.
func (p *ReadPlan) startOver(misfit Reason) planStep {
	*p = ReadPlan{tries: p.tries + 1, misfit: misfit}
	return planReadStream
}

// full reports whether the plan needs no more parts.
func (p *ReadPlan) full(d *core.Dials, from, limit uint64) bool {
	return len(p.parts) >= d.Limit(planParts) || p.covered-from >= limit
}

// addRows adds the parts of a page of rows. The reason says what does not fit.
func (p *ReadPlan) addRows(e *core.Env, rows []core.Row, id, from, limit uint64) Reason {
	n := len(p.parts)
	p.parts = p.parts[:n:n]
	for _, r := range rows {
		if p.full(&e.Dials, from, limit) {
			return None
		}
		row, err := plan.DecodeRefRow(r)
		switch {
		case err != nil:
			return Damaged
		case row.First > p.covered:
			return Missing
		}
		for i := range row.Spans {
			slot, chunk := row.Spans[i].Slot, &row.Spans[i].Chunk
			if chunk.End() <= p.covered || p.covered-from >= limit {
				continue
			}
			at := make([]core.Obj, len(row.Stores))
			for k, store := range row.Stores {
				at[k] = core.Obj{Store: store, Key: keys.Slot(row.Star, row.Epoch, slot)}
			}
			p.parts = append(p.parts, planPart{extent: extentOf(chunk, at)})
			p.covered = chunk.End()
		}
		for i := range row.Entries {
			entry := &row.Entries[i]
			if entry.End() <= p.covered || p.covered-from >= limit {
				continue
			}
			part := planPart{extent: Extent{First: entry.First, Count: entry.Count, Lost: entry.Lost, Newest: entry.Newest}}
			if !entry.Lost {
				part.cut, part.footer = true, entry.Footer
				part.extent.At = []core.Obj{{Store: e.Stores.Home(entry.Class), Key: plan.ObjectOf(p.bucket, id, entry).Key()}}
			}
			p.parts = append(p.parts, part)
			p.covered = entry.End()
		}
	}
	return None
}

// extentOf is one chunk of the objects at a place.
func extentOf(c *format.Chunk, at []core.Obj) Extent {
	return Extent{First: c.First, Count: uint64(c.Count), At: at, Off: c.Off, Len: c.Len, Saved: c.Saved, CRC: c.CRC, Timestamp: c.FirstTimestamp, Lost: c.Lost(), Newest: c.Newest}
}

// readFooters reads the footers that have to say where chunks lie, and reports whether
// every read was answered.
func (p *ReadPlan) readFooters(t core.Turn, e *core.Env) bool {
	n := len(p.parts)
	if p.footers.Len() != n {
		p.footers.Make(n)
	}
	if !p.reads.Run(t, n, e.Dials.FootersAbreast, func(i int, call *core.Call, t core.Turn) bool {
		part := &p.parts[i]
		if !part.cut {
			return true
		}
		reply, answered := call.Await(t, core.ReadRange(part.extent.At[0], part.footer.Off, part.footer.Len))
		if answered {
			p.footers.Set(i, footerOf(reply))
		}
		return answered
	}) {
		return false
	}
	p.reads = core.Group[core.Call]{}
	return true
}

// footerOf is what the read of a footer has brought.
func footerOf(reply *core.Reply) planFooter {
	switch reply.Outcome {
	case core.OK:
		if footer, err := format.DecodeFooter(reply.Val); err == nil {
			return planFooter{footer: footer}
		}
		return planFooter{reason: Damaged}
	case core.Absent, core.OutOfRange:
		return planFooter{reason: Missing}
	case core.Damaged:
		return planFooter{reason: Damaged}
	}
	return planFooter{reason: Undecided}
}

// extents makes extents of the parts, in order and without a gap. The reason says what
// does not fit.
func (p *ReadPlan) extents(id, from, limit uint64) (extents []Extent, next uint64, reason Reason) {
	next = from
	for i := 0; i < len(p.parts) && next-from < limit; i++ {
		part, read := &p.parts[i], p.footers.At(i)
		switch {
		case read.reason != None:
			return extents, next, read.reason
		case !part.cut && part.extent.First > next:
			return nil, 0, Missing
		case !part.cut:
			extents, next = append(extents, part.extent), part.extent.End()
			continue
		}
		for k := range read.footer.Len() {
			chunk := read.footer.Chunk(k)
			if chunk.Stream != id || chunk.End() <= next || next-from >= limit {
				continue
			}
			if chunk.First > next {
				return nil, 0, Damaged
			}
			extents, next = append(extents, extentOf(&chunk, part.extent.At)), chunk.End()
		}
		if next < part.extent.End() && next-from < limit {
			return nil, 0, Damaged // The footer holds less than the entry says.
		}
	}
	return extents, next, None
}
