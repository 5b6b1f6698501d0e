package core

import (
	"strconv"
	"strings"
)

// Env is what all machines of a process share. It never changes while the process
// lives, so no machine's state holds it: it is handed down beside the turn.
type Env struct {
	Dials      Dials
	Stores     Stores
	Process    string   // names one start of one process: no other start ever has the same name
	Generation uint32   // of the cluster; a restore of the metastore raises it
	Unproven   Unproven // of an auditor's clock; its host starts another machine when this changes
}

// Attempt names one attempt to create a row. No other attempt has the same name. A
// machine that lost the reply reads the row, and knows by the name whether the row is
// its own.
func (e *Env) Attempt(t Turn) string {
	return e.Process + "/" + t.at.String() + "/" + strconv.FormatInt(int64(t.Now), 36)
}

// AttemptTime is when Attempt named an attempt, by the clock of that process.
func AttemptTime(attempt string) (at Ms, ok bool) {
	i := strings.LastIndexByte(attempt, '/')
	n, err := strconv.ParseInt(attempt[i+1:], 36, 64)
	return Ms(n), i >= 0 && err == nil
}

// Abandoned reports whether the attempt that took a lease is older than any job lasts.
// Then another process may take the lease over.
//
// The session of a live process does not end, so its lease may stand without a holder:
// the put landed late, after the process had given it up. The lease would block
// everybody else for good. The limit is several deadlines: a slow job must not lose its
// lease to one that is no faster. The new holder compares the row that it replaces. An
// old holder that still works fails at its next compare, and begins again.
func (e *Env) Abandoned(t Turn, attempt string) bool {
	born, ok := AttemptTime(attempt)
	return ok && t.Now-born > 4*e.Dials.JobDeadline+e.Dials.RequestLife
}

// Verdict is how a machine that runs on behalf of a marker ended.
type Verdict uint8

const (
	Working Verdict = iota // not finished: effects are in flight
	Done                   // the work is done, by this machine or by another
	Again                  // no definite answer, or a lost race: begin again later
	Broken                 // something is definitely damaged: it fails each time

	Verdicts = int(Broken) + 1
)

var verdictNames = [Verdicts]string{"working", "done", "again", "broken"}

func (v Verdict) String() string {
	if int(v) < len(verdictNames) {
		return verdictNames[v]
	}
	return "verdict?"
}
