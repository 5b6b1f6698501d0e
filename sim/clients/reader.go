package clients

import (
	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/core/law"
	"nova/sim"
	"nova/sim/checks"
	"nova/sim/world"
)

// plan is a read plan: what the refs of a stream said at one instant. Its holder may use any
// part, in any order, until its time is over.
type plan struct {
	number    uint64 // among those of the run
	stream    uint64
	made      core.Ms
	watermark uint64
	parts     []planPart
}

// planPart is a part of a plan: a chunk in a slot, or a settled object whose footer lists its
// chunks.
type planPart struct {
	replicas []core.Obj // replicas, any of which will do
	chunk    format.Chunk
	entry    format.Entry
}

// makePlan reads the refs of a stream at one instant.
func makePlan(s *sim.Sim, id uint64) *plan {
	live, mark := checks.StreamState(&s.World.Meta, id)
	if !live {
		return nil
	}
	p := &plan{stream: id, made: s.Now(), watermark: mark}
	bucket := checks.BucketOf(&s.World.Meta, id)
	from, end := keys.RefRange(id, mark)
	s.World.Meta.Range(from, end, func(r core.Row) bool {
		row, err := format.DecodeRef(r.Val)
		if err != nil {
			return true
		}
		for i := range row.Spans {
			sp := &row.Spans[i]
			if sp.Chunk.End() <= mark {
				continue
			}
			var at []core.Obj
			for _, st := range row.Stores {
				at = append(at, core.Obj{Store: st, Key: keys.Slot(row.Star, row.Epoch, sp.Slot)})
			}
			p.parts = append(p.parts, planPart{replicas: at, chunk: sp.Chunk})
		}
		for i := range row.Entries {
			if e := &row.Entries[i]; !e.Lost && max(e.LiveFrom, mark) < e.End() {
				p.parts = append(p.parts, planPart{replicas: []core.Obj{checks.EntryObject(&s.Stores, bucket, id, e)}, entry: *e})
			}
		}
		return true
	})
	return p
}

// use reads one part of a plan. The plan's time is not over, so the object must stand, whatever
// has become of the stream, and must hold the bytes that were submitted.
func (p *plan) use(s *sim.Sim, l *checks.Ledger, it *planPart) {
	s.Count.LawChecks[law.Reader]++
	o, known := it.object(s)
	if !known {
		return
	}
	if o == nil {
		s.BreakLaw(law.Reader, "a reader's plan of stream %d, %d ms old, names %s/%s, which does not exist", p.stream, s.Now()-p.made, it.replicas[0].Store, it.replicas[0].Key)
		return
	}
	if it.chunk.Count > 0 {
		p.verify(s, l, o, &it.chunk)
		return
	}
	t, err := format.ParseTail(o.Tail(o.Size()), o.Size())
	if err != nil {
		s.BreakLaw(law.Bytes, "%s, which an entry of stream %d names: %v", o.Key, p.stream, err)
		return
	}
	for i := range t.Footer.Len() {
		if c := t.Footer.Chunk(i); c.End() > max(it.entry.LiveFrom, p.watermark) && !c.Lost() {
			p.verify(s, l, o, &c)
		}
	}
}

// object returns the object of a part, or nil if none stands. It reports false if a store is
// down: then nobody can say.
func (it *planPart) object(s *sim.Sim) (o *world.Object, known bool) {
	for _, at := range it.replicas {
		b := s.World.Bucket(at.Store)
		if b.Down {
			return nil, false
		}
		// A fence in one replica, as its absence, means: try the next.
		if o := b.Lookup(at.Key); o != nil && !checks.IsFence(o) {
			return o, true
		}
	}
	return nil, true
}

// keepFooters lets a reader fetch the footers of a plan as the plan's time ends, and use them
// for as long as a footer may be cached. This is the longest time for which the contract of
// readers allows it: the plan's time, and then the footer's.
func (w *Workload) keepFooters(s *sim.Sim, p *plan) {
	last := s.Now() + s.Dials.FooterLife
	for i := range p.parts {
		it := &p.parts[i]
		b := s.World.Bucket(it.replicas[0].Store)
		if it.chunk.Count > 0 || b.Down { // a chunk of a slot is in the plan itself: that has no footer to keep
			continue
		}
		if o := b.Lookup(it.replicas[0].Key); o != nil {
			s.CallAt(last-1, func() { p.useFooter(s, it, o, last) })
		}
	}
}

// useFooter reads by a cached footer. A timer may come late: after the last allowed instant
// nothing is read.
func (p *plan) useFooter(s *sim.Sim, it *planPart, had *world.Object, last core.Ms) {
	at := it.replicas[0]
	b := s.World.Bucket(at.Store)
	if s.FoundBreach() != nil || s.Now() > last || b.Down {
		return
	}
	s.Count.LawChecks[law.Reader]++
	o := b.Lookup(at.Key)
	switch {
	case o == nil:
		s.BreakLaw(law.Reader, "a reader's footer of %s/%s, which it fetched as its plan of stream %d ran out, is good for %d ms yet, and the object does not exist", at.Store, at.Key, p.stream, last-s.Now())
	case !o.Body.Equal(&had.Body):
		s.BreakLaw(law.Immutable, "a reader's footer of %s/%s is of other bytes than those that exist", at.Store, at.Key)
	}
}

// verify judges the bytes of a chunk that was read.
func (p *plan) verify(s *sim.Sim, l *checks.Ledger, o *world.Object, c *format.Chunk) {
	if c.Off+c.Len > o.Size() {
		s.BreakLaw(law.Bytes, "%s is too short for the chunk at %d of stream %d", o.Key, c.First, p.stream)
		return
	}
	b := o.Body.Slice(c.Off, c.Len)
	got := l.Whole(&b)
	switch {
	case got == nil || got.Stream != p.stream || c.Stream != p.stream || got.Count != c.Count:
		s.BreakLaw(law.Bytes, "%s: the chunk at %d of stream %d has bytes that nobody submitted for it %s", o.Key, c.First, p.stream, sim.Describe(got))
	case got.Acked && got.First != c.First:
		s.BreakLaw(law.Bytes, "%s: blob %d of stream %d was acknowledged at %d and reads at %d", o.Key, got.Blob, p.stream, got.First, c.First)
	case c.CRC != b.CRC(0, b.Size()):
		s.BreakLaw(law.Bytes, "%s: the chunk at %d of stream %d has another checksum", o.Key, c.First, p.stream)
	}
}
