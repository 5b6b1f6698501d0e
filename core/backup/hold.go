package backup

import (
	"slices"

	"nova/core"
	"nova/core/format"
	"nova/core/internal/fanout"
	"nova/core/keys"
)

// TakeHold keeps a backup recoverable beyond the undo window, with every object that it or a later one
// names. It writes the hold to every standard store, checks that the backup is still recoverable, and then
// confirms the hold. An auditor that lists a later backup also lists the hold, so no floor passes it.
//
// Done: the backup is recoverable, and Held says whether it stays so. Again: a store gave no listing.
// Broken: the backup has left the window.
type TakeHold struct {
	step  holdStep
	calls fanout.Calls
	list  List

	About string // the caller sets it: the contents of the hold, which no auditor reads

	Held       bool
	Unanswered bool // a write got no definite answer, so another attempt may hold
}

// LongestHold is how far ahead a hold may end. A prune deletes one that ends later, which a wrong clock has dated.
const LongestHold = core.Ms(2 * 60 * 60 * 1000)

// Newest returns when the newest backup began, once the verdict is Done.
func (m *TakeHold) Newest() core.Ms { return m.list.Backups[0].Began }

type holdStep uint8

const (
	holdWrite holdStep = iota
	holdCheck
	holdConfirm
)

// Step takes a hold that is not confirmed. Without Until it writes nothing, and only checks.
func (m *TakeHold) Step(t core.Turn, e *core.Env, h keys.Hold) core.Verdict {
	stores := e.Stores.ByClass[core.Standard]
	for {
		switch core.AtStep(&t, m.step) {
		case holdWrite:
			if h.Until != 0 && !m.write(t, e, h) {
				return core.Working
			}
			m.step = holdCheck
		case holdCheck:
			switch {
			case !m.list.RunWith(t, &e.Dials, stores):
				return core.Working
			case m.list.Answered < len(stores):
				return core.Again
			case len(m.list.Backups) == 0 || !slices.Contains(m.list.Recoverable(m.list.Backups[0].Generation, e.Dials.ReadGrace), h.Backup):
				m.Held = false
				return core.Broken
			case !m.Held || h.Until <= m.list.Backups[0].Began: // The clock may be behind.
				m.Held = false
				return core.Done
			}
			m.step = holdConfirm
		case holdConfirm:
			if h.Confirmed = true; !m.write(t, e, h) {
				return core.Working
			}
			return core.Done
		}
	}
}

// write reports whether every store has answered, and sets Held.
func (m *TakeHold) write(t core.Turn, e *core.Env, h keys.Hold) bool {
	stores := e.Stores.ByClass[core.Standard]
	replies, answered := m.calls.Run(t, len(stores), func(i int) core.Op {
		return create(stores[i], h.Key(), format.Seal(h.Key(), m.About), e.Dials.NotAfter(t.Now))
	})
	m.Held = answered && !slices.ContainsFunc(replies, func(r core.Reply) bool { return !stored(&r) })
	m.Unanswered = slices.ContainsFunc(replies, func(r core.Reply) bool { return r.Outcome == core.Unknown })
	return answered
}
