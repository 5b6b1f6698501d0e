package html

import (
	"fmt"
	"slices"
	"strings"

	"nova/core"
	"nova/core/law"
	"nova/internal/drawing"
	"nova/sim"
	"nova/sim/record"
	"nova/sim/story"
)

// Bounds of a page.
const (
	PageEvents  = 100_000  // the last before the breach, or the first of all without one
	PageObjects = 800      // the objects whose lives are shown
	MostStates  = 12 << 20 // bytes of the states of processes

	eventsWithStates = 5000 // chosen as PageEvents are
)

// Data is what the page shows. Every From, To and other index of an event counts from the
// first event that is shown.
type Data struct {
	Title    string   `json:"title"`
	Facts    []Fact   `json:"facts"`
	Overview string   `json:"overview"` // the lines of story.Overview below its verdict
	Window   string   `json:"window"`   // which part of the run is shown
	Breach   *Breach  `json:"breach,omitempty"`
	Story    []string `json:"story"`
	Job      []string `json:"job,omitempty"` // the mutations of the violating job
	Laws     []Law    `json:"laws"`
	Lanes    []Lane   `json:"lanes"`
	Events   []Event  `json:"events"`
	Objects  []Object `json:"objects"`
	OpensAt  int      `json:"opensAt"` // the first fault or cut, to which a button leads

	Omitted    []string `json:"omitted"`    // what the page lacks, in words
	StatesFrom int      `json:"statesFrom"` // the events [StatesFrom, StatesTo) have the states of their processes
	StatesTo   int      `json:"statesTo"`
}

// Fact is one line at the top of the page.
type Fact struct {
	Name string `json:"name"`
	Text string `json:"text"`
}

// Breach says which law was broken, and at which event.
type Breach struct {
	Law   string `json:"law"`
	What  string `json:"what"`
	Event int    `json:"event"`
}

// Law is the verdict of one law.
type Law struct {
	Name      string `json:"name"`
	Evaluated int64  `json:"evaluated"` // how often it was evaluated
	Broken    bool   `json:"broken"`
}

// Lane shows one actor, or several clients that were not there at the same time.
type Lane struct {
	Name  string `json:"name"`
	Role  string `json:"role"` // "star", "auditor", "operator", "client", "world"
	Lives []Life `json:"lives"`
}

// Life is one process in a lane. To is -1 if the process has not ended.
type Life struct {
	Name string `json:"name"`
	From int    `json:"from"`
	To   int    `json:"to"`
	Cut  bool   `json:"cut"`
}

// Event is one event. State is the state of its process after the event, as a difference to
// the last known state of the same process.
type Event struct {
	N       int      `json:"n"`
	At      core.Ms  `json:"at"`
	Lane    int      `json:"lane"`
	Proc    string   `json:"proc"`
	What    string   `json:"what"`
	Text    string   `json:"text"`
	Path    string   `json:"path,omitempty"`
	Step    string   `json:"step,omitempty"`
	Op      string   `json:"op,omitempty"`
	Key     string   `json:"key,omitempty"`
	Out     string   `json:"out,omitempty"`
	Writes  bool     `json:"writes,omitempty"`
	Changes []string `json:"changes,omitempty"`
	Before  string   `json:"before,omitempty"` // the state before the event, if no earlier one is known
	State   *Delta   `json:"state,omitempty"`
}

// Delta is the difference between two texts. The new text keeps Front characters from the
// front of the old one and Back from its end, with Text in between. Characters are counted
// as the page's script does, in UTF-16.
type Delta struct {
	Front int    `json:"f"`
	Back  int    `json:"b"`
	Text  string `json:"t"`
}

// Object shows the lives of one object, and its watchers.
type Object struct {
	Key   string `json:"key"`
	Named bool   `json:"named"` // the breach names the object
	// Suspect has the times without a watcher drawn in red. Other objects may have such times
	// too, as during a restore, but the invariants have allowed them.
	Suspect bool `json:"suspect"`
	drawing.Life
}

