package checks

import (
	"strings"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/core/law"
	"nova/sim"
	"nova/sim/world"
)

// judgeGraces judges the dates of the reap-checks that one operation has written. Whoever arms
// or confirms a reap-check dates it one read grace ahead, or more, by the clock of the sender
// when it sent the operation. An object that dies just before it is probed has no other grace
// than that of the confirmation.
//
// A marker may also only move: its duty has failed, or an operator has put it back. Then its
// date is free, but a confirmed marker may not come sooner than before.
func judgeGraces(s *sim.Sim, e *sim.Effect, cs []world.Change) {
	if e == nil {
		return
	}
	sent := e.SentByClock
	for i := range cs {
		c := &cs[i]
		if c.Kind != world.RowPut || !strings.HasPrefix(c.Key, "due/reap/") {
			continue
		}
		due, err := keys.ParseDue(c.Key)
		m, err2 := format.DecodeReapMarker(c.Val)
		if err != nil || err2 != nil {
			continue
		}
		s.Count.LawChecks[law.Reader]++
		was, at, moved := movedFrom(cs, c, due.Object)
		switch {
		case moved && was.Confirmed == m.Confirmed:
			if m.Confirmed && due.At < at {
				s.BreakLaw(law.Reader, "a confirmed reap-check of %s moves from %d to %d: its grace is not over", due.Object, at, due.At)
			}
		case due.At < sent+s.Dials.ReadGrace:
			s.BreakLaw(law.Reader, "%s dates a reap-check of %s %d ms from when it asked for it, and the read grace is %d ms", e.Proc.Name, due.Object, due.At-sent, s.Dials.ReadGrace)
		}
	}
}

// movedFrom returns the reap-check of an object that the same operation replaced or deleted, in
// the queue or among the parked markers, with its date.
func movedFrom(cs []world.Change, put *world.Change, object string) (was format.ReapMarker, at core.Ms, yes bool) {
	for i := range cs {
		c := &cs[i]
		key, val := c.Key, c.Was
		switch {
		case c.Kind == world.RowDel && strings.HasPrefix(key, "park/"):
			p, err := format.DecodeParked(val)
			if err != nil {
				continue
			}
			if _, key, err = keys.ParsePark(key); err != nil {
				continue
			}
			val = p.Value
		case c.Kind == world.RowDel:
		case c != put || c.Was == "":
			continue
		}
		due, err := keys.ParseDue(key)
		m, err2 := format.DecodeReapMarker(val)
		if err == nil && err2 == nil && due.Queue == keys.Reap && due.Object == object {
			return m, due.At, true
		}
	}
	return was, 0, false
}

// judgeDropped judges the delete of a slot that a cut has dropped. One that was there when its chain was
// swept stays for Dials.KeepDropped.
func judgeDropped(s *sim.Sim, e *sim.Effect) {
	if e.Op.Kind != core.KDelete {
		return
	}
	star, epoch, slot, notSlot := keys.ParseSlot(e.Op.Key)
	row, _ := s.World.Meta.Lookup(keys.ChainHead(star, epoch))
	head, noHead := format.DecodeChainHead(row.Val)
	if notSlot != nil || noHead != nil || head.State != format.ChainSwept || slot < head.Cut || e.SentByClock >= head.SweptAt+s.Dials.KeepDropped {
		return
	}
	o := s.World.Bucket(e.Op.Store).Lookup(e.Op.Key)
	if o == nil || o.Born+s.Dials.Skew > head.SweptAt {
		return
	}
	if tail, err := format.ParseTail(o.Tail(o.Size()), o.Size()); err == nil && tail.Kind == format.SlotObject {
		s.BreakLaw(law.Bytes, "%s deletes the dropped slot %s %d ms after its chain was swept, and such slots stay for %d ms",
			e.Proc.Name, e.Op.Key, e.SentByClock-head.SweptAt, s.Dials.KeepDropped)
	}
}
