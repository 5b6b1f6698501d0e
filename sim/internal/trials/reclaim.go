package trials

import (
	"fmt"
	"slices"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/core/reclaim"
	"nova/sim/checks"
	"nova/sim/world"
)

// leak is a key at which an object or an upload has no watcher.
type leak struct {
	core.Obj
	name    keys.Settled
	garbage bool // a reclaim must take it; otherwise it must not
	live    bool // a ref names the object
}

// reclaim holds that a reclaim takes a key if and only if it has garbage, whatever request fails,
// that its dry run says the same and changes nothing, and that the orphan duty then removes the garbage.
func (t *trial) reclaim() {
	t.dropWork(keys.Orphan)
	l := t.addLeak()
	try := func(dryRun bool) (taken bool) {
		var m reclaim.Object
		t.run(func(turn core.Turn) core.Verdict { return m.Step(turn, &t.env, l.Obj, dryRun) })
		return m.Taken
	}
	isCondemned := func() bool { return t.row(t.intentKey(l.Key)).Rev != 0 }
	if taken := try(true); taken != l.garbage || isCondemned() {
		t.wrong(fmt.Sprintf("a dry run takes %s: %t; it is condemned: %t", l.Key, taken, isCondemned()))
	}
	if l.garbage && t.oneIn(4) {
		l.garbage = false
		t.before = func(op *core.Op) {
			if op.Kind == core.KScan || op.Kind == core.KListUploads { // The intents are read by now.
				t.before = nil
				t.announce(&l)
			}
		}
	}
	t.failAt = t.random.IntN(20)
	try(false)
	try(false)
	if t.before = nil; isCondemned() != l.garbage {
		t.wrong(fmt.Sprintf("a reclaim condemns %s: %t", l.Key, isCondemned()))
	}
	if !l.garbage || !t.oneIn(2) {
		return
	}
	t.audit(keys.Orphan, 8)
	hasUpload := slices.ContainsFunc(t.home().Uploads(), func(u *world.Upload) bool { return u.Key == l.Key })
	if exists := t.home().Lookup(l.Key) != nil; exists != l.live || hasUpload || isCondemned() {
		t.wrong(fmt.Sprintf("after the orphan duty %s exists: %t, has an upload: %t, is condemned: %t", l.Key, exists, hasUpload, isCondemned()))
	}
}

func (t *trial) intentKey(object string) string {
	return keys.DueOrphan(keys.ShardOfObject(object, t.env.Dials.Shards), object)
}

// announce puts the intent under which the leak is committed.
func (t *trial) announce(l *leak) {
	t.note("a rewrite has announced it")
	intent := format.Intent{Store: l.Store, Birth: t.now, Shared: true, Generation: 1, CreatedRev: l.name.Inc.CreatedRev}
	t.put(t.intentKey(l.name.Derived().Key()), intent.Encode())
}

// addLeak adds a copy of some records, and draws what else is true of it.
func (t *trial) addLeak() leak {
	t.put(keys.Auditor(t.env.Process), "") // No object has this revision.
	inc, kind := keys.Incarnation{Generation: 1, CreatedRev: t.world.Meta.Rev()}, t.random.IntN(11)
	if kind == 0 {
		t.note("it is newer than the metastore")
		inc = pick(t, []keys.Incarnation{{Generation: 1, CreatedRev: backupRev}, {Generation: 3, CreatedRev: 1}})
	}
	o := t.addOrphanOf(inc)
	l := leak{Obj: core.Obj{Store: t.home().Name, Key: o.key}}
	l.name, _ = keys.ParseSettled(o.key)
	l.garbage = !slices.ContainsFunc(o.places, func(p checks.Place) bool { return p.InSlot() })
	if kind == 2 && t.sim.Options.OneBucket { // No object can be outside the home.
		kind++
	}
	held := kind != 0 && t.oneIn(3)
	if held {
		t.note("a restore keeps it for good")
		t.env.Generation = 2
		t.put(keys.Restored(2), format.Restored{Generation: 1, Rev: inc.CreatedRev - 1, Lossy: true}.Encode())
		watermark, _ := format.DecodeNumber(t.row(keys.Trim(t.stream)).Val)
		l.garbage = l.garbage && watermark <= l.name.First
	}
	switch last := o.places[len(o.places)-1]; kind {
	case 0:
		l.garbage = false
	case 1:
		l.garbage = false
		t.announce(&l)
	case 2:
		t.note("it is outside the home")
		l.Store, l.garbage = t.env.Stores.ByClass[core.Standard][1], false
		t.world.PutObject(l.Store, l.Key, t.home().Lookup(l.Key).Body, 0)
	case 3:
		t.note("its stream is gone")
		t.apply(core.Txn(core.Del(keys.Stream(t.stream))))
		l.garbage = !held
	case 4:
		t.note("its records are trimmed")
		t.put(keys.Trim(t.stream), format.EncodeNumber(last.End))
		l.garbage = !held
	case 5:
		t.note("it is an unfinished upload")
		t.home().Remove(l.Key)
		t.world.PutUpload(l.Store, l.Key, "leaked", nil)
		l.garbage = !held
	case 6:
		if !last.InSlot() {
			return t.leakBeside(&last)
		}
	default:
		harmed, _ := t.harmOrphan(&o)
		l.garbage = l.garbage && !harmed
	}
	return l
}

// leakBeside returns the key of a live object, which may have an unfinished upload too.
func (t *trial) leakBeside(p *checks.Place) leak {
	l := leak{Obj: core.Obj{Store: t.home().Name, Key: p.Key}, live: true}
	l.name, _ = keys.ParseSettled(p.Key)
	if t.oneIn(2) {
		t.world.PutUpload(l.Store, l.Key, "leaked", nil)
	}
	l.garbage = slices.ContainsFunc(t.home().Uploads(), func(u *world.Upload) bool { return u.Key == l.Key })
	t.note(fmt.Sprint("a ref names it; it has an upload: ", l.garbage))
	return l
}
