package duty

import (
	"fmt"
	"testing"

	"pgregory.net/rapid"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/core/plan"
	"nova/core/protocol"
	"nova/internal/testkit/tier"
)

func orphanPass(l *lab) *labProc {
	return l.startProcess(startPass(keys.Orphan, func(m *Orphan, t core.Turn, e *core.Env, due *Due) core.Verdict { return m.Step(t, e, due) }))
}

// drainOrphans runs orphan passes, as time goes by, until no intent is left.
func drainOrphans(l *lab) {
	l.T.Helper()
	for range 40 {
		if len(l.Keys("due/orphan/")) == 0 {
			if left := l.Keys("sched/orphan/"); len(left) > 0 {
				l.T.Fatalf("schedule rows without an intent: %v", left)
			}
			return
		}
		l.Now += l.Dials.OrphanGrace
		orphanPass(l).RunUntilWait()
	}
	l.T.Fatalf("the orphan queue does not drain: %v", l.Keys("due/orphan/"))
}

// transit is a world with a stream whose records lie in slots: small parts, so
// that an output of it is a multipart upload.
func transit(t *testing.T) *lab {
	l := newLab(t)
	l.Dials.PartMin, l.Dials.PartMax, l.Dials.OutputCap = 100, 300, 100_000
	l.Dials.LateSweep = l.Dials.InProduction().LateSweep
	l.mintChain("a", 4, core.Standard)
	l.create(1, 0)
	l.addBatch("a", 4, false, []append1{{1, 10}}, []append1{{1, 3}, {2, 1}})
	l.PutRow(keys.ChainLease("a", 4), "era")
	return l
}

// mover is a root machine that rewrites one output of stream 1.
type mover struct {
	o     plan.Output
	lease core.Version
	w     protocol.Rewrite
	v     core.Verdict
}

func (m *mover) Step(t core.Turn, e *core.Env) bool {
	m.v = m.w.Step(t, e, &m.o, m.lease)
	return m.v != core.Working
}

// nextOutput is the next output of stream 1, as a member would derive it now.
func (l *lab) nextOutput() (plan.Output, bool) {
	c := plan.Candidates{Bucket: "b", ID: 1, Descriptor: l.Row(keys.Stream(1)).Version, Watermark: l.mark(1)}
	for _, k := range l.Keys(fmt.Sprintf("ref/%016x/", 1)) {
		h, err := plan.DecodeRefRow(l.Row(k))
		if err != nil {
			l.T.Fatal(err)
		}
		if h.Kind == format.SpanRow {
			c.Rows = append(c.Rows, h)
		} else if len(c.Rows) == 0 {
			c.Catalog = h
		}
	}
	w, err := plan.ChooseWindow(&l.Dials, &l.Stores, &c)
	if err != nil {
		l.T.Fatal(err)
	}
	return w.Output, w.Action == plan.RewriteRows
}

func (l *lab) move() (*mover, *labProc) {
	m := &mover{lease: l.Row(keys.ChainLease("a", 4)).Version}
	m.o, _ = l.nextOutput()
	return m, l.startProcess(m.Step)
}

// settleAll finishes the rewrite of stream 1, and checks what a reader gets.
func (l *lab) settleAll() {
	l.T.Helper()
	for range 20 {
		if _, ok := l.nextOutput(); !ok {
			if got := l.readStream(1); got != l.want[1] {
				l.T.Fatalf("a reader gets %q of %q", got, l.want[1])
			}
			return
		}
		m, p := l.move()
		if p.RunUntilWait(); m.v == core.Broken {
			l.T.Fatalf("broken: %v", m.w.Fault)
		}
	}
	l.T.Fatal("it does not settle")
}

// landRequest lands a request that was admitted in time, however late it is now.
func (l *lab) landRequest(op core.Op) core.Reply {
	if op.Until != 0 {
		op.Until = max(op.Until, l.Now)
	}
	return l.Land(op)
}

// settledObjects are the objects under data/.
func (l *lab) settledObjects() (n int) {
	for _, o := range l.Objects("") {
		if o.Key[:5] == "data/" {
			n++
		}
	}
	return n
}

