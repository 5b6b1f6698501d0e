package replay

import (
	"errors"
	"slices"
	"strings"
	"testing"

	"nova/core"
	"nova/core/format"
	"nova/core/law"
	"nova/core/serve"
	"nova/core/transcript"
	"nova/faults"
	"nova/internal/testkit/tier"
	"nova/sim"
	"nova/sim/world"
)

// buildScene builds the world at the end of a journal.
func buildScene(t *testing.T, s *recorder, whole bool) *scene {
	t.Helper()
	p := newPlayer(Options{})
	p.known = newKnowledge()
	if err := p.readJournal(s.dir()); err != nil {
		t.Fatal(err)
	}
	on := &Continuation{}
	x := &scene{options: ContinueOptions{Whole: whole}, result: on, live: p.resumable(on), known: p.known, bodies: map[core.Obj]*world.Body{}}
	if err := x.build(); err != nil {
		t.Fatal(err)
	}
	return x
}

// A whole journal tells the world as it was: every row with its revision, every object with its
// footer and checksums.
func TestTheWorldIsBuiltAgain(t *testing.T) {
	s := recordStarAndAuditor(t)
	x := buildScene(t, s, true)
	on := x.result
	if x.world.Meta.Len() != s.world.Meta.Len() || x.world.Meta.Rev() != s.world.Meta.Rev() || on.Rows != s.world.Meta.Len() {
		t.Errorf("%d rows to revision %d, not %d to %d", x.world.Meta.Len(), x.world.Meta.Rev(), s.world.Meta.Len(), s.world.Meta.Rev())
	}
	for i := range s.world.Meta.Len() {
		want := s.world.Meta.Row(i)
		if got, _ := x.world.Meta.Lookup(want.Key); got != want {
			t.Errorf("row %+v is %+v", want, got)
		}
	}
	objects := 0
	for _, b := range s.world.Buckets() {
		for i := range b.Len() {
			want := b.Object(i)
			got := x.world.Bucket(b.Name).Lookup(want.Key)
			if got == nil || got.Size() != want.Size() {
				t.Errorf("object %s is %+v", want.Key, got)
				continue
			}
			tail, err := format.ParseTail(want.Tail(want.Size()), want.Size())
			if err != nil || got.Tail(tail.Window.Len+format.TrailerSize) != want.Tail(tail.Window.Len+format.TrailerSize) {
				t.Errorf("the tail of %s: %v", want.Key, err)
			}
			for k := range tail.Footer.Len() {
				if c := tail.Footer.Chunk(k); got.Body.CRC(c.Off, c.Len) != c.CRC {
					t.Errorf("chunk %d of %s has another checksum", k, want.Key)
				}
			}
			objects++
		}
		if x.world.Bucket(b.Name).Len() != b.Len() || len(x.world.Bucket(b.Name).Uploads()) != len(b.Uploads()) {
			t.Errorf("store %s has %d objects, not %d", b.Name, x.world.Bucket(b.Name).Len(), b.Len())
		}
	}
	if objects == 0 || objects != on.Objects || on.Dark != 0 {
		t.Errorf("%d objects, %d were filled in, %d are dark", objects, on.Objects, on.Dark)
	}
}

