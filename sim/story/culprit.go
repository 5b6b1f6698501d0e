package story

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"nova/core"
	"nova/internal/human"
	"nova/sim"
	"nova/sim/record"
	"nova/sim/world"
)

// Weights of the events with which a story ends. They outweigh all others.
const (
	culpritWeight = 100
	failureWeight = 96
	readWeight    = 95
)

// Weights of what may have misled the job.
const (
	premiseWeight  = 65 // see addPremises
	sourceWeight   = 66 // an earlier write that it has read
	disasterWeight = 79 // harm to the metastore or to a subject, and the deletion of its stream
)

// mostReads is how many reads of the culprit a story has.
const mostReads = 4

// longestValue bounds what a story shows of the value that the culprit has written.
const longestValue = 600

// findCulprit returns the index of the write, answer or turn that broke the law, or -1: some laws
// are broken by what does not happen.
func findCulprit(all []*sim.Event) int {
	return slices.IndexFunc(all, func(e *sim.Event) bool { return e.Broke })
}

// tellCulprit makes the event at which the guard objects, or the violation shows.
func (s *Story) tellCulprit(e *sim.Event) *Event {
	if e.What == "reply" {
		return &Event{Verb: "hears", Object: effectName(e), Outcome: outcomeOf(e), Why: "the violation shows in this turn", weight: culpritWeight}
	}
	if e.Op.Kind == core.KGive {
		return &Event{Verb: "answers", Object: "a client", Why: "the violation shows in this answer", weight: culpritWeight}
	}
	t := s.tellChanges(e)
	if len(e.Changes) == 0 { // The store has refused it.
		t = &Event{Verb: "sends", Object: ShortKey(record.KeyOf(e.Op)), Outcome: outcomeOf(e)}
	} else if t == nil {
		c := &e.Changes[0]
		t = &Event{Verb: changeVerbs[c.Kind], Object: changedName(c), Outcome: e.Reply.Outcome.String()}
	}
	if len(e.Changes) > 1 && e.Op.Kind == core.KTxn { // The row that is named may be an innocent one.
		t.Why = fmt.Sprintf("it changes %d rows, listed below", len(e.Changes))
	} else if i := slices.IndexFunc(e.Changes, func(c world.Change) bool { return changedName(&c) == t.Object }); i >= 0 {
		t.Why = cmp.Or(clip(changedValue(&e.Changes[i]), longestValue), t.Why)
	}
	verdict := "the violation shows at this write: "
	if isObjected(e) {
		verdict = "the guard objects to this write: "
	}
	t.Why, t.weight, t.key = strings.TrimSuffix(verdict+t.Why, ": "), culpritWeight, ""
	return t
}

var changeVerbs = map[world.ChangeKind]string{
	world.RowPut: "puts", world.RowDel: "removes", world.ObjectPut: "writes", world.ObjectDel: "deletes", world.UploadPut: "uploads", world.UploadGone: "ends upload",
}

// addReads adds reads that the same job made before it sent a write: those that failed, and those
// of the subjects or of rows that the write compares. If there are none, it adds the last read.
func (s *Story) addReads(all []*sim.Event, write int, add func(int, *Event)) {
	reads := readsBefore(all, write)
	related := func(e *sim.Event) bool {
		return isCompared(e, all[write].Op) || slices.ContainsFunc(s.Subjects, func(t Subject) bool { return t.ReadMatters(e.Op) })
	}
	rank := func(i int) (n int) {
		e := all[i]
		if e.Damaged || e.Reply.Outcome != core.OK && e.Reply.Outcome != core.Absent {
			n++
		}
		if related(e) {
			n++
		}
		return n
	}
	slices.SortStableFunc(reads, func(a, b int) int { return cmp.Compare(rank(b), rank(a)) })
	for n, i := range reads[:min(len(reads), mostReads)] {
		e, why := all[i], "its last read"
		switch {
		case related(e):
			why = "on this it decides"
		case rank(i) > 0:
			why = "a failure in the same job"
		case n > 0:
			return
		}
		add(i, readEvent(e, why))
	}
}

// isRead reports whether an event is the landing of a read.
func isRead(e *sim.Event) bool {
	return e.What == "land" && (e.Op.IsMeta() || e.Op.IsStore()) && !e.Op.Mutates()
}

// readEvent makes the event of a read.
func readEvent(e *sim.Event, why string) *Event {
	out := e.Reply.Outcome.String()
	switch {
	case e.Damaged:
		out = "damaged"
	case e.Op.Kind == core.KScan && e.Reply.Outcome == core.OK:
		out = human.Count(len(e.Reply.Rows), "row")
	}
	return &Event{Verb: "reads", Object: e.Op.Kind.String() + " " + ShortKey(record.KeyOf(e.Op)), Outcome: out, Why: why, weight: readWeight}
}

// isCompared reports whether a write compares a row that a read has brought.
func isCompared(read *sim.Event, write *core.Op) bool {
	return write != nil && slices.ContainsFunc(write.Txn, func(w core.Write) bool {
		scanned := slices.ContainsFunc(read.Reply.Rows, func(r core.Row) bool { return r.Version == w.Version })
		return w.Verb == core.VIf && (scanned || w.Version.Key == read.Op.Key)
	})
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
