package duty

import (
	"slices"

	"nova/core"
	"nova/core/format"
	"nova/core/plan"
	"nova/core/protocol"
)

// findDamage finds the first source of a failed output that has no intact copy, and records it.
//
// Done: Found is its place; without replicas, every source is intact. Again: nothing definite.
type findDamage struct {
	step     findDamageStep
	places   []plan.Place // that are left to inspect; immutable
	inspects core.Group[protocol.Inspect]
	verdicts core.Results[core.Verdict] // of the first places; Broken: it is damaged
	check    RecordCheck

	Found plan.Place
}

type findDamageStep uint8

const (
	findDamageInspectSources findDamageStep = iota
	findDamageRecordSource
)

// Step inspects the places, a few at a time.
func (f *findDamage) Step(t core.Turn, e *core.Env, stream uint64) core.Verdict {
	for len(f.places) > 0 {
		switch core.AtStep(&t, f.step) {
		case findDamageInspectSources:
			n := min(len(f.places), e.Dials.FootersAbreast)
			if f.verdicts.Len() != n {
				f.verdicts.Make(n)
			}
			if !f.inspects.Run(t, n, n, func(i int, m *protocol.Inspect, t core.Turn) bool {
				v := m.Step(t, &f.places[i], protocol.AllRecords())
				if f.verdicts.Set(i, v); v == core.Done && m.Bad != nil {
					f.verdicts.Set(i, core.Broken)
				}
				return v != core.Working
			}) {
				return core.Working
			}
			switch i := slices.IndexFunc(f.verdicts.All(), func(v core.Verdict) bool { return v != core.Done }); {
			case i < 0:
				*f = findDamage{places: f.places[n:]}
			case *f.verdicts.At(i) == core.Again:
				return core.Again
			default:
				*f = findDamage{places: f.places[i : i+1], step: findDamageRecordSource}
			}
		case findDamageRecordSource: // The rewrite goes on whether or not the metastore takes the row.
			if f.check.Step(t, e, Suspect{Stream: stream, Record: f.places[0].First}) == core.Working {
				return core.Working
			}
			*f = findDamage{Found: f.places[0]}
		}
	}
	return core.Done
}

// suspectsSources reports whether a rewrite may have failed for the bytes of a source.
func suspectsSources(fault protocol.Fault) bool {
	return fault == protocol.SourceGone || fault == protocol.SourceDamaged || fault == protocol.OutputDamaged
}

// avoidDamage is called once the sources of a failed output are inspected. Working means that the
// stream goes on with its next window, without the damaged source.
func (m *rewriteStream) avoidDamage(t core.Turn, v core.Verdict) core.Verdict {
	switch p := &m.damage.Found; {
	case v != core.Done:
		return v
	case p.Replicas == nil: // The damage was in a copy, or has passed.
		if m.noCopy, m.lostRaces = true, m.lostRaces+1; m.lostRaces > maxLostRaces {
			t.Explain("its writes keep meeting damage that no check of their sources finds")
			return core.Again
		}
	case !p.InSlot():
		m.mergeFrom = p.End
	default:
		rows := m.window.Output.Rows
		m.stopBefore(&rows[slices.IndexFunc(rows, func(r plan.RefRow) bool { return r.End > p.First })].Ref)
	}
	return core.Working
}

// refOfMissingSlot returns the window's first ref to the slot that its rewrite found missing, or nil.
func (m *rewriteStream) refOfMissingSlot() *format.Ref {
	output, source := &m.window.Output, m.rewrite.Source
	i := slices.IndexFunc(output.Chunks, func(c plan.PlannedChunk) bool { return c.Source == source })
	if m.rewrite.Fault != protocol.SourceGone || i < 0 {
		return nil
	}
	return &output.Rows[output.Chunks[i].Row].Ref
}

// stopBefore makes the next windows end before a ref that names a missing or damaged chunk.
func (m *rewriteStream) stopBefore(ref *format.Ref) {
	m.slotMissing, m.missingFrom, m.missingEnd = true, ref.First, ref.End
}

// skipMissing goes on behind the ref before which the windows have ended, and reports whether it
// may. A ref of this batch keeps the batch's marker. Refs of earlier batches are left to their own
// markers. A ref of a later batch ends the rewrite: the era would take that batch for rewritten.
func (m *rewriteStream) skipMissing(job *streamJob) bool {
	if !m.slotMissing || m.missingFrom >= job.batchEnd {
		return false
	}
	if m.missingEnd > job.batchFirst {
		m.left = leftUnreadable
	}
	m.slotMissing, m.chainEnd, m.skipped = false, 0, max(m.missingEnd, job.batchFirst)
	return true
}
