package serve

import (
	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/core/plan"
)

// Trim raises the watermark of a stream: records below the watermark are gone at once for
// every reader. A trim moves nothing else, and arms nothing but delete-on-empty.
type Trim struct {
	verb
	step   trimStep
	stream row[format.Stream]
	row    core.Version

	// Watermark is that of the stream if Reason is None; somebody may have raised it higher already.
	// If Reason is BeyondEnd, Watermark is the end of what is absorbed. What was acknowledged
	// since can be trimmed once it is absorbed.
	Watermark uint64
}

type trimStep uint8

const (
	trimReadStream trimStep = iota
	trimReadWriter
	trimReadWatermark
	trimRaiseWatermark
	trimDone
)

// Step raises the watermark of stream id to a sequence number.
func (m *Trim) Step(t core.Turn, e *core.Env, id, to uint64) core.Verdict {
	for {
		switch core.AtStep(&t, m.step) {
		case trimReadStream:
			stream, reason, v := readStream(&m.call, t, id)
			if reason != None {
				return m.end(reason, 0, v)
			}
			m.stream, m.step = stream, trimReadWriter
		case trimReadWriter:
			writer, reason, v := lookup(&m.call, t, keys.Writer(id), format.DecodeWriter)
			switch {
			case reason != None:
				return m.end(reason, 0, v)
			case to > writer.Val.End:
				return m.end(BeyondEnd, writer.Val.End, v)
			}
			m.step = trimReadWatermark
		case trimReadWatermark:
			watermark, reason, v := lookup(&m.call, t, keys.Trim(id), format.DecodeNumber)
			switch {
			case reason != None:
				return m.end(reason, 0, v)
			case watermark.Rev != 0 && watermark.Val >= to && !e.Dials.KeepsBackups(): // With a change log it is written again: whoever raised it may not have logged it.
				return m.end(None, watermark.Val, v)
			}
			m.row, m.step = watermark.Version, trimRaiseWatermark
			m.Watermark = watermark.Val
		case trimRaiseWatermark:
			to = max(to, m.Watermark)
			retry, v := m.commit(t, func() core.Op {
				writes := []core.Write{core.If(m.stream.Version), core.If(m.row), core.Put(m.row.Key, format.EncodeNumber(to))}
				if e.Dials.KeepsBackups() { // No slot records this trim.
					writes = append(writes, core.IfMissing(keys.ChangePrefix))
				}
				writes = append(writes, plan.ArmEmpty(&e.Dials, id, &m.stream.Val, t.Now)...)
				// A leader serves its last records without reading the watermark, and knows only the trims that are commands.
				writes = append(writes, plan.Notice(id)...)
				return core.Txn(writes...)
			})
			if !retry {
				return m.end(None, to, v)
			}
			m.step = trimReadStream
		case trimDone:
			return core.Done
		}
	}
}

// end gives the answer if the verdict is Done. If not, there is none yet.
func (m *Trim) end(r Reason, mark uint64, v core.Verdict) core.Verdict {
	if v == core.Done {
		*m = Trim{step: trimDone, verb: verb{Reason: r}, Watermark: mark}
	}
	return v
}
