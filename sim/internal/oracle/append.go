package oracle

import (
	"slices"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/core/law"
	"nova/core/serve"
	"nova/internal/model"
	"nova/sim"
)

// chunk is a chunk that a client has sent to a star.
type chunk struct {
	*serve.AppendChunk
	view
	batch    model.Batch
	star     *sim.Proc
	request  *request
	askedAt  core.Ms
	previous *chunk // that its session sent to the same star and stream before, or nil

	committed, acked, refused, writtenOff bool

	// Once it is committed.
	index  int          // of its entry in the model
	total  int64        // bytes of the stream up to its end
	saved  int64        // by compression, likewise
	slot   law.Loss     // that holds it
	stored format.Chunk // as the slot's footer has it
}

// longestToken is the limit of the S2 API, in bytes.
const longestToken = 36

func isMalformed(r *serve.Request) bool {
	return r.Verb == serve.VerbAppend && len(r.Chunks) == 0 || slices.ContainsFunc(r.Chunks, func(c serve.AppendChunk) bool {
		return c.Count == 0 || c.Len == 0 || slices.ContainsFunc(c.Orders, func(o serve.Order) bool { return o.Record >= c.Count || len(o.Token) > longestToken })
	})
}

// submit notes a chunk of a request, and translates it for the model.
func (o *Oracle) submit(p *sim.Proc, a *serve.AppendChunk) *chunk {
	l, st := o.process(p).lead(a.Stream), o.stream(a.Stream)
	c := &chunk{AppendChunk: a, view: o.view(p, a.Stream), star: p, askedAt: o.sim.Now(), previous: l.sessions[a.Session],
		batch: model.Batch{ID: a.Blob, Count: uint64(a.Count), Timestamps: []uint64{a.FirstTimestamp, a.LastTimestamp}}}
	if l.sessions == nil {
		l.sessions = map[uint64]*chunk{}
	}
	o.chunks[a.Blob], l.sessions[a.Session] = c, c
	l.sent += uint64(a.Count)
	st.newest = max(st.newest, a.Oldest, a.Newest)
	if a.Follows {
		if c.batch.Follows = new(uint64); c.previous != nil {
			c.batch.Follows = &c.previous.Blob
		}
	}
	if a.Condition.HasNext {
		c.batch.MatchSeqNum = &a.Condition.Next
	}
	if a.Condition.HasToken {
		c.batch.Token = &a.Condition.Token
	}
	for _, order := range a.Orders {
		command := model.Command{Record: uint64(order.Record), Trim: order.Trim}
		if order.Fences {
			command.Fence = &order.Token
		}
		c.batch.Commands = append(c.batch.Commands, command)
	}
	return c
}

// checkAcks judges what a star says of each chunk of an append.
func (q *request) checkAcks(a *serve.Answer) {
	var ended []uint64 // sessions of which a chunk of this request was refused
	var last *chunk    // that was acknowledged
	for i, c := range q.chunks {
		ack, st, behind := a.Acks[i], q.stream(c.Stream), slices.Contains(ended, c.Session)
		switch {
		case ack.Reason == serve.None && !c.committed:
			q.wrong(law.Acked, "blob %d of stream %d is acknowledged, and was not committed while the stream lived", c.Blob, c.Stream)
		case ack.Reason == serve.None:
			before := st.StateAfter(c.index)
			if behind || ack != (serve.Ack{First: before.Next, Timestamp: before.Timestamp}) {
				q.wrong(law.Contract, "blob %d of stream %d is acknowledged with %s; the model was at %s; its session had ended: %t", c.Blob, c.Stream, sim.Describe(ack), sim.Describe(before), behind)
			}
			c.acked, st.told, last = true, max(st.told, c.index+1), c
		case ack == serve.Ack{Reason: serve.Deleted} && st.IsDeleted():
		default:
			if (!behind || ack != serve.Ack{Reason: serve.Behind}) && !q.mayRefuseChunk(c, ack) {
				q.wrong(law.Contract, "blob %d of stream %d is refused without cause: %s; the model went from %s to %s", c.Blob, c.Stream, sim.Describe(ack), sim.Describe(st.StateAfter(c.told)), sim.Describe(st.Tail()))
			}
			if q.refuse(c); c.Session != 0 {
				ended = append(ended, c.Session)
			}
		}
	}
	if last != nil {
		q.checkPlace(&a.Place, last)
		q.checkReplicas(last)
	}
	// Without a slot, only the chain's head shows that no other star has taken the stream over.
	tellsState := slices.ContainsFunc(a.Acks, func(k serve.Ack) bool { return k.Reason == serve.Moved || k.Reason == serve.Fenced })
	if tellsState && a.Place.Epoch == 0 && q.process(q.proc).headReads == q.headReads {
		q.wrong(law.Acked, "request %d is refused from memory: the star may no longer lead stream %d", q.ID, q.chunks[0].Stream)
	}
}

