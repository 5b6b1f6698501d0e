package protocol

import (
	"reflect"
	"testing"

	"pgregory.net/rapid"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/core/plain"
	"nova/internal/testkit/machinetest"
)

func TestRewriteIsPlain(t *testing.T) {
	for _, m := range []any{Rewrite{}, Publish{}, Commit{}, Resolve{}, Probe{}} {
		if err := plain.Check(reflect.TypeOf(m)); err != nil {
			t.Error(err)
		}
	}
}

// scenes are worlds before a rewrite: one request, a multipart upload, a
// tail-fill.
var scenes = map[string]func(t *testing.T) (*rig, uint64){
	"single": func(t *testing.T) (*rig, uint64) {
		r := newRig(t)
		return r, r.putSpanRow(0, 0, 20, 1)
	},
	"multipart": func(t *testing.T) (*rig, uint64) {
		r := newRig(t)
		end := r.putSpanRow(0, 0, 150, 7)
		return r, r.putSpanRow(end, 10, 400, 90)
	},
	"tail-fill": func(t *testing.T) (*rig, uint64) {
		r := newRig(t)
		end := r.putSpanRow(0, 0, 150, 80, 90)
		r.settle()
		return r, r.putSpanRow(end, 10, 130, 20)
	},
}

// Spec R1: Settle rewrite, GC and tail-fill choose different records, and copy them by one
// protocol: read, write a new object, switch the refs
// Spec R26: A settle rewrite deletes an intent as soon as the output has its ref, unless another
// attempt shares the intent or an upload got no answer
// Spec SR21: Every output has an intent, and its upload cannot overwrite an object
// Spec SR22: Each output has a commit that makes it visible, and then its intent is resolved
// Spec OR1: `due/orphan/{shard}/{objectKey}`: the intent that every auditor publish arms before its
// PUT, with the object's store and its birth time
// Spec OR2: The publisher resolves it after its commit, with the exceptions of R26 and R27
// Spec R46, R81, RC3, R23, RC1.
func TestRewriteLife(t *testing.T) {
	for name, scene := range scenes {
		t.Run(name, func(t *testing.T) {
			r, end := scene(t)
			o := r.output()
			a, m, v := r.rewrite("p", o)
			r.runActors(inOrder, a)
			if *v != core.Done || m.Durable.Rows != len(o.Rows) || a.Notes[core.NoteIntentResolved] != 1 {
				t.Fatalf("%v %+v", *v, m)
			}
			r.checkCatalog(end)
			from, _ := keys.MarkersRange(keys.Orphan, 0)
			if rows := r.Rows(from, from[:len(from)-2]+"~"); len(rows) != 0 {
				t.Errorf("an intent is left: %v", rows)
			}
			if name == "tail-fill" {
				old := o.BaseKey().Key()
				arm := r.Row(keys.DueReap(keys.ShardOfObject(old, r.Dials.Shards), r.Dials.GraceEnd(r.Now), old))
				if mark, err := format.DecodeReapMarker(arm.Val); err != nil || mark.Confirmed || mark.Footer != o.Base().Footer {
					t.Errorf("the superseded object is not armed: %+v %v", mark, err)
				}
			}
		})
	}
}

// TestRewriteSweep cuts, loses and delays every effect of a rewrite in turn, and
// lets another attempt finish: everything is settled, nothing is deleted, and at
// every instant whatever stands is watched.
//
// Spec R3: The orphan intent for the new key is written before anything exists at it
// Spec R67: Crash between intent and upload: the orphan duty drops the unused intent
// Spec R68: Crash between upload and commit: a retry adopts the object, or else it is deleted as an
// orphan
// Spec R4.
func TestRewriteSweep(t *testing.T) {
	for name, scene := range scenes {
		for f := machinetest.CrashBefore; f <= machinetest.CrashDelayed; f++ {
			for k := 0; ; k++ {
				r, end := scene(t)
				a, m, v := r.rewrite("p", r.output())
				struck := false
				r.Fault = func(p *machinetest.Process, _ *core.Op) machinetest.Fault {
					if p != a || p.Replies != k {
						return machinetest.NoFault
					}
					struck = true
					return f
				}
				r.runActors(inOrder, a)
				if !struck {
					break
				}
				if !a.Dead && *v == core.Broken {
					t.Fatalf("%s, fault %d at effect %d: broken, %v", name, f, k, m.Fault)
				}
				half := func() { r.settle(); r.checkCatalog(end) }
				if k%2 == 0 {
					r.LandDelayed()
					half()
				} else {
					half()
					r.LandDelayed()
					half()
				}
			}
		}
	}
}

