package protocol

import (
	"testing"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/core/plan"
	"nova/internal/testkit/machinetest"
)

// probed is a world with one settled object of four chunks, and its entry.
func probed(t *testing.T) (*rig, keys.Settled, format.Entry) {
	r := newRig(t)
	r.putSpanRow(0, 0, 300, 300, 10, 10)
	r.settle()
	r.Unchecked = true
	e := r.rowsOfStream()[0].Entries[0]
	return r, plan.ObjectOf("b", rigStream, &e), e
}

func (r *rig) probe(o keys.Settled, w format.FooterWindow) (*Probe, *machinetest.Process) {
	p := &Probe{}
	a := r.Start("judge", func(t core.Turn, e *core.Env) bool {
		return p.Step(t, e, core.Obj{Store: "std", Key: o.Key()}, &o, w)
	})
	r.runActors(inOrder, a)
	return p, a
}

func (r *rig) setEntry(change func(e *format.Entry)) {
	h := r.rowsOfStream()[0]
	es := append([]format.Entry(nil), h.Entries...)
	change(&es[0])
	h.Entries = es
	r.PutRow(h.Key, h.Encode())
}

// Spec R37: A reap-check's probe costs at most one ranged GET, of the footer, whose position its
// marker has
// Spec R38: It finds the ref of each chunk (one lookup serves all chunks that the ref covers)
// Spec R39: Chunks of deleted streams are dead without a read of their refs
// Spec R44: A probe reports an object that is already deleted as gone, unless another process has
// deleted it and its footer is still cached
// Spec R2, R41, R42, R43, R45, RC11, C6.
func TestProbe(t *testing.T) {
	for name, c := range map[string]struct {
		change func(r *rig, o keys.Settled)
		want   plan.Finding
		live   int64
		dead   int64
		lands  int // reads of the probe by window: footer, descriptor, ref
	}{
		"live":    {func(*rig, keys.Settled) {}, plan.Stand, 620, 0, 3},
		"no rows": {func(r *rig, _ keys.Settled) { r.Must(core.Txn(core.Del(r.rowsOfStream()[0].Key))) }, plan.Reapable, 0, 620, 3},
		"partly dead": {func(r *rig, _ keys.Settled) {
			r.setEntry(func(e *format.Entry) { e.LiveFrom = 3 })
		}, plan.Stand, 320, 300, 3},
		"mostly dead": {func(r *rig, _ keys.Settled) {
			r.setEntry(func(e *format.Entry) { e.LiveFrom = 6 })
		}, plan.GCWorthy, 20, 600, 3},
		"live from within a chunk": {func(r *rig, _ keys.Settled) {
			r.setEntry(func(e *format.Entry) { e.LiveFrom = 4 })
		}, plan.Stand, 320, 300, 3},
		"another revision": {func(r *rig, _ keys.Settled) {
			r.setEntry(func(e *format.Entry) { e.Revision++ })
		}, plan.Reapable, 0, 620, 3},
		"another incarnation": {func(r *rig, _ keys.Settled) {
			r.setEntry(func(e *format.Entry) { e.CreatedRev++ })
		}, plan.Reapable, 0, 620, 3},
		"tombstone": {func(r *rig, _ keys.Settled) {
			r.PutRow(keys.Stream(rigStream), format.Stream{Bucket: "b", Name: "n", Deleted: true}.Encode())
		}, plan.Reapable, 0, 620, 2},
		"released": {func(r *rig, _ keys.Settled) { r.Must(core.Txn(core.Del(keys.Stream(rigStream)))) }, plan.Reapable, 0, 620, 2},
		"gone":     {func(r *rig, o keys.Settled) { r.Must(core.Delete(core.Obj{Store: "std", Key: o.Key()})) }, plan.Gone, 0, 0, 1},
		"a row that does not decode": {func(r *rig, _ keys.Settled) {
			r.PutRow(r.rowsOfStream()[0].Key, "?")
		}, plan.Corrupted, 0, 0, 3},
		"a descriptor that does not decode": {func(r *rig, _ keys.Settled) { r.PutRow(keys.Stream(rigStream), "?") }, plan.Corrupted, 0, 0, 2},
	} {
		for _, byTail := range []bool{false, true} {
			r, o, e := probed(t)
			c.change(r, o)
			w := e.Footer
			if byTail {
				w = format.FooterWindow{}
			}
			p, a := r.probe(o, w)
			if p.Found != c.want || p.Live != c.live || p.Dead != c.dead {
				t.Errorf("%s: %v, %d live, %d dead; want %v, %d, %d", name, p.Found, p.Live, p.Dead, c.want, c.live, c.dead)
			}
			if a.Replies != c.lands {
				t.Errorf("%s: %d reads, want %d", name, a.Replies, c.lands)
			}
			if c.want != plan.Gone && c.want != plan.Corrupted && p.Window != e.Footer {
				t.Errorf("%s: window %+v", name, p.Window)
			}
		}
	}
}

