package duty

import (
	"fmt"
	"slices"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/core/plan"
	"nova/core/protocol"
)

// giveUp marks records as lost whose loss a person has accepted, and which a RecordCheck has just
// found damaged once more. Readers of exactly these records are then told that they are lost.
//
//   - A span becomes a lost entry, between what is left of its ref.
//   - An entry without an intact live chunk is marked as lost, and its object gets a reap-check.
//   - Any other entry gets the next revision of its object, in which the damaged chunks are marked
//     as lost. Its row of damage/records goes with the next check.
type giveUp struct {
	task
	step    giveUpStep
	output  plan.Output
	rewrite protocol.Rewrite
}

type giveUpStep uint8

const (
	giveUpChoose giveUpStep = iota
	giveUpMarkRef
	giveUpRewriteObject
)

// Step reports whether it has ended. After a failure the row stays accepted.
func (g *giveUp) Step(t core.Turn, e *core.Env, id uint64, c *RecordCheck) bool {
	for {
		v := core.Working
		switch core.AtStep(&t, g.step) {
		case giveUpChoose:
			if g.step = giveUpMarkRef; !c.Found.Covers(c.Place.LiveFrom, c.Place.End) {
				g.output = plan.GCOutput(&e.Stores, c.stream.Val.Bucket, id, c.stream.Version, c.watermark, c.ref, c.entry())
				g.output.Sources[0].KnownFooter, g.output.NoCopy = c.inspect.Footer.WithLost(&c.Found), true
				g.step = giveUpRewriteObject
			}
			continue
		case giveUpMarkRef:
			v = g.do(t, func() core.Op { return markLost(t.Now, e, id, c) })
		case giveUpRewriteObject:
			v = g.rewrite.Step(t, e, &g.output, noLease)
		}
		if v == core.Done {
			for _, r := range c.Found.Ranges {
				t.NoteOf(core.NoteLost, int64(r.End-r.First), fmt.Sprintf("%s: records %d to %d", c.stream.Key, r.First, r.End-1))
			}
		}
		return v != core.Working
	}
}

// markLost returns the transaction that marks a whole span or entry as lost.
func markLost(now core.Ms, e *core.Env, id uint64, c *RecordCheck) core.Op {
	writes := []core.Write{core.If(c.stream.Version), core.If(c.ref.Version), core.If(c.row.Version), core.Del(c.row.Key)}
	ref := c.ref.Ref
	if !c.Place.InSlot() {
		ref.Entries = slices.Clone(ref.Entries)
		entry := &ref.Entries[c.entry()]
		entry.Lost = true
		return core.Txn(append(writes, core.Put(c.ref.Key, ref.Encode()), plan.ArmReap(&e.Dials, c.Found.Object, entry, now))...)
	}
	parts, _ := plan.SplitSpans(&ref, func(s *format.Span) bool { return s.Chunk.First == c.Place.First })
	for i := range parts {
		writes = append(writes, core.Put(keys.Ref(id, parts[i].End-1), parts[i].Encode()))
	}
	// A commit of the chain's era compares only its first and last ref, and its lease.
	return core.Txn(append(writes, core.Del(keys.ChainLease(ref.Star, ref.Epoch)))...)
}
