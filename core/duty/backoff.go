package duty

import (
	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/core/plan"
)

// A marker counts its failures in two parts of format.Attempts. The low twelve bits count
// all failures, and say how long the marker stays away. The high four count the definite
// failures, and park the marker. A hundred timeouts must not make the first definite failure
// the last.
const (
	allFailures   = 1<<12 - 1
	definiteShift = 12
)

// countFailures splits a marker's attempts: all failures, and the definite ones among them.
func countFailures(a format.Attempts) (all, definite int) {
	return int(a & allFailures), int(a >> definiteShift)
}

// failedAgain counts one more failure.
func failedAgain(a format.Attempts, v core.Verdict) format.Attempts {
	all, definite := countFailures(a)
	all = min(all+1, allFailures)
	if v == core.Broken {
		definite = min(definite+1, 15)
	}
	return format.Attempts(definite<<definiteShift | all)
}

// pause is how long a marker that failed this often stays away.
func pause(e *core.Env, a format.Attempts) core.Ms {
	all, _ := countFailures(a)
	return plan.Backoff(&e.Dials, format.Attempts(max(all-1, 0)))
}

// failed is what a drain needs to know of any marker's value.
type failed struct {
	attempts  format.Attempts
	stray     bool // denorm: its schedule row is not the one that leads to it
	confirmed bool // reap: its duty waits for the backups
}

// failures reads the attempts of a marker of any queue.
func failures(q keys.Queue, due *Due) (f failed, err error) {
	switch q {
	case keys.Retention:
		var m format.RetentionMarker
		m, err = format.DecodeRetentionMarker(due.Row.Val)
		f.attempts = m.Attempts
	case keys.Settle:
		var m format.SettleMarker
		m, err = format.DecodeSettleMarker(due.Row.Val)
		f.attempts = m.Attempts
	case keys.Teardown:
		var m format.TeardownMarker
		m, err = format.DecodeTeardownMarker(due.Row.Val)
		f.attempts = m.Attempts
	case keys.Reap, keys.GC:
		var m format.ReapMarker
		m, err = format.DecodeReapMarker(due.Row.Val)
		f.attempts, f.confirmed = m.Attempts, q == keys.Reap && m.Confirmed
	case keys.TrimCheck:
		var m format.TrimCheckMarker
		m, err = format.DecodeTrimCheckMarker(due.Row.Val)
		f.attempts = m.Attempts
	case keys.Denorm:
		var m format.BatchMarker
		m, err = format.DecodeBatchMarker(due.Row.Val)
		f.attempts = m.Attempts
		f.stray = m.Parked || m.Ready != due.At
	case keys.Orphan:
		// An intent at its derived key is never rewritten for this (its revision is
		// its incarnation): the schedule row counts.
		if due.Sched.Val != "" {
			var m format.SettleMarker
			m, err = format.DecodeSettleMarker(due.Sched.Val)
			f.attempts = m.Attempts
		}
		if err == nil {
			_, err = format.DecodeIntent(due.Row.Val)
		}
	}
	return f, err
}

// Failures is how often the work of a marker has failed, as its rows say.
func Failures(due *Due) (times int, err error) {
	f, err := failures(due.Queue, due)
	times, _ = countFailures(f.attempts)
	return times, err
}

// failure is what becomes of a marker that failed.
type failure struct {
	attempts format.Attempts
	park     bool
	why      string // for the operator, who sees it if the marker is parked
}

func judgeFailure(e *core.Env, due *Due, v core.Verdict, why string) failure {
	f, err := failures(due.Queue, due)
	if err != nil {
		return failure{park: true, why: "the marker does not decode: " + err.Error()}
	}
	a := failedAgain(f.attempts, v)
	_, definite := countFailures(a)
	if why == "" {
		why = "failed definitely"
	}
	return failure{a, v == core.Broken && definite >= e.Dials.ParkAfter, why}
}

// moveAway is the transaction that postpones a marker that failed, or parks the marker if it
// failed for good or does not decode. One transaction, so that a marker stands at every
// instant; if the marker has changed meanwhile, nothing happens.
func moveAway(e *core.Env, now core.Ms, due *Due, f failure) core.Op {
	if f.park {
		return core.Txn(park(now, due, f.why)...)
	}
	return core.Txn(postpone(now+pause(e, f.attempts), e, due, f.attempts)...)
}

