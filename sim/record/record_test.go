package record_test

import (
	"bytes"
	"slices"
	"strings"
	"testing"

	"nova/core"
	"nova/faults"
	"nova/internal/testkit/tier"
	"nova/sim"
	"nova/sim/clients"
	"nova/sim/record"

	"github.com/google/go-cmp/cmp"
)

// A record repeats its run to the byte: from its tape, and by identity.
//
// Spec I8: A failure is one file, which replays to the byte, and after a change as far as it fits,
// saying what no longer matches
func TestRecordRepeats(t *testing.T) {
	tier.Long(t)
	for seed := range uint64(6) {
		var logs [2]bytes.Buffer
		c := sim.Config{Seed: seed, Effects: 900, Scene: clients.Nova}
		a := record.Run(c)
		c.Log = &logs[0]
		sim.Run(c)
		b := record.Repeat(a.Record, sim.Config{Scene: clients.Nova, Log: &logs[1]})
		if a.Sum != b.Sum || logs[0].String() != logs[1].String() || !b.Fit.Exact() {
			t.Errorf("seed %d: by identity it is another run: %s\n%s", seed, b.Fit, cmp.Diff(logs[0].String(), logs[1].String()))
		}
	}
}

// A record says the same after it was written and read.
//
// Spec I8.
func TestRecordText(t *testing.T) {
	for seed := range uint64(4) {
		rec := record.Run(sim.Config{Seed: seed, Effects: 800, Scene: clients.Nova}).Record
		text := rec.Encode()
		got, err := record.Decode(text)
		if err != nil {
			t.Fatalf("seed %d: %v", seed, err)
		}
		if again := got.Encode(); !bytes.Equal(text, again) {
			t.Fatalf("seed %d: %s", seed, cmp.Diff(string(text), string(again)))
		}
		if x := record.Replay(got, clients.Nova, nil); !x.Identical || x.Report.Fit != nil {
			t.Errorf("seed %d: from its tape: %s", seed, x.Says())
		}
		got.Tape = nil
		if x := record.Replay(got, clients.Nova, nil); !x.Identical || !strings.HasPrefix(x.Says(), "identical: every invariant holds") {
			t.Errorf("seed %d: by identity: %s", seed, x.Says())
		}
	}
}

// What no longer fits is passed by or goes by default, and is said; the run comes to
// its end all the same, and every law holds.
//
// Spec I8.
func TestRecordRealigns(t *testing.T) {
	tier.Long(t)
	var rec *record.Record
	for seed := uint64(60); ; seed++ {
		rec = record.Run(sim.Config{Seed: seed, Effects: 1500, Scene: clients.Nova}).Record
		if rec.Plan.Has(faults.CutAfter) && rec.Plan.Has(faults.LostReply) {
			break
		}
	}
	rec.Tape = nil
	lines := rec.Lines
	for what, edit := range map[string]func() []*record.Line{
		"an effect that the record does not know": func() []*record.Line {
			return slices.DeleteFunc(slices.Clone(lines), func(l *record.Line) bool {
				return strings.HasPrefix(l.Key, "star/") || l.ID.Kind == core.KReadTail
			})
		},
		"lines that nothing fits": func() []*record.Line {
			i := len(lines) / 2
			for !strings.Contains(lines[i].String(), " land ") {
				i++
			}
			odd := *lines[i]
			odd.ID.Path += ".9"
			return slices.Insert(slices.Clone(lines), i, &odd)
		},
		"an actor is gone": func() []*record.Line {
			return slices.DeleteFunc(slices.Clone(lines), func(l *record.Line) bool {
				return strings.HasPrefix(l.ID.Proc+l.Proc, "auditor-0/")
			})
		},
		"two neighbours change places": func() []*record.Line {
			out := slices.Clone(lines)
			for i := 0; i+1 < len(out); i += 5 {
				out[i], out[i+1] = out[i+1], out[i]
			}
			return out
		},
		"nothing is left": func() []*record.Line { return nil },
	} {
		edited := *rec
		edited.Lines = edit()
		x := record.Replay(&edited, clients.Nova, nil)
		if x.Report.Breach != nil {
			t.Errorf("%s: %v", what, x.Report.Breach)
		}
		if what != "nothing is left" && x.Report.Fit.Exact() {
			t.Errorf("%s: it says that all is as it was: %s", what, x.Says())
		}
		if x.Report.Count.Effects < 50 {
			t.Errorf("%s: %d effects", what, x.Report.Count.Effects)
		}
		stale := len(x.Report.Fit.Missing) > 0
		if what == "lines that nothing fits" && !stale || stale && strings.Contains(x.Says(), "no longer match") == x.Identical {
			t.Errorf("%s: %s", what, x.Says())
		}
		if f := x.Report.Fit; what == "an effect that the record does not know" && (len(f.Missing) > f.Lines/2 || f.New == 0) {
			t.Errorf("%s: %s", what, x.Says())
		}
		t.Logf("%s: %s", what, x.Says())
	}
}

