package oracle

import (
	"slices"
	"strings"

	"nova/core/format"
	"nova/core/keys"
	"nova/core/law"
	"nova/sim"
	"nova/sim/checks"
	"nova/sim/world"
)

// A marker that goes too early does harm only if nothing else watches the same work, and a later
// duty then acts on it. So the step itself is judged.

// resolution is what a duty's transaction makes of its marker.
type resolution struct {
	due keys.Due
	was string

	comesBack bool // it puts a marker of the same queue
	next      keys.Due
	nextVal   string

	armsReap bool
	raised   bool // it begins the grace of more slots
}

// resolutionOf returns false unless a transaction replaces or removes a marker because of its work:
// not after a failure, to park it, or to correct its date.
func (o *Oracle) resolutionOf(e *sim.Effect, cs []world.Change) (r resolution, ok bool) {
	role := e.Proc.Role(e.Path)
	for i := range cs {
		c := &cs[i]
		switch {
		case c.Kind != world.RowPut && c.Kind != world.RowDel:
		case strings.HasPrefix(c.Key, "park/") && c.Kind == world.RowPut:
			return r, false
		case strings.HasPrefix(c.Key, "chain/") && strings.HasSuffix(c.Key, "/"+keys.PartTrim):
			r.raised = decoded(c.Val, format.DecodeChainTrim).Rewritten > decoded(c.Was, format.DecodeChainTrim).Rewritten
		case strings.HasPrefix(c.Key, "due/") || strings.HasPrefix(c.Key, "sched/"):
			due, _ := keys.ParseDue(c.Key)
			r.armsReap = r.armsReap || due.Queue == keys.Reap && c.Kind == world.RowPut
			if due.Queue.String() != role {
				continue
			}
			if failures, _ := failuresOf(&due, c.Val); failures > 0 {
				return r, false
			}
			if due.Sched {
				continue
			}
			if c.Kind == world.RowDel || !c.New && !ok && compares(&e.Op, c.Key) { // A pass may also arm another marker that stands already.
				r.due, r.was, ok = due, c.Was, true
			}
			if c.Kind == world.RowPut {
				r.comesBack, r.next, r.nextVal = true, due, c.Val
			}
		}
	}
	return r, ok && (!r.comesBack || r.due.At < e.SentByClock+o.sim.Dials.FarAhead/2)
}

// checkResolution judges the transaction of a duty.
func (o *Oracle) checkResolution(e *sim.Effect, cs []world.Change) {
	r, ok := o.resolutionOf(e, cs)
	if !ok {
		return
	}
	o.sim.Count.LawChecks[law.Drains]++
	if l, why := o.whyNotResolved(e, &r); why != "" {
		o.sim.BreakLaw(l, "%s resolves %s, and %s", e.Proc.Name, r.due.Key(), why)
	}
	o.checkPass(e, &r)
}

// whyNotResolved says what is false that must be true when a marker goes, or returns "". Package
// law judges batch markers, and checkTrimResolved those of a trim.
func (o *Oracle) whyNotResolved(e *sim.Effect, r *resolution) (law.Law, string) {
	switch due := &r.due; {
	case due.Queue == keys.Teardown && (!r.comesBack || r.next.Final && !due.Final):
		if o.anyRef(due.Stream, 0, func(*format.Ref) bool { return true }) || o.row(keys.Writer(due.Stream)).Rev != 0 ||
			o.row(keys.Trim(due.Stream)).Rev != 0 || !r.comesBack && o.row(keys.Stream(due.Stream)).Rev != 0 {
			return law.Drains, "the stream still has rows"
		}
	case r.comesBack:
	case due.Queue == keys.Settle:
		if state := o.head(due.Star, due.Epoch).State; state != 0 && state != format.ChainSettled {
			return law.Drains, "the chain is not settled"
		}
	case due.Queue == keys.GC && compares(&e.Op, "damage/records/"): // The row brings a reap-check.
	case due.Queue == keys.GC:
		if name, err := keys.ParseSettled(due.Object); err == nil && (!r.armsReap || o.hasLiveEntry(name.Stream, due.Object)) {
			return law.Drains, "the object still has live records, or gets no reap-check"
		}
	case due.Queue == keys.Orphan:
		if was := decoded(r.was, format.DecodeIntent); was.Look == format.LookNone || e.SentByClock < was.JudgedAt+o.sim.Dials.ReadGrace {
			return law.Watched, "it has not looked twice, a read grace apart"
		}
	}
	return 0, ""
}

// hasLiveEntry reports whether a catalog entry of a live stream has live records in an object.
func (o *Oracle) hasLiveEntry(id uint64, object string) bool {
	bucket := checks.BucketOf(&o.sim.World.Meta, id)
	return !o.stream(id).IsDeleted() && o.anyRef(id, 0, func(ref *format.Ref) bool {
		return slices.ContainsFunc(ref.Entries, func(e format.Entry) bool {
			return !e.Lost && e.LiveFrom < e.End() && checks.EntryObject(&o.sim.Stores, bucket, id, &e).Key == object
		})
	})
}
