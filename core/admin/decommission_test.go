package admin

import (
	"reflect"
	"slices"
	"testing"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/core/plain"
)

func TestTheMachineIsPlain(t *testing.T) {
	if err := plain.Check(reflect.TypeOf(Decommission{})); err != nil {
		t.Error(err)
	}
}

// finished holds a world to what a decommission of s1 must leave.
func (r *rig) finished(d *Decommission, v core.Verdict, a, b uint64) {
	r.T.Helper()
	if v != core.Done || d.Report.Phase != format.DecommissionDone {
		r.Failf("it ended %s in phase %d: %+v", v, d.Report.Phase, d.Report.Blockers)
	}
	if ks := r.keysOf("s1"); !slices.Equal(ks, []string{keys.Decommission("s1")}) {
		r.Failf("left of the star: %v", ks)
	}
	for id, want := range map[uint64]uint64{a: 8, b: 4} {
		if n, spans := r.content(id); n != want || spans != 0 {
			r.Failf("stream %d has %d records, %d spans", id, n, spans)
		}
	}
}

// The whole life: a drained star, an auditor, and an operator who waits.
//
// Spec ND1: A decommission is recorded, for good, only after all chains of the drained star are
// settled
// Spec ND2: Unless `--cool-down` is given, a decommission makes the star's batch markers due at once,
// except those that have failed or wait for a missing slot
func TestDecommission(t *testing.T) {
	r := newRig(t)
	a, b := drained(r)
	began := r.Now
	r.auditor()
	d, v := r.decommission(Order{Star: "s1", Wait: true})
	r.finished(d, v, a, b)
	if rep := &d.Report; rep.Ripened == 0 || rep.Reaped != 2 || rep.Foreign != 0 {
		t.Errorf("it reports %+v", rep)
	}
	if age := r.Dials.AgeCap[core.Standard]; r.Now-began > age/2 {
		t.Errorf("it took %d ms, and the age cap is %d: nothing was ripened", r.Now-began, age)
	}
	// The name never serves again, and the verb says so again.
	s := r.star("s1")
	r.passTime(3000)
	if ks := r.keysOf("s1"); len(ks) != 1 || s.p.Notes[core.NoteStarRefused] != 1 {
		t.Errorf("a star of that name: %v", ks)
	}
	if d, v := r.decommission(Order{Star: "s1"}); v != core.Done || d.Report.Phase != format.DecommissionDone {
		t.Errorf("once more: %s %+v", v, d.Report)
	}
}

func (r *rig) reasons(d *Decommission) (rs []Reason) {
	for _, b := range d.Report.Blockers {
		if !slices.Contains(rs, b.Reason) {
			rs = append(rs, b.Reason)
		}
	}
	return rs
}

// What is refused: a name that nothing knows, a star that is registered. Nothing
// is written.
//
// Spec C45.
func TestRefusals(t *testing.T) {
	r := newRig(t)
	refused := func(o Order, v core.Verdict, why ...Reason) {
		t.Helper()
		rows, rev := r.Meta.Len(), r.Meta.Rev()
		d, got := r.decommission(o)
		if got != v || !slices.Equal(r.reasons(d), why) {
			r.Failf("%+v: %s, %+v", o, got, d.Report.Blockers)
		}
		if r.Meta.Len() != rows || r.Meta.Rev() != rev || r.lists > 0 {
			r.Failf("%+v wrote, or listed a bucket", o)
		}
	}
	for _, force := range []bool{false, true} {
		refused(Order{Star: "s1", Force: force, Wait: true}, core.Broken, NoSuchStar)
	}
	s := r.star("s1")
	r.Until("it has minted", func() bool { _, ok := r.row(keys.Mint("s1", core.Standard)); return ok })
	refused(Order{Star: "s1"}, core.Again, NotDrained)
	refused(Order{Star: "s1", Wait: true}, core.Again, NotDrained)
	refused(Order{Star: "s1", Force: true}, core.Again, Unsettled, NotDrained)
	refused(Order{Star: "s"}, core.Broken, NoSuchStar)
	s.close()
	r.Tolerated = []string{"damaged"}
	r.PutRow(keys.ChainHead("s1", 1), "?")
	refused(Order{Star: "s1", Wait: true}, core.Broken, Damaged)
}