// TestRewriteRaces lets two attempts at one output interleave in every way that
// rapid finds, with faults: both converge on one object.
//
// Spec R15: Of two uploads to one key, the store keeps the one that completes first
// Spec R16, SR21.
func TestRewriteRaces(t *testing.T) {
	names := []string{"single", "multipart", "tail-fill"}
	rapid.Check(t, func(rt *rapid.T) {
		r, end := scenes[rapid.SampledFrom(names).Draw(rt, "scene")](t)
		pick := func(n int) int {
			if n == 1 {
				return 0
			}
			return rapid.IntRange(0, n-1).Draw(rt, "pick")
		}
		a, am, av := r.rewrite("a", r.output())
		for range rapid.IntRange(0, 12).Draw(rt, "head start") {
			if !a.Over() {
				a.Answer(pick(len(a.Pending)))
			}
		}
		if c := r.choice(); len(c.Rows) == 0 {
			return
		}
		b, bm, bv := r.rewrite("b", r.output())
		faults := map[*machinetest.Process]map[int]machinetest.Fault{}
		for _, x := range []*machinetest.Process{a, b} {
			at, f := rapid.IntRange(0, 30).Draw(rt, "at"), rapid.IntRange(0, int(machinetest.CrashDelayed)).Draw(rt, "fault")
			faults[x] = map[int]machinetest.Fault{at: machinetest.Fault(f)}
		}
		r.Fault = func(p *machinetest.Process, _ *core.Op) machinetest.Fault { return faults[p][p.Replies] }
		r.runActors(pick, a, b)
		if *av == core.Broken || *bv == core.Broken {
			rt.Fatalf("broken: %v %v", am.Fault, bm.Fault)
		}
		if rapid.Bool().Draw(rt, "late first") {
			r.LandDelayed()
		}
		r.settle()
		r.LandDelayed()
		r.checkCatalog(end)
	})
}

// TestRewriteTruncates: the winner saw fewer rows.
//
// Spec R17: If the winning upload holds fewer records, the loser commits only the refs that it
// covers whole
// Spec R69: Crash after another upload won the key: the retry commits what that object holds, and
// leaves the rest to its next output
func TestRewriteTruncates(t *testing.T) {
	r := newRig(t)
	mid := r.putSpanRow(0, 0, 150, 7)
	a, _, _ := r.rewrite("a", r.output())
	for !a.Over() && a.Notes[core.NotePublishMultipart] == 0 {
		a.Answer(0)
	}
	a.Dead = true // published, not committed
	end := r.putSpanRow(mid, 10, 40)
	o := r.output()
	b, m, v := r.rewrite("b", o)
	r.runActors(inOrder, b)
	if *v != core.Done || m.Durable.Rows != 1 || len(o.Rows) != 2 || b.Notes[core.NotePublishTruncated] != 1 || b.Notes[core.NoteIntentLeft] != 1 {
		t.Fatalf("%v, %d rows of %d", *v, m.Durable.Rows, len(o.Rows))
	}
	r.settle()
	r.checkCatalog(end)
}

// TestRewriteRefuses: what stands at the key is not what any honest attempt
// would have put there.
//
// Spec R18, C8.
func TestRewriteRefuses(t *testing.T) {
	for name, c := range map[string]struct {
		stands func(m *Rewrite, good string) string
		fault  Fault
	}{
		"empty":    {func(*Rewrite, string) string { return "" }, OutputDamaged},
		"short":    {func(*Rewrite, string) string { return "short" }, OutputDamaged},
		"torn":     {func(_ *Rewrite, good string) string { return good[:len(good)-1] + "?" }, OutputDamaged},
		"a fence":  {func(*Rewrite, string) string { return format.EncodeFence("s", 1, 2) }, OutputDamaged},
		"a slot":   {func(*Rewrite, string) string { t, _ := format.EncodeTail(format.SlotObject, 0, nil); return t }, OutputDamaged},
		"no chunk": {func(*Rewrite, string) string { t, _ := format.EncodeTail(format.SettledObject, 0, nil); return t }, OutputDamaged},
		"mid-row": {func(m *Rewrite, _ string) string {
			cs := m.publish.layout.Footer.Chunks()[:1]
			tail, _ := format.EncodeTail(format.SettledObject, cs[0].Len, cs)
			return string(make([]byte, cs[0].Len)) + tail
		}, MidRow},
		"the right chunks and a byte more": {func(m *Rewrite, _ string) string {
			size := m.publish.layout.Window.Off + 1
			tail, _ := format.EncodeTail(format.SettledObject, size, m.publish.layout.Footer.Chunks())
			return string(make([]byte, size)) + tail
		}, Contradiction},
	} {
		r := newRig(t)
		r.putSpanRow(0, 0, 20, 1)
		a, m, v := r.rewrite("a", r.output())
		for a.Pending[0].Op.Kind != core.KCreate {
			a.Answer(0)
		}
		op := a.Pending[0].Op
		tail := op.Body[len(op.Body)-1].Bytes
		r.PutObject(op.Obj(), c.stands(m, tail))
		ref := r.rowsOfStream()[0].Version
		r.runActors(inOrder, a)
		if rows := r.rowsOfStream(); len(rows) != 1 || rows[0].Version != ref {
			t.Errorf("%s: something was committed: %v", name, rows)
		}
		if c.fault == MidRow && a.Notes[core.NotePublishMidRow] != 1 {
			t.Errorf("%s: the corruption is not reported: %v", name, a.Notes)
		}
		if *v != core.Broken || m.Fault != c.fault {
			t.Errorf("%s: %v %v", name, *v, m.Fault)
		}
	}
}

