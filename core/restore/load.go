package restore

import (
	"slices"
	"strings"

	"nova/core"
	"nova/core/backup"
	"nova/core/format"
	"nova/core/internal/fanout"
	"nova/core/keys"
	"nova/core/plan"
)

// loadsTogether is how many transactions of a part succeed, or are repeated, together. The metastore is idle between
// two such sets, and fewer share each of its syncs.
const loadsTogether = 256

// emptyRows deletes what an earlier attempt or a damaged backup has left. Pauses stay: no backup has them.
func (r *Restore) emptyRows(t core.Turn) core.Verdict {
	_, v := r.calls.One(t, func() core.Op {
		pauses, pausesEnd := keys.PausesRange()
		return core.Txn(core.If(r.claim.mark), core.IfMissing(keys.ClusterKey), core.DelRange(backup.FirstKey, pauses),
			core.DelRange(pausesEnd, keys.RestoringKey), core.DelRange(keys.RestoringKey+"\x00", backup.EndKey))
	})
	r.found, r.Report.Phase, r.Report.Rows, r.Report.Intents = found{}, Loading, 0, 0
	return v
}

// takePart prepares the transactions that load the rows of a part.
func (r *Restore) takePart(d *core.Dials, rows []core.Row, now core.Ms) {
	var writes []core.Write
	r.writes = nil
	for _, row := range rows {
		r.found.note(row)
		writes = r.appendLoaded(writes[:0], d, row, now)
		r.writes = appendWhole(r.writes, writes)
	}
	r.Report.Rows += int64(len(rows))
}

func (r *Restore) loadRows(t core.Turn, e *core.Env) (restoreStep, core.Verdict) {
	n := min(len(r.writes), e.Dials.Limit(loadsTogether))
	if v := writeAll(t, &r.calls, r.claim.mark, r.writes[:n]); v != core.Done {
		return 0, v
	}
	if r.writes = r.writes[n:]; len(r.writes) == 0 {
		return restoreReadPart, core.Done
	}
	return restoreLoadRows, core.Done
}

// writeAll sends transactions side by side, under the claim.
func writeAll(t core.Turn, calls *fanout.Calls, claim core.Version, txns [][]core.Write) core.Verdict {
	_, v := calls.All(t, len(txns), func(i int) core.Op { return core.Txn(append(slices.Clip(txns[i]), core.If(claim))...) })
	return v
}

// appendWhole adds some writes to the last transaction, or to a new one if they exceed its limits.
func appendWhole(txns [][]core.Write, writes []core.Write) [][]core.Write {
	last := len(txns) - 1
	switch {
	case len(writes) == 0:
		return txns
	case last < 0 || len(txns[last])+len(writes) > core.TxnOps || sizeOf(txns[last])+sizeOf(writes) > core.TxnBytes/2:
		return append(txns, slices.Clone(writes))
	}
	txns[last] = append(txns[last], writes...)
	return txns
}

func sizeOf(writes []core.Write) (bytes int) {
	for i := range writes {
		bytes += len(writes[i].Version.Key) + len(writes[i].Val)
	}
	return bytes
}

// appendLoaded appends the writes that stand for one row of the backup.
//
// A live intent is condemned: its revision names its object, and the loaded row gets another.
func (r *Restore) appendLoaded(writes []core.Write, d *core.Dials, row core.Row, now core.Ms) []core.Write {
	due, object, live := liveIntent(row.Key)
	switch {
	case row.Key == keys.ClusterKey || live && (due.Sched || due.Key() != row.Key):
		return writes
	case !live:
		return append(writes, core.Put(row.Key, row.Val))
	}
	intent, err := format.DecodeIntent(row.Val)
	if err != nil { // The orphan duty will park it.
		return append(writes, core.Put(row.Key, row.Val), core.Put(keys.SchedOrphan(due.Shard, now, due.Object), ""))
	}
	if !intent.Shared {
		intent.CreatedRev = row.Rev
	}
	intent.Attempts, intent.Condemned, intent.JudgedAt = 0, true, now
	key := object.WithIncarnation(keys.Incarnation{Generation: intent.Generation, CreatedRev: intent.CreatedRev}).Key()
	r.Report.Intents++
	return append(writes, core.Put(keys.DueOrphan(due.Shard, key), intent.Encode()), core.Put(keys.SchedOrphan(due.Shard, plan.OrphanAt(d, &intent), key), ""))
}

// liveIntent parses the key of an intent that is not condemned, or of its schedule or park row.
func liveIntent(key string) (due keys.Due, object keys.Settled, ok bool) {
	key = strings.TrimPrefix(key, "park/orphan/")
	if !strings.HasPrefix(key, "due/orphan/") && !strings.HasPrefix(key, "sched/orphan/") {
		return due, object, false
	}
	due, err := keys.ParseDue(key)
	if err == nil {
		object, err = keys.ParseSettled(due.Object)
	}
	return due, object, err == nil && !object.HasInc
}

// note takes the ids and chains from a row of the backup or of the log, at its old revision.
func (f *found) note(row core.Row) {
	switch kind, _, _ := strings.Cut(row.Key, "/"); kind {
	case keys.ClusterKey:
		f.cluster = row.Val
	case "counter":
		switch n, err := format.DecodeNumber(row.Val); {
		case err != nil:
		case row.Key == keys.CounterEpoch:
			f.epoch = max(f.epoch, n)
		default:
			f.noteStream(n)
		}
	case "stream":
		if id, err := keys.ParseStream(row.Key); err == nil {
			f.noteStream(id)
		}
	case "chain":
		f.noteChain(row)
	}
}

func (f *found) noteStream(id uint64) {
	highest := &f.streams[id%keys.StreamCounters]
	*highest = max(*highest, id)
}

// wasCreated reports whether the backup or the log knows of a stream, which may be deleted since.
func (f *found) wasCreated(id uint64) bool {
	_, logged := slices.BinarySearch(f.logged, id)
	return logged || id <= f.backedUp[id%keys.StreamCounters]
}
