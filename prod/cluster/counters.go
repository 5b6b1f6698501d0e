package cluster

import (
	"sync/atomic"

	"nova/core"
	"nova/core/keys"
	"nova/prod/auditlog"
)

// Counters counts the notes of a process's machines, and measures how long things take. Many goroutines may use it at the same time.
// The zero Tally is empty.
type Counters struct {
	notes    [core.NoteKinds]atomic.Int64
	duties   [keys.Queues]dutyCounters
	rounds   roundCounters
	measures measures

	// Objections counts the attempts of jobs to which a guard has objected.
	Objections atomic.Int64
	// ObjectedJobs counts the jobs to which a guard has objected twice, and that have not succeeded since.
	ObjectedJobs atomic.Int64
}

type dutyCounters struct{ runs, backoffs, parked atomic.Int64 }

// DutyCount is how a duty's markers fared.
type DutyCount struct {
	Runs     int64 `json:"runs"`     // markers that were worked on
	Backoffs int64 `json:"backoffs"` // that failed and were put back
	Parked   int64 `json:"parked"`   // that failed for good
}

// AddNote counts one note.
func (t *Counters) AddNote(n core.Note) {
	if n.Kind >= core.NoteKinds {
		return
	}
	t.notes[n.Kind].Add(n.N)
	t.rounds.add(n)
	var count *atomic.Int64
	q, ok := auditlog.QueueOf(n.Key)
	switch {
	case !ok:
		return
	case n.Kind == core.NoteDutyRun:
		count = &t.duties[q].runs
	case n.Kind == core.NoteDutyBackoff:
		count = &t.duties[q].backoffs
	case n.Kind == core.NoteDutyParked:
		count = &t.duties[q].parked
	default:
		return
	}
	count.Add(1)
}

// Of is the sum of all notes of a kind.
func (t *Counters) Of(k core.NoteKind) int64 { return t.notes[k].Load() }

// Duty is how a duty's markers fared.
func (t *Counters) Duty(q keys.Queue) DutyCount {
	d := &t.duties[q]
	return DutyCount{Runs: d.runs.Load(), Backoffs: d.backoffs.Load(), Parked: d.parked.Load()}
}

// QueueNames is the names of all queues, in the order of the specification.
func QueueNames() []string {
	all := make([]string, keys.Queues)
	for q := range all {
		all[q] = keys.Queue(q).String()
	}
	return all
}
