package html_test

import (
	"bytes"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"unicode/utf16"

	"nova/core"
	"nova/core/keys"
	"nova/core/law"
	"nova/faults"
	"nova/internal/human"
	"nova/internal/testkit/tier"
	"nova/sim"
	"nova/sim/clients"
	"nova/sim/html"
	"nova/sim/record"
	"nova/sim/shrink"
)

// island returns the data of a page.
func island(t *testing.T, page []byte) *html.Data {
	t.Helper()
	m := regexp.MustCompile(`(?s)<script id="data" type="application/json">(.*?)</script>`).FindSubmatch(page)
	if m == nil {
		t.Fatal("the page has no data")
	}
	d := &html.Data{}
	dec := json.NewDecoder(bytes.NewReader(m[1]))
	dec.DisallowUnknownFields()
	if err := dec.Decode(d); err != nil {
		t.Fatal(err)
	}
	return d
}

// followed returns the states of a process. It applies the page's differences as the script does.
func followed(d *html.Data, proc string) (out []string) {
	var now []uint16 // the script counts in UTF-16
	for i := range d.Events {
		e := &d.Events[i]
		if e.Proc != proc || e.State == nil {
			continue
		}
		if e.Before != "" {
			now = utf16.Encode([]rune(e.Before))
		}
		now = slices.Concat(now[:e.State.Front], utf16.Encode([]rune(e.State.Text)), now[len(now)-e.State.Back:])
		out = append(out, string(utf16.Decode(now)))
	}
	return out
}

// Spec I10: A page shows a run: lanes, effects, cuts, the life of each object with its watchers,
// the state before and after an event
func TestPage(t *testing.T) {
	tier.Long(t)
	rec := record.Run(sim.Config{Seed: 11, Effects: 500, Scene: clients.Nova}).Record
	path := filepath.Join(t.TempDir(), "run.html")
	if err := html.Write(path, rec, clients.Nova); err != nil {
		t.Fatal(err)
	}
	page, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	// The page is a single file: it refers to no other.
	if bad := regexp.MustCompile(`(?i)(src|href)\s*=|https?://|@import|url\(`).Find(page); bad != nil {
		t.Errorf("the page refers to something: %q", bad)
	}
	if len(page) > 16<<20 {
		t.Errorf("the page has %d bytes", len(page))
	}
	d := island(t, page)
	if len(d.Events) == 0 || len(d.Events) > html.PageEvents || len(d.Objects) == 0 || len(d.Objects) > html.PageObjects || d.Window == "" || d.Breach != nil {
		t.Fatalf("%d events, %d objects, window %q, breach %v", len(d.Events), len(d.Objects), d.Window, d.Breach)
	}
	seen := map[string]bool{}
	for i := range d.Events {
		e := &d.Events[i]
		seen[e.What] = true
		if e.Lane < 0 || e.Lane >= len(d.Lanes) {
			t.Fatalf("event %d is in lane %d of %d", i, e.Lane, len(d.Lanes))
		}
	}
	for _, what := range []string{"land", "reply", "ask", "start", "calm"} {
		if !seen[what] && len(d.Events) < html.PageEvents {
			t.Errorf("no event %q", what)
		}
	}
	if last := d.Events[len(d.Events)-1]; d.Window != fmt.Sprintf("all %d events", len(d.Events)) || last.N != record.Replay(rec, clients.Nova, nil).Report.Lines {
		t.Errorf("the page has %s, and ends at line %d", d.Window, last.N)
	}
	watched := 0
	for _, o := range d.Objects {
		if o.Suspect {
			t.Errorf("%s may be drawn in red", o.Key)
		}
		watched += len(o.Watchers)
		last := 0
		for i, l := range o.Lives {
			if l.From < last || l.To >= 0 && l.To < l.From || l.To < 0 && i < len(o.Lives)-1 {
				t.Errorf("%s lives %v", o.Key, o.Lives)
			}
			last = l.To
		}
		if o.Lives == nil {
			t.Errorf("%s never stands", o.Key)
		}
	}
	if watched == 0 {
		t.Error("nothing watches anything")
	}
	lanes := map[string]bool{}
	for _, l := range d.Lanes {
		lanes[l.Name] = true
	}
	if len(lanes) != len(d.Lanes) || !lanes["clients 2"] || !strings.Contains(d.Overview, "acknowledged") {
		t.Errorf("%d lanes have the names %v, and the overview is %q", len(d.Lanes), lanes, d.Overview)
	}
	if len(d.Laws) != 10 {
		t.Errorf("%d laws", len(d.Laws))
	}
}

