package protocol

import "nova/core"

// CloseChain stops the star of an open chain with a fence. It needs no row, so a restore can use it
// against a star that has another metastore. Unlike a Settlement, it does not yield to a living star.
//
// Done: no slot from End on is ever acknowledged, and each slot below End exists or was committed.
// Again: a store gave no answer.
type CloseChain struct {
	step   closeStep
	judge  JudgeSlot
	ahead  slotsAhead
	fences fenceWindow

	End uint64 // the caller sets it to a slot below which all were committed
	// Passive is for a caller whose fences are not written. It judges only the slot at End, and so does
	// not chase a living star.
	Passive bool
}

type closeStep uint8

const (
	closeJudgeSlot closeStep = iota
	closeReadAhead
	closeFenceAhead
)

// Step closes the chain.
func (m *CloseChain) Step(t core.Turn, e *core.Env, c *Chain) core.Verdict {
	for {
		switch core.AtStep(&t, m.step) {
		case closeJudgeSlot:
			if !m.judge.Step(t, e, c, m.End, t.Now) {
				return core.Working
			}
			judge := m.judge
			switch m.judge = (JudgeSlot{}); judge.Fate {
			case FateDead:
				return core.Done
			case FateAdopt, FateTorn:
				m.End++
			default:
				return core.Again
			}
			if m.Passive {
				return core.Done
			}
			if m.step = closeReadAhead; judge.Fate == FateTorn || judge.proven { // A hole is no sign of a living star.
				m.step = closeJudgeSlot
			}
		case closeReadAhead:
			if !m.ahead.adopt(t, e, c, &m.End) {
				return core.Working
			}
			m.ahead, m.step = slotsAhead{}, closeFenceAhead
		case closeFenceAhead: // A busy star outruns a judge. The purge covers two pipelines from the cut.
			if !m.fences.step(t, e, c, m.End, m.End+2*uint64(c.Const.Pipeline), t.Now) {
				return core.Working
			}
			m.fences, m.step = fenceWindow{}, closeJudgeSlot
		}
	}
}