// TestProbeTorn is C41: what is no object of ours is judged by its address, and
// never retried for ever.
//
// Spec R60: The orphan duty finds the footer by reading the object's end
// Spec C41: Zero-byte object, object shorter than a trailer, range beyond the end (416): a probe
// judges it. It is deleted, or recorded as damaged if a ref names live records in it.
func TestProbeTorn(t *testing.T) {
	for name, stands := range map[string]string{"empty": "", "short": "x", "a fence": format.EncodeFence("s", 1, 2), "noise": string(make([]byte, 300))} {
		for _, named := range []bool{false, true} {
			r, o, e := probed(t)
			obj := core.Obj{Store: "std", Key: o.Key()}
			r.Must(core.Delete(obj))
			r.Must(core.Create(obj, core.LiteralBody(stands), r.Now+1))
			want := plan.Corrupted
			if !named {
				r.setEntry(func(e *format.Entry) { e.Revision++ })
				want = plan.Torn
			}
			if p, _ := r.probe(o, format.FooterWindow{}); p.Found != want {
				t.Errorf("%s, named %v, by tail: %v, want %v", name, named, p.Found, want)
			}
			if p, _ := r.probe(o, e.Footer); p.Found != want {
				t.Errorf("%s, named %v, by window: %v", name, named, p.Found)
			}
		}
	}
}

// An entry without live records watches nothing. If its object counted as named, a reap-check that
// cannot read the footer would resolve its marker, and leave the object without a watcher.
func TestProbeOfAnEmptiedEntryNeedsNoFooter(t *testing.T) {
	for _, emptied := range []bool{false, true} {
		r, o, e := probed(t)
		obj := core.Obj{Store: "std", Key: o.Key()}
		r.Must(core.Delete(obj))
		r.Must(core.Create(obj, core.LiteralBody("no footer"), r.Now+1))
		want := plan.Corrupted
		if r.setEntry(func(e *format.Entry) { e.LiveFrom = e.End() - 1 }); emptied {
			r.setEntry(func(e *format.Entry) { e.LiveFrom = e.End() })
			want = plan.Torn
		}
		if p, _ := r.probe(o, format.FooterWindow{}); p.Found != want || p.Unreadable == emptied {
			t.Errorf("records [%d, %d), emptied %t: %v, unreadable %t; want %v", e.First, e.End(), emptied, p.Found, p.Unreadable, want)
		}
	}
}

// TestProbeAnswers is C4 and C5: whatever a read is answered, nothing is dead or
// gone on the strength of it unless the answer was definite.
//
// Spec C4: The metastore answers page 3 of 5 with an error while references are being counted.
// Nothing is deleted on the strength of what was read.
// Spec C5, G10, R65.
func TestProbeAnswers(t *testing.T) {
	for _, byTail := range []bool{false, true} {
		for o := core.Absent; int(o) < core.Outcomes; o++ {
			for k := 0; ; k++ {
				r, obj, e := probed(t)
				w := e.Footer
				if byTail {
					w = format.FooterWindow{}
				}
				p, struck := &Probe{}, false
				a := r.Start("judge", func(t core.Turn, e *core.Env) bool {
					return p.Step(t, e, core.Obj{Store: "std", Key: obj.Key()}, &obj, w)
				})
				var kind core.Kind
				for n := 0; !a.Over(); n++ {
					x := a.Pending[0]
					rep := a.Perform(x.Op)
					if n == k {
						struck, kind, rep = true, x.Op.Kind, core.Reply{Outcome: o}
					}
					a.Deliver(0, rep)
				}
				if !struck {
					break
				}
				want := plan.Failed
				switch {
				case kind == core.KGet && o == core.Absent:
					want = plan.Reapable
				case (kind == core.KReadRange || kind == core.KReadTail) && o == core.Absent:
					want = plan.Gone
				case (kind == core.KReadRange || kind == core.KReadTail) && (o == core.OutOfRange || o == core.Damaged):
					want = plan.Corrupted
				}
				if p.Found != want {
					t.Errorf("%v to %v (effect %d): %v, want %v", o, kind, k, p.Found, want)
				}
			}
		}
	}
}

