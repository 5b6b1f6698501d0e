package protocol

import (
	"nova/core"
	"nova/core/format"
	"nova/core/plan"
)

// takeStanding takes the tail of the object that stands at the key. An object that is not the output
// has its intent condemned, from publishFindSchedule on.
func (p *Publish) takeStanding(t core.Turn, o *plan.Output, r *core.Reply) publishStep {
	switch r.Outcome {
	case core.OK:
		tail, err := format.ParseTail(r.Val, r.Size)
		if err != nil || tail.Kind != format.SettledObject {
			return publishFindSchedule
		}
		p.standing, p.Durable.Size = tail, r.Size
		if !tail.Whole {
			return publishReadStandingFooter
		}
		return p.cover(t, o, tail.Footer)
	case core.OutOfRange, core.Damaged: // An empty object, or one that is not what its store once took.
		return publishFindSchedule
	}
	return p.leave(core.Again) // Absent: nothing stands yet, and the next attempt begins anew under the same intent.
}

func (p *Publish) takeFooter(t core.Turn, o *plan.Output, r *core.Reply) publishStep {
	if r.Outcome != core.OK {
		return p.leave(core.Again)
	}
	footer, err := format.DecodeFooter(r.Val)
	if err != nil {
		return publishFindSchedule
	}
	return p.cover(t, o, footer)
}

// cover compares the standing object with the output, and takes the object for the output as
// far as it goes: to the end of a row.
func (p *Publish) cover(t core.Turn, o *plan.Output, footer format.Footer) publishStep {
	rows, match := p.layout.Compare(footer)
	switch match {
	case plan.MatchForeign:
		return publishFindSchedule
	case plan.MatchMidRow:
		t.NoteOf(core.NotePublishMidRow, 1, p.Durable.Obj.Key)
		return p.fail(MidRow, -1)
	case plan.MatchShorter:
		return p.fail(KeyTaken, -1)
	case plan.MatchOther:
		t.Explain("an object with other records has the key of its output")
		return p.leave(core.Again)
	}
	sources := make([]plan.SourceRead, p.footers.Len())
	for i := range sources {
		sources[i] = p.footers.At(i).read
	}
	if plan.CheckConserved(o, sources, rows, footer, p.standing.Window) != nil {
		return p.fail(Contradiction, -1)
	}
	if rows < len(o.Rows) {
		t.Note(core.NotePublishTruncated, 1)
	}
	p.Durable.Footer, p.Durable.Window = footer, p.standing.Window
	p.Durable.Rows, p.Durable.LiveFrom = rows, p.layout.LiveFrom()
	return p.finish(AllRecords())
}
