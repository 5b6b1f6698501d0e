package guard

import (
	"slices"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
)

// sameSubject reports whether two markers, or two schedule rows, ask for the same work.
func sameSubject(a, b keys.Due) bool {
	a.At, a.Dead, a.Shard, a.Final = b.At, b.Dead, b.Shard, b.Final
	return a == b
}

// arms reports whether the transaction puts a marker for some work, where a drain will find it.
func (t *txn) arms(subject keys.Due) bool {
	for i := range t.armed {
		if m := &t.armed[i]; sameSubject(m.Due, subject) && m.Shard < t.env.Dials.Shards {
			return true
		}
	}
	return false
}

// predecessor returns the marker that a new one replaces, or nil.
func (t *txn) predecessor(m *marker) *marker {
	if old, _ := t.old(m.key); old.rev != 0 {
		return &marker{m.Due, old, m.key}
	}
	for i := range t.dropped {
		d := &t.dropped[i]
		if old, _ := t.old(d.key); old.rev != 0 && sameSubject(d.Due, m.Due) {
			return d
		}
	}
	return nil
}

// judgeArmed is rule 7.
func (t *txn) judgeArmed(m *marker) *Objection {
	if m.Sched {
		return nil
	}
	before := t.predecessor(m)
	if m.Queue.Scheduled() {
		schedule := m.Due
		schedule.Sched = true
		condemns := m.Queue == keys.Orphan && len(t.dropped) > 0 // Only the old intent has this incarnation.
		if _, compared := t.old(m.key); !compared && !condemns {
			return object(Compared, "%s is put, and not compared", m.key)
		}
		if before == nil && !t.arms(schedule) {
			return object(Witnessed, "%s gets no schedule row", m.key)
		}
	}
	switch m.Queue {
	case keys.Reap:
		return t.judgeReapCheck(m, before)
	case keys.Orphan:
		return t.judgeIntent(m, before)
	case keys.Denorm:
		return judgeBatch(m, before)
	case keys.Teardown:
		if m.Final && (before == nil || !before.Final) && (!t.isTornDown(m.Stream) || m.At < t.now+t.env.Dials.Quiesce) {
			return object(Witnessed, "%s is early, or refs may be left", m.key)
		}
	default:
	}
	return nil
}

func (t *txn) judgeReapCheck(m, before *marker) *Objection {
	is, _ := decode(m.row, format.DecodeReapMarker)
	if before != nil {
		was, _ := decode(before.row, format.DecodeReapMarker)
		switch {
		case was.Class != is.Class:
			return object(Witnessed, "%s names another store than the marker that it replaces", m.key)
		case was.Confirmed == is.Confirmed && (!is.Confirmed || m.At >= before.At): // It is postponed.
			return nil
		}
	}
	switch {
	case m.At < t.now+t.env.Dials.ReadGrace:
		return object(Witnessed, "%s is ripe in less than a read grace", m.key)
	case is.Confirmed && !t.sawDead(m.Object):
		return object(Witnessed, "%s is confirmed, and the object was not seen dead", m.key)
	}
	return nil
}

func (t *txn) judgeIntent(m, before *marker) *Objection {
	is, _ := decode(m.row, format.DecodeIntent)
	if before != nil {
		was, _ := decode(before.row, format.DecodeIntent)
		// The revision of an intent is its incarnation, until it is shared or condemned.
		keepsKey := is.Condemned || is.Shared && incarnation(m.Object, &is, 0) == incarnation(m.Object, &was, before.rev)
		if was.Store != is.Store || was.Condemned != is.Condemned || !keepsKey {
			return object(Witnessed, "%s watches another object than before", m.key)
		}
	}
	var seen bool
	switch is.Look {
	case format.LookNone:
		return nil
	case format.LookNothing:
		seen = t.object(m.Object).absentIn == is.Store
	case format.LookDead:
		seen = t.sawDead(m.Object)
	case format.LookVisible:
		seen = t.object(m.Object).live
	}
	if before == nil || !seen || is.JudgedAt < t.now {
		return object(Witnessed, "%s records a look that the job has not just taken", m.key)
	}
	return nil
}