// onlyIntent decodes the only intent.
func (l *lab) onlyIntent() (format.Intent, keys.Settled) {
	l.T.Helper()
	ks := l.Keys("due/orphan/")
	if len(ks) != 1 {
		l.T.Fatalf("%d intents", len(ks))
	}
	x, err := format.DecodeIntent(l.Row(ks[0]).Val)
	if err != nil {
		l.T.Fatal(err)
	}
	d, _ := keys.ParseDue(ks[0])
	o, err := keys.ParseSettled(d.Object)
	if err != nil {
		l.T.Fatal(err)
	}
	return x, o
}

// TestOrphanFindings: what stands under an aged intent, and what becomes of it.
//
// Spec R59: The orphan duty's first request to the store reads the object's end, which also shows
// whether it exists
// Spec R61: An intent whose object was never written is resolved without deleting an object
// Spec R62: The orphan duty deletes an object without a readable footer as an unfinished upload,
// unless a ref points to live records in it or it is from before a restore
// Spec R63: The orphan duty deletes a complete object to which no ref points
// Spec R64: The orphan duty keeps an object that has a live chunk (R2)
// Spec OR5: An aged intent is resolved whatever the duty finds at its key. One whose job keeps failing
// for a definite reason is parked
func TestOrphanFindings(t *testing.T) {
	for _, c := range []struct {
		name  string
		leave func(l *lab)
		look  format.Look
		stays int
	}{
		{"nothing", func(l *lab) { _, p := l.move(); p.RunPast(core.KTxn) }, format.LookNothing, 0},
		{"parts", func(l *lab) { _, p := l.move(); p.RunPast(core.KCopyPart) }, format.LookNothing, 0},
		{"an object", func(l *lab) { _, p := l.move(); p.RunPast(core.KComplete) }, format.LookDead, 0},
		{"a visible object", func(l *lab) { _, p := l.move(); p.RunPast(core.KComplete).RunPast(core.KTxn) }, format.LookVisible, 1},
		{"a visible object that is mostly dead", func(l *lab) {
			_, p := l.move()
			p.RunPast(core.KComplete).RunPast(core.KTxn)
			row, _ := format.DecodeRef(l.Row(keys.Ref(1, 12)).Val)
			l.Dials.GCMinDead, row.Entries[0].LiveFrom = 1, 10
			l.PutRow(keys.Trim(1), format.EncodeNumber(10))
			l.catalog(1, row.Entries...)
			l.want[1] = l.want[1][len(l.want[1])/13*10:] // 10 of 13 records are trimmed.
		}, format.LookVisible, 1},
		{"a torn object", func(l *lab) {
			_, p := l.move()
			p.RunPast(core.KTxn)
			_, o := l.onlyIntent()
			inc := keys.Incarnation{Generation: 1, CreatedRev: l.Row(l.Keys("due/orphan/")[0]).Rev}
			l.PutObject(core.Obj{Store: "std", Key: o.WithIncarnation(inc).Key()}, "torn")
		}, format.LookDead, 0},
	} {
		t.Run(c.name, func(t *testing.T) {
			l := transit(t)
			c.leave(l)
			l.Now += l.Dials.OrphanGrace - 1
			orphanPass(l).RunUntilWait()
			if x, _ := l.onlyIntent(); x.Condemned {
				t.Fatal("condemned before its grace was over")
			}
			l.Now += 2
			orphanPass(l).RunUntilWait()
			x, o := l.onlyIntent()
			if !x.Condemned || x.Look != c.look || x.JudgedAt != l.Now || o.Inc.CreatedRev != x.CreatedRev {
				t.Fatalf("%+v, want look %v", x, c.look)
			}
			if c.look == format.LookDead && l.settledObjects() != 1 {
				t.Fatal("deleted at the first look: a reader may still hold a plan")
			}
			l.Now += l.Dials.ReadGrace - 1
			orphanPass(l).RunUntilWait()
			l.onlyIntent()
			l.Now++
			orphanPass(l).RunUntilWait()
			if n := l.settledObjects(); n != c.stays || len(l.Uploads()) != 0 || len(l.Keys("due/orphan/"))+len(l.Keys("sched/orphan/")) != 0 {
				t.Fatalf("%d objects, %d uploads, left %v %v", n, len(l.Uploads()), l.Keys("due/orphan/"), l.Keys("sched/orphan/"))
			}
			l.settleAll()
			drainOrphans(l)
		})
	}
}

