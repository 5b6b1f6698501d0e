package admin

import (
	"nova/core"
	"nova/core/format"
	"nova/core/plan"
	"nova/core/protocol"
)

// placeCheck is the first check of a place, which only tells whether it is intact. It reads the footer of
// a settled object once. protocol.Inspect reads it twice because of caches, which a scrub bypasses.
type placeCheck struct {
	span   protocol.Inspect
	read   core.Call
	footer format.Footer
	chunks protocol.Checksums
}

func (m *placeCheck) step(t core.Turn, p *plan.Place) (ended, intact bool) {
	if p.InSlot() {
		v := m.span.Step(t, p, protocol.AllRecords())
		return v != core.Working, v == core.Done && m.span.Bad == nil
	}
	if m.footer == "" {
		reply, answered := m.read.Await(t, core.ReadRange(p.Replicas[0], p.Footer.Off, p.Footer.Len))
		if !answered {
			return false, false
		}
		footer, err := format.DecodeFooter(reply.Val)
		if reply.Outcome != core.OK || err != nil {
			return true, false
		}
		m.footer = footer
	}
	live := protocol.AllRecords()
	live.First = p.LiveFrom
	v := m.chunks.Step(t, p.Replicas[0], m.footer, live, true)
	return v != core.Working, v == core.Done && m.chunks.Bad == nil
}
