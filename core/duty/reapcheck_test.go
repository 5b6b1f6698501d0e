package duty

import (
	"reflect"
	"testing"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/core/plain"
	"nova/internal/testkit/machinetest"
)

func TestReapAndOrphanArePlain(t *testing.T) {
	for _, m := range []any{ReapCheck{}, Orphan{}} {
		if err := plain.Check(reflect.TypeOf(m)); err != nil {
			t.Error(err)
		}
	}
}

func reapPass(l *lab) *labProc {
	return l.startProcess(startPass(keys.Reap, func(m *ReapCheck, t core.Turn, e *core.Env, due *Due) core.Verdict { return m.Step(t, e, due) }))
}

// worldWithReapCheck is a world with one settled object of stream 1 and a reap-check on it;
// whether a ref still names it is the caller's choice.
func worldWithReapCheck(t *testing.T, named bool) (*lab, format.Entry, core.Obj) {
	l := newLab(t)
	l.Dials.GCMinDead = 100
	l.create(1, 0)
	e := l.settled(1, []int{4, 4, 2})
	l.catalog(1, e)
	if !named { // The last ref went just now.
		l.DeleteRow(keys.Ref(1, e.End()-1))
	}
	l.armReap(&e, l.Now)
	return l, e, core.Obj{Store: "std", Key: objectKey(1, &e)}
}

// armReap puts an unconfirmed reap-check that is ripe at a time.
func (l *lab) armReap(e *format.Entry, at core.Ms) string {
	o := objectKey(1, e)
	key := keys.DueReap(keys.ShardOfObject(o, l.Dials.Shards), at, o)
	l.PutRow(key, format.ReapMarker{Class: e.Class, Footer: e.Footer}.Encode())
	return key
}

// markers decodes what stands in the reap queue.
func (l *lab) markers() (ms []format.ReapMarker, dues []keys.Due) {
	for _, k := range l.Keys("due/reap/") {
		m, err := format.DecodeReapMarker(l.Row(k).Val)
		if err != nil {
			l.T.Fatal(err)
		}
		d, err := keys.ParseDue(k)
		if err != nil {
			l.T.Fatal(err)
		}
		ms, dues = append(ms, m), append(dues, d)
	}
	return ms, dues
}

// drainReap runs reap passes, as time goes by, until the queue is empty.
func drainReap(l *lab) {
	for range 20 {
		_, dues := l.markers()
		if len(dues) == 0 {
			return
		}
		l.Now = max(l.Now, dues[0].At)
		reapPass(l).RunUntilWait()
	}
	l.T.Fatal("the reap queue does not drain")
}

// TestReapTwoPhases: an all-dead probe arms the confirmed marker, and only that
// one's deletes.
//
// Spec R47: The first probe that finds an object dead only schedules a second one, a read grace
// later
// Spec R48: A reap-check deletes an object only if the second probe finds it dead too
// Spec RC4: An object is deleted when it has been wholly dead for a read grace, and the backups know
// that
// Spec R46, R49, RC3, RC1.
func TestReapTwoPhases(t *testing.T) {
	l, entry, obj := worldWithReapCheck(t, false)
	p := reapPass(l)
	p.RunUntilWait()
	ms, dues := l.markers()
	if len(ms) != 1 || !ms[0].Confirmed || dues[0].At != l.Dials.GraceEnd(l.Now) || p.Notes[core.NoteReapConfirmArmed] != 1 {
		t.Fatalf("%+v %+v", ms, dues)
	}
	if ms[0].Footer != entry.Footer {
		t.Errorf("the confirmed marker has the footer at %+v, want %+v", ms[0].Footer, entry.Footer)
	}
	if l.Object(obj) == "" {
		t.Fatal("an unconfirmed marker deleted")
	}
	l.Now = dues[0].At - 1
	reapPass(l).RunUntilWait()
	if l.Object(obj) == "" {
		t.Fatal("deleted before its grace was over")
	}
	l.Now++
	p = reapPass(l)
	p.RunUntilWait()
	if l.Object(obj) != "" || len(l.Keys("due/")) != 0 || p.Notes[core.NoteReapDeleted] != 1 {
		t.Fatalf("left: %v", l.Keys("due/"))
	}
}

