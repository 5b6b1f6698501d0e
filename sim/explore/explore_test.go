package explore

import (
	"flag"
	"fmt"
	goformat "go/format"
	"maps"
	"math/rand/v2"
	"os"
	"reflect"
	"runtime/debug"
	"slices"
	"strings"
	"testing"

	"nova/core"
	"nova/core/duty"
	"nova/core/keys"
	"nova/core/law"
	"nova/core/plain"
	"nova/faults"
	"nova/internal/newcluster"
	"nova/internal/testkit/tier"
)

var flagRewrite = flag.Bool("rewrite", false, "write counts.go anew")

// results lets the tests share their searches.
var results = map[string]*Result{}

func searchOnce(w *SmallWorld) *Result {
	if results[w.Name] == nil {
		defer debug.SetGCPercent(debug.SetGCPercent(50)) // The largest worlds keep gigabytes.
		results[w.Name] = Search(w, Options{})
	}
	return results[w.Name]
}

// Every world is searched completely, no law breaks, and the number of states is the same as
// before. A change of a machine that changes none of its orders changes no count. The largest
// worlds are left to make soak.
//
// Spec I4: Small worlds are searched in every order of effects, cuts, lost and late requests and time,
// within each world's budget of faults; the count of states is asserted; every duty and every row of
// the crash table is in one
func TestWorlds(t *testing.T) {
	tier.Computing(t)
	found := map[string]int{}
	for _, w := range Worlds() {
		found[w.Name] = w.States // -run may leave it out.
		if w.States > 1_000_000 && !tier.Selected("soak") {
			continue
		}
		t.Run(w.Name, func(t *testing.T) {
			r := searchOnce(w)
			if r.Breach != nil {
				t.Fatalf("%s\n%s", r, strings.Join(r.Trace, "\n"))
			}
			found[w.Name] = r.States
			if !r.Exhausted || r.States != w.States && !*flagRewrite {
				t.Errorf("%s; it had %d states. If that is intended, run make regenerate PARTS=models", r, w.States)
			}
			for _, law := range [...]int{0, 1, 5, 8} {
				if r.Judged[law] == 0 && (law != 8 || r.Rests > 0) {
					t.Errorf("law %d was judged on nothing", law)
				}
			}
			if r.Rests+r.HorizonEnds == 0 {
				t.Error("no order of events comes to rest")
			}
		})
	}
	if tier.Selected("soak") { // A test of its own would be another job, and repeat the searches.
		t.Run("coverage", checkCoverage)
	}
	if *flagRewrite && !t.Failed() {
		rewrite(t, found)
	}
}

// rewrite writes the number of states of each world into counts.go.
func rewrite(t *testing.T, found map[string]int) {
	old, err := os.ReadFile("counts.go")
	if err != nil {
		t.Fatal(err)
	}
	head, _, _ := strings.Cut(string(old), "{\n")
	text := head + "{\n"
	for _, name := range slices.Sorted(maps.Keys(found)) {
		text += fmt.Sprintf("\t%q: %d,\n", name, found[name])
	}
	src, err := goformat.Source([]byte(text + "}\n"))
	if err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile("counts.go", src, 0o644); err != nil {
		t.Fatal(err)
	}
}

// Reduction leaves out orders, but nothing that can be told apart: the same contents of the
// stores are reached, and as many states at rest.
//
// Spec I5: Partial-order reduction leaves out orders and nothing that can be told apart; a switch
// turns it off
func TestReductionAgrees(t *testing.T) {
	tier.Long(t)
	for _, name := range [...]string{"reap-two", "reap-reader", "collect", "orphan-late", "settle-zombie"} {
		w := FindWorld(name)
		w.Dials.SlotsAhead = 2 // Without reduction, each concurrent read multiplies the states.
		part, whole := Search(w, Options{}), Search(w, Options{NoReduction: true})
		if part.Breach != nil || whole.Breach != nil {
			t.Fatalf("%s\n%s", part, whole)
		}
		if part.Worlds != whole.Worlds || part.Rests != whole.Rests {
			t.Errorf("with reduction: %s\nwithout:        %s", part, whole)
		}
		if part.States >= whole.States {
			t.Errorf("%s: reduction leaves %d of %d states", name, part.States, whole.States)
		}
		if !reflect.DeepEqual(part.Points, whole.Points) {
			t.Errorf("%s: other places of the source emit: %v, %v", name, part.Points, whole.Points)
		}
	}
}

