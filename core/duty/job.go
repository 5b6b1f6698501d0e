package duty

import (
	"nova/core"
	"nova/core/format"
	"nova/core/keys"
)

// job is one lane of a drain: it runs the duty for each marker of the lane in turn, and moves
// a marker that failed out of the way.
type job[M any] struct {
	step    jobStep
	marker  uint16 // index in the lane
	call    core.Call
	row     core.Row // the marker, read anew; only in a queue with schedule rows
	verdict core.Verdict
	stuck   bool // an earlier trim-check of the chain has failed
	duty    M
}

type jobStep uint8

const (
	jobReadMarker jobStep = iota
	jobStraighten
	jobRunDuty
	jobMoveAway
	jobTakeNext
)

// run reports whether the lane is through. With stop, the lane begins no marker.
func (j *job[M]) run(t core.Turn, e *core.Env, q keys.Queue, lane []Due, beside int, duty Run[M], found *level, stop bool) bool {
	for {
		due := lane[j.marker]
		due.beside = beside
		if q.Scheduled() {
			due.Row = j.row
		}
		switch core.AtStep(&t, j.step) {
		case jobReadMarker: // 1. A schedule row only leads to its marker: read the marker.
			if stop && !j.call.Sent() {
				return true
			}
			if q.Scheduled() {
				reply, answered := j.call.AwaitFunc(t, func() core.Op { return core.Get(due.Key()) })
				if !answered {
					return false
				}
				if _, definite := reply.Found(); !definite {
					j.step = jobTakeNext
					continue
				}
				j.row = reply.Row(due.Key())
				due.Row = j.row
			}
			j.step, j.verdict = admit(t, e, q, &due, found)
			if j.stuck && j.step == jobRunDuty { // It would wait for the same store, and hold up the page.
				t.Explain("an earlier trim-check of the same chain has just failed")
				j.step, j.verdict = jobMoveAway, core.Again
			}
		case jobStraighten: // The schedule row is not the one of its marker, as both were read.
			reply, answered := j.call.AwaitFunc(t, func() core.Op { return straighten(&due) })
			if !answered {
				return false
			}
			if reply.Outcome == core.OK {
				t.NoteOf(core.NoteStraySched, 1, due.Sched.Key)
			}
			j.step = jobTakeNext
		case jobRunDuty: // 2. Run the duty.
			if j.verdict = duty(&j.duty, t, e, &due); j.verdict == core.Working {
				return false
			}
			if j.verdict == core.Broken {
				t.Explain(reason(&j.duty))
			}
			j.step = jobTakeNext
			if j.verdict != core.Done {
				j.step = jobMoveAway
			}
		case jobMoveAway: // 3. A marker that failed comes back later, or is parked. If that is refused, the marker stays where it is.
			f := judgeFailure(e, &due, j.verdict, reason(&j.duty))
			reply, answered := j.call.AwaitFunc(t, func() core.Op { return moveAway(e, t.Now, &due, f) })
			if !answered {
				return false
			}
			if reply.Outcome == core.OK {
				noteFailure(t, &due, f)
			}
			j.step = jobTakeNext
		case jobTakeNext:
			next := j.marker + 1
			*j = job[M]{marker: next, stuck: q == keys.TrimCheck && j.verdict == core.Again}
			if int(next) >= len(lane) {
				return true
			}
		}
	}
}

// admit is the step that follows when a marker has been read. A damaged marker is moved away
// as Broken, for no duty could act on it.
func admit(t core.Turn, e *core.Env, q keys.Queue, due *Due, found *level) (jobStep, core.Verdict) {
	if due.Row.Rev == 0 {
		return jobStraighten, core.Working
	}
	marker, err := failures(q, due)
	switch {
	case err != nil:
		t.Explain("the marker does not decode")
		return jobMoveAway, core.Broken
	case marker.stray:
		return jobStraighten, core.Working
	}
	found.add(t.Now-due.ripe(e), marker, e)
	t.NoteOf(core.NoteDutyRun, 1, q.String())
	return jobRunDuty, core.Working
}

// straighten removes a schedule row that leads to nothing, or puts it where its
// batch marker says. Both are compared: what changed meanwhile is taken as it is.
func straighten(due *Due) core.Op {
	ws := []core.Write{core.If(due.Sched.Version), core.If(core.Version{Key: due.Key(), Rev: due.Row.Rev})}
	if due.Row.Rev == 0 {
		return core.Txn(append(ws, core.Del(due.Sched.Key))...)
	}
	m, err := format.DecodeBatchMarker(due.Row.Val)
	if err != nil || m.Parked {
		return core.Txn(append(ws, core.Del(due.Sched.Key))...)
	}
	return core.Txn(append(ws, core.Del(due.Sched.Key), core.Put(schedule(due, m.Ready), ""))...)
}

// schedule is the key of a batch marker's schedule row.
func schedule(due *Due, ready core.Ms) string {
	return keys.SchedDenorm(due.Shard, ready, due.Star, due.Epoch, due.Slot)
}

// reason is what a duty that ended Broken has to say, for the operator.
func reason(duty any) string {
	if r, ok := duty.(interface{ Reason() string }); ok {
		return r.Reason()
	}
	return ""
}
