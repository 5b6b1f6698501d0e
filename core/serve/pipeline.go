package serve

import (
	"slices"

	"nova/core"
	"nova/core/format"
	"nova/core/plan"
	"nova/core/protocol"
)

// pipeline is the slots of the running epoch whose appends are not answered yet.
//
//	first ≤ next ≤ first + the chain's Pipeline
type pipeline struct {
	slots core.Results[pendingSlot] // slot k is at k mod its length
	first uint64                    // the lowest slot that is not answered
	next  uint64                    // the slot that the next append gets
}

// begin empties the pipeline for a new epoch.
func (p *pipeline) begin(c *protocol.Chain) {
	p.slots.Make(int(c.Const.Pipeline))
	p.first, p.next = 0, 0
}

func (p *pipeline) index(slot uint64) uint64    { return slot % uint64(p.slots.Len()) }
func (p *pipeline) at(slot uint64) *pendingSlot { return p.slots.At(int(p.index(slot))) }
func (p *pipeline) full() bool                  { return p.next-p.first >= uint64(p.slots.Len()) }
func (p *pipeline) turn(t core.Turn, k uint64) core.Turn {
	return t.Branch(branchSlots + core.Branch(p.index(k)))
}

// add gives a slot its place.
func (p *pipeline) add(s pendingSlot) {
	p.slots.Set(int(p.index(p.next)), s)
	p.next++
}

// drop frees the place of the first slot.
func (p *pipeline) drop() {
	*p.at(p.first) = pendingSlot{}
	p.first++
}

// advance takes every slot as far as it goes. With halt it sends nothing new.
func (p *pipeline) advance(t core.Turn, e *core.Env, c *protocol.Chain, r *right, table *openStreams, halt bool) {
	committed := true // every slot so far
	for k := p.first; k < p.next; k++ {
		s, t := p.at(k), p.turn(t, k)
		s.store(t, e, c, r, halt)
		if committed = committed && s.committed(c); committed {
			if s.deletions.awaitNotices(r, table, s.streams) {
				s.deletions.find(t.Branch(branchLooks), e, s.streams, halt)
			}
		}
	}
}

// idle reports whether nothing of the slots is in flight.
func (p *pipeline) idle() bool {
	for k := p.first; k < p.next; k++ {
		if !p.at(k).idle() {
			return false
		}
	}
	return true
}

// pendingSlot is a slot whose append is not answered yet. The append is acknowledged once
// every store of the chain holds the slot and every slot before it, and the star knows
// which of the streams are deleted.
type pendingSlot struct {
	number    uint64
	request   Request        // as it came: submitted again if the epoch is given up
	acks      []Ack          // by the request's chunks: the first sequence number, or why the chunk was refused
	chunks    []format.Chunk // those that were accepted; immutable
	blobs     []uint64       // of the accepted chunks
	tail      string         // footer and trailer
	window    format.FooterWindow
	replicas  [format.MaxStores]replica
	streams   []uint64 // see toldStreams; ascending
	deletions deletions
	refusals  []refusal // that came after the slot, and are told after it; immutable
}

// refusal is an append of which every chunk was refused.
type refusal struct {
	request Request // submitted again if the epoch is given up: then it may be taken
	acks    []Ack   // immutable
}

// Branches of a slot.
const (
	branchLooks    = 0
	branchReplicas = 1 // and one for each store
)

// store takes the slot to every store of its chain.
func (s *pendingSlot) store(t core.Turn, e *core.Env, c *protocol.Chain, r *right, halt bool) {
	for i := range c.Const.Stores {
		s.replicas[i].advance(t.Branch(branchReplicas+core.Branch(i)), e, s, c.Slot(i, s.number), r, halt)
	}
}

// committed reports whether every store of the chain holds the slot.
func (s *pendingSlot) committed(c *protocol.Chain) bool {
	for i := range c.Const.Stores {
		if s.replicas[i].step != replicaStands {
			return false
		}
	}
	return true
}

// idle reports whether nothing of the slot is in flight.
func (s *pendingSlot) idle() bool {
	for i := range s.replicas {
		if s.replicas[i].call.Sent() {
			return false
		}
	}
	return s.deletions.reads.Idle()
}