// From any turn, and under any faults, correct machines break no law.
//
// Spec I14.
func TestGoOn(t *testing.T) {
	tier.Long(t)
	s := recordStarAndAuditor(t)
	dir := s.dir()
	worked := int64(0)
	for seed := range uint64(8) {
		from := 40 + seed*(s.lastSerial-40)/8
		on := mustContinue(t, dir, ContinueOptions{From: from, Seed: seed, Whole: true})
		if on.Report.Breach != nil {
			t.Errorf("from turn %d, seed %d: %v", from, seed, on.Report.Breach)
		}
		if on.Report.Count.Effects == 0 || len(on.Resumed) == 0 || on.Rows == 0 {
			t.Errorf("from turn %d, seed %d: %+v", from, seed, on)
		}
		worked += on.Report.Count.Changes
		if again := mustContinue(t, dir, ContinueOptions{From: from, Seed: seed, Whole: true}); again.Report.Sum != on.Report.Sum {
			t.Errorf("from turn %d, seed %d: two runs differ", from, seed)
		}
	}
	if worked == 0 {
		t.Error("nothing was written by any of them")
	}
	// Chance decides which work comes up. Go on until each kind has.
	var sum sim.Count
	work := []core.NoteKind{core.NoteSlotCommitted, core.NoteSettleOutput, core.NoteReapDeleted, core.NoteTeardownFinal}
	idle := func(n core.NoteKind) bool { return sum.Notes[n] == 0 }
	for seed := uint64(0); seed < 6 || seed < 80 && slices.ContainsFunc(work, idle); seed++ {
		on := mustContinue(t, dir, ContinueOptions{From: 60 + seed%12*(s.lastSerial-60)/12, Seed: seed, Whole: true, Clients: true, Effects: 3000})
		if on.Report.Breach != nil {
			t.Errorf("with clients, seed %d: %v", seed, on.Report.Breach)
		}
		sum.Add(&on.Report.Count)
	}
	for _, n := range work {
		if idle(n) {
			t.Errorf("with clients, no %s in %d effects", n, sum.Effects)
		}
	}
}

// If the beginning of the journal is gone, the laws that need the whole world are not judged, and
// ContinueOptions.Whole is refused.
func TestGoOnFromAPart(t *testing.T) {
	s := recordStarAndAuditor(t)
	s.drop(1)
	dir := s.dir()
	for seed := range uint64(6) {
		on := mustContinue(t, dir, ContinueOptions{From: s.lastSerial - 20*seed, Seed: seed})
		if on.Report.Breach != nil || on.Report.Count.Effects == 0 {
			t.Errorf("seed %d: %v after %d effects", seed, on.Report.Breach, on.Report.Count.Effects)
		}
		if on.Report.Count.LawChecks[law.Watched] != 0 || on.Report.Count.LawChecks[law.Cursors] == 0 {
			t.Errorf("seed %d: laws were judged %v", seed, on.Report.Count.LawChecks)
		}
		var b strings.Builder
		if err := on.Print(&b); err != nil || !strings.Contains(b.String(), "every checked invariant holds") || strings.Contains(b.String(), "1 watched") {
			t.Errorf("%v\n%s", err, b.String())
		}
	}
	if on, err := Continue([]string{dir}, ContinueOptions{From: s.lastSerial, Whole: true}); !errors.Is(err, ErrNotWhole) {
		t.Errorf("a part is taken for the whole: %+v, %v", on, err)
	}
}

// Without a machine at work, the simulator cannot continue.
func TestGoOnFromNothing(t *testing.T) {
	s := newRecorder(t)
	s.start(transcript.Begin{Role: transcript.Create, Spec: serve.Spec{Bucket: "b", Name: "n"}})
	s.run(100)
	if on, err := Continue([]string{s.dir()}, ContinueOptions{From: s.lastSerial}); !errors.Is(err, ErrNoMachine) {
		t.Errorf("%+v, %v", on, err)
	}
}

// The laws catch a deletion of an object that a live ref names.
//
// Spec I14.
func TestGoOnSeesABreach(t *testing.T) {
	s := recordStarAndAuditor(t)
	x := buildScene(t, s, false)
	var live *core.Obj
	for _, b := range x.world.Buckets() {
		for i := range b.Len() {
			if o := (core.Obj{Store: b.Name, Key: b.Object(i).Key}); x.laws.judge.Live(o) {
				live = &o
			}
		}
	}
	if live == nil {
		t.Fatal("no live ref names any object")
	}
	x.live[0].pending[core.Path{}.Then(999)] = sentEffect{op: core.Delete(*live)}
	r := sim.Run(sim.Config{Dials: &x.live[0].begin.Env.Dials, Plan: &faults.Plan{}, Effects: 2000, Instant: true, Scene: x.start})
	if r.Breach == nil || r.Breach.Law != law.Reader || !strings.Contains(r.Breach.What, live.Key) {
		t.Errorf("want law 4 of %s, have %v", live.Key, r.Breach)
	}
}