// refuse notes that a client was told that a chunk is not in its stream, and never will be.
func (q *request) refuse(c *chunk) {
	if c.refused = true; c.committed {
		q.wrong(law.Acked, "blob %d of stream %d is refused, and is committed", c.Blob, c.Stream)
	}
}

// checkPlace judges where a star says that a chunk stands.
func (q *request) checkPlace(p *serve.SlotPlace, c *chunk) {
	head := q.row(keys.ChainHead(c.slot.Star, c.slot.Epoch))
	if p.Epoch != c.slot.Epoch || p.Slot != c.slot.Slot ||
		head.Rev != 0 && (p.Checkpoint > decoded(head.Val, format.DecodeChainHead).Checkpoint || !slices.Equal(p.Stores, q.chain(c.slot.Star, c.slot.Epoch).Stores)) {
		q.wrong(law.Contract, "blob %d is said to be at %s, which does not fit %s", c.Blob, sim.Describe(p), keys.Slot(c.slot.Star, c.slot.Epoch, c.slot.Slot))
	}
}

// mayRefuseChunk reports whether the model gives this refusal in a state that the chunk may have met.
func (q *request) mayRefuseChunk(c *chunk, ack serve.Ack) bool {
	st := q.stream(c.Stream)
	switch {
	case ack == serve.Ack{Reason: serve.NotOpen}:
		return !q.mustLead(c.Stream, &c.view)
	case ack == serve.Ack{Reason: serve.NoStream}:
		return st.IsDeleted()
	case ack == serve.Ack{Reason: serve.Behind} && c.Follows && st.IsDeleted():
		return true // The star may count chunks that came after the deletion. Clients retry this refusal.
	case !q.wasLive(c.Stream):
		return false
	case ack == serve.Ack{Reason: serve.Behind} && c.Follows && c.previous != nil && (!c.previous.acked || q.mayForgetSession(c.previous) || !q.mustLead(c.Stream, &c.previous.view)):
		return true // A star that has opened the stream again does not know whose chunk is the last.
	}
	from, to := st.statesMet(c)
	for n := from; n <= to; n++ {
		state, want := st.StateAfter(n), serve.Ack{}
		switch state.Check(&c.batch) {
		case model.OutOfOrder:
			want = serve.Ack{Reason: serve.Behind}
		case model.WrongToken:
			want = serve.Ack{Reason: serve.Fenced, Token: state.Token}
		case model.WrongSeqNum:
			want = serve.Ack{Reason: serve.Moved, First: state.Next}
		default:
			if only := c.Condition.Epoch; only != 0 && q.ever(keys.Writer(c.Stream), func(val string) bool { return writer(val).Epoch != only }) {
				want = serve.Ack{Reason: serve.Moved, First: state.Next}
			}
		}
		if ack == want {
			return true
		}
	}
	return false
}

// statesMet returns how many entries the stream had, at least and at most, as a chunk had its turn.
// A star takes chunks in the order in which they were sent.
func (st *stream) statesMet(c *chunk) (from, to int) {
	to = len(st.chunks)
	for i := to - 1; i >= c.told; i-- {
		switch other := st.chunks[i]; {
		case other.star != c.star:
		case other.Blob < c.Blob:
			return i + 1, to
		default:
			to = i
		}
	}
	return c.told, to
}

// mayFailAppend reports whether a whole append had a cause to fail: its epoch has ended.
func (q *request) mayFailAppend(why serve.Reason) bool {
	if why != serve.Undecided {
		for _, c := range q.chunks {
			q.refuse(c)
		}
	}
	switch why {
	case serve.Undecided: // The star could not see whose slot stands below the cut, or that has too few replicas.
		q.process(q.proc).gaveUpAt = q.changes
		return q.mayHaveAbandoned() || q.hasRolled() && (q.process(q.proc).blindAt >= q.began || q.sim.Dials.MinReplicas > 1)
	case serve.FewReplicas:
		return q.hadFewReplicas()
	case serve.NotOpen: // A refusal waits for the slot before it, and fails if the star gives that up.
		return q.hasRolled() || q.mayHaveAbandoned() || q.process(q.proc).gaveUpAt > 0 && q.process(q.proc).gaveUpAt >= q.began
	case serve.Closing, serve.Gone:
		return q.mayHaveAbandoned()
	default:
	}
	return false
}
