package story

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"text/tabwriter"

	"nova/core"
	"nova/sim"
	"nova/sim/record"
)

// firstHostBranch begins the branches of the machines that run beside an auditor. Each is one job.
const firstHostBranch = 0xff00

// job is the work of which an effect is a part. In an auditor it is one lane of a page of markers.
// In another process it is what one branch has done since it last waited.
type job struct {
	proc   string
	branch string // the first of the effect's path
	path   string // that the job's effects share, by isSameWork
	isDuty bool
}

func jobOf(e *sim.Event) job {
	j := job{proc: e.Proc, path: e.Path, isDuty: strings.HasPrefix(cmp.Or(e.Actor, e.Proc), "auditor")}
	j.branch, _, _ = strings.Cut(e.Path, ".")
	if n, _ := strconv.Atoi(j.branch); n >= firstHostBranch || !j.isDuty {
		j.path = j.branch
	}
	return j
}

// has reports whether an event is about an effect at the job's paths.
func (j *job) has(e *sim.Event) bool {
	return e.Proc == j.proc && e.Op != nil && isSameWork(e.Path, j.path)
}

// beginsAfter reports whether an event starts a job at these paths: the scan that finds a page of
// markers, or the end of a wait.
func (j *job) beginsAfter(e *sim.Event) bool {
	if !j.has(e) || e.Reply == nil {
		return false
	}
	if !j.isDuty {
		return e.Op.Kind == core.KWait || e.Op.Kind == core.KTake
	}
	return e.What == "land" && e.Path == j.branch && len(e.Reply.Rows) > 0 && !strings.HasPrefix(e.Op.Key, "auditor/")
}

// Job is the mutations of one job, in the order in which they landed.
type Job []*sim.Event

// JobOf returns the mutations of the job that made the last event, and the index of the event
// after which the job began, or -1.
func JobOf(all []*sim.Event) (mutations Job, began int) {
	last := all[len(all)-1]
	j := jobOf(last)
	for began = len(all) - 1; began >= 0; began-- {
		e := all[began]
		if e != last && (last.SentLine == 0 || e.Line <= last.SentLine) && j.beginsAfter(e) {
			break
		}
		if j.has(e) && e.Op.Mutates() && (e.What == "land" || e.What == "late" || e == last && isObjected(e)) {
			mutations = append(mutations, e)
		}
	}
	slices.Reverse(mutations)
	return mutations, began
}

// mostMutations is how many of a job's mutations are listed. The job that keeps backups never ends.
const mostMutations = 40

// Lines returns a heading and a line for each of the last mutations, which begins with its label.
// If the last is a transaction, its compares and writes follow.
func (j Job) Lines(label func(*sim.Event) string) []string {
	return j.lines("the violating job", label)
}

func (j Job) lines(name string, label func(*sim.Event) string) []string {
	if len(j) == 0 {
		return nil
	}
	var b strings.Builder
	w := tabwriter.NewWriter(&b, 0, 0, 2, ' ', 0)
	heading := "every mutation"
	if len(j) > mostMutations {
		heading = fmt.Sprintf("each of the last %d of %d mutations", mostMutations, len(j))
		j = j[len(j)-mostMutations:]
	}
	for _, e := range j {
		_, _ = fmt.Fprintf(w, "\n%s\t%s\t%s\t%s\t%s", label(e), e.Op.Kind, printableKey(record.KeyOf(e.Op)), outcomeOf(e), e.Step)
	}
	_ = w.Flush() // It writes to memory.
	lines := strings.Split(heading+" of "+name+", with its step:"+b.String(), "\n")
	return append(lines, transactionLines(j[len(j)-1])...)
}