// C45: with unsettled slots, live intents and standing markers it ends with the
// list of what is in the way, again and again, and each run goes on from where the
// last one stopped; in the end no key names the star.
//
// Spec ST20: `nova node decommission --star` settles a drained star's chains itself. With `--force` it
// leaves them to the duty, and accepts a star that runs, but finishes only once that has stopped
// Spec ND3: Once every slot is rewritten and deleted, a decommission deletes the chains' rows, and
// lists and deletes what is left of their objects
// Spec C45: Decommission of a star with unsettled slots, live intents and standing markers: it waits
// or refuses with the list of reasons; afterwards none of its slots is left, and the record of the
// decommission is the only key in the metastore with the star's name. Its last read leases stay in the
// bucket.
func TestTheListOfReasons(t *testing.T) {
	r := newRig(t)
	a, b := drained(r)
	run := func(want ...Reason) *Decommission {
		t.Helper()
		d, v := r.decommission(Order{Star: "s1"})
		if v != core.Again || !slices.Equal(r.reasons(d), want) || r.lists > 0 {
			r.Failf("%s %+v, want %v", v, d.Report.Blockers, want)
		}
		return d
	}
	// No auditor runs: the verb settles the chains itself, their garbage twice.
	d := run(Unsettled)
	cut := r.head(2)
	if u := d.Report.Blockers[len(d.Report.Blockers)-1]; u.Until != cut.SweptAt+r.Dials.RequestLife || cut.State != format.ChainSwept {
		t.Errorf("unsettled until %+v, the head is %+v", u, cut)
	}
	if d.Report.Phase != 0 {
		t.Errorf("a record of an unsettled star")
	}
	r.passTime(r.Dials.RequestLife)
	d = run(Owes, Untrimmed) // the record is written now, the schedule ripened
	if d.Report.Settled != 2 || d.Report.Ripened < 2 || d.Report.Phase != format.DecommissionDraining {
		t.Errorf("it reports %+v", d.Report)
	}
	// A batch marker that is parked keeps everything standing.
	from, _ := keys.StarBatchesRange(0, "s1")
	parkedKey := r.first(from[:len("due/denorm/")])
	val, _ := r.row(parkedKey)
	r.parkBatch(parkedKey)
	run(Parked, Owes, Untrimmed)
	r.unparkBatch(parkedKey, val)

	aud := r.auditor()
	r.Until("every batch is settled", func() bool { return len(r.Keys("due/denorm/")) == 0 })
	aud.Exit()
	run(Untrimmed) // the grace of what was rewritten is not over
	aud = r.auditor()
	r.Until("every slot is trimmed", func() bool { return len(r.Keys("due/trimcheck/")) == 0 })
	aud.Exit()
	r.passTime(1)
	// An output of the chain whose intent is not judged yet; another star's, a
	// later revision's and a condemned one are nobody's business here.
	live := r.intent(keys.Settled{Bucket: "b", Stream: a, Epoch: 2, First: 900}, false)
	sched := r.first("sched/orphan/")
	r.intent(keys.Settled{Bucket: "b", Stream: a, Epoch: 77, First: 901}, false)
	r.intent(keys.Settled{Bucket: "b", Stream: a, Epoch: 2, First: 902, Revision: 1}, false)
	r.intent(keys.Settled{Bucket: "b", Stream: a, Epoch: 2, First: 903}.WithIncarnation(keys.Incarnation{Generation: 1, CreatedRev: 5}), true)
	d = run(LiveIntent)
	if d.Report.Blockers[0].Key != live || d.Report.Blocked != 1 {
		t.Errorf("the intents in the way: %+v", d.Report.Blockers)
	}
	r.Land(core.Txn(core.Del(live), core.Del(sched)))

	d, v := r.decommission(Order{Star: "s1"})
	if v != core.Again || !slices.Equal(r.reasons(d), []Reason{Unswept}) || d.Report.Reaped != 2 || d.Report.Phase != format.DecommissionSwept {
		r.Failf("%s %+v", v, d.Report)
	}
	r.passTime(d.Report.Blockers[0].Until - r.Now - 1)
	if d, v = r.decommission(Order{Star: "s1"}); v != core.Again || !slices.Equal(r.reasons(d), []Reason{Unswept}) {
		r.Failf("a millisecond too early: %s %+v", v, d.Report)
	}
	r.passTime(1)
	d, v = r.decommission(Order{Star: "s1"})
	r.finished(d, v, a, b)
}

// --force asks nobody whether the star is drained, and settles nothing itself: the
// chains of a dead star settle by the duty's own judgment, those of a live one not
// at all.
//
// Spec ST3: A decommission arms the settle marker of each open chain, unless the star is registered
// Spec ST20, ND1.
func TestForce(t *testing.T) {
	r := newRig(t)
	a, b := drained(r)
	r.passTime(5)
	if d, v := r.decommission(Order{Star: "s1", Force: true}); v != core.Again || !slices.Equal(r.reasons(d), []Reason{Unsettled}) || r.head(2).State != format.ChainOpen {
		t.Errorf("%s %+v, and the head is %+v", v, d.Report, r.head(2))
	}
	for _, epoch := range []uint64{1, 2} { // it is announced to the duty, though
		if _, ok := r.row(keys.DueSettle(keys.ShardOfChain("s1", epoch, r.Dials.Shards), r.Now, "s1", epoch)); !ok && r.head(epoch).State == format.ChainOpen {
			t.Errorf("no settle marker of epoch %d is ripe", epoch)
		}
	}
	s := r.star("s1") // it comes back while the operator insists
	s.open(a)
	p, d, verdict := r.operator(Order{Star: "s1", Force: true, Wait: true})
	r.auditor()
	r.passTime(4 * r.Dials.LiveHeadProbe)
	if p.Done || d.Report.Phase != 0 || !slices.Contains(r.reasons(d), NotDrained) {
		t.Fatalf("%s %+v", *verdict, d.Report)
	}
	s.append(a) // and it goes on serving
	s.close()
	r.Until("the end", func() bool { return p.Done })
	if d.Report.Settled != 0 {
		t.Errorf("the verb settled %d epochs", d.Report.Settled)
	}
	for id, want := range map[uint64]uint64{a: 10, b: 4} {
		if n, spans := r.content(id); n != want || spans > 0 {
			t.Errorf("stream %d has %d records", id, n)
		}
	}
}

// --cool-down lets the armed clocks drain the schedule.
//
// Spec ND2.
func TestCoolDown(t *testing.T) {
	r := newRig(t)
	a, b := drained(r)
	began := r.Now
	r.auditor()
	d, v := r.decommission(Order{Star: "s1", Wait: true, CoolDown: true})
	r.finished(d, v, a, b)
	if age := r.Dials.AgeCap[core.Standard]; r.Now-began < age || d.Report.Ripened != 0 {
		t.Errorf("it took %d ms of an age cap of %d, and ripened %d", r.Now-began, age, d.Report.Ripened)
	}
}