// TestProbeLargeFooter reads a footer that does not fit into a tail.
//
// Spec R60.
func TestProbeLargeFooter(t *testing.T) {
	r := newRig(t)
	r.Unchecked = true
	r.Dials.OutputCap = 1 << 20
	end := uint64(0)
	for i := range uint64(40) {
		sizes := make([]int64, 40)
		end = r.putSpanRow(end, 100*i, sizes...)
	}
	r.settle()
	e := r.rowsOfStream()[0].Entries[0]
	if p, _ := r.probe(plan.ObjectOf("b", rigStream, &e), format.FooterWindow{}); p.Found != plan.Stand || p.Spans != 1600 {
		t.Errorf("%v, %d spans", p.Found, p.Spans)
	}
}

// Spec R40: A probe sends one lookup at a time: one for an object that a catalog row names, and one
// for each page of refs otherwise
func TestProbeScansOnceForACatalogRow(t *testing.T) {
	r := newRig(t)
	r.Unchecked = true
	r.Dials.OutputCap, r.Dials.ProbeWidth = 1<<20, core.SpecDials().ProbeWidth
	end := uint64(0)
	for i := range uint64(10) {
		end = r.putSpanRow(end, 100*i, make([]int64, 40)...)
	}
	r.settle()
	e := r.rowsOfStream()[0].Entries[0]
	o := plan.ObjectOf("b", rigStream, &e)
	p, window := &Probe{}, e.Footer
	a := r.Start("judge", func(t core.Turn, e *core.Env) bool {
		return p.Step(t, e, core.Obj{Store: "std", Key: o.Key()}, &o, window)
	})
	most, reads := 0, 0
	for ; !a.Over(); reads++ {
		most = max(most, len(a.Pending))
		a.Answer(0)
	}
	if most != 1 || reads != 3 || p.Found != plan.Stand || p.Spans != 400 {
		t.Errorf("%d abreast, %d reads of 400 chunks, %v", most, reads, p.Found)
	}
}

// An output that was never committed has its records in many refs, which the probe reads in pages.
//
// Spec C4, R38, R40.
func TestAProbeNeedsEveryPageOfRefs(t *testing.T) {
	const pages = 5
	for failing := range pages + 1 { // 0: none
		r := newRig(t)
		r.Dials.ScanPage = 2
		end := uint64(0)
		for slot := range uint64(2*pages - 1) { // The first page has one ref.
			end = r.putSpanRow(end, slot, 1)
		}
		publisher, _, _ := r.rewrite("publisher", r.output())
		for len(r.Objects("data/")) == 0 {
			publisher.Answer(0)
		}
		object, err := keys.ParseSettled(r.Objects("data/")[0].Key)
		if err != nil {
			t.Fatal(err)
		}
		scans := 0
		r.Deny = func(p *machinetest.Process, op *core.Op) (core.Outcome, bool) {
			if op.Kind != core.KScan {
				return core.OK, false
			}
			if len(p.Pending) != 1 {
				t.Errorf("%d lookups are in flight", len(p.Pending))
			}
			scans++
			return core.Unknown, scans == failing
		}
		want, wantScans := plan.Failed, failing
		if failing == 0 {
			want, wantScans = plan.Reapable, pages
		}
		if p, _ := r.probe(object, format.FooterWindow{}); p.Found != want || scans != wantScans {
			t.Errorf("page %d fails: %v after %d pages, want %v after %d", failing, p.Found, scans, want, wantScans)
		}
	}
}