// judgeBatch judges a batch marker. It keeps its slots, and only a person accepts the loss of one.
func judgeBatch(m, before *marker) *Objection {
	if before == nil {
		return nil
	}
	was, _ := decode(before.row, format.DecodeBatchMarker)
	is, _ := decode(m.row, format.DecodeBatchMarker)
	for i, old := range was.Slots {
		if i >= len(is.Slots) || is.Slots[i].Slot != old.Slot || old.State < format.SlotAccepted && is.Slots[i].State >= format.SlotAccepted {
			return object(Witnessed, "%s gives up slot %d", m.key, old.Slot)
		}
	}
	return nil
}

// judgeDropped is rule 8.
func (t *txn) judgeDropped(m *marker) *Objection {
	if m.Sched {
		return t.judgeSchedule(m)
	}
	// Only the marker of a live stream's age policy must last.
	if id, kind := m.Retention(); m.Queue == keys.Retention && (kind != keys.ByAge || t.stream(id).deleted) {
		return nil
	}
	old, compared := t.old(m.key)
	moves := !m.Queue.Scheduled() && (t.arms(m.Due) || t.does(core.VPut, keys.Park(m.Queue, m.key)))
	switch {
	case !compared:
		return object(Compared, "%s is deleted, and not compared", m.key)
	case old.rev == 0 || moves || t.isDone(m):
		return nil
	case m.Queue == keys.Denorm:
		return t.judgeRewritten(m)
	}
	return object(Discharged, "%s goes without a successor, and its work was not seen done", m.key)
}

// judgeSchedule is rule 8 for a schedule row. It may go if it moves, if its marker goes or is parked,
// or if it leads to no marker on which a duty could work.
func (t *txn) judgeSchedule(m *marker) *Objection {
	due := m.Due
	due.Sched = false
	key := due.Key()
	if t.arms(m.Due) || t.does(core.VDel, key) || t.does(core.VPut, keys.Park(m.Queue, key)) {
		return nil
	}
	old, compared := t.old(key)
	if compared && old.rev == 0 {
		return nil
	}
	if batch, ok := decode(old, format.DecodeBatchMarker); compared && m.Queue == keys.Denorm && (!ok || old.other != "" || batch.Parked) {
		return nil
	}
	return object(Discharged, "%s goes, and its marker stays", m.key)
}

// isDone reports whether the job has seen the work of a marker done.
func (t *txn) isDone(m *marker) bool {
	switch m.Queue {
	case keys.Reap, keys.GC:
		if star, epoch, _, err := keys.ParseSlot(m.Object); err == nil {
			return t.arms(keys.Due{Queue: keys.TrimCheck, Star: star, Epoch: epoch})
		}
		v, ok := decode(m.row, format.DecodeReapMarker)
		o := t.object(m.Object)
		return ok && (o.absentIn == t.env.Stores.Home(v.Class) || o.live || t.armsReap(m.Object, v.Class))
	case keys.Orphan:
		return t.isRelieved(m)
	case keys.TrimCheck:
		c, ok := decoded(t.evidence, keys.ChainTrim(m.Star, m.Epoch), format.DecodeChainTrim)
		isTrimmed := ok && c.Trimmed == c.Rewritten && t.chain.is(m.Star, m.Epoch) && t.chain.firstOwed <= c.Rewritten
		return isTrimmed || t.isAbsent(keys.ChainConst(m.Star, m.Epoch))
	case keys.Settle:
		return t.chain.is(m.Star, m.Epoch) && t.chain.head.State == format.ChainSettled || t.isAbsent(keys.ChainConst(m.Star, m.Epoch))
	case keys.Teardown:
		return t.isAbsent(keys.Stream(m.Stream)) || t.does(core.VDel, keys.Stream(m.Stream))
	case keys.Retention:
		s, known := decoded(t.evidence, keys.Stream(m.Stream), format.DecodeStream)
		v, ok := decode(m.row, format.DecodeRetentionMarker)
		return known && ok && (s.MaxAge == 0 || s.Policy != v.Policy)
	default:
		return false
	}
}

