package story

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"nova/core"
	"nova/sim"
	"nova/sim/record"
)

// finding says how a run has led to a job, and so how far the job is to blame.
type finding uint8

const (
	byObjection finding = iota + 1 // the job's own reads do not justify its mutation
	byEffect                       // the invariant held until the job's write, answer or turn
	byTrial                        // the job's result on a copy of the cluster is wrong
	byNearness                     // it was merely the last to work on the subjects
)

// lead is the job from which a story is told.
type lead struct {
	finding finding
	last    *sim.Event
	effects []*sim.Event // of the job, with the faults that hit them, up to last
	gaveUp  string       // where and why, if last postpones the job's marker
}

// withTrial ends a run's events with those of its failed trial, unless the guard has objected before.
func withTrial(all []*sim.Event) (events, trial []*sim.Event) {
	i := slices.IndexFunc(all, func(e *sim.Event) bool { return e.What == "trial" || e.Objection != "" })
	if i < 0 || all[i].Trial == nil {
		return all, nil
	}
	trial = slices.DeleteFunc(slices.Clone(all[i].Trial), func(e *sim.Event) bool { return e.Reply == nil && e.Objection == "" })
	if objected := lastIndex(trial, isObjected); objected >= 0 {
		trial = trial[:objected+1]
	}
	return slices.Concat(all[:i], trial), trial
}

func isObjected(e *sim.Event) bool { return e.Objection != "" }

func lastIndex(all []*sim.Event, fits func(*sim.Event) bool) int {
	for i, e := range slices.Backward(all) {
		if fits(e) {
			return i
		}
	}
	return -1
}

// findLead chooses the job of the story, and returns the index of its last event, or -1.
func (s *Story) findLead(all, trial []*sim.Event) int {
	i, found := lastIndex(all, isObjected), byObjection
	if i < 0 && len(trial) > 0 {
		s.lead = lead{finding: byTrial, last: trial[len(trial)-1], effects: trial}
		s.Job = slices.DeleteFunc(slices.Clone(trial), func(e *sim.Event) bool { return !e.Op.Mutates() })
		return len(all) - 1
	}
	if i < 0 {
		i, found = findCulprit(all), byEffect
	}
	if i < 0 {
		i, found = s.lastWork(all), byNearness
	}
	if i < 0 {
		return -1
	}
	s.followJob(all[:i+1], found)
	return i
}

// followJob makes the job of the last event the story's.
func (s *Story) followJob(all []*sim.Event, found finding) {
	last := all[len(all)-1]
	mutations, began := JobOf(all)
	j := jobOf(last)
	s.Job = mutations
	s.lead = lead{finding: found, last: last, effects: slices.DeleteFunc(slices.Clone(all[began+1:]), func(e *sim.Event) bool { return !j.has(e) })}
}

// lastWork returns the index of the last effect that is about a subject or changes a row of it, or -1.
func (s *Story) lastWork(all []*sim.Event) int {
	return lastIndex(all, func(e *sim.Event) bool {
		if e.What != "land" && e.What != "late" {
			return false
		}
		return s.tellChanges(e) != nil || slices.ContainsFunc(s.Subjects, func(t Subject) bool {
			return e.Op.Key == t.Key || e.Op.IsStore() && t.ReadMatters(e.Op)
		})
	})
}

// verdictLines name the guilty job, or say that it is not known.
func (l *lead) verdictLines(breach string) []string {
	const unknown = "the guilty step is not known"
	if l.last == nil {
		return []string{unknown + ": the violation shows at no single write or answer"}
	}
	e := l.last
	who := e.Proc + when(e.Role != "", " (%s)", e.Role)
	where := who
	if i := lastIndex(l.effects, func(x *sim.Event) bool { return x.Path == e.Path && x.Step != "" }); i >= 0 { // A reply has no step.
		where += when(e.Step != "" || l.effects[i].Op.Kind == e.Op.Kind, " in %s", l.effects[i].Step)
	}
	where += ": " + effectName(e)
	switch l.finding {
	case byObjection:
		lines := []string{"the guilty job is that of " + where}
		if !strings.Contains(breach, e.Objection) {
			lines = append(lines, "  the guard objects to the "+clip(ShortKey(e.Objection), 600))
		}
		return lines
	case byEffect:
		return []string{"it shows at " + where, "  " + unknown + ": this job may be correct, and misled by an earlier one"}
	case byTrial:
		return []string{"it shows in the result of " + who + ", on a copy of the cluster",
			"  " + unknown + ": this machine may be correct, and misled by an earlier job"}
	default:
		return []string{unknown + ": the violation shows at no single write or answer", "  the last to work on it was " + where}
	}
}