// Spec R73: No crash separates arming a reap-check from dropping the ref. A probe that comes too early
// all the same sees the ref and keeps the object
// Spec RC6: A live object with too few dead bytes for a GC is left alone
// Spec RC10.
func TestReapStands(t *testing.T) {
	l, _, obj := worldWithReapCheck(t, true)
	reapPass(l).RunUntilWait()
	if len(l.Keys("due/")) != 0 || l.Object(obj) == "" {
		t.Fatalf("left: %v", l.Keys("due/"))
	}
}

// Spec RC5: A live object with enough dead bytes (R42) gets a GC marker
// Spec GC1: A reap-check that finds enough dead bytes arms a GC marker with their number, and with its
// own marker's class and footer position
func TestReapHandsToGC(t *testing.T) {
	l, e, obj := worldWithReapCheck(t, true)
	l.Stores.ByClass[core.Express] = []core.Store{obj.Store}
	e.Class, e.LiveFrom = core.Express, e.First+8 // Standard is the zero value.
	l.armReap(&e, l.Now)
	l.catalog(1, e)
	l.PutRow(keys.Trim(1), format.EncodeNumber(e.LiveFrom))
	reapPass(l).RunUntilWait()
	want := keys.DueGC(keys.ShardOfObject(obj.Key, l.Dials.Shards), 8*recordSize, obj.Key)
	if ks := l.Keys("due/"); len(ks) != 1 || ks[0] != want {
		t.Fatalf("%v, want %s", ks, want)
	}
	m, err := format.DecodeReapMarker(l.Row(want).Val)
	if err != nil || m.Dead != 8*recordSize || m.Footer != e.Footer || m.Class != e.Class {
		t.Errorf("%+v %v", m, err)
	}
}

// Spec R44.
func TestReapGone(t *testing.T) {
	l, _, obj := worldWithReapCheck(t, false)
	l.DeleteObject(obj)
	reapPass(l).RunUntilWait()
	if ks := l.Keys("due/"); len(ks) != 0 {
		t.Errorf("left: %v", ks)
	}
}

// TestReapArmedMeanwhile is G4: a killer arms the marker again while the duty
// works on it. It must not be resolved away, whatever the verdict was.
//
// Spec G4: A marker that is armed while it is being resolved: compare-and-delete on the revision
// that was read
func TestReapArmedMeanwhile(t *testing.T) {
	for _, named := range []bool{false, true} {
		l, e, _ := worldWithReapCheck(t, named)
		p := reapPass(l)
		for p.Pending[0].Op.Kind != core.KTxn {
			p.Answer(0)
		}
		key := l.armReap(&e, l.Now) // the same key
		armed := l.Row(key)
		p.RunUntilWait()
		if l.Row(key) != armed {
			t.Errorf("named %v: the marker that was armed meanwhile is changed or gone", named)
		}
		drainReap(l)
	}
}

// TestReapSweep cuts every effect of both phases.
//
// Spec R74: Crash after the first probe that finds an object dead: the second still checks before
// it deletes
// Spec R75: Crash between a delete and resolving its marker: the retry finds no object, and
// resolves it
// Spec R48.
func TestReapSweep(t *testing.T) {
	l, _, _ := worldWithReapCheck(t, false)
	n := sweepCuts(l, reapPass, drainReap, func(w *lab, at string) {
		if len(w.Objects("")) != 0 || len(w.Keys("due/")) != 0 {
			t.Errorf("first phase, %s: left %v", at, w.Keys("due/"))
		}
	})
	reapPass(l).RunUntilWait()
	_, dues := l.markers()
	l.Now = dues[0].At
	n += sweepCuts(l, reapPass, drainReap, func(w *lab, at string) {
		if len(w.Objects("")) != 0 || len(w.Keys("due/")) != 0 {
			t.Errorf("second phase, %s: left %v", at, w.Keys("due/"))
		}
	})
	if n < 60 {
		t.Errorf("only %d cuts", n)
	}
}