// A button of the page leads to the first fault or cut. In the run without faults nobody
// ends the stars either.
func TestPageFindsTheFirstFault(t *testing.T) {
	tier.Long(t)
	plan := faults.Plan{}
	plan.Rate[faults.CutAfter] = 20_000
	calm := sim.Config{Effects: 300, Plan: &faults.Plan{}, Scene: clients.Nova}
	for cut := true; cut; { // A seed may end its stars by a cut.
		probe := calm
		probe.Seed, cut = calm.Seed+1, false
		probe.Watch = func(e *sim.Event) { cut = cut || e.What == "cut" }
		sim.Run(probe)
		calm.Seed++
	}
	for _, c := range []sim.Config{{Seed: 11, Effects: 500, Plan: &plan, Scene: clients.Nova}, calm} {
		d := html.DataOf(record.Run(c).Record, clients.Nova)
		struck := slices.IndexFunc(d.Events, func(e html.Event) bool { return e.What == "FAULT" || e.What == "cut" })
		if (struck > 0) != (c.Plan.Rate[faults.CutAfter] > 0) || d.OpensAt != max(0, struck) || d.Breach != nil {
			t.Errorf("it opens at %d; first struck is %d, breach %v", d.OpensAt, struck, d.Breach)
		}
	}
}

// again is an actor that puts an object, deletes it, and puts it again.
type again struct{ obj core.Obj }

func (a *again) Name() string                        { return "again-0" }
func (a *again) NewMachine(p *sim.Proc) core.Machine { return &putsTwice{obj: a.obj} }

type putsTwice struct {
	obj  core.Obj
	did  int
	call core.Call
}

func (m *putsTwice) Step(t core.Turn) bool {
	for m.did < 3 {
		op := core.Create(m.obj, core.LiteralBody("bytes"), t.Now+500)
		if m.did == 1 {
			op = core.Delete(m.obj)
		}
		if r, ok := m.call.Await(t.Branch(1), op); !ok {
			return false
		} else if r.Outcome == core.OK {
			m.did++
		}
	}
	return true
}

// A key that is deleted and put again has two lives, with a gap between them.
//
// Spec I10.
func TestPageOfTwoLives(t *testing.T) {
	const key = "data/b/again"
	c := sim.Config{Seed: 5, Effects: 900, Plan: &faults.Plan{}, Instant: true, Scene: func(s *sim.Sim) {
		clients.Nova(s)
		s.Laws = sim.Lawless{} // nobody watches it
		s.StartProcess(&again{core.Obj{Store: "std-a", Key: key}})
	}}
	d := html.DataOf(record.Run(c).Record, c.Scene)
	i := slices.IndexFunc(d.Objects, func(o html.Object) bool { return o.Key == key })
	if i < 0 {
		t.Fatal("it is not shown")
	}
	l := d.Objects[i].Lives
	if len(l) != 2 || l[0].To <= l[0].From || l[1].From <= l[0].To || l[1].To != -1 {
		t.Errorf("it lives %v", l)
	}
}

// putting is a run in which objects are put and deleted, and nothing else happens.
func putting(objects ...string) sim.Config {
	return sim.Config{Plan: &faults.Plan{}, Effects: 1, Instant: true, Scene: func(s *sim.Sim) {
		s.Laws = sim.Lawless{}
		for _, key := range objects {
			object := core.Obj{Store: s.Stores.Home(core.Standard), Key: key}
			s.Intervene(core.Create(object, core.LiteralBody("bytes"), s.Now()+500))
			s.Intervene(core.Delete(object))
		}
	}}
}