// DataOf runs a record again and returns the data of its page.
func DataOf(rec *record.Record, scene func(*sim.Sim)) *Data {
	// States are expensive. So the first run finds out which events get them, and only the
	// second writes them.
	n := 0
	broken := record.Watched(rec, scene, nil, func(*sim.Event) { n++ }, nil).Report.Breach != nil
	from, to := part(n, PageEvents, broken)
	statesFrom, statesTo := part(n, eventsWithStates, broken)
	var all []*sim.Event
	var overview story.Overview
	states := statesFrom == 0
	x := record.Watched(rec, scene, nil, func(e *sim.Event) {
		all = append(all, e)
		overview.Watch(e)
		states = len(all) >= statesFrom && len(all) <= statesTo
	}, &states)
	r := x.Report
	d := &Data{Title: fmt.Sprintf("seed %d", rec.Seed), StatesFrom: statesFrom - from, StatesTo: statesTo - from}
	if rec.Planted != "" {
		d.Title += ", mutant: " + rec.Planted
	}
	d.addFacts(rec, x, &overview)
	d.Window = fmt.Sprintf("all %d events", n)
	if to-from < n {
		d.Window = fmt.Sprintf("events %d to %d of %d", from+1, to, n)
		d.Omitted = append(d.Omitted, fmt.Sprintf("%d of the %d events, which nova sim replay --log prints", n-(to-from), n))
	}
	d.addEvents(all, from, to)
	d.OpensAt = max(0, slices.IndexFunc(d.Events, func(e Event) bool { return e.What == "FAULT" || e.What == "cut" }))
	var st *story.Story
	if r.Breach != nil {
		st = story.Tell(all, r.Breach)
		d.Story, d.Job = st.Lines(), st.JobLines()
		d.Breach = &Breach{Law: story.Invariant(r.Breach.Law), What: r.Breach.What, Event: len(d.Events) - 1}
		for i := range d.Events {
			if d.Events[i].What == "BREACH" {
				d.Breach.Event = i
			}
		}
	}
	for l := law.Contract; l <= law.Strikes; l++ {
		d.Laws = append(d.Laws, Law{story.Invariant(l), r.Count.LawChecks[l], r.Breach != nil && r.Breach.Law == l})
	}
	d.addObjects(all, from, to, st)
	return d
}

// part returns the events [from, to) of a run with n events, if no more than most are kept: the
// last of a run that has a breach, and else the first.
func part(n, most int, breach bool) (from, to int) {
	if breach {
		return max(0, n-most), n
	}
	return 0, min(n, most)
}

func (d *Data) addFacts(rec *record.Record, x *record.Replayed, overview *story.Overview) {
	add := func(name, text string) {
		if text != "" {
			d.Facts = append(d.Facts, Fact{name, text})
		}
	}
	r := x.Report
	_, d.Overview, _ = strings.Cut(overview.Text(r.Report), "\n")
	add("injected", overview.Faults())
	if rec.Tape != nil { // The plan of a shrunk record injects nothing.
		add("plan", rec.Plan.String()+"\n(the argument of --plan: each kind of fault with its rate, in a million opportunities)")
	}
	says, _, _ := strings.Cut(x.Says(), ": ")
	add("replay", says)
	if r.Fit != nil && !x.Identical {
		fit, _, _ := strings.Cut(r.Fit.String(), "\n")
		add("fit", fit)
	}
	add("source", strings.TrimSpace(rec.Commit+" "+rec.Go))
}

// addEvents adds the events [from, to), and gives each a lane.
func (d *Data) addEvents(all []*sim.Event, from, to int) {
	lanes := newLaneFinder(d)
	last := map[string]string{} // the state of each process
	left := MostStates
	for i, e := range all {
		if i < from || i >= to {
			continue
		}
		k := i - from
		x := Event{N: e.Line, At: e.At, Proc: e.Proc, What: e.What, Text: clip(e.Text, 400), Path: e.Path, Step: e.Step}
		if e.Op != nil {
			x.Op, x.Key = e.Op.Kind.String(), record.KeyOf(e.Op)
			x.Writes = e.Op.Mutates()
		}
		if e.Reply != nil && e.What != "give" {
			x.Out = e.Reply.Outcome.String()
		}
		for c := range e.Changes {
			x.Changes = append(x.Changes, clip(e.Changes[c].String(), 300))
		}
		x.Lane = lanes.laneOf(e, k)
		if e.After != "" && k >= d.StatesFrom && k < d.StatesTo {
			if last[e.Proc] == "" {
				x.Before, last[e.Proc] = strings.ToValidUTF8(e.Before, "·"), e.Before
				left -= len(x.Before)
			}
			if dt := deltaOf(last[e.Proc], e.After); left > 0 {
				x.State = &dt
				left -= len(dt.Text)
			} else {
				d.StatesTo = min(d.StatesTo, k)
			}
			last[e.Proc] = e.After
		}
		d.Events = append(d.Events, x)
	}
	if d.StatesTo-d.StatesFrom < len(d.Events) {
		d.Omitted = append(d.Omitted, fmt.Sprintf("the states of processes, except in events %d to %d", from+d.StatesFrom+1, from+d.StatesTo))
	}
}

