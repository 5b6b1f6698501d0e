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
	"nova/core/keys"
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
	Job      Job     // to which the guard has objected, or at which the breach shows

	lead         lead
	panic        *sim.Event // nil: the run has not ended with one
	watchChanges map[*sim.Event][]WatchChange
}

// Event is one event of a story.
type Event struct {
	At      core.Ms
	Proc    string
	Verb    string
	Object  string
	Outcome string
	Why     string
	Step    string // that has sent the effect, or ""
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
	if i := lastIndex(all, func(e *sim.Event) bool { return e.What == "panic" }); i >= 0 {
		return tellPanic(all[:i], all[i], b)
	}
	s := &Story{Breach: b}
	if i := slices.IndexFunc(all, func(e *sim.Event) bool { return e.Broke || e.What == "BREACH" }); i >= 0 {
		s.BrokenAt = all[i].At
	}
	all, trial := withTrial(all)
	s.followSubjects(all, trial)
	var events []Event
	add := func(i int, t *Event) {
		if t == nil {
			return
		}
		e := all[i]
		t.At, t.Step, t.index = e.At, e.Step, i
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
	last, culprit := s.findLead(all, trial), findCulprit(all)
	if culprit >= 0 || s.lead.finding == byObjection {
		all = all[:max(culprit, last)+1]
	}
	lostAt := core.Ms(-1) // All processes may end with their metastore.
	for i, e := range all {
		switch {
		case i == culprit, i == last && isObjected(e):
			add(i, s.tellCulprit(e))
		case e.What == "FAULT":
			add(i, faultEvent(e))
		case e.What == "disaster":
			lostAt = e.At
			add(i, &Event{Verb: "FAULT", Object: e.Text, Why: "the metastore is lost, set back or full", weight: disasterWeight})
		case e.What == "ask":
			add(i, s.tellHarm(e.Request))
		case e.What == "cut" && e.At != lostAt:
			add(i, &Event{Verb: "is cut", Outcome: e.Text, Why: "the process ends here", weight: 85})
		case len(e.Changes) > 0:
			add(i, s.tellChanges(e))
		}
	}
	if last >= 0 {
		s.addReads(all, last, add)
	}
	s.lead.addFailures(all, add)
	s.lead.addSources(all, add)
	s.addPremises(all, add)
	events = s.dropDistantFaults(all, events)
	slices.SortStableFunc(events, func(a, b Event) int {
		return cmp.Or(cmp.Compare(a.index, b.index), cmp.Compare(b.weight, a.weight))
	})
	for i := 1; i < len(events); i++ { // A write that has met a fault still says what it has done.
		if first := &events[i-1]; first.index == events[i].index && first.weight == failureWeight && len(all[first.index].Changes) > 0 {
			first.Why += "; " + events[i].Why
		}
	}
	events = slices.CompactFunc(events, func(a, b Event) bool { return a.index == b.index })
	if n := len(events); n > 0 {
		events[n-1].weight = culpritWeight
	}
	s.Events = heaviestEvents(events, MaxEvents)
	s.Omitted = len(events) - len(s.Events)
	s.explainGivingUp(all)
	return s
}

// followSubjects finds what the breach and the guard name, and who has watched it when.
func (s *Story) followSubjects(all, trial []*sim.Event) {
	named := *s.Breach
	if len(trial) > 0 {
		named.What = subjectsText(named.What, trial)
	}
	if i := lastIndex(all, isObjected); i >= 0 {
		named.What += " " + all[i].Objection
	}
	s.Subjects, s.watchChanges = findSubjects(all, &named), map[*sim.Event][]WatchChange{}
	var objects []string
	for i := range s.Subjects {
		objects = append(objects, s.Subjects[i].Key)
	}
	watchers := NewWatchers(all, objects)
	for _, e := range all {
		if changes := watchers.Follow(e); changes != nil {
			s.watchChanges[e] = changes
		}
	}
}

// dropDistantFaults drops the faults that have hit neither the job nor a write of a subject.
// It does so only if there are many: a run that was not shrunk is full of them.
func (s *Story) dropDistantFaults(all []*sim.Event, events []Event) []Event {
	isFault := func(t Event) bool { return t.weight >= 85 && t.weight <= 90 }
	if len(events)-len(slices.DeleteFunc(slices.Clone(events), isFault)) <= MaxEvents/3 {
		return events
	}
	return slices.DeleteFunc(events, func(t Event) bool {
		op := all[t.index].Op
		return isFault(t) && (op == nil || !op.Mutates() || !slices.ContainsFunc(s.Subjects, func(subject Subject) bool {
			return op.Key == subject.Key || record.KeyOf(op) == subject.Key
		}))
	})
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

// keyKinds are the first parts of the keys of rows, slots and settled objects.
const keyKinds = "auditor|basin|chain|change|counter|damage|data|diary|due|empty|gone|late|lease|mint|name|notice|" +
	"park|producer|ref|restore|sched|star|stream|token|trim|writer"

var (
	keyPattern    = regexp.MustCompile(`\b(?:(?:std|exp)-[a-z]/)?(?:` + keyKinds + `)/[^\s,:()?]+`)
	blobPattern   = regexp.MustCompile(`\bblob (\d+)`)
	streamPattern = regexp.MustCompile(`\bstream (\d+)`)
	storePattern  = regexp.MustCompile(`^(?:std|exp)-[a-z]/`)
)

// bareKey returns a key in a message without its store, and without the punctuation after it.
func bareKey(key string) string {
	return storePattern.ReplaceAllString(strings.TrimRight(key, ".;"), "")
}

// findSubjects returns what a breach names: objects and rows by their keys, a client's blob by
// the objects that hold its bytes and by its stream's writer, and a stream by its row. A ref brings the objects
// that it names and that were deleted.
func findSubjects(all []*sim.Event, b *law.Breach) (ts []Subject) {
	add := func(key string) {
		key = bareKey(key)
		if !slices.ContainsFunc(ts, func(t Subject) bool { return t.Key == key }) {
			ts = append(ts, NewSubject(key))
		}
	}
	for _, k := range keyPattern.FindAllString(b.What, -1) {
		add(k)
		kind, rest, _ := strings.Cut(k, "/")
		isAboutAnother := kind == "change" || kind == "damage" || kind == "late"
		if other := keyPattern.FindString(rest); isAboutAnother && other != "" {
			add(other)
		}
	}
	for _, m := range blobPattern.FindAllStringSubmatch(b.What, -1) {
		blob, err := strconv.ParseUint(m[1], 10, 64)
		for _, e := range all {
			for i := range e.Changes {
				c := &e.Changes[i]
				if err != nil || c.Kind != world.ObjectPut {
					continue
				}
				if stream := streamOfBlob(c.Object, blob); stream != 0 {
					add(c.Key)
					add(keys.Writer(stream))
				}
			}
		}
	}
	if m := streamPattern.FindStringSubmatch(b.What); m != nil && !slices.ContainsFunc(ts, func(t Subject) bool { return t.stream != 0 }) {
		if id, err := strconv.ParseUint(m[1], 10, 64); err == nil {
			add(fmt.Sprintf("stream/%016x", id))
		}
	}
	for _, subject := range slices.Clone(ts) {
		for _, key := range deletedUnder(all, subject.Key) {
			add(key)
		}
	}
	return ts
}

// deletedUnder returns the deleted objects that the last value of a ref names.
func deletedUnder(all []*sim.Event, ref string) (objects []string) {
	stream, _, err := keys.ParseRef(ref)
	if err != nil {
		return nil
	}
	var value string
	for _, e := range all {
		for i := range e.Changes {
			if c := &e.Changes[i]; c.Kind == world.ObjectDel {
				objects = append(objects, c.Key)
			} else if c.Kind == world.RowPut && c.Key == ref {
				value = c.Val
			}
		}
	}
	return slices.DeleteFunc(objects, func(key string) bool { return !new(NewSubject(key)).isNamedBy(stream, value) })
}

// streamOfBlob returns the stream of a client's blob if an object holds it, and else 0.
func streamOfBlob(o *world.Object, blob uint64) uint64 {
	t, err := format.ParseTail(o.Tail(o.Size()), o.Size())
	if err != nil {
		return 0
	}
	for i := range t.Footer.Len() {
		c := t.Footer.Chunk(i)
		if c.Off < 0 || c.Len < 0 || c.Off+c.Len > o.Size() {
			continue
		}
		b := o.Body.Slice(c.Off, c.Len)
		if n, _, _, ok := b.Blob(); ok && n == blob {
			return c.Stream
		}
	}
	return 0
}

// Lines returns the story in at most MaxLines lines.
func (s *Story) Lines() []string {
	out := []string{fmt.Sprintf("%s is violated at %d ms:", Invariant(s.Breach.Law), s.BrokenAt), "  " + clip(ShortKey(s.Breach.What), 600)}
	if s.panic != nil {
		out = append(out, s.panicLines()...)
	} else {
		out = append(out, s.lead.verdictLines(s.Breach.What)...)
	}
	if s.lead.gaveUp != "" {
		out = append(out, "  "+s.lead.gaveUp)
	}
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
		why := e.Why + when(e.Step != "", " [%s]", e.Step)
		out = append(out, strings.TrimRight(fmt.Sprintf("%8d  %-*s  %-*s  %-*s  %-*s  %s", e.At, w[0], e.Proc, w[1], e.Verb, w[2], clip(e.Object, 64), w[3], e.Outcome, why), " "))
	}
	return out
}

// JobLines lists the steps and the mutations of the story's job, or nothing if it has none. It also has the callers
// of a panic, and the reads of a trial.
func (s *Story) JobLines() []string {
	mutations := s.Job.lines("that job", func(e *sim.Event) string { return fmt.Sprintf("%8d  %s", e.At, e.Proc) })
	return slices.Concat(s.callerLines(), s.lead.stepLines(), s.trialReadLines(), mutations)
}

// Text returns the story, and then the steps and mutations of its job.
func (s *Story) Text() string {
	return strings.TrimSpace(strings.Join(slices.Concat(s.Lines(), []string{""}, s.JobLines()), "\n"))
}

func clip(s string, n int) string {
	if len(s) > n {
		return s[:n-1] + "…"
	}
	return s
}
