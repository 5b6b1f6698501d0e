package story

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"nova/core"
	"nova/core/format"
	"nova/core/law"
	"nova/sim"
	"nova/sim/record"
	"nova/sim/world"
)

// Bounds of a story.
const (
	MaxEvents = 12
	MaxLines  = 20
)

// Story explains a breach.
type Story struct {
	Breach   *law.Breach
	BrokenAt core.Ms
	Subjects []Subject
	Events   []Event // those that matter, in the order in which they happened
	Omitted  int     // how many events about the subjects were left out
	Job      Job     // of the write, answer or turn that caused the breach
}

// Event is one event of a story.
type Event struct {
	At      core.Ms
	Proc    string
	Verb    string
	Object  string
	Outcome string
	Why     string
	key     string // of an object, without its store; otherwise empty
	index   int
	weight  int
}

// OfRecord runs a record again and tells its story. The story is nil if no law breaks.
func OfRecord(rec *record.Record, scene func(*sim.Sim)) (*Story, *record.Report) {
	var all []*sim.Event
	x := record.Watched(rec, scene, nil, func(e *sim.Event) { all = append(all, e) }, nil)
	if x.Report.Breach == nil {
		return nil, x.Report
	}
	return Tell(all, x.Report.Breach), x.Report
}

// Tell tells the story of a breach.
func Tell(all []*sim.Event, b *law.Breach) *Story {
	s := &Story{Breach: b, Subjects: findSubjects(all, b)}
	var events []Event
	add := func(i int, t *Event) {
		if t == nil {
			return
		}
		e := all[i]
		t.At, t.index = e.At, i
		if t.Proc == "" {
			t.Proc = cmp.Or(e.Proc, "-")
		}
		// The same action on each replica in turn is one event.
		for k := len(events) - 1; k >= max(0, len(events)-6); k-- {
			if o := &events[k]; o.Proc == t.Proc && o.Verb == t.Verb && o.Outcome == t.Outcome && o.key != "" && o.key == t.key && o.Object != t.Object {
				if !strings.Contains(o.Object, storesOf(t.Object)) {
					o.Object = storesOf(o.Object) + "," + t.Object
				}
				return
			}
		}
		events = append(events, *t)
	}
	last, culprit := -1, findCulprit(all)
	if culprit >= 0 {
		all = all[:culprit+1]
		s.Job, _ = JobOf(all)
	}
	for i, e := range all {
		switch {
		case i == culprit:
			last, s.BrokenAt = i, e.At
			add(i, s.tellCulprit(e))
		case e.What == "BREACH":
			s.BrokenAt = e.At
		case e.What == "FAULT":
			add(i, faultEvent(e))
		case e.What == "cut":
			add(i, &Event{Verb: "is cut", Outcome: e.Text, Why: "the process ends here", weight: 85})
		case len(e.Changes) > 0:
			if t := s.tellChanges(e); t != nil {
				last = i
				add(i, t)
			}
		}
	}
	if last >= 0 {
		s.addReads(all, last, add)
	}
	s.weakenDistantFaults(all, events)
	slices.SortStableFunc(events, func(a, b Event) int {
		return cmp.Or(cmp.Compare(a.index, b.index), cmp.Compare(b.weight, a.weight))
	})
	events = slices.CompactFunc(events, func(a, b Event) bool { return a.index == b.index })
	if n := len(events); n > 0 {
		events[n-1].weight = culpritWeight
	}
	s.Events = heaviestEvents(events, MaxEvents)
	s.Omitted = len(events) - len(s.Events)
	return s
}

// weakenDistantFaults lowers the weight of faults that struck nothing related to the subjects.
// It does so only if there are many: a run that was not shrunk is full of them.
func (s *Story) weakenDistantFaults(all []*sim.Event, events []Event) {
	faults := 0
	for i := range events {
		if events[i].weight >= 85 && events[i].weight <= 90 {
			faults++
		}
	}
	if faults <= MaxEvents/3 {
		return
	}
	for i := range events {
		e := all[events[i].index]
		if events[i].weight < 85 || events[i].weight > 90 {
			continue
		}
		near := false
		for k := range s.Subjects {
			t := &s.Subjects[k]
			if e.Op != nil {
				rel, _ := t.RelationTo(record.KeyOf(e.Op), "")
				near = near || rel > Governs || e.Op.IsStore() && e.Op.Key == t.Key
			}
		}
		if !near {
			events[i].weight = 35
		}
	}
}