// deltaOf returns the difference between an old and a new text.
func deltaOf(a, b string) Delta {
	f := 0
	for f < len(a) && f < len(b) && a[f] == b[f] {
		f++
	}
	n := 0
	for n < len(a)-f && n < len(b)-f && a[len(a)-1-n] == b[len(b)-1-n] {
		n++
	}
	// The difference must begin and end between two characters.
	for f > 0 && f < len(b) && b[f]&0xc0 == 0x80 {
		f--
	}
	for n > 0 && b[len(b)-n]&0xc0 == 0x80 {
		n--
	}
	return Delta{scriptLength(b[:f]), scriptLength(b[len(b)-n:]), b[f : len(b)-n]}
}

// scriptLength returns the length of a text as the page's script counts it, in UTF-16.
func scriptLength(s string) (n int) {
	for _, r := range s {
		if n++; r > 0xffff {
			n++
		}
	}
	return n
}

func clip(s string, n int) string {
	s = strings.ToValidUTF8(s, "·")
	if len(s) <= n {
		return s
	}
	for n > 0 && s[n]&0xc0 == 0x80 {
		n--
	}
	return s[:n] + "…"
}

// laneFinder gives each actor a lane. Clients that are not there at the same time share one.
type laneFinder struct {
	data    *Data
	byActor map[string]int // the lane of an actor
	byProc  map[string]int // the lane of a process

	clientLanes int
}

func newLaneFinder(d *Data) *laneFinder {
	l := &laneFinder{data: d, byActor: map[string]int{}, byProc: map[string]int{}}
	l.data.Lanes = append(l.data.Lanes, Lane{Name: "world", Role: "world"})
	return l
}

func (l *laneFinder) laneOf(e *sim.Event, k int) int {
	if e.Proc == "" {
		return 0
	}
	at, ok := l.byProc[e.Proc]
	if !ok {
		at = l.beginLife(e.Proc, e.What, k)
	}
	lane := &l.data.Lanes[at]
	for i := len(lane.Lives) - 1; i >= 0; i-- {
		if f := &lane.Lives[i]; f.Name == e.Proc {
			if e.What == "cut" || e.What == "ended" {
				f.To, f.Cut = k, e.What == "cut"
			} else if !f.Cut && f.To >= 0 {
				f.To = k // the life of a client ends with its last event
			}
			break
		}
	}
	return at
}

// beginLife finds a lane for a new process, and adds its life there.
func (l *laneFinder) beginLife(proc, what string, k int) int {
	actor, _, _ := strings.Cut(proc, "#")
	role, _, _ := strings.Cut(actor, "-")
	at, ok := -1, false
	if role == "client" || role == "operator" || role == "scrub" || role == "repair" {
		for i := range l.data.Lanes {
			if f := l.data.Lanes[i].Lives; l.data.Lanes[i].Role == "client" && f[len(f)-1].To >= 0 && f[len(f)-1].To+8 < k {
				at, ok = i, true
				break
			}
		}
		if !ok {
			l.clientLanes++
		}
		role, actor = "client", fmt.Sprint("clients ", l.clientLanes)
	} else {
		at, ok = l.byActor[actor]
	}
	if !ok {
		at = len(l.data.Lanes)
		l.data.Lanes = append(l.data.Lanes, Lane{Name: actor, Role: role})
		l.byActor[actor] = at
	}
	to := -1
	if role == "client" || what == "late" { // a late request belongs to a process that is gone
		to = k
	}
	l.data.Lanes[at].Lives = append(l.data.Lanes[at].Lives, Life{proc, k, to, false})
	l.byProc[proc] = at
	return at
}
