package protocol

import (
	"strings"

	"nova/core"
	"nova/core/format"
)

const (
	maxStops    = 32
	firstWindow = 8        // slots: most chains that are settled have few that are not absorbed
	keptFooters = 64 << 20 // bytes of footers that a settlement keeps; it reads the others again
)

// slotsAhead adopts the slots of an open chain a window at a time, by the rule of JudgeSlot, and keeps
// their footers for the absorb. It writes nothing: a slot that it cannot adopt is left to JudgeSlot.
type slotsAhead struct {
	window   int // slots that are being read
	reads    core.Group[core.Call]
	replicas core.Results[replica]    // by slot and store
	footers  core.Results[SlotFooter] // likewise; zero: none was read whole

	kept  core.Results[SlotFooter] // ascending, not always without a hole
	bytes int                      // of kept
	stops int                      // slots that were left to JudgeSlot
}

// adopt raises slot to the first one that it cannot adopt, and reports whether it has found that.
func (a *slotsAhead) adopt(t core.Turn, e *core.Env, c *Chain, slot *uint64) bool {
	stores := len(c.Const.Stores)
	for {
		if a.reads.Idle() {
			a.window = min(max(4*a.window, firstWindow), e.Dials.SlotsAhead)
			a.replicas.Make(a.window * stores)
			a.footers.Make(a.window * stores)
		}
		if !a.read(t, c, *slot) {
			return false
		}
		a.reads = core.Group[core.Call]{}
		for i := 0; i < a.replicas.Len(); i += stores {
			if fate, _ := fateOf(a.replicas.All()[i : i+stores]); fate != FateAdopt {
				*a = slotsAhead{kept: a.kept, bytes: a.bytes, stops: a.stops + 1}
				return true
			}
			a.keep(&e.Dials, a.footers.All()[i:i+stores])
			*slot++
		}
		if a.window == e.Dials.SlotsAhead { // A long chain, whose stops came from failed reads.
			a.stops = 0
		}
	}
}

// overtaken reports whether the chain seems to grow faster than a fence is written: its star is alive.
func (a *slotsAhead) overtaken() bool { return a.stops >= maxStops }

// read reads the tail of every replica in the window.
func (a *slotsAhead) read(t core.Turn, c *Chain, from uint64) bool {
	n := a.replicas.Len()
	return a.reads.Run(t, n, n, func(i int, call *core.Call, t core.Turn) bool {
		obj, slot := c.replica(from, i)
		r, answered := call.Await(t, core.ReadTail(obj, format.TailRead))
		if !answered {
			return false
		}
		if a.replicas.Set(i, judgeReplica(r)); *a.replicas.At(i) == replicaSlot {
			if tail, err := format.ParseTail(r.Val, r.Size); err == nil && tail.Whole {
				a.footers.Set(i, SlotFooter{slot, tail.Window, format.Footer(strings.Clone(string(tail.Footer)))})
			}
		}
		return true
	})
}

// keep keeps the footer of a slot's first replica that has one.
func (a *slotsAhead) keep(d *core.Dials, replicas []SlotFooter) {
	for _, s := range replicas {
		if s.Footer != "" && int64(a.bytes+len(s.Footer)) <= d.LimitBytes(keptFooters) {
			a.kept.Insert(a.kept.Len(), s)
			a.bytes += len(s.Footer)
			return
		}
	}
}
