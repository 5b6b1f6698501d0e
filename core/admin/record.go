package admin

import (
	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/core/protocol"
)

// recordTries bounds how often the record is read again at once, after a write went astray.
const recordTries = 4

// readRecord reads the star's irrevocable record, and returns the step to go on with.
func (d *Decommission) readRecord(t core.Turn, e *core.Env, o *Order) (next decommissionStep, v core.Verdict) {
	key := keys.Decommission(o.Star)
	record, v := protocol.Lookup(&d.call, t, key, format.DecodeDecommission)
	if v == core.Broken {
		return 0, d.Report.stop(Damaged, key)
	}
	if v = d.Report.checkRead(v, key); v != core.Done {
		return 0, v
	}
	d.record, d.Report.Phase = record, record.Val.Phase
	switch again := record.Val.SweptAt + e.Dials.RequestLife; {
	case record.Rev == 0:
		return decommissionReadMints, core.Done
	case record.Val.Phase == format.DecommissionDone:
		return decommissionDone, d.end(core.Done)
	case record.Val.Phase == format.DecommissionDraining:
		return decommissionRipenMarkers, core.Done
	case record.Val.SweptAt > t.Now+e.Dials.RequestLife: // A wrong clock wrote the time: the first sweep is done again.
		return decommissionSweepPrefix, core.Done
	case t.Now < again:
		d.Report.block(Blocker{Reason: Unswept, Key: key, Until: again})
		return 0, core.Again
	}
	return decommissionSweepAgain, core.Done
}

// writeRecord writes into the record which phase begins. The next pass goes on from what then
// stands: after a compare that failed, or a reply that was lost, at once, but only a few times.
func (d *Decommission) writeRecord(t core.Turn, o *Order, phase format.DecommissionPhase) core.Verdict {
	r, answered := d.call.AwaitFunc(t, func() core.Op { return d.nextRecord(t.Now, o, phase) })
	if !answered {
		return core.Working
	}
	astray := r.Outcome == core.Conflict || !r.Outcome.Definite()
	switch tries := d.tries + 1; {
	case r.Outcome == core.OK:
		switch phase {
		case format.DecommissionDraining:
			t.NoteOf(core.NoteStarGone, 1, o.Star)
		case format.DecommissionDone:
			t.NoteOf(core.NoteDecommissioned, 1, o.Star)
		}
		d.restart()
	case astray && tries < recordTries:
		d.restart()
		d.tries = tries
	case r.Outcome == core.Conflict:
		return d.Report.stop(Overtaken, d.record.Key)
	default:
		return d.Report.stop(Unanswered, d.record.Key)
	}
	return core.Done
}

// nextRecord is the transaction that writes a phase into the record.
func (d *Decommission) nextRecord(now core.Ms, o *Order, phase format.DecommissionPhase) core.Op {
	record, writes := d.record.Val, []core.Write{core.If(d.record.Version)}
	record.Phase = phase
	switch phase {
	case format.DecommissionDraining:
		record.Since, record.Stores = now, d.stores
		writes = append(writes, core.IfMissing(keys.Star(o.Star)))
		for _, mint := range d.mints {
			writes = append(writes, core.If(mint))
		}
	case format.DecommissionSwept:
		record.SweptAt = now
	}
	writes = append(writes, core.Put(d.record.Key, record.Encode()))
	if phase == format.DecommissionDone {
		writes = append(writes, core.Del(keys.Mint(o.Star, core.Standard)), core.Del(keys.Mint(o.Star, core.Express)))
	}
	return core.Txn(writes...)
}
