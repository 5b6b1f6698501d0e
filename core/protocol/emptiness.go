package protocol

import (
	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/core/plan"
)

// Emptiness reads the rows on which delete-on-empty is decided. They show only what is absorbed:
// before it deletes, the caller must know that the writer's chain holds nothing more of the stream.
type Emptiness struct {
	step emptinessStep
	call core.Call
	name Row[format.Name]

	Stream Row[format.Stream]
	Writer Row[format.Writer] // Rev 0: no star has ever led the stream
	Empty  bool               // the stream has delete-on-empty, and every absorbed record is trimmed
	Why    string             // Broken: what an operator needs to know
}

type emptinessStep uint8

const (
	emptinessReadStream emptinessStep = iota
	emptinessReadWriter
	emptinessReadWatermark
	emptinessReadName
)

// Step reads the rows of stream id, until one shows that the stream stays.
func (m *Emptiness) Step(t core.Turn, id uint64) core.Verdict {
	for {
		switch core.AtStep(&t, m.step) {
		case emptinessReadStream:
			stream, v := Lookup(&m.call, t, keys.Stream(id), format.DecodeStream)
			if m.Why = stream.Why; v != core.Done || stream.Val.Deleted || stream.Val.DeleteOnEmpty == 0 {
				return v
			}
			m.Stream, m.step = stream, emptinessReadWriter
		case emptinessReadWriter:
			writer, v := Lookup(&m.call, t, keys.Writer(id), format.DecodeWriter)
			if m.Why = writer.Why; v != core.Done {
				return v
			}
			m.Writer, m.step = writer, emptinessReadWatermark
		case emptinessReadWatermark: // A watermark never falls, so it needs no compare.
			watermark, v := Lookup(&m.call, t, keys.Trim(id), format.DecodeNumber)
			if m.Why = watermark.Why; v != core.Done || watermark.Val < m.Writer.Val.End {
				return v
			}
			m.step = emptinessReadName
		case emptinessReadName:
			name, v := Lookup(&m.call, t, keys.Name(m.Stream.Val.Bucket, m.Stream.Val.Name), format.DecodeName)
			if m.Why = name.Why; v != core.Done {
				return v
			}
			m.name, m.Empty = name, true
			return v
		}
	}
}

// Deadline is when an empty stream may go: the minimum age after its creation or its last record.
func (m *Emptiness) Deadline() core.Ms {
	return max(m.Stream.Val.Birth, m.Writer.Val.Newest) + m.Stream.Val.DeleteOnEmpty
}

// Delete returns the writes that delete the stream. They fail if the stream has been configured,
// claimed or absorbed into since it was read.
func (m *Emptiness) Delete(d *core.Dials, id uint64, now core.Ms) []core.Write {
	writes := append(Tombstone(d, id, m.Stream, m.name, now), core.If(m.Writer.Version), core.Del(keys.EmptyHint(id)))
	// The duty has left this marker beside the hint, in case the leader does not act.
	fallback := plan.EmptyMarker(d, id, plan.NextTick(&m.Stream.Val, plan.BetweenEmptyChecks(d), now))
	writes = append(writes, core.Del(fallback.Version.Key))
	return append(writes, plan.Notice(id)...)
}
