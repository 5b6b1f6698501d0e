package story

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"nova/core"
	"nova/sim"
	"nova/sim/record"
	"nova/sim/world"
)

// Weights of the events with which a story ends. They outweigh all others.
const (
	culpritWeight = 100
	readWeight    = 95
)

// mostReads is how many reads of the culprit a story has.
const mostReads = 4

// findCulprit returns the index of the write, answer or turn that broke the law, or -1: some laws
// are broken by what does not happen.
func findCulprit(all []*sim.Event) int {
	return slices.IndexFunc(all, func(e *sim.Event) bool { return e.Broke })
}

// tellCulprit makes the last event of a story.
func (s *Story) tellCulprit(e *sim.Event) *Event {
	if e.What == "reply" {
		return &Event{Verb: "hears", Object: e.Op.Kind.String() + " " + ShortKey(record.KeyOf(e.Op)), Outcome: e.Reply.Outcome.String(), Why: "this turn breaks the law", weight: culpritWeight}
	}
	if e.Op.Kind == core.KGive {
		return &Event{Verb: "answers", Object: "a client", Why: "this answer breaks the law", weight: culpritWeight}
	}
	t := s.tellChanges(e)
	if len(e.Changes) == 0 { // The store has refused it.
		t = &Event{Verb: "sends", Object: ShortKey(record.KeyOf(e.Op)), Outcome: e.Reply.Outcome.String()}
	} else if t == nil {
		c := &e.Changes[0]
		t = &Event{Verb: changeVerbs[c.Kind], Object: ShortKey(strings.TrimPrefix(string(c.Store)+"/"+c.Key, "/")), Outcome: e.Reply.Outcome.String()}
	}
	t.Why, t.weight, t.key = strings.TrimSuffix("this write breaks the law: "+t.Why, ": "), culpritWeight, ""
	return t
}

var changeVerbs = map[world.ChangeKind]string{
	world.RowPut: "puts", world.RowDel: "removes", world.ObjectPut: "writes", world.ObjectDel: "deletes", world.UploadPut: "uploads", world.UploadGone: "ends upload",
}

// addReads adds reads that the same job made before it sent a write: first those that failed or
// were about the subjects, then the latest.
func (s *Story) addReads(all []*sim.Event, write int, add func(int, *Event)) {
	reads := readsBefore(all, write)
	rank := func(i int) (n int) {
		e := all[i]
		if e.Damaged || e.Reply.Outcome != core.OK && e.Reply.Outcome != core.Absent {
			n++
		}
		if slices.ContainsFunc(s.Subjects, func(t Subject) bool { return t.ReadMatters(e.Op) }) {
			n++
		}
		return n
	}
	slices.SortStableFunc(reads, func(a, b int) int { return cmp.Compare(rank(b), rank(a)) })
	for _, i := range reads[:min(len(reads), mostReads)] {
		e := all[i]
		out := e.Reply.Outcome.String()
		switch {
		case e.Damaged:
			out = "damaged"
		case e.Op.Kind == core.KScan && e.Reply.Outcome == core.OK:
			out = fmt.Sprintf("%d rows", len(e.Reply.Rows))
		}
		add(i, &Event{Verb: "reads", Object: e.Op.Kind.String() + " " + ShortKey(record.KeyOf(e.Op)), Outcome: out, Why: "on this it decides", weight: readWeight})
	}
}

// readsBefore returns the last read of each key by the job that sent a write, the latest first.
func readsBefore(all []*sim.Event, write int) (reads []int) {
	w, seen := all[write], map[string]bool{}
	job := jobOf(w)
	for i := write - 1; i >= 0; i-- {
		e := all[i]
		if e.Proc != w.Proc || e.What != "land" || e.Op == nil || e.Op.Mutates() || w.SentLine > 0 && e.Line > w.SentLine {
			continue
		}
		// The branches of a star or of a client share what they read; the jobs of an auditor do not.
		if key := record.KeyOf(e.Op); !seen[key] && (!job.isDuty || job.has(e)) {
			reads, seen[key] = append(reads, i), true
		}
		if job.isDuty && job.beginsAfter(e) {
			break
		}
	}
	return reads
}
