package serve

import (
	"cmp"
	"slices"

	"nova/core"
	"nova/core/format"
)

// openStream is one stream that the star leads.
type openStream struct {
	id    uint64
	lease core.Version // lease/stream/{id} as it was taken
	tail  Tail         // after the last record that is acknowledged

	// After the last record that was given a sequence number: tail.Next ≤ next.
	next      uint64
	newest    core.Ms // record time of that record, clamped
	timestamp uint64  // of that record
	session   uint64  // of the record's chunk; 0: of none, or a chunk of the session was refused since
	token     string  // the fencing token

	tailSession uint64 // of the chunk before tail
}

// refuse says why a chunk cannot be appended now, or returns an Ack without a reason. This is
// the only place that compares what a client expects with what is.
func (s *openStream) refuse(terms *Terms) Ack {
	c := &terms.Condition
	switch {
	case terms.Follows && terms.Session != s.session:
		return Ack{Reason: Behind}
	case c.HasToken && c.Token != s.token:
		return Ack{Reason: Fenced, Token: s.token}
	case c.HasNext && c.Next != s.next:
		return Ack{Reason: Moved, First: s.next}
	}
	return Ack{}
}

// accept gives a chunk the next sequence numbers of its stream. The chunk gets record times
// that neither go back nor lie beyond a limit, and timestamps that do not go back.
func (s *openStream) accept(c *AppendChunk, limit core.Ms) (format.Chunk, format.Command) {
	oldest, newest := clamp(limit, s.newest, c.Oldest, c.Newest)
	chunk := format.Chunk{
		Stream: c.Stream, First: s.next, Count: c.Count, CRC: c.CRC, Len: c.Len, Oldest: oldest, Newest: newest,
		FirstTimestamp: max(c.FirstTimestamp, s.timestamp), LastTimestamp: max(c.LastTimestamp, c.FirstTimestamp, s.timestamp),
	}
	command := c.command(chunk.First)
	if command.Fences {
		s.token = command.Token
	}
	s.next, s.newest, s.timestamp, s.session = chunk.End(), newest, chunk.LastTimestamp, c.Session
	return chunk, command
}

// clamp makes record times non-decreasing within a stream and not ahead of limit
// (G20). Where a stream's last record is ahead of it already, dated by another
// star's clock, the limit wins: one record must not hold retention for ever.
func clamp(limit, last, oldest, newest core.Ms) (core.Ms, core.Ms) {
	last = min(last, limit)
	oldest = min(max(oldest, last), limit)
	return oldest, min(max(newest, oldest), limit)
}

// openStreams is the streams that the star leads, ascending by id.
type openStreams struct{ rows core.Results[openStream] }

func (b *openStreams) index(id uint64) (int, bool) {
	return slices.BinarySearchFunc(b.rows.All(), id, func(s openStream, id uint64) int { return cmp.Compare(s.id, id) })
}

// find is the stream, to read it or to change it in place; nil: the star does not lead it.
func (b *openStreams) find(id uint64) *openStream {
	if k, ok := b.index(id); ok {
		return b.rows.At(k)
	}
	return nil
}

func (b *openStreams) set(s openStream) {
	if k, ok := b.index(s.id); ok {
		b.rows.Set(k, s)
	} else {
		b.rows.Insert(k, s)
	}
}

func (b *openStreams) drop(id uint64) {
	if k, ok := b.index(id); ok {
		b.rows.Delete(k)
	}
}

func (b *openStreams) replace(rows []openStream) {
	b.rows.Make(len(rows))
	copy(b.rows.All(), rows)
}

// leadsAny reports whether the star leads a stream of an append.
func (b *openStreams) leadsAny(chunks []AppendChunk) bool {
	return slices.ContainsFunc(chunks, func(c AppendChunk) bool { return b.find(c.Stream) != nil })
}

// newSlot makes a slot of an append. A slot without chunks is none: its acks say why each
// chunk was refused.
func (b *openStreams) newSlot(r Request, number uint64, limit core.Ms) pendingSlot {
	s := pendingSlot{number: number, request: r, acks: make([]Ack, len(r.Chunks))}
	size := int64(0)
	var commands []format.ChunkCommand
	for i := range r.Chunks {
		c := &r.Chunks[i]
		stream := b.find(c.Stream)
		switch {
		case stream == nil:
			s.acks[i] = Ack{Reason: NotOpen}
		case c.Session != 0 && refusedBefore(r.Chunks[:i], s.acks, c.Session):
			s.acks[i] = Ack{Reason: Behind}
		default:
			s.acks[i] = stream.refuse(&c.Terms)
		}
		if s.acks[i].Reason != None {
			if stream != nil && stream.session == c.Session {
				stream.session = 0
			}
			continue
		}
		s.acks[i].Timestamp = stream.timestamp
		chunk, command := stream.accept(c, limit)
		if command != (format.Command{}) {
			commands = append(commands, format.ChunkCommand{Chunk: len(s.chunks), Command: command})
		}
		chunk.Off = size
		size += c.Len
		s.acks[i].First = chunk.First
		s.chunks, s.blobs, s.streams = append(s.chunks, chunk), append(s.blobs, c.Blob), append(s.streams, c.Stream)
	}
	if len(s.chunks) > 0 {
		slices.Sort(s.streams)
		s.streams = slices.Compact(s.streams)
		s.tail, s.window = format.EncodeTail(format.SlotObject, size, s.chunks, commands...)
	}
	return s
}

// refusedBefore reports whether a chunk of a session was refused already.
func refusedBefore(chunks []AppendChunk, acks []Ack, session uint64) bool {
	for i := range chunks {
		if chunks[i].Session == session && acks[i].Reason != None {
			return true
		}
	}
	return false
}

// endSessions notes that chunks are answered without being appended. A roll goes back to the
// session of the last acknowledged chunk, and must not let that session go on behind these.
func (b *openStreams) endSessions(chunks ...AppendChunk) {
	for i := range chunks {
		if s := b.find(chunks[i].Stream); s != nil && s.tailSession == chunks[i].Session {
			s.tailSession = 0
		}
	}
}
