package serve

import (
	"slices"

	"nova/core"
)

// tellsState reports whether a refusal gives the client the stream's tail or fencing token.
func (a Ack) tellsState() bool { return a.Reason == Moved || a.Reason == Fenced }

// toldStreams returns the streams whose state a client learns from the acks, in the chunks' order.
func toldStreams(chunks []AppendChunk, acks []Ack) (streams []uint64) {
	for i, ack := range acks {
		if ack.Reason == None || ack.tellsState() {
			streams = append(streams, chunks[i].Stream)
		}
	}
	return streams
}

// refusalChecks holds the appends that failed a condition and got no slot.
// Invariant: a client learns a stream's state only if the stream was live after the refusal.
//  1. The append waits with the tails for a read of the chain's head and of the notices.
//  2. Here, the descriptor is read of each stream whose notice has changed.
type refusalChecks struct {
	waiting   []question // immutable
	checking  int        // the first of them, whose descriptors are being read
	streams   []uint64   // of those, ascending; immutable
	deletions deletions
}

func (c *refusalChecks) add(q question) { c.waiting = append(slices.Clip(c.waiting), q) }

func (c *refusalChecks) idle() bool { return c.checking == 0 }

// begin starts the check of all that wait.
func (c *refusalChecks) begin(r *right, table *openStreams) {
	var streams []uint64
	for _, q := range c.waiting {
		streams = append(streams, toldStreams(q.Chunks, q.acks)...)
	}
	slices.Sort(streams)
	c.checking, c.streams = len(c.waiting), slices.Compact(streams)
	c.deletions.useNotices(r, table, c.streams)
}

// checkRefusals answers the refusals whose streams are checked, and reports progress. A roll
// interrupts the check, which begins again on the next epoch.
func (s *Star) checkRefusals(t core.Turn, e *core.Env) (moved bool) {
	c := &s.refusals
	if c.idle() {
		if len(c.waiting) == 0 || s.rolling {
			return false
		}
		c.begin(&s.right, &s.streams)
	}
	c.deletions.find(t, e, c.streams, s.rolling)
	if !c.deletions.reads.Idle() {
		return false
	}
	if c.deletions.known {
		for _, q := range c.waiting[:c.checking] {
			acks := c.deletions.correct(c.streams, q.Chunks, q.acks)
			s.outbox.add(Answer{Outcome: Acked, ID: q.ID, Acks: acks})
		}
		c.deletions.remember(&s.streams, c.streams)
		c.waiting = c.waiting[c.checking:]
	}
	*c = refusalChecks{waiting: c.waiting}
	return true
}