// An object that was missing at the first look may have been in use until just before the second.
func TestAnOrphanThatAppearsAfterTheFirstLookGetsItsGrace(t *testing.T) {
	l := transit(t)
	_, p := l.move()
	p.RunPast(core.KTxn)
	l.Now += l.Dials.OrphanGrace + 1
	orphanPass(l).RunUntilWait()
	_, o := l.onlyIntent()
	l.PutObject(core.Obj{Store: "std", Key: o.Key()}, "torn")
	for _, stays := range []int{1, 0} {
		l.Now += l.Dials.ReadGrace
		if orphanPass(l).RunUntilWait(); l.settledObjects() != stays {
			t.Fatalf("%d objects, want %d", l.settledObjects(), stays)
		}
	}
}

// TestOrphanSweep cuts the judge at every effect of both looks, over every state
// in which a publisher can have been cut.
//
// Spec R70: Crash between the commit and deleting the intent: the orphan duty sees the ref and
// drops the intent
// Spec OR8: The intent stays until its object is judged, and the duty can be repeated after a crash at
// any step
// Spec R67, R68.
func TestOrphanSweep(t *testing.T) {
	n := 0
	for k := 1; ; k++ {
		l := transit(t)
		m, p := l.move()
		for range k {
			if !p.Done {
				p.Answer(0)
			}
		}
		if p.Done {
			break
		}
		_ = m
		then := func(l *lab) { drainOrphans(l); l.settleAll(); drainOrphans(l) }
		check := func(l *lab, at string) {
			if l.settledObjects() != 1 || len(l.Uploads()) != 0 {
				t.Errorf("publisher cut after %d, judge %s: %d objects, %d uploads", k, at, l.settledObjects(), len(l.Uploads()))
			}
		}
		l.Now += l.Dials.OrphanGrace + 1
		n += sweepCuts(l, orphanPass, then, check)
		orphanPass(l).RunUntilWait()
		l.Now += l.Dials.ReadGrace + 1
		n += sweepCuts(l, orphanPass, then, check)
	}
	if n < 300 {
		t.Errorf("only %d cuts", n)
	}
}

// TestOrphanMeetsRetry is G2: the judge condemns while a publisher is between
// publish and commit. The commit fails; the retry publishes under another key;
// the judge's delete, however late, does not touch that.
//
// Spec G2: The orphan judge and a retry meet on one key: incarnations, and condemning moves the
// intent
func TestOrphanMeetsRetry(t *testing.T) {
	l := transit(t)
	m, p := l.move()
	p.RunPast(core.KComplete).RunBefore(core.KTxn)
	l.Now += l.Dials.OrphanGrace + 1
	orphanPass(l).RunUntilWait()
	first := m.w.Durable.Obj
	if p.RunUntilWait(); m.v != core.Again {
		t.Fatalf("a commit under a condemned intent: %v", m.v)
	}
	l.settleAll()
	o, _ := l.onlyIntent()
	if !l.HasObject(first) || !o.Condemned || l.settledObjects() != 2 {
		t.Fatal("the condemned object should still stand, beside the new one")
	}
	l.Now += l.Dials.ReadGrace
	j := orphanPass(l).RunBefore(core.KDelete)
	late := j.Pending[0].Op
	j.RunUntilWait()
	l.landRequest(late)
	if l.HasObject(first) || l.settledObjects() != 1 {
		t.Error("the condemned object is left, or more is gone")
	}
	l.settleAll()
}

// TestOrphanLateLanding is G3 and C14: what is in flight when its intent is
// condemned lands after the first look, and does not stay.
//
// Spec G3: A request can land after its object was judged. So an orphan is checked twice, a write has
// a deadline (which on Google only Nova checks), and only a sole creator with definite answers
// resolves its intent
// Spec C14: A PUT is held for longer than intent and grace, the orphan duty runs to its end, then it
// lands. From format 2 on a sweep removes it, while its key is among the newest 8,192 that are watched.
func TestOrphanLateLanding(t *testing.T) {
	for _, kind := range []core.Kind{core.KCreateUpload, core.KCopyPart, core.KUploadPart, core.KComplete} {
		l := transit(t)
		_, p := l.move()
		p.RunBefore(kind)
		late := p.Pending[0].Op
		l.Now += l.Dials.OrphanGrace + 1
		orphanPass(l).RunUntilWait()
		l.Now += l.Dials.RequestLife
		l.landRequest(late)
		drainOrphans(l)
		if l.settledObjects() != 0 || len(l.Uploads()) != 0 {
			t.Errorf("%s: %d objects, %d uploads are left", kind, l.settledObjects(), len(l.Uploads()))
		}
		l.settleAll()
		drainOrphans(l)
	}
}

