package status

import (
	"context"
	"fmt"
	"slices"

	"nova/core"
	"nova/core/keys"
	"nova/internal/human"
	"nova/prod/auditlog"
	"nova/prod/auditor"
)

// DutyState is how a duty fares.
type DutyState string

const (
	Idle    DutyState = "idle"         // nothing is due
	AtWork  DutyState = "at work"      // something is due, and gets done
	Failing DutyState = "fails"        // whatever it tried lately failed
	Still   DutyState = "stands still" // something is due for long, and nothing gets done
	Behind  DutyState = "falls behind" // its backlog has grown for minutes
	Paused  DutyState = "paused"       // a person has stopped it for a while
)

// String is the state in reports. JSON has the constant's value.
func (s DutyState) String() string {
	if s == Still {
		return "is stalled"
	}
	return string(s)
}

// Duty is one duty of the auditors, all of them together.
type Duty struct {
	Name     string    `json:"duty"`
	About    string    `json:"about"` // what it does
	State    DutyState `json:"state"`
	Why      string    `json:"why,omitempty"`
	Due      int64     `json:"due"`          // markers that are past due
	Oldest   core.Ms   `json:"oldest_ms"`    // how far past due the oldest is
	Next     core.Ms   `json:"next_ms"`      // when the next is due, where none is; 0: none stands
	PerHour  int64     `json:"per_hour"`     // markers done, at the rate of the last minutes
	Clear    core.Ms   `json:"clear_in_ms"`  // when nothing is due any more, at this rate; 0: not known, or the backlog has grown or lasted
	Grown    int64     `json:"grown"`        // markers by which the backlog has grown, if it has done so for minutes
	LastDone core.Ms   `json:"last_done_ms"` // 0: not known
}

// abouts says what each duty does.
var abouts = [keys.Queues]string{
	keys.Teardown:  "removes the rows of deleted streams",
	keys.Settle:    "indexes what a stopped or crashed server has left",
	keys.Retention: "drops records that are too old",
	keys.Reap:      "deletes compacted objects that no stream needs",
	keys.TrimCheck: "deletes shared objects whose records were compacted",
	keys.Denorm:    "compacts shared objects into objects of one stream each",
	keys.GC:        "compacts objects that are mostly dead, or partly trimmed",
	keys.Orphan:    "deletes objects that were written and never came into use",
}

// duty reads what is due in a queue.
func (o *Overview) duty(ctx context.Context, q keys.Queue) (Duty, error) {
	b, err := auditor.BacklogOf(ctx, o.Metadata, q)
	return Duty{Name: q.String(), About: abouts[q], Due: b.Due, Oldest: b.Oldest, Next: b.Next}, err
}

// worksFor is how long a diary's account of the last minutes counts.
const worksFor = core.Ms(5 * 60_000)

// follow judges how the duty fares, by the diaries of the auditors that live.
func (d *Duty) follow(now core.Ms, works []auditlog.Work, auditors []Auditor, pauses []auditor.Pause, dials *core.Dials) {
	perMs, done, failed := 0.0, int64(0), int64(0)
	uncertain, grownFor := false, core.Ms(0)
	for _, w := range works {
		x := w.Duties[d.Name]
		if !slices.ContainsFunc(auditors, func(a Auditor) bool { return a.Name == w.Process }) {
			continue
		}
		d.LastDone = max(d.LastDone, x.LastDone)
		if now-w.At < worksFor {
			d.Oldest = max(d.Oldest, x.Oldest)
			d.Grown += x.Grown
			uncertain, grownFor = uncertain || x.Rising || x.Behind, max(grownFor, x.For)
		}
		if now-w.At < worksFor && x.LatelyMs > 0 {
			perMs += float64(x.Lately) / float64(x.LatelyMs)
			done, failed = done+x.Lately, failed+x.LatelyFailed
		}
	}
	d.PerHour = int64(perMs * 3_600_000)
	if perMs > 0 && !uncertain && d.Grown == 0 {
		d.Clear = core.Ms(float64(d.Due) / perMs)
	}
	long := 2 * dials.JobDeadline // the longest that one job takes
	if slices.Contains([]string{keys.TrimCheck.String(), keys.Reap.String(), keys.Orphan.String()}, d.Name) {
		long = max(long, 4*dials.BackupEvery) // Twice the wait for the backups that allow a delete.
	}
	switch i := slices.IndexFunc(pauses, func(p auditor.Pause) bool { return p.Duty == d.Name }); {
	case i >= 0:
		d.State, d.Why = Paused, pauses[i].Reason
		d.Next = max(d.Next, pauses[i].Until)
	case failed >= failuresCount && done == 0:
		d.State, d.Why = Failing, fmt.Sprintf("its work failed %s in the last minutes, and nothing was done: the auditors' logs say why",
			human.Count(failed, "time"))
	case failed > 0 && failed >= done && d.Oldest > behind:
		d.State, d.Why = Failing, fmt.Sprintf("some of its work has failed for %s: the auditors' logs say why", human.Rounded(d.Oldest))
	case d.Due == 0:
		d.State = Idle
	case len(auditors) == 0:
		d.State, d.Why = Still, "no auditor runs"
	case d.Oldest > long && now-d.LastDone > long:
		d.State, d.Why = Still, fmt.Sprintf("%s due, the oldest for %s, and nothing was done for %s: look for the cause in the auditors' logs",
			human.Count(d.Due, "task"), human.Rounded(d.Oldest), human.Rounded(min(now-d.LastDone, d.Oldest)))
	case d.Grown > 0:
		d.State = Behind
		d.Why = fmt.Sprintf("its backlog has grown by %s in %s, and will not clear at this load: add auditors or processors, or see docs/alerts/NovaBacklogGrowing.md",
			human.Count(d.Grown, "task"), human.Rounded(grownFor))
	default:
		d.State = AtWork
	}
}

// behind is how long work may be past due: as long as for the alert NovaDutyBehind.
const behind = core.Ms(3_600_000)

// failuresCount is how many failures in a row are no chance.
const failuresCount = 3