// postpone moves a marker to a time, but never to one before its own. A clock that was ahead
// may have started the duty early, and that must not cut a grace short.
func postpone(at core.Ms, e *core.Env, due *Due, a format.Attempts) []core.Write {
	at = max(at, due.At-scheduled(e, due.Queue, 0))
	ws := []core.Write{core.If(due.Row.Version)}
	switch due.Queue {
	case keys.Denorm:
		m, _ := format.DecodeBatchMarker(due.Row.Val)
		m.Attempts, m.Ready = a, at
		ws = append(ws, core.Put(due.Row.Key, m.Encode()))
		return reschedule(ws, due.Sched.Key, schedule(due, at), "")
	case keys.Orphan:
		ws = append(ws, core.If(due.Sched.Version))
		key := keys.SchedOrphan(due.Shard, scheduled(e, keys.Orphan, at), due.Object)
		return reschedule(ws, due.Sched.Key, key, format.SettleMarker{Attempts: a}.Encode())
	case keys.GC: // ordered by size: the value says when
		return append(ws, core.Put(due.Row.Key, withAttempts(due, a, at)))
	}
	k := due.Due
	k.At = at
	if k.Key() == due.Row.Key {
		return append(ws, core.Put(due.Row.Key, withAttempts(due, a, at)))
	}
	// A marker of another arming may stand there already: it must not be overwritten.
	return append(ws, core.IfMissing(k.Key()), core.Del(due.Row.Key), core.Put(k.Key(), withAttempts(due, a, at)))
}

// emptySchedule is the value of a batch marker's schedule row: its key says everything.
const emptySchedule = ""

// reschedule moves a schedule row; one key is written once.
func reschedule(ws []core.Write, from, to, val string) []core.Write {
	if from != to {
		ws = append(ws, core.Del(from))
	}
	return append(ws, core.Put(to, val))
}

// withAttempts is the marker's value with its failures counted.
func withAttempts(due *Due, a format.Attempts, at core.Ms) string {
	switch due.Queue {
	case keys.Teardown:
		m, _ := format.DecodeTeardownMarker(due.Row.Val)
		m.Attempts = a
		return m.Encode()
	case keys.Reap, keys.GC:
		m, _ := format.DecodeReapMarker(due.Row.Val)
		m.Attempts, m.NotBefore = a, notBefore(due, at)
		return m.Encode()
	case keys.TrimCheck:
		return format.TrimCheckMarker{Attempts: a}.Encode()
	case keys.Retention:
		m, _ := format.DecodeRetentionMarker(due.Row.Val)
		m.Attempts = a
		return m.Encode()
	}
	return format.SettleMarker{Attempts: a}.Encode()
}

// notBefore is when a GC marker comes back, whose key is no time.
func notBefore(due *Due, at core.Ms) core.Ms {
	if due.Queue == keys.GC {
		return at
	}
	return 0
}

func gcReady(val string) core.Ms {
	m, err := format.DecodeReapMarker(val)
	if err != nil {
		return 0 // damaged: its job parks it
	}
	return m.NotBefore
}

// park moves a marker to where only an operator brings it back. A batch marker and an intent
// stay where they are, for other machines read them: only their schedule row goes (G13).
func park(now core.Ms, due *Due, why string) []core.Write {
	p := format.Parked{Reason: why, At: now, Value: due.Row.Val}
	ws := []core.Write{core.If(due.Row.Version), core.Put(keys.Park(due.Queue, due.Row.Key), p.Encode())}
	if !due.Queue.Scheduled() {
		return append(ws, core.Del(due.Row.Key))
	}
	if m, err := format.DecodeBatchMarker(due.Row.Val); due.Queue == keys.Denorm && err == nil {
		m.Parked = true
		ws = append(ws, core.Put(due.Row.Key, m.Encode()))
	}
	if due.Queue == keys.Orphan {
		ws = append(ws, core.If(due.Sched.Version))
	}
	return append(ws, core.Del(due.Sched.Key))
}

func noteFailure(t core.Turn, due *Due, f failure) {
	k := core.NoteDutyBackoff
	if f.park {
		k = core.NoteDutyParked
	}
	t.NoteOf(k, 1, due.Row.Key)
}