// TestReapAnswers is C5 for this duty: no answer that is not definite deletes,
// and none loses the marker while the object stands.
//
// Spec C5, G10, RC9, R48, R74.
func TestReapAnswers(t *testing.T) {
	for _, confirmed := range []bool{false, true} {
		for o := core.Absent; int(o) < core.Outcomes; o++ {
			for k := 0; ; k++ {
				l, e, obj := worldWithReapCheck(t, true)
				if confirmed {
					l.PutRow(l.armReap(&e, l.Now), format.ReapMarker{Class: e.Class, Footer: e.Footer, Confirmed: true}.Encode())
				}
				p, struck := reapPass(l), false
				for n := 0; !p.Done; n++ {
					if op := &p.Pending[0].Op; n == k {
						struck = true
						if o == core.Absent && (op.Key == keys.Stream(1) || op.Kind == core.KReadRange) {
							break // the absence of the descriptor, or of the object, is believed
						}
						p.Deliver(0, core.Reply{Outcome: o})
						continue
					}
					p.Answer(0)
					if l.Object(obj) == "" {
						t.Fatalf("confirmed %v, %s to effect %d: deleted a live object", confirmed, o, k)
					}
				}
				if !struck {
					break
				}
			}
		}
	}
}

// TestReapRefusedDeletes is C21: deletes are refused for an hour; the marker
// stays, retries thin out, and all goes once they succeed.
//
// Spec RC9: The marker stays until the store has confirmed the delete, or a probe finds the object
// absent
// Spec C21.
func TestReapRefusedDeletes(t *testing.T) {
	l, _, obj := worldWithReapCheck(t, false)
	l.Dials.PollEvery = l.Dials.BackoffMax
	tries := 0
	l.deny = func(op *core.Op) (core.Outcome, bool) {
		if op.Kind == core.KDelete {
			tries++
			return core.Refused, true
		}
		return core.OK, false
	}
	for end := l.Now + 3_600_000; l.Now < end; l.Now += 1000 {
		if _, dues := l.markers(); dues[0].At <= l.Now {
			reapPass(l).RunUntilWait()
		}
	}
	if l.Object(obj) == "" || tries < 5 || tries > 20 {
		t.Fatalf("%d tries in an hour", tries)
	}
	l.deny = nil
	drainReap(l)
	if len(l.Objects("")) != 0 {
		t.Error("the object is left")
	}
}

// TestReapWithoutSpace is C36 for this duty: no put passes, and yet what is dead
// goes, one grace after it was first seen to be; its marker stands until then.
//
// Spec C36: The NOSPACE alarm is up, and the auditor restarts (it can get no lease). Some space is
// still freed.
// Spec R48, RC4, R47.
func TestReapWithoutSpace(t *testing.T) {
	full := func(op *core.Op) (core.Outcome, bool) {
		for i := range op.Txn {
			if op.Txn[i].Verb == core.VPut {
				return core.NoSpace, true
			}
		}
		return core.OK, false
	}
	l, _, obj := worldWithReapCheck(t, false)
	l.deny = full
	p := reapPass(l)
	p.RunUntilWait()
	if p.Done || len(l.Keys("due/reap/")) != 1 {
		t.Fatal("it should wait, and its marker stand")
	}
	began := l.Now
	for !p.Done {
		l.endFirstWait(p)
		p.RunUntilWait()
	}
	if l.Object(obj) != "" || len(l.Keys("due/")) != 0 || l.Now < began+l.Dials.ReadGrace {
		t.Errorf("at %d after %d: left %v", l.Now, began, l.Keys("due/"))
	}

	l, _, obj = worldWithReapCheck(t, false) // nudged too early: it goes on waiting
	l.deny = full
	p = reapPass(l)
	p.RunUntilWait()
	p.Deliver(0, core.Reply{})
	if p.Done || l.Object(obj) == "" || p.Pending[0].Op.Kind != core.KWait {
		t.Error("a nudge is no grace")
	}

	l, e, _ := worldWithReapCheck(t, true) // what GC would need cannot be written: the marker stays
	e.LiveFrom = e.First + 8
	l.catalog(1, e)
	l.PutRow(keys.Trim(1), format.EncodeNumber(e.LiveFrom))
	l.deny = full
	reapPass(l).RunUntilWait()
	if len(l.Keys("due/reap/")) != 1 {
		t.Error("the marker is gone, and no GC marker stands")
	}

	l, e, obj = worldWithReapCheck(t, false) // the second probe finds a ref
	l.Unchecked, l.deny = true, full         // No duty brings a ref back.
	p = reapPass(l)
	p.RunUntilWait()
	l.catalog(1, e)
	for !p.Done {
		l.endFirstWait(p)
		p.RunUntilWait()
	}
	if !l.HasObject(obj) {
		t.Error("deleted without a second probe")
	}
}

