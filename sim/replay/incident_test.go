package replay

import (
	"errors"
	"strings"
	"testing"

	"nova/core"
	"nova/core/serve"
	"nova/core/transcript"
)

// Spec I14: An incident is stepped through again: the first divergence is named, and the simulator
// goes on from any turn at which a machine is at work
func TestReplayDoesTheSame(t *testing.T) {
	s := recordStarAndAuditor(t)
	r := mustReplay(t, s.dir(), Options{})
	if !r.OK() || r.Machines != 3 || r.Turns != int(s.lastSerial) || r.States != 3 || r.SkippedTurns != 0 || r.Segments != 3 || r.End <= r.Begin {
		t.Fatalf("%s%+v", printResult(t, r), r)
	}
	t.Log(printResult(t, r))
	if r := mustReplay(t, s.dir(), Options{To: 20}); r.Turns != 20 || !r.OK() {
		t.Errorf("up to turn 20: %+v", r)
	}
	for _, name := range []string{"s", "star", "stars-2", "stars"} {
		if r := mustReplay(t, s.dir(), Options{Process: name}); r.Machines != 1 || r.Turns == 0 || r.Turns == int(s.lastSerial) || r.SkippedTurns != 0 || !r.OK() {
			t.Errorf("of %s: %+v", name, r)
		}
	}
	if _, err := Replay(t.TempDir(), Options{}); !errors.Is(err, ErrNoJournal) {
		t.Errorf("an empty directory: %v", err)
	}
}

// If the first segments are gone, every machine begins from its recorded state.
func TestReplayFromTheMiddle(t *testing.T) {
	s := recordStarAndAuditor(t)
	s.drop(2)
	r := mustReplay(t, s.dir(), Options{})
	if !r.OK() || r.Machines != 2 || r.Turns == 0 || r.SkippedTurns != 0 || r.States != 0 {
		t.Errorf("%s%+v", printResult(t, r), r)
	}
}

// With other dials, the replay names the first turn that differs.
func TestOtherDialsDiverge(t *testing.T) {
	s := recordStarAndAuditor(t)
	r := mustReplay(t, s.dir(), Options{Change: func(b *transcript.Begin) { b.Env.Dials.PollEvery += 7 }})
	d := r.Divergence
	if d == nil || r.OK() {
		t.Fatalf("nothing diverges: %+v", r)
	}
	if d.What != "it asks for something else" || len(d.Want) == 0 || len(d.Got) == 0 || !strings.HasPrefix(d.Machine, "auditor") || !strings.Contains(d.Want[0], "Kind:scan") || d.State == "" {
		t.Errorf("%s", printResult(t, r))
	}
	for _, want := range []string{"DIVERGED at turn", "wanted ", "got ", "state ", d.Position.Segment} {
		if !strings.Contains(printResult(t, r), want) {
			t.Errorf("the report lacks %q:\n%s", want, printResult(t, r))
		}
	}
}

// Spec I14.
func TestChangedRecordsDiverge(t *testing.T) {
	for name, c := range map[string]struct {
		change func(*transcript.Record) bool
		what   string
	}{
		"an effect": {func(r *transcript.Record) bool {
			if r.Kind != transcript.KTurn || len(r.Turn.Out) == 0 || r.Turn.Out[0].Op.Kind != core.KTxn || r.Turn.Serial < 100 {
				return false
			}
			r.Turn.Out[0].Op.Txn[0].Version.Key += "x"
			return true
		}, "it asks for something else"},
		"a missing effect": {func(r *transcript.Record) bool {
			if r.Kind != transcript.KTurn || len(r.Turn.Out) < 2 || r.Turn.Serial < 100 {
				return false
			}
			r.Turn.Out = r.Turn.Out[1:]
			return true
		}, "it asks for something else"},
		"done": {func(r *transcript.Record) bool {
			if r.Kind != transcript.KTurn || !r.Turn.Done {
				return false
			}
			r.Turn.Done = false
			return true
		}, "it is done, but the recorded machine went on"},
		"a panic": {func(r *transcript.Record) bool {
			if r.Kind != transcript.KTurn || r.Turn.Serial < 30 {
				return false
			}
			r.Turn.Panic = "panic: then"
			return true
		}, `it panicked (panic: then), and now: ""`},
		"a state": {func(r *transcript.Record) bool {
			if r.Kind != transcript.KState {
				return false
			}
			r.State.Bytes = strings.Replace(r.State.Bytes, "\x01s", "\x01t", 1)
			return true
		}, "its state differs from the recorded one"},
	} {
		t.Run(name, func(t *testing.T) {
			s := recordStarAndAuditor(t)
			want := s.rewrite(c.change)
			r := mustReplay(t, s.dir(), Options{})
			if r.Divergence == nil || r.Divergence.What != c.what || r.Divergence.Serial != want {
				t.Errorf("want turn %d: %s\n%s", want, c.what, printResult(t, r))
			}
		})
	}
}

// The order of the effects in a turn does not matter.
func TestEffectsAreASet(t *testing.T) {
	s := recordStarAndAuditor(t)
	if s.rewrite(func(r *transcript.Record) bool {
		n := len(r.Turn.Out)
		if n < 2 {
			return false
		}
		r.Turn.Out[0], r.Turn.Out[n-1] = r.Turn.Out[n-1], r.Turn.Out[0]
		return true
	}) == 0 {
		t.Fatal("no turn emits two effects")
	}
	if r := mustReplay(t, s.dir(), Options{}); !r.OK() {
		t.Error(printResult(t, r))
	}
}

