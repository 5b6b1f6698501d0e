package duty

import (
	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/core/plan"
)

// farAhead finds markers that no clock that is right can have dated, and dates them anew, as
// if they were armed now (G11). A marker that was armed by a clock years ahead would not
// be ripe for years, and what it watches would stand for as long.
//
// One look reads one page of each shard that the process holds. The next look finds the rest.
type farAhead struct {
	step    farStep
	call    core.Call
	shard   int        // that is being looked at
	page    []core.Row // rows of the queue that are dated too far ahead; immutable
	current int        // index of the row that is under way
	marker  core.Row   // if the current row is of a schedule: the marker that the row leads to
}

type farStep uint8

const (
	farScanShard farStep = iota
	farTakeNext
	farReadMarker
	farDateAnew
)

// idle reports whether no look is under way.
func (f *farAhead) idle() bool { return f.step == farScanShard && f.shard == 0 && !f.call.Sent() }

// look reports whether every shard that the process holds was looked at.
func (f *farAhead) look(t core.Turn, e *core.Env, q keys.Queue, auditors []string) bool {
	for {
		switch core.AtStep(&t, f.step) {
		case farScanShard:
			if f.shard >= e.Dials.Shards {
				*f = farAhead{}
				return true
			}
			if !holds(auditors, e.Process, f.shard) {
				f.shard++
				continue
			}
			reply, answered := f.call.AwaitFunc(t, func() core.Op { return scanFarAhead(t.Now, e, q, f.shard) })
			if !answered {
				return false
			}
			f.page, f.current, f.step = reply.Rows, 0, farTakeNext
		case farTakeNext:
			if f.current >= len(f.page) {
				f.page, f.shard, f.step = nil, f.shard+1, farScanShard
				continue
			}
			key := f.page[f.current].Key
			t.NoteOf(core.NoteFarAhead, 1, key)
			if _, err := keys.ParseDue(key); err != nil { // No duty wrote the row: it stays.
				f.current++
				continue
			}
			if f.step = farDateAnew; q.Scheduled() {
				f.step = farReadMarker
			}
		case farReadMarker: // A schedule row only leads to its marker.
			key := f.due(q).Key()
			reply, answered := f.call.Await(t, core.Get(key))
			if !answered {
				return false
			}
			f.marker, f.step = reply.Row(key), farDateAnew
			if _, definite := reply.Found(); !definite {
				f.current, f.step = f.current+1, farTakeNext
			}
		case farDateAnew: // The rows are compared. What has changed meanwhile is left to the next look.
			due := f.due(q)
			// A marker that is not far ahead any more stays: this clock was wrong, and is right again.
			if f.call.Sent() || due.ripe(e) > t.Now+plan.FarthestAhead(&e.Dials, q) {
				if _, answered := f.call.AwaitFunc(t, func() core.Op { return dateAnew(t.Now, e, &due) }); !answered {
					return false
				}
			}
			f.marker, f.current, f.step = core.Row{}, f.current+1, farTakeNext
		}
	}
}

// due is the marker that is under way.
func (f *farAhead) due(q keys.Queue) Due {
	row := f.page[f.current]
	key, _ := keys.ParseDue(row.Key)
	if !q.Scheduled() {
		return Due{Due: key, Row: row}
	}
	key.Sched = false
	return Due{Due: key, Row: f.marker, Sched: row}
}

// scanFarAhead reads what is dated further ahead than a clock that is right can date it.
func scanFarAhead(now core.Ms, e *core.Env, q keys.Queue, shard int) core.Op {
	_, from := keys.DrainRange(q, shard, scheduled(e, q, now+plan.FarthestAhead(&e.Dials, q)))
	_, end := keys.MarkersRange(q, shard)
	if q.Scheduled() {
		_, end = keys.SchedulesRange(q, shard)
	}
	return core.Scan(from, end, e.Dials.ScanPage)
}

// dateAnew is the transaction that dates a marker anew. Whichever of the two clocks was
// wrong, no wait becomes shorter: what the marker's time stands for is waited for again. A
// confirmed reap-check becomes an unconfirmed one, for nobody knows when it was confirmed. A
// batch is born again. Every other duty finds out by what it reads whether its time has come.
func dateAnew(now core.Ms, e *core.Env, due *Due) core.Op {
	at, val := now, due.Row.Val
	switch due.Queue {
	case keys.Denorm:
		return dateBatchAnew(now, e, due)
	case keys.Orphan:
		if due.Row.Rev == 0 {
			return straighten(due)
		}
		ws := []core.Write{core.If(due.Row.Version), core.If(due.Sched.Version)}
		return core.Txn(reschedule(ws, due.Sched.Key, keys.SchedOrphan(due.Shard, now, due.Object), due.Sched.Val)...)
	case keys.Reap:
		at = e.Dials.GraceEnd(now)
		if marker, err := format.DecodeReapMarker(val); err == nil {
			marker.Confirmed = false
			val = marker.Encode()
		}
	case keys.Teardown:
		if due.Final {
			at += e.Dials.Quiesce
		}
	}
	key := due.Due
	key.At = at
	return core.Txn(core.If(due.Row.Version), core.IfMissing(key.Key()), core.Del(due.Row.Key), core.Put(key.Key(), val))
}

// dateBatchAnew dates a batch marker anew, with its schedule row.
func dateBatchAnew(now core.Ms, e *core.Env, due *Due) core.Op {
	marker, err := format.DecodeBatchMarker(due.Row.Val)
	switch {
	case due.Row.Rev != 0 && err != nil: // The marker comes to its duty now, which parks it as damaged.
		ws := []core.Write{core.If(due.Row.Version), core.If(due.Sched.Version)}
		return core.Txn(reschedule(ws, due.Sched.Key, schedule(due, now), "")...)
	case err != nil || marker.Parked || marker.Ready != due.At:
		return straighten(due)
	}
	marker.Birth, marker.Ready = now, plan.Ready(&e.Dials, marker.Class, now, marker.Crossing)
	ws := []core.Write{core.If(due.Row.Version), core.Put(due.Row.Key, marker.Encode())}
	return core.Txn(reschedule(ws, due.Sched.Key, schedule(due, marker.Ready), "")...)
}