func TestPageSaysWhatItLeavesOut(t *testing.T) {
	objects := []string{keys.Log(1, 2, 3)}
	for slot := range uint64(html.PageObjects + 2) {
		objects = append(objects, keys.Slot("star-0", 1, slot))
	}
	c := putting(objects...)
	puts := c.Scene
	c.Scene = func(s *sim.Sim) {
		puts(s)
		for range html.PageEvents {
			s.Logf(nil, "note", "")
		}
	}
	d := html.DataOf(record.Run(c).Record, c.Scene)
	if len(d.Events) != html.PageEvents || len(d.Objects) != html.PageObjects || d.Objects[0].Key != objects[3] {
		t.Errorf("%d events, %d objects", len(d.Events), len(d.Objects))
	}
	for _, want := range []string{"--log prints", "except in events 1 to 5000", "1 object without records", "the oldest 2 objects"} {
		if !strings.Contains(strings.Join(d.Omitted, "\n"), want) {
			t.Errorf("%q does not say %q", d.Omitted, want)
		}
	}
}

// Shrinking removes a record's tape and faults, and may keep its plan.
func TestPageCountsTheFaultsThatWereInjected(t *testing.T) {
	plan := faults.Plan{}
	plan.Rate[faults.LostReply] = 200_000
	rec := record.Run(sim.Config{Effects: 300, Instant: true, Plan: &plan, Scene: clients.Nova}).Record
	rec.Tape = nil
	for _, lines := range [][]*record.Line{rec.Lines, nil} {
		rec.Lines = lines
		want := human.Count(shrink.SizeOf(rec).Faults, "fault")
		facts := html.DataOf(rec, clients.Nova).Facts
		if !strings.HasPrefix(facts[0].Text, want) || (want == "0 faults") != (lines == nil) || strings.Contains(fmt.Sprint(facts), plan.String()) {
			t.Errorf("want %q and no plan: %q", want, facts)
		}
	}
}

// The differences on the page lead to the states that the processes had.
//
// Spec I10.
func TestPageStates(t *testing.T) {
	tier.Long(t)
	rec := record.Run(sim.Config{Seed: 12, Effects: 200, Scene: clients.Nova}).Record
	var all []*sim.Event
	states := true
	record.Watched(rec, clients.Nova, nil, func(e *sim.Event) { all = append(all, e) }, &states)
	d := html.DataOf(rec, clients.Nova)
	procs := map[string][]string{}
	for i, e := range all {
		if i < d.StatesTo && e.After != "" {
			procs[e.Proc] = append(procs[e.Proc], e.After)
		}
	}
	n := 0
	for proc, want := range procs {
		got := followed(d, proc)
		if strings.Join(got, "\n") != strings.Join(want, "\n") {
			t.Errorf("%s: %d states, want %d", proc, len(got), len(want))
		}
		n += len(got)
	}
	if n < 200 {
		t.Errorf("%d states", n)
	}
}

// The page of a breach has its story, and shows the objects that the breach names first.
func TestPageOfABreach(t *testing.T) {
	c := sim.Config{Seed: 13, Effects: 900, Scene: func(s *sim.Sim) {
		clients.Nova(s)
		s.CallAfter(2500, func() { breaks(s) })
	}}
	rec := record.Run(c).Record
	if rec.Breach == nil {
		t.Fatal("it breaks no law")
	}
	d := html.DataOf(rec, c.Scene)
	if d.Breach == nil || d.Events[d.Breach.Event].What != "BREACH" || len(d.Story) == 0 || len(d.Story) > 20 {
		t.Fatalf("breach %v, story %q", d.Breach, d.Story)
	}
	if len(d.Objects) == 0 || !d.Objects[0].Named || !d.Objects[0].Suspect || !strings.Contains(d.Breach.What, d.Objects[0].Key) {
		t.Errorf("the first object is not the one that the breach names: %q", d.Breach.What)
	}
}

// breaks reports a breach about the first object with records.
func breaks(s *sim.Sim) {
	for _, b := range s.World.Buckets() {
		for i := range b.Len() {
			if key := b.Object(i).Key; !strings.HasPrefix(key, keys.OwnPrefix) {
				s.BreakLaw(law.Watched, "%s:%s: a test says so", b.Name, key)
				return
			}
		}
	}
	s.CallAfter(100, func() { breaks(s) })
}
