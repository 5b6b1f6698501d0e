package protocol

import (
	"slices"

	"nova/core"
	"nova/core/format"
	"nova/core/plan"
)

// checkedAtOnce is how many bytes of neighbouring chunks one request checks, at most.
const checkedAtOnce = 16 << 20

// Checksums compares the bytes of an object with the checksums of its footer. Neighbouring chunks
// share a request. If that fails, it is halved until the damaged chunks are known.
//
// Done: Bad has the damaged chunks. Again: an answer was not definite.
type Checksums struct {
	call  core.Call
	next  int // the chunks before it are judged
	width int // chunks of the next request, at most; 0: any number

	Bad    []format.Records // ascending; neighbours of one stream are joined; immutable
	Absent bool             // the store called the object absent
}

type checksumsStep uint8

const checksumsCheckChunks checksumsStep = 0

// Step checks the chunks that have records among some. With first, it ends at the first damaged one.
func (c *Checksums) Step(t core.Turn, object core.Obj, footer format.Footer, among format.Records, first bool) core.Verdict {
	core.AtStep(&t, checksumsCheckChunks)
	wanted := func(i int) bool {
		chunk := footer.Chunk(i)
		return chunk.Len > 0 && chunk.End() > among.First && chunk.First < among.End
	}
	for c.next < footer.Len() && (!first || c.Bad == nil) {
		if !wanted(c.next) {
			c.next++
			continue
		}
		run, n := footer.Chunk(c.next), 1
		for ; c.next+n < footer.Len() && n != c.width && wanted(c.next+n) && !c.Absent; n++ {
			chunk := footer.Chunk(c.next + n)
			if chunk.Off != run.Off+run.Len || run.Len+chunk.Len > checkedAtOnce {
				break
			}
			run.CRC, run.Len = format.CombineCRC(run.CRC, chunk.CRC, chunk.Len), run.Len+chunk.Len
		}
		outcome := core.Absent
		if !c.Absent {
			r, answered := c.call.Await(t, core.Check(object, run.Off, run.Len, run.CRC))
			if !answered {
				return core.Working
			}
			outcome = r.Outcome
		}
		switch c.Absent = outcome == core.Absent; {
		case outcome == core.OK:
			c.next, c.width = c.next+n, min(2*c.width, footer.Len())
		case !IsBad(outcome):
			return core.Again
		case n > 1 && !first:
			c.width = n / 2
		default:
			c.addBad(format.Records{First: run.First, End: run.End()})
			c.next++
		}
	}
	return core.Done
}

func (c *Checksums) addBad(r format.Records) {
	bad := c.Bad
	if n := len(bad); n > 0 && bad[n-1].End == r.First {
		bad, r.First = bad[:n-1], bad[n-1].First
	}
	c.Bad = append(slices.Clip(bad), r)
}

// AllRecords is every record that a stream can have.
func AllRecords() format.Records { return format.Records{End: 1<<64 - 1} }

// IsBad reports whether the answer to a read says definitely that the store lacks the right bytes.
func IsBad(o core.Outcome) bool { return o == core.Absent || o == core.Damaged || o == core.OutOfRange }

// Inspect finds the live records of a span or a catalog entry of which no store has an intact
// copy. It only reads. Without its footer no record of a settled object can be found, so all are
// damaged then.
//
// Done: Bad has those records. Again: a store that may have them gave no definite answer.
type Inspect struct {
	step    inspectStep
	call    core.Call
	replica int
	unsure  bool
	damaged uint8 // reads of the footer; see core.DamagedReads
	sums    Checksums

	Bad    []format.Records // whole chunks; immutable
	Absent bool             // with Bad: no store has the object
	Footer format.Footer    // of a settled object, if it is intact
}

type inspectStep uint8

const (
	inspectBegin inspectStep = iota
	inspectCheckSpan
	inspectReadFooter
	inspectCheckFooter
	inspectCheckChunks
)

// Step inspects a place. Of a settled object it checks only the chunks with records among some.
func (m *Inspect) Step(t core.Turn, p *plan.Place, among format.Records) core.Verdict {
	for {
		switch core.AtStep(&t, m.step) {
		case inspectBegin:
			if m.step, m.Absent = inspectReadFooter, true; p.InSlot() {
				m.step = inspectCheckSpan
			}
		case inspectCheckSpan: // Any intact replica will do.
			if m.replica == len(p.Replicas) && m.unsure {
				return core.Again
			} else if m.replica == len(p.Replicas) {
				m.Bad = []format.Records{p.Records}
				return core.Done
			}
			r, answered := m.call.Await(t, core.Check(p.Replicas[m.replica], p.Chunk.Off, p.Chunk.Len, p.Chunk.CRC))
			if !answered {
				return core.Working
			}
			if r.Outcome == core.OK {
				return core.Done
			}
			if m.replica++; !r.Retired() { // Nobody waits for a retired store.
				m.unsure, m.Absent = m.unsure || !IsBad(r.Outcome), m.Absent && r.Outcome == core.Absent
			}
		case inspectReadFooter:
			r, answered := m.call.Await(t, core.ReadRange(p.Replicas[0], p.Footer.Off, p.Footer.Len))
			if !answered {
				return core.Working
			}
			footer, err := format.DecodeFooter(r.Val)
			switch {
			case r.Outcome == core.OK && err == nil:
				m.Footer, m.step = footer, inspectCheckFooter
			case r.Outcome == core.Absent || m.damaged+1 == core.DamagedReads || r.Outcome != core.OK && !IsBad(r.Outcome):
				return m.withoutFooter(p, r.Outcome)
			default:
				m.damaged++
			}
		case inspectCheckFooter: // The host may have had the footer in a cache, which other readers lack.
			r, answered := m.call.AwaitFunc(t, func() core.Op {
				return core.Check(p.Replicas[0], p.Footer.Off, p.Footer.Len, format.CRC([]byte(m.Footer)))
			})
			if !answered {
				return core.Working
			}
			if r.Outcome != core.OK {
				return m.withoutFooter(p, r.Outcome)
			}
			m.step = inspectCheckChunks
		case inspectCheckChunks:
			v := m.sums.Step(t, p.Replicas[0], m.Footer, format.Records{First: max(among.First, p.LiveFrom), End: among.End}, false)
			m.Bad, m.Absent = m.sums.Bad, m.sums.Absent
			return v
		}
	}
}

// withoutFooter ends with an answer that has brought no footer.
func (m *Inspect) withoutFooter(p *plan.Place, outcome core.Outcome) core.Verdict {
	if outcome != core.OK && !IsBad(outcome) {
		return core.Again
	}
	m.Bad, m.Absent, m.Footer = []format.Records{p.Records}, outcome == core.Absent, ""
	return core.Done
}