// Spec I14, I13.
func TestDamage(t *testing.T) {
	s := recordStarAndAuditor(t)
	whole := mustReplay(t, s.dir(), Options{}).Turns
	for name, c := range map[string]struct {
		hurt func()
		torn bool
		ok   bool
		seg  string
	}{
		"torn tail":   {func() { s.segments[2] = s.segments[2][:len(s.segments[2])-3] }, true, true, "journal-000000000003.nvj"},
		"torn middle": {func() { s.segments[0] = s.segments[0][:len(s.segments[0])-3] }, true, false, "journal-000000000001.nvj"},
		"one bit": {func() {
			s.segments[1] = append([]byte(nil), s.segments[1]...)
			s.segments[1][len(s.segments[1])/2] ^= 4
		}, false, false, "journal-000000000002.nvj"},
	} {
		t.Run(name, func(t *testing.T) {
			was := append([][]byte(nil), s.segments...)
			defer func() { s.segments = was }()
			c.hurt()
			r := mustReplay(t, s.dir(), Options{})
			if len(r.Damages) != 1 || r.Damages[0].Torn != c.torn || r.Damages[0].Segment != c.seg || r.Damages[0].Offset == 0 {
				t.Fatalf("%+v", r.Damages)
			}
			if r.OK() != c.ok || r.Divergence != nil || r.Turns == 0 || r.Turns >= whole {
				t.Errorf("%s%+v", printResult(t, r), r)
			}
			if !strings.Contains(printResult(t, r), c.seg+" at offset") {
				t.Errorf("the report does not say where:\n%s", printResult(t, r))
			}
		})
	}
}

// After a missing turn, a machine is not replayed until its next recorded state.
func TestGap(t *testing.T) {
	s := recordStarAndAuditor(t)
	out, dropped := []byte(transcript.Magic), false
	if _, err := transcript.Scan(string(s.segments[1]), func(_ int, r *transcript.Record) error {
		if !dropped && r.Kind == transcript.KTurn && r.Turn.N > 20 {
			dropped = true
			r = &transcript.Record{Kind: transcript.KGap, Gap: transcript.Gap{Dropped: 1}}
		}
		out = transcript.AppendFrame(out, r)
		return nil
	}); err != nil {
		t.Fatal(err)
	}
	s.segments[1] = out
	r := mustReplay(t, s.dir(), Options{})
	if !r.OK() || r.Gaps != 1 || r.Dropped != 1 || r.SkippedTurns == 0 || r.Turns+r.SkippedTurns != int(s.lastSerial)-1 {
		t.Errorf("%s%+v", printResult(t, r), r)
	}
}

// A machine that panicked in production panics again. This is no divergence.
func TestAPanicComesAgain(t *testing.T) {
	for _, why := range []string{"panic: core: group out of bounds", "panic: something else"} {
		s := newRecorder(t)
		s.env.Dials.FootersAbreast = 0
		b := transcript.Begin{Root: 1, Role: transcript.Fetch, Env: s.env, Extents: []serve.Extent{{Count: 1}}}
		s.add(&transcript.Record{Kind: transcript.KBegin, Begin: b})
		s.add(&transcript.Record{Kind: transcript.KTurn, Turn: transcript.Turn{Root: 1, Serial: 1, N: 1, First: true, Panic: why}})
		r := mustReplay(t, s.dir(), Options{})
		again := strings.HasSuffix(why, "bounds")
		if r.OK() != again || again != (len(r.Failures) == 1) || again != strings.Contains(printResult(t, r), "again: turn 1 of fetch") {
			t.Errorf("%q: %s", why, printResult(t, r))
		}
	}
}

// A reply that finds no call ends the machine in production. If the journal shows that the machine
// went on, the replay has diverged.
func TestABrokenContractComesAgain(t *testing.T) {
	for _, ended := range []bool{true, false} {
		s := newRecorder(t)
		r := s.start(transcript.Begin{Role: transcript.Create, Spec: serve.Spec{Bucket: "b", Name: "n"}})
		s.turn(r, false, core.Path{}.Then(77), core.Reply{})
		if ended {
			s.end(r, "the machine broke its contract")
		} else {
			s.run(100)
		}
		res := mustReplay(t, s.dir(), Options{})
		if res.OK() != ended || ended != (len(res.Failures) == 1) || !ended && res.Divergence.N != 3 {
			t.Errorf("ended %v: %s", ended, printResult(t, res))
		}
	}
}

// A state with the types of another build is not read. The turns behind it are not replayed.
func TestStatesOfAnotherBuild(t *testing.T) {
	s := recordStarAndAuditor(t)
	for range 3 {
		s.rewrite(func(r *transcript.Record) bool {
			if r.Kind != transcript.KState || r.State.Shape == 1 {
				return false
			}
			r.State.Shape, r.Turn.Serial = 1, 1
			return true
		})
	}
	if r := mustReplay(t, s.dir(), Options{}); !r.OK() || r.Turns != int(s.lastSerial) || r.ForeignStates != 0 || r.States != 0 {
		t.Errorf("from the beginning: %s%+v", printResult(t, r), r)
	}
	s.drop(2)
	r := mustReplay(t, s.dir(), Options{})
	if r.OK() || r.ForeignStates != 2 || r.SkippedTurns == 0 || r.Turns != 0 || !strings.Contains(printResult(t, r), "of other types") {
		t.Errorf("from the middle: %s%+v", printResult(t, r), r)
	}
}
