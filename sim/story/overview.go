package story

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"nova/core"
	"nova/core/keys"
	"nova/internal/human"
	"nova/sim"
	"nova/sim/world"
)

// Overview tells a whole run in about a dozen lines, whether or not it violates an invariant. Give
// its Watch every event of the run. The zero value is ready for use.
type Overview struct {
	processes, crashes tally // by role
	requests, faults   tally // by kind
	written, deleted   tally // copies of objects, by kind
}

// The kinds of objects that an overview counts.
const slotKind, settledKind = "slots", "settled objects"

// Watch counts an event.
func (o *Overview) Watch(e *sim.Event) {
	role, _, _ := strings.Cut(e.Actor, "-")
	switch e.What {
	case "start":
		o.processes.add(role, 1)
	case "cut":
		o.crashes.add(role, 1)
	case "ask":
		o.requests.add(e.Request.Kind, 1)
	case "FAULT":
		o.faults.add(e.Text, 1)
	}
	for i := range e.Changes {
		c, kind := &e.Changes[i], settledKind
		if strings.HasPrefix(c.Key, keys.SlotsPrefix) {
			kind = slotKind
		}
		switch {
		case strings.HasPrefix(c.Key, keys.OwnPrefix):
		case c.Kind == world.ObjectPut:
			o.written.add(kind, 1)
		case c.Kind == world.ObjectDel:
			o.deleted.add(kind, 1)
		}
	}
}

// Faults says how many faults were injected, and of which kinds. A plan may allow others.
func (o *Overview) Faults() string { return o.faults.text("fault") }

// Text returns the overview of the run that ended with a report.
func (o *Overview) Text(r *sim.Report) string {
	verdict := fmt.Sprintf("seed %d: every invariant holds\n", r.Seed)
	if r.Breach != nil {
		verdict = fmt.Sprintf("seed %d violates %s: %s\n", r.Seed, Invariant(r.Breach.Law), ShortKey(r.Breach.What))
	}
	var jobs, checks tally
	for queue, n := range r.Count.Duties {
		jobs.add(keys.Queue(queue).String(), n)
	}
	for invariant, n := range r.Count.LawChecks {
		checks.add(fmt.Sprint(invariant), n)
	}
	totals := TotalsOf(r)
	return verdict +
		line("run", "%s in %.1f simulated seconds%s", human.Count(r.Count.Effects, "effect"), seconds(r.Duration), faultsEnd(r)) +
		line("started", "%s", o.processes.text("process")) +
		line("asked", "%s", o.requests.text("request")) +
		line("injected", "%s", o.Faults()) +
		totals.lossLine() +
		line("crashed", "%s", o.crashes.text("process")) +
		totals.restoresLine() +
		totals.recordLines() +
		line("auditors", "%s", jobs.text("job")) +
		line("buckets", "%s: %d written, %d deleted; %s: %d written, %d deleted (each copy counts)",
			slotKind, o.written[slotKind], o.deleted[slotKind], settledKind, o.written[settledKind], o.deleted[settledKind]) +
		line("checked", "%s, %s in all", human.Count(len(checks), "invariant"), human.Count(checks.sum(), "time")) +
		totals.excuseLines()
}

func seconds(t core.Ms) float64 { return float64(t) / 1000 }

// faultsEnd says when a run's faulty phase ended, if it did. Auditors may crash later too.
func faultsEnd(r *sim.Report) string {
	if r.FaultsEndedAt == 0 {
		return ""
	}
	return fmt.Sprintf(", with requests in the first %.1f", seconds(r.FaultsEndedAt-sim.Epoch))
}

// tally counts things by name. It holds no zero.
type tally map[string]int64

func (t *tally) add(name string, n int64) {
	if *t == nil {
		*t = tally{}
	}
	if n > 0 {
		(*t)[name] += n
	}
}

func (t tally) sum() (sum int64) {
	for _, n := range t {
		sum += n
	}
	return sum
}

// mostNames is how many names of a tally fit into a line.
const mostNames = 4

// text returns the sum and its largest parts: "9 faults: 7 late, 2 pause".
func (t tally) text(noun string) string {
	names := slices.SortedFunc(maps.Keys(t), func(a, b string) int { return cmp.Or(cmp.Compare(t[b], t[a]), cmp.Compare(a, b)) })
	if len(names) > mostNames+1 {
		names = names[:mostNames]
	}
	text, separator, rest := human.Count(t.sum(), noun), ":", t.sum()
	for _, name := range names {
		text += fmt.Sprintf("%s %d %s", separator, t[name], name)
		separator, rest = ",", rest-t[name]
	}
	if rest > 0 {
		text += fmt.Sprintf(", %d others", rest)
	}
	return text
}