// heaviestEvents returns the n heaviest events in their order. Of equally heavy events it takes
// the latest.
func heaviestEvents(events []Event, n int) []Event {
	by := slices.Clone(events)
	slices.SortStableFunc(by, func(a, b Event) int {
		return cmp.Or(cmp.Compare(b.weight, a.weight), cmp.Compare(b.index, a.index))
	})
	by = by[:min(n, len(by))]
	slices.SortStableFunc(by, func(a, b Event) int { return cmp.Compare(a.index, b.index) })
	return by
}

var (
	keyPattern    = regexp.MustCompile(`\b(?:(?:std|exp)-[a-z]/)?(?:data|chain|ref|due|sched|park|stream|writer|trim)/[^\s,:()?]+`)
	blobPattern   = regexp.MustCompile(`\bblob (\d+)`)
	streamPattern = regexp.MustCompile(`\bstream (\d+)`)
	storePattern  = regexp.MustCompile(`^(?:std|exp)-[a-z]/`)
)

// findSubjects returns what a breach names: objects and rows by their keys, a client's blob by
// the objects that hold its bytes, and a stream by its row.
func findSubjects(all []*sim.Event, b *law.Breach) (ts []Subject) {
	add := func(key string) {
		key = storePattern.ReplaceAllString(strings.TrimRight(key, ".;"), "")
		if !slices.ContainsFunc(ts, func(t Subject) bool { return t.Key == key }) {
			ts = append(ts, NewSubject(key))
		}
	}
	for _, k := range keyPattern.FindAllString(b.What, -1) {
		add(k)
	}
	for _, m := range blobPattern.FindAllStringSubmatch(b.What, -1) {
		blob, err := strconv.ParseUint(m[1], 10, 64)
		for _, e := range all {
			for i := range e.Changes {
				if c := &e.Changes[i]; err == nil && c.Kind == world.ObjectPut && holdsBlob(c.Object, blob) {
					add(c.Key)
				}
			}
		}
	}
	if m := streamPattern.FindStringSubmatch(b.What); m != nil && len(ts) == 0 {
		if id, err := strconv.ParseUint(m[1], 10, 64); err == nil {
			add(fmt.Sprintf("stream/%016x", id))
		}
	}
	return ts
}

// holdsBlob reports whether an object holds a client's blob.
func holdsBlob(o *world.Object, blob uint64) bool {
	t, err := format.ParseTail(o.Tail(o.Size()), o.Size())
	if err != nil {
		return false
	}
	for i := range t.Footer.Len() {
		c := t.Footer.Chunk(i)
		if c.Off < 0 || c.Len < 0 || c.Off+c.Len > o.Size() {
			continue
		}
		b := o.Body.Slice(c.Off, c.Len)
		if n, _, _, ok := b.Blob(); ok && n == blob {
			return true
		}
	}
	return false
}

// Lines returns the story in at most MaxLines lines.
func (s *Story) Lines() []string {
	out := []string{fmt.Sprintf("%s is violated at %d ms:", Invariant(s.Breach.Law), s.BrokenAt), "  " + clip(ShortKey(s.Breach.What), 600)}
	var names []string
	for i := range s.Subjects {
		if i == 3 {
			names = append(names, fmt.Sprintf("%d more", len(s.Subjects)-3))
			break
		}
		names = append(names, ShortKey(s.Subjects[i].Key))
	}
	if names != nil {
		out = append(out, "the story of "+strings.Join(names, ", ")+":")
	}
	if s.Omitted > 0 {
		out = append(out, fmt.Sprintf("  (%d events about it are left out)", s.Omitted))
	}
	w := [4]int{}
	for _, e := range s.Events {
		for i, c := range []string{e.Proc, e.Verb, e.Object, e.Outcome} {
			w[i] = max(w[i], min(len(c), 64))
		}
	}
	for _, e := range s.Events {
		out = append(out, strings.TrimRight(fmt.Sprintf("%8d  %-*s  %-*s  %-*s  %-*s  %s", e.At, w[0], e.Proc, w[1], e.Verb, w[2], clip(e.Object, 64), w[3], e.Outcome, e.Why), " "))
	}
	return out
}

// JobLines lists the mutations of the violating job, or nothing if it has none.
func (s *Story) JobLines() []string {
	return s.Job.Lines(func(e *sim.Event) string { return fmt.Sprintf("%8d  %s", e.At, e.Proc) })
}

// Text returns the story, and then the mutations of the violating job.
func (s *Story) Text() string {
	return strings.TrimSpace(strings.Join(slices.Concat(s.Lines(), []string{""}, s.JobLines()), "\n"))
}

func clip(s string, n int) string {
	if len(s) > n {
		return s[:n-1] + "…"
	}
	return s
}