// A search that learns the footprints on its way finds the same as a search that knows all of
// them from the beginning.
//
// Spec I16: What a search keeps from guess to guess, and the judge that goes from world to world,
// say what a search and a judge that begin afresh say
func TestGuessesLeadToTheSearchThatNeedsNone(t *testing.T) {
	tier.Long(t)
	guesses := 0
	for _, name := range [...]string{"reap-two", "reap-reader", "collect", "orphan-late", "settle-zombie"} {
		w := FindWorld(name)
		r, x := searchWithGuesses(w, Options{})
		guesses += r.Guesses - 1
		known := maps.Clone(x.footprints.writers)
		y := newTables(w, x.footprints)
		s := y.search(Options{}, &hashSet{})
		if s == nil {
			t.Errorf("%s: a search under all that was seen began again", name)
			continue
		}
		if r.States != s.States || r.Edges != s.Edges || r.Depth != s.Depth || r.Rests != s.Rests || r.HorizonEnds != s.HorizonEnds {
			t.Errorf("%s\nwith guesses:    %s\nwithout guesses: %s", name, r, s)
		}
		if !maps.Equal(known, y.footprints.writers) {
			t.Errorf("%s: a search under all that was seen saw more: %v, then %v", name, known, y.footprints.writers)
		}
	}
	if guesses < 5 {
		t.Errorf("%d wrong guesses in all: the test shows nothing", guesses)
	}
}

// A search with reduction finds the same breaches as one without, and the way to each.
//
// Spec I5.
func TestReductionFindsWhatTheWholeFinds(t *testing.T) {
	for _, c := range []struct {
		name string
		law  law.Law
		make func() *SmallWorld
	}{
		{"an object is deleted at once", 4, func() *SmallWorld {
			w := reapTwo()
			w.Actors[1] = hastyAuditor()
			return w
		}},
		{"an object is deleted and its marker stays", 8, func() *SmallWorld {
			w := reapTwo()
			w.mayRemain = nil
			return w
		}},
	} {
		part, whole := Search(c.make(), Options{}), Search(c.make(), Options{NoReduction: true})
		if part.Breach == nil || whole.Breach == nil || part.Breach.Law != c.law || whole.Breach.Law != c.law {
			t.Fatalf("%s:\n%s\n%s", c.name, part, whole)
		}
		if len(part.Trace) < 3 || strings.Contains(part.Trace[0], "not met again") {
			t.Errorf("%s: the way to the breach: %q", c.name, part.Trace)
		}
	}
}

// hastyReapCheck is a reap-check that deletes an object without a probe.
type hastyReapCheck struct {
	call core.Call
	del  core.Call
	key  string
}

func hastyAuditor() Actor {
	return auditor("auditor-b", duty.Work[hastyReapCheck]{Queue: keys.Reap, Run: func(m *hastyReapCheck, t core.Turn, e *core.Env, due *duty.Due) core.Verdict {
		if m.key == "" {
			if _, ok := m.del.Await(t, core.Delete(core.Obj{Store: "std", Key: due.Object})); !ok {
				return core.Working
			}
			m.key = due.Object
		}
		if _, ok := m.call.AwaitFunc(t, func() core.Op { return due.Resolve() }); !ok {
			return core.Working
		}
		return core.Done
	}})
}

