package restore

import (
	"cmp"
	"fmt"
	"slices"

	"nova/core"
	"nova/core/format"
	"nova/core/internal/fanout"
	"nova/core/keys"
	"nova/core/plan"
	"nova/core/protocol"
)

// gaps marks as lost the records that are missing before a batch, so that the records after them
// keep their numbers. A read of the gap returns an error that names it.
//
// Unless it is forced, it stops at a gap whose records another chain may have. That is any gap of a
// stream that has not reached this chain yet.
type gaps struct {
	step   gapsStep
	calls  fanout.Calls
	firsts []format.Chunk // the first chunk of each stream that is not judged yet; immutable
	writes []core.Write   // immutable
	filled bool           // a gap is marked
	open   bool           // it has stopped at a gap
}

type gapsStep uint8

const (
	gapsBegin gapsStep = iota
	gapsReadStream
	gapsWriteLoss
)

func (g *gaps) run(t core.Turn, e *core.Env, claim core.Version, c *chain, batch []protocol.SlotFooter, forced bool, report *Report) core.Verdict {
	for {
		switch core.AtStep(&t, g.step) {
		case gapsBegin:
			var chunks []format.Chunk
			for _, slot := range batch {
				chunks = append(chunks, slot.Footer.Chunks()...)
			}
			slices.SortStableFunc(chunks, func(a, b format.Chunk) int { return cmp.Compare(a.Stream, b.Stream) })
			g.firsts, g.step = slices.CompactFunc(chunks, func(a, b format.Chunk) bool { return a.Stream == b.Stream }), gapsReadStream
		case gapsReadStream:
			if len(g.firsts) == 0 {
				return core.Done
			}
			next := g.firsts[0]
			read := [...]string{keys.Stream(next.Stream), keys.Writer(next.Stream)}
			rows, v := g.calls.All(t, len(read), func(i int) core.Op { return core.Get(read[i]) })
			if v != core.Done {
				return v
			}
			g.firsts = g.firsts[1:]
			stream, noStream := format.DecodeStream(rows[0].Val)
			record, err := format.DecodeWriter(rows[1].Val)
			if noStream == nil && !stream.Deleted && (err == nil || rows[1].Outcome == core.Absent) && record.End < next.First {
				if g.open = !forced && (record.Star != c.Star || record.Epoch != c.Epoch); g.open {
					return core.Done
				}
				name := streamName(next.Stream, stream.Bucket, stream.Name)
				report.loseOf(stream.Bucket, stream.Name, fmt.Sprintf("records %d to %d of %s are in no slot", record.End, next.First-1, name))
				record.Star, record.Epoch = c.Star, c.Epoch
				g.writes, g.filled, g.step = lostBefore(&e.Dials, &next, &stream, record, t.Now), true, gapsWriteLoss
			}
		case gapsWriteLoss:
			if _, v := g.calls.One(t, func() core.Op { return core.Txn(append([]core.Write{core.If(claim)}, g.writes...)...) }); v != core.Done {
				return v
			}
			g.step = gapsReadStream
		}
	}
}

// lostBefore returns the writes that mark the records from a stream's end up to a chunk as lost.
func lostBefore(d *core.Dials, next *format.Chunk, stream *format.Stream, record format.Writer, now core.Ms) (writes []core.Write) {
	if record.End == 0 && stream.MaxAge > 0 { // The stream's first ref arms retention.
		writes = append(writes, plan.ArmRetention(d, next.Stream, stream, now))
	}
	ref := plan.LostBefore(next, &record)
	return append(writes, ref, core.Put(keys.Writer(next.Stream), record.Encode()))
}