// TestOrphanUploads is G1 and C22: cut after 2 of the parts, and once more on
// the retry. The third attempt finishes; no parts remain.
//
// Spec G1: An unfinished multipart upload is bytes that no listing of objects shows: the intent
// watches uploads too
// Spec C22: Cut after the second of several parts; and once more on the retry. No parts remain.
func TestOrphanUploads(t *testing.T) {
	l := transit(t)
	for range 2 {
		_, p := l.move()
		p.RunPast(core.KCopyPart).RunPast(core.KUploadPart)
	}
	if len(l.Uploads()) != 2 {
		t.Fatalf("%d uploads", len(l.Uploads()))
	}
	l.settleAll()
	if x, _ := l.onlyIntent(); !x.Shared {
		t.Error("an adopted intent is not shared")
	}
	drainOrphans(l)
	if l.settledObjects() != 1 || len(l.Uploads()) != 0 {
		t.Errorf("%d objects, %d uploads are left", l.settledObjects(), len(l.Uploads()))
	}
	l.settleAll()
}

// TestOrphanUploadsComeBack: a part that lands after the abort brings its upload
// back, and the judge does not relieve an intent whose upload is listed.
//
// Spec G1.
func TestOrphanUploadsComeBack(t *testing.T) {
	l := transit(t)
	_, p := l.move()
	p.RunPast(core.KCopyPart)
	l.Now += l.Dials.OrphanGrace + 1
	orphanPass(l).RunUntilWait()
	if len(l.Uploads()) != 0 {
		t.Fatal("the first look aborts")
	}
	l.Now += l.Dials.ReadGrace
	_, o := l.onlyIntent()
	l.Must(core.CreateUpload(core.Obj{Store: "std", Key: o.Key()}, l.Now))
	l.deny = func(op *core.Op) (core.Outcome, bool) { return core.Refused, op.Kind == core.KAbort }
	orphanPass(l).RunUntilWait()
	l.onlyIntent()
	l.deny = nil
	drainOrphans(l)
	if len(l.Uploads()) != 0 {
		t.Error("an upload is left")
	}
}

// TestOrphanWasVisible is F2: nothing names the object now, but a ref did until
// a moment ago, and a reader may hold a plan.
//
// Spec F2: The orphan duty deletes an object only at a second look, at least one read grace after the
// first
// Spec R49.
func TestOrphanWasVisible(t *testing.T) {
	l := transit(t)
	_, p := l.move()
	p.RunPast(core.KComplete).RunPast(core.KTxn) // committed, cut before the intent went
	l.Now += l.Dials.OrphanGrace + 1
	l.PutRow(keys.Trim(1), format.EncodeNumber(13)) // a client trims, and retention retires the row at once
	e := l.Keys(fmt.Sprintf("ref/%016x/", 1))
	row, err := format.DecodeRef(l.Row(e[0]).Val)
	if err != nil || len(e) != 1 {
		t.Fatal(err)
	}
	l.armReap(&row.Entries[0], l.Dials.GraceEnd(l.Now))
	l.DeleteRow(e[0])
	orphanPass(l).RunUntilWait()
	if l.settledObjects() != 1 {
		t.Fatal("deleted at once")
	}
	drainOrphans(l) // the lab refuses a delete within the grace
	drainReap(l)
	if l.settledObjects() != 0 {
		t.Error("it is left")
	}
}

// TestOrphanVisibleThenKilled: a ref named the object at the first look, and none
// does at the second, since a moment ago: its killer's reap-check decides.
//
// Spec F2.
func TestOrphanVisibleThenKilled(t *testing.T) {
	l := transit(t)
	_, p := l.move()
	p.RunPast(core.KComplete).RunPast(core.KTxn)
	l.Now += l.Dials.OrphanGrace + 1
	orphanPass(l).RunUntilWait()
	l.Now += l.Dials.ReadGrace
	k := l.Keys(fmt.Sprintf("ref/%016x/", 1))
	row, err := format.DecodeRef(l.Row(k[0]).Val)
	if err != nil || len(k) != 1 {
		t.Fatal(err)
	}
	l.PutRow(keys.Trim(1), format.EncodeNumber(13))
	l.armReap(&row.Entries[0], l.Dials.GraceEnd(l.Now))
	l.DeleteRow(k[0])
	p = orphanPass(l)
	p.RunUntilWait()
	if l.settledObjects() != 1 || p.Notes[core.NoteOrphanVisible] != 1 || len(l.Keys("due/orphan/")) != 0 {
		t.Fatal("the judge should leave it to the reap-check")
	}
	drainReap(l)
	if l.settledObjects() != 0 {
		t.Error("it is left")
	}
}

