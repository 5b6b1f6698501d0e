package serve

import (
	"slices"

	"nova/core"
	"nova/core/format"
)

// openStream is one stream that the star leads.
type openStream struct {
	id   uint64
	tail Tail // after the last record that is acknowledged

	// After the last record that was given a sequence number: tail.Next ≤ next.
	next      uint64
	newest    core.Ms // record time of that record, clamped
	timestamp uint64  // of that record
	session   uint64  // of the record's chunk; 0: of none, or a chunk of the session was refused since
	token     string  // the fencing token

	tailSession uint64 // of the chunk before tail

	version   int64   // of the stream's notice when the descriptor was found live; 0: none
	slotEnd   uint64  // the slot after the last that has a chunk of the stream
	used      core.Ms // when the stream had its last request
	unclaimed bool    // the stream was led on an earlier epoch: it is kept only for resume
}

// refuse says why a chunk cannot be appended now, or returns an Ack without a reason. This is
// the only place that compares what a client expects with what is.
func (s *openStream) refuse(terms *Terms, epoch uint64) Ack {
	c := &terms.Condition
	switch {
	case terms.Follows && terms.Session != s.session:
		return Ack{Reason: Behind}
	case c.HasToken && c.Token != s.token:
		return Ack{Reason: Fenced, Token: s.token}
	case c.HasNext && c.Next != s.next, c.Epoch != 0 && c.Epoch != epoch:
		return Ack{Reason: Moved, First: s.next}
	}
	return Ack{}
}

// accept gives a chunk the next sequence numbers of its stream. The chunk gets record times
// that neither go back nor lie beyond a limit, and timestamps that do not go back.
func (s *openStream) accept(c *AppendChunk, limit core.Ms) (format.Chunk, format.Command) {
	oldest, newest := clamp(limit, s.newest, c.Oldest, c.Newest)
	chunk := format.Chunk{
		Stream: c.Stream, First: s.next, Count: c.Count, CRC: c.CRC, Len: c.Len, Saved: c.Saved, Oldest: oldest, Newest: newest,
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

// resume goes on where the stream stood on the epoch that the star has given up.
func (s *openStream) resume(before *openStream) {
	s.newest = max(s.newest, before.newest)
	if s.next == before.tail.Next { // Chunks that follow are submitted again.
		s.session, s.tailSession = before.tailSession, before.tailSession
	}
}

// newSlot makes a slot of an append. A slot without chunks is none: its acks say why each
// chunk was refused.
func (b *openStreams) newSlot(r Request, epoch, number uint64, links format.Links, limit core.Ms) pendingSlot {
	s := pendingSlot{number: number, request: r, acks: make([]Ack, len(r.Chunks))}
	size, busy := int64(0), 0
	var ended []uint64 // sessions of which a chunk was refused, ascending
	var commands []format.ChunkCommand
	for i := range r.Chunks {
		c := &r.Chunks[i]
		stream := b.led(c.Stream)
		k, isEnded := slices.BinarySearch(ended, c.Session)
		switch {
		case stream == nil:
			s.acks[i] = Ack{Reason: NotOpen}
		case c.Session != 0 && isEnded:
			s.acks[i] = Ack{Reason: Behind}
		default:
			s.acks[i] = stream.refuse(&c.Terms, epoch)
		}
		if s.acks[i].Reason != None {
			if !isEnded {
				ended = slices.Insert(ended, k, c.Session)
			}
			if stream != nil && stream.session == c.Session {
				stream.session = 0
			}
			continue
		}
		s.acks[i].Timestamp = stream.timestamp
		stream.used, stream.slotEnd = limit, number+1
		chunk, command := stream.accept(c, limit)
		if command != (format.Command{}) {
			commands = append(commands, format.ChunkCommand{Chunk: len(s.chunks), Command: command})
		}
		chunk.Off = size
		size += c.Len
		s.acks[i].First = chunk.First
		s.chunks, s.blobs = append(s.chunks, chunk), append(s.blobs, c.Blob)
		if c.Busy {
			busy = len(s.chunks)
		}
	}
	if len(s.chunks) > 0 {
		s.streams = toldStreams(r.Chunks, s.acks)
		slices.Sort(s.streams)
		s.streams = slices.Compact(s.streams)
		s.tail, s.window = format.EncodeSlotTail(size, s.chunks, links, busy, commands...)
	}
	return s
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