// body is the whole slot: the chunks' bytes, footer, trailer.
func (s *pendingSlot) body() []core.Piece {
	pieces := make([]core.Piece, 0, len(s.chunks)+1)
	for i := range s.chunks {
		c := &s.chunks[i]
		pieces = append(pieces, core.Piece{Kind: core.Blob, CRC: c.CRC, Blob: s.blobs[i], Len: c.Len})
	}
	return append(pieces, core.Piece{Kind: core.Literal, Bytes: s.tail})
}

// footer is the slot as the absorb wants it.
func (s *pendingSlot) footer() protocol.SlotFooter {
	return protocol.SlotFooter{Slot: s.number, Window: s.window, Footer: format.Footer(s.tail[:s.window.Len])}
}

// answer is the acknowledgement of the append.
func (s *pendingSlot) answer() Answer {
	acks := s.deletions.correct(s.streams, s.request.Chunks, s.acks)
	return Answer{Outcome: Acked, ID: s.request.ID, Acks: acks}
}

// deletions finds out which streams of a slot are deleted. Nothing may be acknowledged
// that was committed after its stream's deletion, and so the descriptors are read once the
// slot is committed: a look beside the replicas could come before the deletion, and a
// replica land after it.
type deletions struct {
	reads   core.Group[streamLook]
	deleted core.Results[bool] // by the index of the stream
	known   bool
	blind   bool // a read was given up

	round     uint64       // the first confirmation of the right that begins after the commit
	notices   plan.Notices // as it found them
	unchanged []bool       // by the index of the stream: its descriptor needs no read; immutable
}

// correct returns the acks with those replaced that would tell the state of a deleted stream.
func (d *deletions) correct(streams []uint64, chunks []AppendChunk, acks []Ack) []Ack {
	acks = slices.Clone(acks)
	for i, ack := range acks {
		k, checked := slices.BinarySearch(streams, chunks[i].Stream)
		switch {
		case !checked || !*d.deleted.At(k):
		case ack.Reason == None:
			acks[i] = Ack{Reason: Deleted}
		case ack.tellsState(): // Not Deleted, which tells the host that the slot has the chunk's bytes.
			acks[i] = Ack{Reason: NoStream}
		}
	}
	return acks
}

// remember drops the deleted streams from a table, and notes when the others were found live.
func (d *deletions) remember(table *openStreams, streams []uint64) {
	for k, id := range streams {
		if *d.deleted.At(k) {
			table.drop(id)
		} else if stream := table.find(id); stream != nil {
			stream.version = d.notices.Version(id)
		}
	}
}

// streamLook reads the descriptor of one stream until the answer is definite.
type streamLook struct {
	step lookStep
	call core.Call
}

type lookStep uint8

const (
	lookReadStream lookStep = iota
	lookRest
)

// find looks at the streams. With halt it sends nothing new, and what is not known by then
// stays unknown.
func (d *deletions) find(t core.Turn, e *core.Env, streams []uint64, halt bool) {
	if d.known || halt && d.blind && d.reads.Idle() {
		return
	}
	if d.deleted.Len() != len(streams) {
		d.deleted.Make(len(streams))
	}
	if !d.reads.Run(t, len(streams), len(streams), func(i int, m *streamLook, t core.Turn) bool {
		if d.unchanged != nil && d.unchanged[i] {
			return true
		}
		for m.call.Sent() || !halt {
			switch core.AtStep(&t, m.step) {
			case lookReadStream:
				_, reason, v := readStream(&m.call, t, streams[i])
				switch v {
				case core.Working:
					return false
				case core.Done:
					if reason != Damaged { // A descriptor that does not decode may be a tombstone.
						d.deleted.Set(i, reason == Deleted || reason == NoStream)
						return true
					}
				}
				m.step = lookRest
			case lookRest:
				if _, answered := m.call.Await(t, core.Wait(t.Now+e.Dials.BackoffFirst)); !answered {
					return false
				}
				m.step = lookReadStream
			}
		}
		d.blind = true
		return true
	}) {
		return
	}
	d.reads, d.known = core.Group[streamLook]{}, !d.blind
}
