package checks

import (
	"fmt"

	"nova/core/format"
	"nova/core/keys"
	"nova/core/serve"
	"nova/sim/world"
)

// Told judges a number at which a star says that a stream ends. Records below the number are
// in: a client was told so, or the stream's writer record says so. It returns what is wrong
// with the number, or "".
//
// Deprecated: the scene clients.Nova compares this with the reference model.
func (l *Ledger) Told(m *world.Meta, stream, next uint64) string {
	live, _ := StreamState(m, stream)
	if !live || next <= l.End(stream) {
		return ""
	}
	r, _ := m.Lookup(keys.Writer(stream))
	if writer, err := format.DecodeWriter(r.Val); err != nil || next <= writer.End {
		return ""
	}
	return fmt.Sprintf("stream %d is said to end at %d, and nobody was told of records from %d on", stream, next, l.End(stream))
}

// End returns the sequence number after the last acknowledged record of a stream.
func (l *Ledger) End(stream uint64) uint64 {
	acked := l.acked[stream]
	if len(acked) == 0 {
		return 0
	}
	last := acked[len(acked)-1]
	return last.First + uint64(last.Count)
}

// History follows the chunks of a stream in their order, and judges that each was taken under
// its conditions.
//
// Deprecated: the scene clients.Nova compares this with the reference model.
type History struct {
	known bool   // the token is: the history began with the stream, or a fence has come
	token string // the fencing token
	trim  uint64 // up to which the commands so far have trimmed the stream
	last  *Chunk // the chunk before, or nil
}

// Follow takes the next chunk of a stream, whose first record has a sequence number. It returns
// which condition did not hold, or "".
func (h *History) Follow(c *Chunk, first uint64) string {
	want := &c.Terms.Condition
	h.known = h.known || first == 0
	last := h.last
	h.last = c
	switch {
	case c.Terms.Follows && first > 0 && last != nil && last.Terms.Session != c.Terms.Session:
		return fmt.Sprintf("blob %d of stream %d was to follow one of session %d, and follows blob %d of session %d", c.Blob, c.Stream, c.Terms.Session, last.Blob, last.Terms.Session)
	case want.HasNext && want.Next != first:
		return fmt.Sprintf("blob %d of stream %d was to be at %d, and is at %d", c.Blob, c.Stream, want.Next, first)
	case want.HasToken && h.known && want.Token != h.token:
		return fmt.Sprintf("blob %d of stream %d was to be taken under the token %q, and was under %q", c.Blob, c.Stream, want.Token, h.token)
	}
	for _, o := range c.Terms.Orders {
		if o.Fences {
			h.known, h.token = true, o.Token
		} else {
			h.trim = max(h.trim, min(o.Trim, first+uint64(o.Record)+1))
		}
	}
	return ""
}

// End returns what the stream's rows do not say as the commands of its chunks would have it, or
// "".
func (h *History) End(m *world.Meta, stream uint64) string {
	r, _ := m.Lookup(keys.Writer(stream))
	writer, err := format.DecodeWriter(r.Val)
	_, mark := StreamState(m, stream)
	switch {
	case err == nil && h.known && writer.Token != h.token:
		return fmt.Sprintf("stream %d has the token %q, and its last fence was %q", stream, writer.Token, h.token)
	case mark < h.trim:
		return fmt.Sprintf("stream %d was trimmed to %d by a command, and its watermark is %d", stream, h.trim, mark)
	}
	return ""
}

// Refused judges the refusal of a chunk by its conditions. It returns what is wrong with it, or
// "".
//
// Deprecated: the scene clients.Nova compares this with the reference model.
func (l *Ledger) Refused(m *world.Meta, c *Chunk, ack serve.Ack) string {
	want := &c.Terms.Condition
	switch {
	case ack.Reason == serve.Moved && (!want.HasNext || want.Next == ack.First):
		return fmt.Sprintf("blob %d of stream %d is refused, since the next record gets %d: that was expected", c.Blob, c.Stream, ack.First)
	case ack.Reason == serve.Fenced && (!want.HasToken || want.Token == ack.Token):
		return fmt.Sprintf("blob %d of stream %d is refused, since the token is %q: that was expected", c.Blob, c.Stream, ack.Token)
	case ack.Reason == serve.Moved:
		return l.Told(m, c.Stream, ack.First)
	}
	return ""
}
