package guard

import (
	"slices"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
)

// era is what a settle rewrite knows of its current batch. A batch begins with a read of the chain's
// head. The slots that the job reads from then until its first read of refs are the batch's.
type era struct {
	readsRefs bool
	asked     ranges   // slots
	listed    ranges   // slots whose footer was read: their chunks are in stream.owed
	torn      ranges   // slots of which a store has something other than a footer
	owing     []uint64 // the streams with records in stream.owed
	search    search

	members map[core.Path]uint64 // the stream on which each branch works
	ending  core.Path            // the member that got the last reply, unless it has sent another effect
}

// search is a read of the refs of all streams, for slots without a footer.
type search struct {
	end   string // the key after the refs of the last stream; "": not known
	next  string // all refs below this key were read
	found []foundRef
}

// foundRef is the records of a ref that names a slot without a footer.
type foundRef struct {
	stream *stream
	interval
}

func (e *evidence) beginBatch() {
	for _, id := range e.era.owing {
		e.stream(id).owed = nil
		e.dropDetail(id)
	}
	e.era = era{}
}

func (s *stream) owedEnd() uint64 {
	if len(s.owed) == 0 {
		return 0
	}
	return s.owed[len(s.owed)-1].end
}

func (e *evidence) owe(c *format.Chunk) {
	s := e.stream(c.Stream)
	if s.owed == nil {
		e.era.owing = append(e.era.owing, c.Stream)
	}
	s.owed.add(c.First, c.End())
}

// learnFooter takes a read of a slot of the batch.
func (e *evidence) learnFooter(op *core.Op, r *core.Reply) {
	slot, ok := e.chain.slotOf(op.Key)
	if !ok || slot >= e.chain.absorbed() {
		return
	}
	e.era.asked.add(slot, slot+1)
	var footer format.Footer
	switch {
	case r.Outcome == core.OutOfRange || r.Outcome == core.Damaged:
	case r.Outcome != core.OK:
		return
	case op.Kind == core.KReadRange:
		footer, _ = format.DecodeFooter(r.Val)
	default:
		if t, err := format.ParseTail(r.Val, r.Size); err == nil && t.Kind == format.SlotObject {
			footer = t.Footer
		}
	}
	if footer == "" {
		e.era.torn.add(slot, slot+1)
		return
	}
	e.era.listed.add(slot, slot+1)
	for i := range footer.Len() {
		c := footer.Chunk(i)
		e.owe(&c)
	}
}

func (x *era) lacksFooter(slot uint64) bool { return x.asked.has(slot) && !x.listed.has(slot) }

func (s *search) learnCounters(r *core.Reply) {
	highest := uint64(0)
	for _, row := range r.Rows {
		id, err := format.DecodeNumber(row.Val)
		if err != nil {
			return
		}
		highest = max(highest, id)
	}
	s.end = keys.Ref(highest+1, 0)
}

func (s *search) isComplete() bool { return s.end != "" && s.next >= s.end }

// learnSearch takes a page of the refs of many streams. It keeps those that name a slot without a footer.
func (e *evidence) learnSearch(op *core.Op, r *core.Reply) {
	s := &e.era.search
	if op.Key == keys.Ref(0, 0) { // What an earlier search has found may be gone.
		for _, f := range s.found {
			f.stream.spans.remove(f.from, f.end)
		}
		s.next, s.found = op.Key, nil
	}
	next := op.End
	if r.More && len(r.Rows) > 0 {
		next = r.Rows[len(r.Rows)-1].Key + "\x00"
	}
	for i := range r.Rows {
		x := new(detail).decodeRef(&r.Rows[i])
		if x.damaged {
			next = s.next
		}
		if !e.chain.isNamedBy(&x.Ref) || !slices.ContainsFunc(x.Spans, func(p format.Span) bool { return e.era.lacksFooter(p.Slot) }) {
			continue
		}
		for k := range x.Spans {
			if e.era.lacksFooter(x.Spans[k].Slot) {
				e.owe(&x.Spans[k].Chunk)
			}
		}
		of := e.stream(x.Spans[0].Chunk.Stream)
		e.putRef(of, &x)
		s.found = append(s.found, foundRef{of, interval{x.First, x.End}})
	}
	if op.Key <= s.next {
		s.next = max(s.next, next)
	}
}

// noteReplied follows the members of an era. Each begins a window by reading its stream's descriptor.
func (e *evidence) noteReplied(s *sent) {
	if !e.isOf(keys.Denorm) {
		return
	}
	kind := kindOf(s.Op.Key)
	e.era.readsRefs = e.era.readsRefs || kind == "ref" || kind == "stream"
	if s.Path.Len() <= 2 {
		return
	}
	if s.Op.Kind == core.KGet && kind == "stream" {
		id := streamOf(s.Op.Key)
		e.dropDetail(id)
		set(&e.era.members, s.Path, id)
	}
	e.era.ending = s.Path
}

// noteSent notes that the member which got the last reply goes on, if an effect is in its branch.
func (e *evidence) noteSent(at core.Path) {
	member := e.era.ending
	for i := range member.Len() {
		if i >= at.Len() || at.Branch(i) != member.Branch(i) {
			return
		}
	}
	e.era.ending = core.Path{}
}

// endMember drops the detail of a stream whose member has taken a reply, and sent nothing.
func (e *evidence) endMember() {
	if id, isMember := e.era.members[e.era.ending]; isMember {
		delete(e.era.members, e.era.ending)
		e.dropDetail(id)
	}
	e.era.ending = core.Path{}
}
