package serve

import (
	"nova/core"
	"nova/core/plan"
)

// AgeLimit says which records a reader hides, by its own clock, before retention has trimmed them.
//
// A read that meets an overdue record continues at the first record that has not expired. The margin
// between the two is the time that it has to get there.
type AgeLimit struct {
	MaxAge core.Ms // the stream's policy; 0: none
	Now    core.Ms
}

// The margin is half of what reads promise: a twentieth of the policy, and a second.
const (
	marginShare = 40
	leastMargin = 500
)

func (l AgeLimit) expiredUpTo() core.Ms { return l.Now - l.MaxAge }

func (l AgeLimit) overdueUpTo() core.Ms { return l.expiredUpTo() - l.MaxAge/marginShare - leastMargin }

// Skip returns where a read continues if the first of some extents is overdue, and otherwise 0.
func (l AgeLimit) Skip(extents []Extent) (next uint64) {
	if l.MaxAge == 0 || len(extents) == 0 || extents[0].Newest > l.overdueUpTo() {
		return 0
	}
	for i := 0; i < len(extents) && extents[i].Newest <= l.expiredUpTo(); i++ {
		next = extents[i].End()
	}
	return next
}

// skipRows is Skip for the refs of a read from a record on. It needs no object.
func (l AgeLimit) skipRows(rows []core.Row, from uint64) (next uint64) {
	for i := 0; l.MaxAge > 0 && i < len(rows); i++ {
		row, err := plan.DecodeRefRow(rows[i])
		if err != nil || row.First > max(from, next) {
			break
		}
		if i == 0 && plan.ExpireRow(&row.Ref, l.overdueUpTo()).Point <= from {
			break
		}
		if next = plan.ExpireRow(&row.Ref, l.expiredUpTo()).Point; next < row.End {
			break
		}
	}
	return next
}

// ageLimit is that of the time at which the plan began to read its rows.
func (p *ReadPlan) ageLimit(e *core.Env) AgeLimit {
	return AgeLimit{MaxAge: p.MaxAge, Now: p.Until - e.Dials.PlanTTL}
}

// skipChunks is AgeLimit.Skip for a finished plan. The first object's footer goes beyond the read's limit.
func (p *ReadPlan) skipChunks(e *core.Env, id uint64, extents []Extent) uint64 {
	limit := p.ageLimit(e)
	next := limit.Skip(extents)
	if next == 0 || !p.parts[0].cut {
		return next
	}
	if first := &p.parts[0].extent; first.Newest <= limit.expiredUpTo() {
		return max(next, first.End())
	}
	return plan.FirstUnexpired(p.footers.At(0).footer, id, next, limit.expiredUpTo())
}

// endExpired ends the plan as if the records below next were trimmed.
func (p *ReadPlan) endExpired(next uint64) core.Verdict {
	*p = ReadPlan{step: planDone, Reason: Trimmed, Watermark: next, ByAge: true, MaxAge: p.MaxAge}
	return core.Done
}