// TestOrphanAnswers: no answer but OK relieves, and none that is not definite
// deletes.
//
// Spec R65: The orphan duty deletes only on what it has read: a failed read fails the job
// Spec OR6: After a failed read the job fails, and the object stays
// Spec C5, G10.
func TestOrphanAnswers(t *testing.T) {
	tier.Long(t)
	states := []struct {
		name string
		cut  func(p *labProc)
	}{
		{"object", func(p *labProc) { p.RunPast(core.KComplete) }},
		{"visible", func(p *labProc) { p.RunPast(core.KComplete).RunPast(core.KTxn) }},
		{"parts", func(p *labProc) { p.RunPast(core.KCopyPart) }},
	}
	for _, s := range states {
		for _, second := range []bool{false, true} {
			for o := core.Absent; int(o) < core.Outcomes; o++ {
				for k := 0; ; k++ {
					l := transit(t)
					_, p := l.move()
					s.cut(p)
					l.Now += l.Dials.OrphanGrace + 1
					if second {
						orphanPass(l).RunUntilWait()
						l.Now += l.Dials.ReadGrace
					}
					objects, uploads := l.settledObjects(), len(l.Uploads())
					j, struck := orphanPass(l), core.KNone
					for n := 0; !j.Done; n++ {
						i := nextEffect(j, pickFirst)
						if i < 0 {
							break
						}
						if n == k {
							struck = j.Pending[i].Op.Kind
							if o == core.Absent && (struck == core.KGet || struck == core.KReadTail) {
								break // a definite absence is believed
							}
							j.Deliver(i, core.Reply{Outcome: o})
						} else {
							j.Answer(i)
						}
					}
					if struck == core.KNone {
						break
					}
					what := fmt.Sprintf("%s, second look %v: %s to %s (effect %d)", s.name, second, o, struck, k)
					if s.name == "visible" && l.settledObjects() != objects {
						t.Errorf("%s: a visible object was deleted", what)
					}
					if struck == core.KReadTail && (o == core.Unknown || o == core.Refused) && l.settledObjects() != objects {
						t.Errorf("%s: an object was deleted after a failed read", what)
					}
					relieved := len(l.Keys("due/orphan/")) == 0
					if relieved && l.settledObjects() > 0 && s.name == "object" || relieved && len(l.Uploads()) > 0 {
						t.Errorf("%s: relieved over %d objects and %d uploads (%d before)", what, l.settledObjects(), len(l.Uploads()), uploads)
					}
					if s.name == "visible" && (o == core.OutOfRange || o == core.Damaged) {
						continue // torn and named: parked, for an operator
					}
					drainOrphans(l)
					l.settleAll()
					drainOrphans(l)
				}
			}
		}
	}
}

// TestOrphanDamaged: an intent that does not decode, or names what it cannot, is
// parked and touched by nobody.
//
// Spec OR5.
func TestOrphanDamaged(t *testing.T) {
	l := newLab(t)
	l.Tolerated = []string{"not a key of nova"} // A retry moves the damaged key.
	good := format.Intent{Store: "std", Birth: 1, Generation: 1}
	d := keys.Settled{Bucket: "b", Stream: 1}
	bad := map[string]string{
		d.Key(): "?",
		d.WithIncarnation(keys.Incarnation{Generation: 1, CreatedRev: 4}).Key(): good.Encode(), // not condemned
		keys.Settled{Bucket: "b", Stream: 2, Epoch: 1}.Key():                    format.Intent{Condemned: true}.Encode(),
		keys.Slot("a", 1, 2): good.Encode(),
	}
	for k, v := range bad {
		shard := keys.ShardOfObject(k, l.Dials.Shards)
		l.PutRow(keys.DueOrphan(shard, k), v)
		l.PutRow(keys.SchedOrphan(shard, 1, k), "")
	}
	for range 10 {
		l.Now += l.Dials.BackoffMax
		orphanPass(l).RunUntilWait()
	}
	if n := len(l.Keys("park/orphan/")); n != len(bad) || len(l.Keys("due/orphan/")) != len(bad) || len(l.Keys("sched/")) != 0 {
		t.Errorf("%d parked; left %v %v", n, l.Keys("due/"), l.Keys("sched/"))
	}
}