// TestRewriteSources: replicas are tried in order; only what is definite in every
// one of them is a lost or damaged source (C8, C25).
//
// Spec C8: A source chunk's GET fails for good in the middle of a rewrite. Nothing is committed. An
// independent check refuses an output whose footer differs from its inputs in ranges, counts, sizes or
// checksums.
func TestRewriteSources(t *testing.T) {
	slot := func(n uint64) string { return keys.Slot("star", 4, n) }
	for name, c := range map[string]struct {
		change func(r *rig)
		want   core.Verdict
		fault  Fault
	}{
		"one replica gone": {func(r *rig) { r.Must(core.Delete(core.Obj{Store: "std", Key: slot(1)})) }, core.Done, NoFault},
		"both gone": {func(r *rig) {
			r.Must(core.Delete(core.Obj{Store: "std", Key: slot(1)}))
			r.Must(core.Delete(core.Obj{Store: "x1", Key: slot(1)}))
		}, core.Broken, SourceGone},
		"one gone, one down": {func(r *rig) {
			r.Must(core.Delete(core.Obj{Store: "x1", Key: slot(1)}))
			r.Bucket("std").Down = true
		}, core.Again, NoFault},
		"one gone, one damaged": {func(r *rig) {
			r.Must(core.Delete(core.Obj{Store: "x1", Key: slot(1)}))
			r.Must(core.Delete(core.Obj{Store: "std", Key: slot(1)}))
			r.Must(core.Create(core.Obj{Store: "std", Key: slot(1)}, core.LiteralBody(string(make([]byte, 1000))), r.Now+1))
		}, core.Broken, SourceDamaged},
		"one gone, one short": {func(r *rig) {
			r.Must(core.Delete(core.Obj{Store: "x1", Key: slot(1)}))
			r.Must(core.Delete(core.Obj{Store: "std", Key: slot(1)}))
			r.Must(core.Create(core.Obj{Store: "std", Key: slot(1)}, nil, r.Now+1))
		}, core.Broken, SourceDamaged},
	} {
		t.Run(name, func(t *testing.T) {
			r := newRig(t)
			r.putSpanRow(0, 0, 20, 1)
			o := r.output()
			r.Unchecked = true // The sources are damaged on purpose.
			c.change(r)
			m, v := &Rewrite{}, core.Working
			a := r.Start("a", func(t core.Turn, e *core.Env) bool {
				v = m.Step(t, e, &o, core.Version{})
				return v != core.Working
			})
			footerReads := 0
			for !a.Over() {
				if a.Pending[0].Op.Kind == core.KReadRange && len(r.Keys("due/orphan/")) == 0 {
					footerReads++
				}
				a.Answer(0)
			}
			if footerReads < len(o.Sources) {
				t.Errorf("%d reads of the %d sources precede the intent", footerReads, len(o.Sources))
			}
			if intents := r.Keys("due/orphan/"); c.fault != SourceDamaged && len(intents) != 0 {
				t.Errorf("the intents %v are left", intents)
			}
			// Without a footer the chunks are tried by their spans, and the store does not say which failed.
			if v != c.want || m.Fault != c.fault || m.Fault == SourceGone && m.Source != 1 {
				t.Errorf("%v %v of source %d, want %v %v", v, m.Fault, m.Source, c.want, c.fault)
			}
		})
	}
}

// TestRewriteOtherStore: an intent that names another store than the output's is
// left to the judge.
func TestRewriteOtherStore(t *testing.T) {
	r := newRig(t)
	r.putSpanRow(0, 0, 20, 1)
	o := r.output()
	derived := o.Key.Key()
	r.PutRow(keys.DueOrphan(keys.ShardOfObject(derived, r.Dials.Shards), derived), format.Intent{Store: "x1", Birth: r.Now, Generation: 1}.Encode())
	a, _, v := r.rewrite("a", o)
	r.runActors(inOrder, a)
	if *v != core.Again || a.Replies != 4 {
		t.Errorf("%v after %d effects", *v, a.Replies)
	}
}
