package trials

import (
	"fmt"
	"slices"

	"nova/core"
	"nova/core/format"
	"nova/core/serve"
	"nova/sim/checks"
)

// read holds that a reader gets the records before a harmed object and those in any intact replica,
// and that it says what is wrong with the others.
func (t *trial) read() {
	at := t.random.IntN(len(t.places))
	p := t.places[at]
	_, watermark := checks.StreamState(&t.world.Meta, t.stream)
	first := pick(t, t.places[max(0, at-t.random.IntN(3))].Chunks)
	from := max(pick(t, []uint64{first.First, first.End() - 1}), watermark)
	limit := p.End - from + pick(t, []uint64{0, 0, 1, 1000})
	t.harm(p.Key, p.Stores, p.Chunks)
	t.retireSome(p.Stores)
	var plan serve.ReadPlan
	v := t.run(func(turn core.Turn) core.Verdict {
		return plan.Step(beforeExpiry(turn), &t.env, t.stream, from, limit)
	})
	blocked := !p.Readable(t.world)
	if fails := blocked && from >= p.First; v != core.Done || fails != (plan.Reason != serve.None) || !fails && blocked && plan.Next > p.First {
		t.wrong(fmt.Sprintf("a read of stream %d from %d ends at %d (%s, reason: %s)", t.stream, from, plan.Next, v, plan.Reason))
	}
	t.disturb(p.Stores, 1+len(plan.Extents))
	var fetch serve.Fetch
	t.finish(func(turn core.Turn) bool { return fetch.Step(beforeExpiry(turn), &t.env, plan.Extents, plan.Until, 0) })
	var want serve.Fetch
	for i := range slices.Backward(plan.Extents) {
		reason, degraded := t.fetched(&plan.Extents[i], i)
		if reason != serve.None {
			want.Reason, want.Failed = reason, i
		} else if degraded {
			want.Degraded = max(want.Degraded, i+1)
		}
	}
	if fetch.Reason != want.Reason || fetch.Failed != want.Failed || fetch.Degraded != want.Degraded {
		t.wrong(fmt.Sprintf("a fetch from %s gives %q at extent %d, degraded %d; the stores say %q at %d, degraded %d",
			p.Key, fetch.Reason, fetch.Failed, fetch.Degraded, want.Reason, want.Failed, want.Degraded))
	}
}

// beforeExpiry sets the reader's clock to a time at which no record has expired.
func beforeExpiry(turn core.Turn) core.Turn {
	turn.Now = 0
	return turn
}

// fetched returns how the fetch of an extent must have ended.
func (t *trial) fetched(x *serve.Extent, sink int) (reason serve.Reason, degraded bool) {
	if x.Lost {
		return serve.Lost, false
	}
	reason = serve.Missing
	for i, at := range x.At {
		switch b := t.world.Bucket(at.Store); {
		case slices.ContainsFunc(t.failed, func(op core.Op) bool { return op.Store == at.Store && int(op.Num) == sink }):
			reason = serve.Undecided
		case b.Retired || b.Served(at.Key) == nil:
		case checks.HasChunk(b.Served(at.Key), &format.Chunk{Off: x.Off, Len: x.Len, CRC: x.CRC}):
			return serve.None, i > 0 && reason != serve.Undecided
		case reason == serve.Missing:
			reason = serve.Damaged
		}
	}
	return reason, false
}