// TestReapDamaged: what cannot be read is not touched, and parked.
func TestReapDamaged(t *testing.T) {
	l, e, obj := worldWithReapCheck(t, true)
	l.Tolerated = []string{"not a key of nova"} // A retry moves the damaged key.
	l.PutRow(keys.Ref(1, e.End()-1), "?")
	l.PutRow(keys.DueReap(0, l.Now, "no settled object"), format.ReapMarker{}.Encode())
	l.PutRow(keys.DueReap(1, l.Now, obj.Key), "?")
	for range 10 {
		l.Now += l.Dials.BackoffMax
		reapPass(l).RunUntilWait()
	}
	if len(l.Keys("due/")) != 0 || len(l.Keys("park/")) < 2 || l.Object(obj) == "" {
		t.Errorf("left: %v %v", l.Keys("due/"), l.Keys("park/"))
	}
}

// R35: what a marker means is resolved by its class against the process's stores:
// of two objects of one key, only the one in the class's home is judged and goes.
//
// Spec R34, R35.
func TestReapResolvesItsClass(t *testing.T) {
	l := newLab(t)
	l.create(1, 0)
	e := l.settled(1, []int{2})
	key := objectKey(1, &e)
	std, xp := core.Obj{Store: "std", Key: key}, core.Obj{Store: l.Stores.Home(core.Express), Key: key}
	l.PutObject(xp, l.Object(std))
	shard := keys.ShardOfObject(key, l.Dials.Shards)
	l.PutRow(keys.DueReap(shard, l.Now+l.Dials.ReadGrace, key), format.ReapMarker{Class: core.Standard, Footer: e.Footer}.Encode())
	l.PutRow(keys.DueReap(shard, l.Now-1, key), format.ReapMarker{Class: core.Express, Footer: e.Footer, Confirmed: true}.Encode())
	l.startProcess(startPass(keys.Reap, runReap)).RunUntilWait()
	if l.HasObject(xp) {
		t.Error("the object of the marker's class stands")
	}
	if !l.HasObject(std) {
		t.Error("the object of the other class went")
	}
}

// A GC rewrite leaves two markers for the old object, and the second finds it deleted.
func TestReapOfADeletedObjectReadsNoOther(t *testing.T) {
	l, e, _ := worldWithReapCheck(t, true)
	l.DeleteRow(l.Keys("due/reap/")[0])
	e.CreatedRev++
	l.armReap(&e, l.Now)
	l.Deny = func(_ *machinetest.Process, op *core.Op) (core.Outcome, bool) {
		if !op.IsMeta() && op.Key != "" && op.Key != objectKey(1, &e) {
			t.Errorf("the reap-check asks for %s", op)
		}
		return 0, false
	}
	drainReap(l)
	if left := l.Keys("due/reap/"); len(left) > 0 {
		t.Errorf("%q stay", left)
	}
}