// judgeRewritten is rule 8 for a batch marker. The job has seen that no ref of a live stream names one
// of its slots.
func (t *txn) judgeRewritten(m *marker) *Objection {
	batch, ok := decode(m.row, format.DecodeBatchMarker)
	switch {
	case !ok || !t.chain.is(m.Star, m.Epoch) || t.chain.absorbed() < batch.End():
		return object(Discharged, "%s goes, and its batch was not seen absorbed", m.key)
	case !t.arms(keys.Due{Queue: keys.TrimCheck, Star: m.Star, Epoch: m.Epoch}):
		return object(Discharged, "%s goes, and its chain gets no trim-check", m.key)
	}
	for _, b := range batch.Slots {
		searched := t.era.search.isComplete() && t.era.asked.has(b.Slot) && (b.State == format.SlotAccepted || t.era.torn.has(b.Slot))
		if b.State != format.SlotWrittenOff && !t.era.listed.has(b.Slot) && !searched {
			return object(Discharged, "%s goes, and the streams of slot %d are not known", m.key, b.Slot)
		}
	}
	for _, id := range t.era.owing {
		s := t.stream(id)
		for _, r := range s.owed {
			if !s.deleted && (!s.looked.cover(r.from, r.end) || s.spans.meet(r.from, r.end)) {
				return object(Discharged, "%s goes, and records %d to %d of %s were not seen rewritten", m.key, r.from, r.end-1, keys.Stream(id))
			}
		}
	}
	return nil
}

// isRelieved reports whether an intent may go.
func (t *txn) isRelieved(m *marker) bool {
	x, ok := decode(m.row, format.DecodeIntent)
	if !ok {
		return false
	}
	if !x.Condemned { // Its only writer has committed the object, or it is condemned now.
		o := t.object(incarnation(m.Object, &x, m.rev))
		return !x.Shared && o.named && !o.unsure || slices.ContainsFunc(t.armed, func(next marker) bool {
			v, ok := decode(next.row, format.DecodeIntent)
			return ok && next.Queue == keys.Orphan && next.Object == o.key && v.Condemned && v.Store == x.Store
		})
	}
	o := t.object(m.Object)
	isSecondLook := x.Look != format.LookNone && t.now >= x.JudgedAt+t.env.Dials.ReadGrace
	isWatched := x.Look == format.LookVisible || o.live || o.absentIn == x.Store
	cluster, known := decoded(t.evidence, keys.ClusterKey, format.DecodeMembership)
	watchesLate := t.env.Dials.LateSweep == 0 || known && cluster.Format() < format.Format2 || t.does(core.VPut, keys.Late(o.name))
	return isSecondLook && isWatched && o.noUploads && watchesLate
}

// judgeLateRow is rule 8 for a row of late/. The newest stay, and the others go after a last look.
func (t *txn) judgeLateRow(w *core.Write) *Objection {
	if w.Verb == core.VPut {
		return nil
	}
	if t.lateRows <= t.env.Dials.LateRows {
		return object(Discharged, "%s goes, and is one of the newest %d", w.Version.Key, t.env.Dials.LateRows)
	}
	name, _ := keys.ParseLate(w.Version.Key)
	intent, known := oldAs(t, w.Version.Key, format.DecodeIntent)
	if o := t.object(name.Key()); !known || !o.noUploads || !o.live && o.absentIn != intent.Store {
		return object(Discharged, "%s goes, and its key was seen neither empty nor named by a ref", w.Version.Key)
	}
	return nil
}