func effectName(e *sim.Event) string {
	return e.Op.Kind.String() + " " + printableKey(record.KeyOf(e.Op))
}

// outcomeOf returns the outcome of an effect, which may not have landed.
func outcomeOf(e *sim.Event) string {
	if e.Reply == nil {
		return "sent"
	}
	if e.Damaged {
		return "damaged"
	}
	return e.Reply.Outcome.String()
}

// stepLines list the steps that the job has passed, each where it first occurs.
func (l *lead) stepLines() (lines []string) {
	const width = 120
	seen := map[string]bool{"": true}
	var steps []string
	for _, e := range l.effects {
		steps = append(steps, e.Step)
		if e.Role != "star" { // A star steps all its parts in each turn.
			steps = append(steps, e.Passed...)
		}
	}
	for _, step := range steps {
		if seen[step] {
			continue
		}
		if lines == nil {
			lines = []string{"the steps of that job:"}
		} else if len(lines[len(lines)-1])+len(step) > width {
			lines = append(lines, " ")
		}
		lines[len(lines)-1] += " " + step
		seen[step] = true
	}
	return lines
}

// mostFailures is how many of the faults that the job has met a story has.
const mostFailures = 3

// addFailures adds the last faults that the job's effects have met. An outage may have begun anywhere.
func (l *lead) addFailures(all []*sim.Event, add func(int, *Event)) {
	seen := map[string]bool{}
	for _, e := range slices.Backward(l.effects) {
		var t *Event
		switch {
		case e.What == "FAULT":
			t = faultEvent(e)
		case e.What == "land" && (metWords(e) != "" || e.Reply.Outcome == core.Unknown || e.Reply.Outcome == core.Refused):
			t = &Event{Verb: "meets a FAULT", Object: effectName(e), Outcome: outcomeOf(e), Why: cmp.Or(metWords(e), "the request fails")}
		}
		if t != nil && !seen[t.Why] && len(seen) < mostFailures {
			seen[t.Why], t.weight = true, failureWeight
			add(slices.Index(all, e), t)
		}
	}
}

// mostSources is how many earlier writes that the job relies on a story has.
const mostSources = 3

// addSources adds the latest writes of others that the job has read, each of another step. If the job is
// correct, one of these may have misled it.
func (l *lead) addSources(all []*sim.Event, add func(int, *Event)) {
	if l.finding != byEffect && l.finding != byTrial {
		return
	}
	read := map[string]bool{}
	for _, e := range l.effects {
		if e.What == "land" && !e.Op.Mutates() {
			read[e.Op.Key] = true
			for _, row := range e.Reply.Rows {
				read[row.Key] = true
			}
		}
	}
	steps := map[string]bool{}
	for i, e := range slices.Backward(all[:slices.Index(all, l.effects[0])]) {
		for k := range e.Changes {
			c := &e.Changes[k]
			if read[c.Key] && e.Step != "" && !steps[e.Step] && len(steps) < mostSources {
				steps[e.Step] = true
				add(i, &Event{Verb: changeVerbs[c.Kind], Object: changedName(c), Outcome: outcomeOf(e),
					Why: "the job reads this", weight: sourceWeight})
			}
			delete(read, c.Key)
		}
	}
}

// metWords describes a lasting fault that an effect has met. The other faults have events of their own.
func metWords(e *sim.Event) string {
	var words []string
	for _, cause := range []struct {
		sim.Cause
		words string
	}{
		{sim.Outage, fmt.Sprintf("an outage of %s", cmp.Or(e.Op.Store, "the metastore"))}, {sim.RetiredStore, "the store is retired"},
		{sim.HarmedObject, "the object is lost or damaged"}, {sim.DamagedRow, "a row does not decode"}, {sim.SlowRequest, "the request is slow"},
	} {
		if e.Met&cause.Cause != 0 {
			words = append(words, cause.words)
		}
	}
	return strings.Join(words, ", ")
}
