package law

import (
	"fmt"
	"slices"
	"sort"

	"nova/core/format"
	"nova/core/keys"
)

// ackedChunk is an acknowledged chunk. Law 3 holds for it if a ref leads to it, or if
// a committed slot holds it that is still to be absorbed.
type ackedChunk struct {
	Ack
	stream     *stream
	stale      bool    // in the stream's staleAcks
	whyMissing string  // the breach, if law 3 does not hold
	slot       *object // that holds the chunk while no ref leads to it, or nil
	waitsIn    *chain  // whose waitingAcks has the chunk, or nil
}

// findAck is the index of the first acknowledged chunk that begins at seq or later.
func (s *stream) findAck(seq uint64) int {
	return sort.Search(len(s.acks), func(i int) bool { return s.acks[i].First >= seq })
}

func (s *stream) addAck(a Ack) *ackedChunk {
	p := &ackedChunk{Ack: a, stream: s}
	s.acks = slices.Insert(s.acks, s.findAck(a.First), p)
	return p
}

// markAcksUnder has the acknowledged chunks judged anew that begin after row i-1, and
// not after row i.
func (s *stream) markAcksUnder(i int) {
	from := uint64(0)
	if i > 0 {
		from = s.refs[i-1].last + 1
	}
	s.markAcksBetween(from, s.refs[i].last)
}

// markAcksBetween has acknowledged chunks judged anew that begin in [from, last].
func (s *stream) markAcksBetween(from, last uint64) {
	for k := s.findAck(from); k < len(s.acks) && s.acks[k].First <= last; k++ {
		s.markAck(s.acks[k])
	}
}

// markAck has an acknowledged chunk judged anew with its stream.
func (s *stream) markAck(p *ackedChunk) { addOnce(&s.staleAcks, p, &p.stale) }

// markRef has a row judged anew with its stream.
func (s *stream) markRef(r *ref) { addOnce(&s.staleRefs, r, &r.stale) }

func (j *Judge) markAck(p *ackedChunk) {
	p.stream.markAck(p)
	j.markStream(p.stream)
}

func (j *Judge) markRef(r *ref) {
	r.stream.markRef(r)
	j.markStream(r.stream)
}

// markRefsOfSlot has the rows judged anew that name a slot.
func (j *Judge) markRefsOfSlot(s *slot) {
	for _, r := range s.refs {
		j.markRef(r)
	}
}

// markRefsOfGroup has the rows judged anew that name an object of a group, and the
// acknowledged chunks in those objects.
func (j *Judge) markRefsOfGroup(g *group) {
	for _, n := range g.entries {
		j.markRef(n.ref)
		n.ref.stream.markAcksBetween(n.entry.First, n.entry.End())
	}
}

// markWaitingAcks has the acknowledged chunks judged anew that only the slots of a
// chain held, and all that were missing.
func (j *Judge) markWaitingAcks(c *chain) {
	for _, p := range c.waitingAcks {
		if p.waitsIn == c {
			p.waitsIn = nil
			j.markAck(p)
		}
	}
	clear(c.waitingAcks)
	c.waitingAcks = c.waitingAcks[:0]
	for _, p := range j.missingAcks {
		j.markAck(p)
	}
	j.missingAcks = nil
}

// judgeAcks judges law 3 on the acknowledged chunks of a stream.
func (j *Judge) judgeAcks(s *stream, bad []Breach) []Breach {
	for _, p := range s.staleAcks {
		j.judgeAck(s, p)
	}
	clear(s.staleAcks)
	s.staleAcks = s.staleAcks[:0]
	if s.badAcks == 0 {
		return bad
	}
	for _, p := range s.acks {
		if p.whyMissing != "" {
			bad = append(bad, Breach{3, keys.Stream(s.id), fmt.Sprintf("acknowledged records [%d, %d): %s, and no slot that will be absorbed holds them", p.First, p.End(), p.whyMissing)})
		}
	}
	return bad
}

func (j *Judge) judgeAck(s *stream, p *ackedChunk) {
	if p.whyMissing != "" {
		s.badAcks--
	}
	p.stale, p.whyMissing, p.slot = false, "", nil
	if p.End() <= s.watermark.v {
		p.waitsIn = nil
		return
	}
	j.evaluated(3)
	why := j.whyUnreachable(s, &p.Ack)
	if why == "" || why == noRow && s.lossAccepted(&p.Ack) { // The next chunk of the stream brings the row.
		p.waitsIn = nil
		return
	}
	if p.slot = j.slotToAbsorb(&p.Ack); p.slot == nil {
		p.waitsIn, p.whyMissing = nil, why
		s.badAcks++
		j.missingAcks = append(j.missingAcks, p)
		return
	}
	if c := p.slot.chain; p.waitsIn != c {
		p.waitsIn = c
		c.waitingAcks = append(c.waitingAcks, p)
	}
}

const noRow = "no row covers them"

// whyUnreachable says why the stream's rows do not lead to an acknowledged chunk; "" if
// they do.
func (j *Judge) whyUnreachable(s *stream, a *Ack) string {
	i, _ := s.findRef(a.First)
	if i == len(s.refs) || s.refs[i].row.First > a.First {
		return noRow
	}
	row := &s.refs[i].row
	for k := range row.Spans {
		if c := &row.Spans[k].Chunk; c.First == a.First {
			if c.Count != a.Count || c.CRC != a.CRC {
				return "the span that covers them has other bytes"
			}
			return ""
		}
	}
	for k := range row.Entries {
		e := &row.Entries[k]
		if a.First < e.First || a.First >= e.End() {
			continue
		}
		if e.Lost && s.lossAccepted(a) {
			return ""
		}
		if e.Lost {
			return "the entry that covers them says that they are lost"
		}
		if a.End() <= e.LiveFrom || a.End() > e.End() {
			return "the entry does not cover them"
		}
		o := j.settledObject(s, e)
		if o == nil || !o.sound {
			return "the object that the entry names does not exist"
		}
		found := o.findChunk(s.id, a.First)
		if found < 0 {
			return "the object does not hold them"
		}
		if c := &o.chunks[found]; c.Count != a.Count || c.CRC != a.CRC && (!c.Lost() || !s.lossAccepted(a)) {
			return "the object holds other bytes"
		}
		return ""
	}
	return "no part of the row begins with them"
}

// slotToAbsorb finds a committed slot that holds an acknowledged chunk and is still to
// be absorbed, or nil.
func (j *Judge) slotToAbsorb(a *Ack) *object {
	for _, o := range j.slotsByChunk[chunkID{a.Stream, a.First}] {
		i := o.findChunk(a.Stream, a.First)
		if c := &o.chunks[i]; c.Count != a.Count || c.CRC != a.CRC {
			continue
		}
		if o.chain.consts.damaged || o.chain.head.damaged {
			return o // a breach of law 0; the slot may be one to absorb
		}
		h := &o.chain.head.v
		if o.chain.consts.ok() && o.chain.head.ok() && slices.Contains(o.chain.consts.v.Stores, o.addr.Store) &&
			o.slotNumber >= h.Checkpoint && h.State < format.ChainSwept && (h.State < format.ChainCut || o.slotNumber < h.Cut) {
			return o
		}
	}
	return nil
}