// TestOrphanAndPublishers lets publishers, cut, paused and delayed at random, and
// the judge's passes interleave in every way that rapid finds. After every effect
// the lab holds its laws; at the end all is settled, read back, and nothing is
// left that no ref names.
//
// Spec G2.
func TestOrphanAndPublishers(t *testing.T) {
	rapid.Check(t, func(rt *rapid.T) {
		l := transit(t)
		var procs []*labProc
		var late []core.Op
		jumps := []core.Ms{1, 10, l.Dials.Confirm, l.Dials.Admission, l.Dials.RequestLife, l.Dials.ReadGrace, l.Dials.OrphanGrace}
		for range rapid.IntRange(5, 80).Draw(rt, "steps") {
			switch rapid.IntRange(0, 9).Draw(rt, "what") {
			case 0: // time goes by; what is in flight lands in time, or never
				dt := rapid.SampledFrom(jumps).Draw(rt, "dt")
				kept := late[:0:0]
				for _, op := range late {
					switch {
					case op.Until == 0 || l.Now+dt <= op.Until+l.Dials.Service:
						kept = append(kept, op)
					case rapid.Bool().Draw(rt, "lands"):
						l.landRequest(op)
					}
				}
				late, l.Now = kept, l.Now+dt
			case 1:
				if _, ok := l.nextOutput(); ok && len(procs) < 4 {
					_, p := l.move()
					procs = append(procs, p)
				}
			case 2:
				if len(procs) < 4 {
					procs = append(procs, orphanPass(l))
				}
			case 3:
				if len(late) > 0 {
					i := rapid.IntRange(0, len(late)-1).Draw(rt, "late")
					l.landRequest(late[i])
					late = append(late[:i:i], late[i+1:]...)
				}
			case 4:
				if l.want[1] != "" && len(l.want[1]) < 60*recordSize {
					l.addBatch("a", 4, false, []append1{{1, rapid.IntRange(1, 12).Draw(rt, "records")}})
				}
			default:
				if len(procs) == 0 {
					continue
				}
				k := rapid.IntRange(0, len(procs)-1).Draw(rt, "proc")
				p := procs[k]
				i := nextEffect(p, func(n int) int { return rapid.IntRange(0, n-1).Draw(rt, "effect") })
				if p.Done || i < 0 {
					procs = append(procs[:k:k], procs[k+1:]...)
					continue
				}
				op := p.Pending[i].Op
				switch rapid.IntRange(0, 14).Draw(rt, "fault") {
				case 0:
					procs = append(procs[:k:k], procs[k+1:]...)
					if rapid.Bool().Draw(rt, "in flight") && op.Mutates() {
						late = append(late, op)
					}
				case 1:
					p.Deliver(i, core.Reply{Outcome: core.Unknown})
					if rapid.Bool().Draw(rt, "in flight") && op.Mutates() {
						late = append(late, op)
					}
				case 2:
					p.Perform(op)
					p.Deliver(i, core.Reply{Outcome: core.Unknown})
				default:
					p.Answer(i)
				}
			}
			if t.Failed() {
				rt.FailNow()
			}
		}
		for _, op := range late { // the last of it lands, or its time is over
			if op.Until != 0 {
				l.landRequest(op)
			}
		}
		for _, op := range late {
			if op.Until == 0 {
				l.landRequest(op)
			}
		}
		l.settleAll()
		drainOrphans(l)
		l.settleAll()
		drainOrphans(l)
		drainReap(l)
		named := 0
		for _, k := range l.Keys("ref/") {
			row, _ := format.DecodeRef(l.Row(k).Val)
			named += len(row.Entries)
		}
		if n := l.settledObjects(); n != named || len(l.Uploads()) != 0 {
			rt.Fatalf("%d objects for %d entries, %d uploads", n, named, len(l.Uploads()))
		}
	})
}