// Together the worlds have every duty at work, and meet every row of the crash table. Where a
// world that allows cuts emits an effect of the row, the search cuts before the effect, after
// it, and without its reply.
func checkCoverage(t *testing.T) {
	points, marks, queues := map[string]bool{}, map[string]bool{}, map[keys.Queue]bool{}
	for _, w := range Worlds() {
		for i := range w.Actors {
			if w.Actors[i].isAuditor {
				queues[w.Actors[i].queue] = true
			}
		}
		if w.Faults.Cuts == 0 {
			continue
		}
		r := searchOnce(w)
		if r.Breach != nil {
			t.Fatalf("%s\n%s", r, strings.Join(r.Trace, "\n"))
		}
		for _, p := range r.Points {
			points[p] = true
		}
		for m := range r.Notes {
			marks[m] = true
		}
	}
	if len(queues) != keys.Queues {
		t.Errorf("only %d of %d duties work in some world", len(queues), keys.Queues)
	}
	for _, row := range faults.Table {
		met := false
		for _, c := range row.Cuts {
			met = met || c.Boundary != "" && points[c.Boundary] || c.Boundary == "" && marks[c.Mark.String()]
		}
		if !met {
			t.Errorf("no world stands at %s (%s)", row.Name, row.Moment)
		}
	}
}

// Every strategy finds a known bug, and tells the way to it.
//
// Spec I6: Random, PCT, guided and exhaustive strategies on the same machines; a table of bugs and
// strategies with intervals
func TestStrategiesFind(t *testing.T) {
	byEffects := map[int64]Strategy{}
	for s := range Exhaustive {
		w := reapTwo()
		w.Actors[1] = hastyAuditor()
		r := Walk(w, WalkOptions{Strategy: s, Seed: 1, Runs: 20_000})
		if r.Breach == nil || r.Breach.Law != 4 || len(r.Trace) == 0 {
			t.Errorf("%s: %s", s, r)
		}
		if again := Walk(w, WalkOptions{Strategy: s, Seed: 1, Runs: 20_000}); again.Runs != r.Runs || !reflect.DeepEqual(again.Trace, r.Trace) {
			t.Errorf("%s: the same seed takes %d walks, and %d", s, r.Runs, again.Runs)
		}
		sound := Walk(reapReader(), WalkOptions{Strategy: s, Seed: 1, Runs: 500})
		if sound.Breach != nil || sound.Effects < 5000 {
			t.Errorf("%s, without the bug: %s", s, sound)
		}
		if other, same := byEffects[sound.Effects]; same {
			t.Errorf("%s walks as %s does: %s", s, other, sound)
		}
		byEffects[sound.Effects] = s
	}
}

// Spec I6.
func TestPCTMovesTheProcessOfTheHighestPriority(t *testing.T) {
	const change = 20
	g := walker{options: WalkOptions{Strategy: PCT}, rng: rand.New(rand.NewPCG(1, 1)), priorityChanges: []int{change}}
	g.priority[0], g.priority[1] = 100, 101
	for step := range 2 * change {
		g.ordinary = []move{{proc: 0}, {proc: 1}}
		if m := g.choose(step); (m.proc == 1) != (step <= change) {
			t.Fatalf("step %d moves process %d; process 1 leads until step %d", step, m.proc, change)
		}
	}
}

// In settle-wide two members are rewritten at the same time: two effects are in flight, beside
// the wait for a marker.
func TestTheWideWorldIsWide(t *testing.T) {
	_, x := searchWithGuesses(FindWorld("settle-wide"), Options{Limit: 5_000})
	most := uint8(0)
	for i := range x.procSummaries {
		most = max(most, x.procSummaries[i].effects)
	}
	if most < 3 {
		t.Errorf("at most %d effects are in flight", most)
	}
}

func TestModelsBeginAsANewCluster(t *testing.T) {
	for _, w := range Worlds() {
		isNew := true
		for _, write := range newcluster.Rows(&w.Dials, &w.Stores).Txn {
			row, exists := w.initial.Meta.Lookup(write.Version.Key)
			isNew = isNew && exists && row.Val == write.Val
		}
		if isNew == strings.HasPrefix(w.About, "in format ") {
			t.Errorf("%s (%s) has the rows of a new cluster: %t", w.Name, w.About, isNew)
		}
	}
}

func TestActorsArePlain(t *testing.T) {
	for _, w := range Worlds() {
		if err := w.Dials.Check(); err != nil {
			t.Errorf("%s: %v", w.Name, err)
		}
	}
	if err := plain.Check(reflect.TypeFor[readMachine]()); err != nil {
		t.Error(err)
	}
	if len(Worlds()) < 12 {
		t.Errorf("%d worlds", len(Worlds()))
	}
}
