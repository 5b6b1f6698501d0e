package clients

import (
	"slices"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/core/law"
	"nova/sim"
	"nova/sim/checks"
)

// keepFull leaves the metastore without space for a long while after the faults, in every
// fourth run in which a dead object waits for its first look. Only deletions make space, so
// the reap-checks must go on without writing anything down: law 8. The choice follows from
// the dials, because a record has them.
func (w *Workload) keepFull(s *sim.Sim) {
	d := &s.Dials
	if (uint64(d.PollEvery+3*d.OrphanGrace+31*d.LiveHeadProbe)*0x9e3779b97f4a7c15>>32)%4 != 1 {
		return
	}
	owed := w.unconfirmedDead(s)
	if len(owed) == 0 {
		return
	}
	// The reap duty may be in the middle of a pass, which can take two graces. Only its next pass
	// comes to the first of these objects.
	long := 2*(d.ReadGrace+d.ReapBucket) + 2*d.PollEvery + 2*d.RequestLife + d.BackoffMax + 4*d.BackupEvery
	s.World.Meta.SetNoSpace(true)
	s.Logf(nil, "nospace", "for %d ms, and %d dead objects wait", long, len(owed))
	w.lookWhileFull(s, owed, long, 1)
}

// lookWhileFull looks after a while whether one of the objects went, a few times: in a busy run
// an effect may wait for long until it moves. It looks as often again before it gives up, for a
// backup may take longer than its interval, and a probe that fails waits for two more.
func (w *Workload) lookWhileFull(s *sim.Sim, owed []core.Obj, long core.Ms, look int) {
	const looks = 3
	s.CallAfter(long, func() {
		went := slices.ContainsFunc(owed, func(object core.Obj) bool { return s.World.Bucket(object.Store).Lookup(object.Key) == nil })
		overdue := w.overdue(s, owed)
		if !went && (look < looks || look < 2*looks && len(overdue) > 0) {
			w.lookWhileFull(s, owed, long, look+1)
			return
		}
		s.World.Meta.SetNoSpace(false)
		if !went && len(overdue) == 0 {
			return
		}
		if s.Count.LawChecks[law.Drains]++; !went {
			s.BreakLaw(law.Drains, "the metastore had no space for several times %d ms, and none of %d dead objects went, whose reap-checks were ripe: the first is %s", long, len(overdue), overdue[0].Key)
		}
	})
}

// overdue returns those of some objects that the reap duty could have deleted without space.
func (w *Workload) overdue(s *sim.Sim, owed []core.Obj) []core.Obj {
	// A busy run that prefers its newest effects can keep one of the reap duty waiting all this time,
	// or one of the backups that the duty waits for.
	if slices.ContainsFunc(s.MovableEffects(), func(e *sim.Effect) bool {
		role, now := e.Proc.Role(e.Path), e.Proc.Clock()
		return role == keys.Reap.String() && now-e.SentByClock > s.Dials.ReadGrace ||
			role == "backup" && now-max(e.SentByClock, e.Op.Until) > s.Dials.ReadGrace
	}) {
		return nil
	}
	// A probe that was under way as its stream was deleted has resolved its marker. The next
	// marker is the teardown's to arm, and that takes space.
	return slices.DeleteFunc(w.unconfirmedDead(s), func(object core.Obj) bool {
		return !slices.Contains(owed, object) || w.awaitsRebuild(s, object.Key)
	})
}

// awaitsRebuild reports whether a replaced object has records that are damaged in its successor, or are
// recorded as such. It must stay, because recording the damage, rebuilding and ending the hold all take space.
func (w *Workload) awaitsRebuild(s *sim.Sim, key string) bool {
	name, _ := keys.ParseSettled(key)
	row, replaced := s.World.Meta.Lookup(keys.SourceOf(name).Key())
	if !replaced {
		return false
	}
	source, _ := format.DecodeSource(row.Val) // Package law reports a row that does not parse or decode.
	overlaps := func(r format.Records) bool { return r.First < source.End && name.First < r.End }
	from, end := keys.HoldingRange()
	isHeld := slices.ContainsFunc(checks.Rows(&s.World.Meta, from, end), func(r core.Row) bool {
		id, _, _ := keys.ParseHolding(r.Key)
		damage, _ := format.DecodeDamagedRecords(r.Val)
		return id == name.Stream && damage.Holds() && slices.ContainsFunc(damage.Ranges, overlaps)
	})
	return isHeld || slices.ContainsFunc(checks.PlacesOf(s.World, &s.Stores, name.Stream), func(p checks.Place) bool {
		return w.harmed[p.Key] && overlaps(format.Records{First: p.First, End: p.End})
	})
}

// unconfirmedDead returns the dead objects whose reap-check is ripe and not confirmed. An object
// that a ref still names is not among them, even if all of it lies below the watermark: the ref
// goes in a transaction that arms a reap-check, and that takes space.
func (w *Workload) unconfirmedDead(s *sim.Sim) (objects []core.Obj) {
	laws, ok := s.Laws.(hearer)
	if !ok {
		return nil
	}
	s.World.Meta.Range("due/reap/", "due/reap0", func(r core.Row) bool {
		due, err := keys.ParseDue(r.Key)
		marker, err2 := format.DecodeReapMarker(r.Val)
		if err != nil || err2 != nil || marker.Confirmed || due.At > s.Now() {
			return true
		}
		if object := (core.Obj{Store: s.Stores.Home(marker.Class), Key: due.Object}); laws.IsDead(object) {
			objects = append(objects, object)
		}
		return true
	})
	return objects
}