// A run that was told where to cut, or to strike, is repeated from its record alone.
//
// Spec I18.
func TestRecordOfAnAim(t *testing.T) {
	tier.Computing(t)
	for _, at := range []string{"protocol.absorbWriteRows:txn=silent", "serve.replicaCreate:create=pause", "serve.trimReadStream:get=slow", "put-before-commit"} {
		aim, err := faults.ParseAim(at)
		if err != nil {
			t.Fatal(err)
		}
		c := sim.Config{Effects: 1500, Scene: clients.Nova, At: aim}
		for sim.Run(c).Sum == sim.Run(sim.Config{Seed: c.Seed, Effects: c.Effects, Scene: c.Scene}).Sum {
			if c.Seed++; c.Seed == 20 {
				t.Fatalf("%s strikes nothing", at)
			}
		}
		rec := record.Run(c).Record
		got, err := record.Decode(rec.Encode())
		if err != nil || !got.Plan.Aimed() {
			t.Fatalf("%s: the record's plan is %q, %v", at, got.Plan, err)
		}
		if x := record.Replay(got, clients.Nova, nil); !x.Identical || x.Report.Fit != nil {
			t.Errorf("%s: from its tape: %s", at, x.Says())
		}
		got.Tape = nil
		if x := record.Replay(got, clients.Nova, nil); !x.Identical {
			t.Errorf("%s: by identity: %s", at, x.Says())
		}
	}
}

// A fault that is named by what it strikes alone strikes the first such effect at its
// time or later, wherever it comes from.
func TestRecordNamesAnyEffect(t *testing.T) {
	c := sim.Config{Seed: 4, Effects: 900, Scene: clients.Nova, Plan: &faults.Plan{}}
	rec := record.Run(c).Record
	rec.Tape = nil
	i := slices.IndexFunc(rec.Lines, func(l *record.Line) bool { return l.Do == record.DoLand && l.ID.Kind == core.KCreate && l.At > 100 })
	if i < 0 {
		t.Fatal("nothing is created")
	}
	x := rec.Lines[i].Loosen()
	x.Fault, x.Reply = faults.LostReply, false
	rec.Lines = slices.Insert(rec.Lines, i, x)
	got, err := record.Decode(rec.Encode())
	if err != nil {
		t.Fatal(err)
	}
	r := record.Repeat(got, sim.Config{Scene: clients.Nova})
	if n := r.Count.Faults[faults.LostReply]; n != 1 || r.Breach != nil {
		t.Errorf("it struck %d times, %v", n, r.Breach)
	}
	x.At += 1 << 30
	if r := record.Repeat(rec, sim.Config{Scene: clients.Nova}); r.Count.Faults[faults.LostReply] != 0 {
		t.Error("it struck before its time")
	}
}
