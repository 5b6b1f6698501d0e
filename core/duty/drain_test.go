package duty

import (
	"fmt"
	"strings"
	"testing"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/internal/testkit/machinetest"
	"nova/internal/testkit/tier"
)

// toy is a duty that resolves its marker, unless the marker's identity says
// otherwise.
type toy struct{ task }

func (d *toy) Reason() string { return "a toy that breaks" }

func toyRun(verdict func(due *Due) core.Verdict) Run[toy] {
	return func(d *toy, t core.Turn, e *core.Env, due *Due) core.Verdict {
		if !d.call.Sent() {
			if v := verdict(due); v != core.Done {
				return v
			}
		}
		return d.do(t, func() core.Op { return due.Resolve() })
	}
}

func allDone(*Due) core.Verdict { return core.Done }

// armMarker puts marker i of a queue, ripe at a time, and its schedule row. All are in shard 0.
func (l *lab) armMarker(q keys.Queue, i int, at core.Ms) (marker string) {
	l.Tolerated = []string{"in a shard where no duty looks", "names no incarnation"}
	object := fmt.Sprintf("data/b/%016x/%016x/%016x", i, 1, 0)
	switch q {
	case keys.Teardown:
		marker = keys.DueTeardown(0, at, uint64(i), false)
		l.PutRow(marker, format.TeardownMarker{DeletedAt: 7}.Encode())
	case keys.Settle:
		marker = keys.DueSettle(0, at, "s", uint64(i))
		l.PutRow(marker, format.SettleMarker{}.Encode())
	case keys.Retention:
		marker = keys.DueRetention(0, at, uint64(i))
		l.PutRow(marker, format.RetentionMarker{}.Encode())
	case keys.Reap:
		marker = keys.DueReap(0, at, object)
		l.PutRow(marker, format.ReapMarker{Confirmed: true}.Encode())
	case keys.TrimCheck:
		marker = keys.DueTrimCheck(0, at, "s", uint64(i))
		l.PutRow(marker, format.TrimCheckMarker{}.Encode())
	case keys.Denorm:
		marker = keys.DueDenorm(0, "s", uint64(i), 0)
		l.PutRow(marker, format.BatchMarker{Ready: at, Slots: []format.BatchSlot{{Slot: 0}}}.Encode())
		l.PutRow(keys.SchedDenorm(0, at, "s", uint64(i), 0), "")
	case keys.GC:
		marker = keys.DueGC(0, int64(1_000_000-i), object)
		l.PutRow(marker, format.ReapMarker{NotBefore: at}.Encode())
	case keys.Orphan:
		marker = keys.DueOrphan(0, object)
		l.PutRow(marker, format.Intent{Store: "std", Birth: at - l.Dials.OrphanGrace}.Encode())
		l.PutRow(keys.SchedOrphan(0, at-l.Dials.OrphanGrace, object), "")
	}
	return marker
}

func eachQueue(t *testing.T, f func(t *testing.T, q keys.Queue)) {
	for q := range keys.Queue(keys.Queues) {
		t.Run(q.String(), func(t *testing.T) { f(t, q) })
	}
}

// C26: a damaged marker at the head of each queue with good ones behind it.
//
// Spec C26: A damaged marker at the head of each queue with a thousand good ones behind it: a
// thousand done, one parked with its reason.
// Spec G8.
func TestDamagedHeadDoesNotStarve(t *testing.T) {
	tier.Long(t)
	damagedHeadDoesNotStarve(t, 200)
	damagedHeadDoesNotStarve(t, 1000)
}

func damagedHeadDoesNotStarve(t *testing.T, good int) {
	eachQueue(t, func(t *testing.T, q keys.Queue) {
		l := newLab(t)
		l.Unchecked = good > 200 // Each check lists every marker that is in the wrong shard.
		head := l.armMarker(q, 0, l.Now-1000)
		for i := 1; i <= good; i++ {
			l.armMarker(q, i, l.Now-500)
		}
		l.PutRow(head, "damaged")
		p := l.startProcess(startPass(q, toyRun(allDone)))
		p.RunUntilWait()
		if !p.Done || p.Notes[core.NoteDutyRun] != int64(good) || p.Notes[core.NoteDutyParked] != 1 {
			t.Fatalf("done=%v, ran %d of %d, parked %d", p.Done, p.Notes[core.NoteDutyRun], good, p.Notes[core.NoteDutyParked])
		}
		row := l.Row(keys.Park(q, head))
		ok := row.Rev != 0
		if !ok {
			t.Fatalf("not parked: %v", l.Keys("park/"))
		}
		park, err := format.DecodeParked(row.Val)
		if err != nil || park.Value != "damaged" || !strings.Contains(park.Reason, "decode") {
			t.Errorf("parked as %+v (%v)", park, err)
		}
		if stands := l.HasRow(head); stands != q.Scheduled() {
			t.Errorf("the due row stands: %v", stands)
		}
		if left := len(l.Keys("sched/")); left != 0 {
			t.Errorf("%d schedule rows are left", left)
		}
	})
}

// A duty that ends Broken comes back ParkAfter times in all, a little later each
// time, and is parked with its reason; one that ends Again comes back for ever.
//
// Spec G8: A marker that keeps failing backs off, and after definite failures is parked with its
// reason; parked is still a watcher. One that waits for a missing slot is never parked
func TestFailedMarkersThinOutAndPark(t *testing.T) {
	eachQueue(t, func(t *testing.T, q keys.Queue) {
		l := newLab(t)
		l.armMarker(q, 0, l.Now-1000)
		runs, verdict := 0, core.Again
		p := l.startProcess(drainForever(q, toyRun(func(*Due) core.Verdict { runs++; return verdict })))
		begin := l.Now
		for l.Now < begin+3_600_000 {
			p.RunUntilWait()
			l.endFirstWait(p)
		}
		if runs < 8 || runs > 20 {
			t.Errorf("%d runs in an hour of Again", runs)
		}
		if n := len(l.Keys("park/")); n != 0 {
			t.Errorf("parked without one definite failure")
		}
		runs, verdict = 0, core.Broken
		for l.Now < begin+3*3_600_000 {
			p.RunUntilWait()
			l.endFirstWait(p)
		}
		if runs != l.Dials.ParkAfter || len(l.Keys("park/")) != 1 {
			t.Errorf("%d runs of Broken, parked %v", runs, l.Keys("park/"))
		}
		for _, k := range l.Keys("park/") {
			if park, err := format.DecodeParked(l.Row(k).Val); err != nil || park.Reason != "a toy that breaks" {
				t.Errorf("parked as %+v (%v)", park, err)
			}
		}
		if q == keys.Denorm {
			if m, err := format.DecodeBatchMarker(l.Row(keys.DueDenorm(0, "s", 0, 0)).Val); err != nil || !m.Parked {
				t.Errorf("the due row is not flagged: %+v %v", m, err)
			}
		}
		if q == keys.Orphan && len(l.Keys("due/orphan/")) != 1 {
			t.Errorf("the parked intent went")
		}
		// Parked: nothing writes any more.
		wrote := l.Writes
		for range 50 {
			p.RunUntilWait()
			l.endFirstWait(p)
		}
		if l.Writes != wrote {
			t.Errorf("%d writes after parking", l.Writes-wrote)
		}
	})
}

// C21: while deletes fail, the backlog and its oldest age say so.
//
// Spec SR29: Only overdue markers are backlog, and its age is that of the most overdue one
// Spec C21: Deletes answer 403 for an hour. The oldest age and the failed jobs grow in the metrics,
// retries thin out, and all goes once they succeed.
func TestDrainLevels(t *testing.T) {
	eachQueue(t, func(t *testing.T, q keys.Queue) {
		l := newLab(t)
		for i := range 3 {
			l.armMarker(q, i, l.Now-1000)
		}
		p := l.startProcess(drainForever(q, toyRun(func(*Due) core.Verdict { return core.Again })))
		begin, last := l.Now, int64(0)
		for l.Now < begin+3_600_000 {
			p.Notes = map[core.NoteKind]int64{}
			p.RunUntilWait()
			if n := p.Notes[core.NoteBacklog]; n > 0 {
				if age := p.Notes[core.NoteOldest]; n != 3 || age < last {
					t.Fatalf("backlog %d, oldest %d ms after %d", n, age, last)
				}
				last = p.Notes[core.NoteOldest]
			}
			l.endFirstWait(p)
		}
		if last < 2_400_000 {
			t.Errorf("the oldest is %d ms overdue after an hour", last)
		}
	})
}

// drainForever is a root machine: one drain that never ends.
func drainForever[M any](q keys.Queue, run Run[M]) machinetest.Step {
	var d Drain[M]
	return func(t core.Turn, e *core.Env) bool {
		d.Step(t, e, q, run)
		return false
	}
}

// C29: draining costs what is ripe, not what stands.
//
// Spec SR4: The drain finds due batch markers through schedule rows, which sort by time
// Spec C29, OR4.
func TestDrainReadsWhatIsRipe(t *testing.T) { drainReadsWhatIsRipe(t, 2000) }

func drainReadsWhatIsRipe(t *testing.T, notDue int) {
	eachQueue(t, func(t *testing.T, q keys.Queue) {
		if q == keys.GC {
			return // Its markers have no time, so all are due.
		}
		l := labWithCrowd(t, q, notDue)
		for i := range 10 {
			l.armMarker(q, notDue+i, l.Now-1)
		}
		l.Reads = 0
		p := l.startProcess(startPass(q, toyRun(allDone)))
		p.RunUntilWait()
		if p.Notes[core.NoteDutyRun] != 10 || l.Reads > 30 {
			t.Errorf("ran %d of 10, read %d rows", p.Notes[core.NoteDutyRun], l.Reads)
		}
	})
}

// The biggest reclaim goes first.
//
// Spec GC2: New GC markers are due at once, and sort within their shard by dead bytes, most first
func TestGCIsDrainedBiggestFirst(t *testing.T) {
	l := newLab(t)
	for i := range 5 {
		l.armMarker(keys.GC, i, 0) // marker i has 1,000,000 − i dead bytes
	}
	var order []int64
	l.startProcess(startPass(keys.GC, toyRun(func(d *Due) core.Verdict { order = append(order, d.Dead); return core.Done }))).RunUntilWait()
	if len(order) != 5 {
		t.Errorf("%d of 5 markers were due", len(order))
	}
	for i := 1; i < len(order); i++ {
		if order[i] > order[i-1] {
			t.Fatalf("order %v", order)
		}
	}
}

func TestStraySchedulesGo(t *testing.T) {
	l := newLab(t)
	l.PutRow(keys.SchedDenorm(0, l.Now-5, "s", 1, 0), "") // its batch marker is gone
	l.PutRow(keys.SchedOrphan(0, l.Now-l.Dials.OrphanGrace-5, "data/b/x"), "")
	m := l.armMarker(keys.Denorm, 2, l.Now+9000) // its schedule says another time
	l.DeleteRow(keys.SchedDenorm(0, l.Now+9000, "s", 2, 0))
	l.PutRow(keys.SchedDenorm(0, l.Now-3, "s", 2, 0), "")
	p := l.startProcess(startPass(keys.Denorm, toyRun(allDone)))
	p.RunUntilWait()
	l.startProcess(startPass(keys.Orphan, toyRun(allDone))).RunUntilWait()
	if p.Notes[core.NoteDutyRun] != 0 {
		t.Errorf("a duty ran")
	}
	want := keys.SchedDenorm(0, l.Now+9000, "s", 2, 0)
	if ks := l.Keys("sched/"); len(ks) != 1 || ks[0] != want {
		t.Errorf("schedule rows %v, want %s", ks, want)
	}
	if !l.HasRow(m) {
		t.Errorf("the marker went")
	}
}

// A key that is no marker's is only reported.
func TestForeignKeysAreOnlyReported(t *testing.T) {
	eachQueue(t, func(t *testing.T, q keys.Queue) {
		l := newLab(t)
		foreign := "due/" + q.String() + "/0000/" + "0000000000000000001!"
		if q.Scheduled() {
			foreign = "sched/" + q.String() + "/0000/" + "0000000000000000001!"
		}
		l.PutRow(foreign, "x")
		p := l.startProcess(drainForever(q, toyRun(allDone)))
		p.RunUntilWait()
		if p.Notes[core.NoteForeign] != 1 {
			t.Errorf("foreign: %d", p.Notes[core.NoteForeign])
		}
		if !l.HasRow(foreign) || l.Writes != 0 || p.Notes[core.NoteDutyRun] != 0 {
			t.Errorf("it was touched")
		}
	})
}

// Markers of one chain take turns; those of different chains run abreast.
//
// Spec SR9.
func TestOneChainRunsInOneLane(t *testing.T) {
	l := newLab(t)
	for _, epoch := range []uint64{1, 2, 1, 1, 2} {
		slot := uint64(l.Meta.Len())
		l.PutRow(keys.DueDenorm(0, "s", epoch, slot), format.BatchMarker{Ready: l.Now - 9, Slots: []format.BatchSlot{{Slot: slot}}}.Encode())
		l.PutRow(keys.SchedDenorm(0, l.Now-9, "s", epoch, slot), "")
	}
	p := l.startProcess(startPass(keys.Denorm, toyRun(allDone)))
	most := 0
	for !p.Done {
		busy := map[string]int{}
		for _, e := range p.Pending {
			if e.Op.Kind == core.KTxn {
				d, _ := keys.ParseDue(e.Op.Txn[0].Version.Key)
				k := fmt.Sprint(d.Epoch)
				if busy[k]++; busy[k] > 1 {
					t.Fatalf("two eras of chain %s", k)
				}
			}
		}
		most = max(most, len(busy))
		p.Answer(nextEffect(p, pickFirst))
	}
	if p.Notes[core.NoteDutyRun] != 5 || most != 2 || len(l.Keys("due/")) != 0 {
		t.Errorf("ran %d of 5, left %v", p.Notes[core.NoteDutyRun], l.Keys("due/"))
	}
}

// ST16: the settle markers of one chain take turns too, so that the chain is
// walked once: the second finds it done. Those of other chains run beside them.
//
// Spec ST16.
func TestOneSettlementOfAChain(t *testing.T) {
	l := newLab(t)
	for i, epoch := range []uint64{1, 2, 1, 1} {
		l.PutRow(keys.DueSettle(0, l.Now-core.Ms(9+i), "s", epoch), format.SettleMarker{}.Encode())
	}
	p := l.startProcess(startPass(keys.Settle, toyRun(allDone)))
	most := 0
	for !p.Done {
		busy := map[uint64]int{}
		for _, e := range p.Pending {
			if e.Op.Kind == core.KTxn {
				d, _ := keys.ParseDue(e.Op.Txn[0].Version.Key)
				if busy[d.Epoch]++; busy[d.Epoch] > 1 {
					t.Fatalf("two settlements of epoch %d", d.Epoch)
				}
			}
		}
		most = max(most, len(busy))
		p.Answer(nextEffect(p, pickFirst))
	}
	if p.Notes[core.NoteDutyRun] != 4 || most != 2 {
		t.Errorf("ran %d of 4, %d chains abreast", p.Notes[core.NoteDutyRun], most)
	}
	// With the duty itself: three markers of a dead star's chain, one claim.
	l = newLab(t)
	l.mintChain("s", 1, core.Standard)
	shard := keys.ShardOfChain("s", 1, l.Dials.Shards)
	for i := range 3 {
		l.PutRow(keys.DueSettle(shard, l.Now-core.Ms(i), "s", 1), format.SettleMarker{}.Encode())
	}
	p = l.startProcess(startPass(keys.Settle, (*Settle).Step))
	p.RunUntilWait()
	if p.Notes[core.NoteClaimed] != 1 || p.Notes[core.NoteClaimLost] != 0 || p.Notes[core.NoteDutyBackoff] != 0 {
		t.Errorf("%d claims, %d lost, %d backoffs", p.Notes[core.NoteClaimed], p.Notes[core.NoteClaimLost], p.Notes[core.NoteDutyBackoff])
	}
}

// TD15: teardown jobs are dispatched in groups of 16 streams, 8 walking abreast. The further
// groups of a pass are larger.
//
// Spec TD15: A pass works on 8 of its first 16 to 31 deleted streams at a time, and on 256 of the
// others
func TestTeardownGroups(t *testing.T) {
	for streams, want := range map[int]int{15: 8, 24: 8, 25: 9, 400: 256} {
		l := newLab(t)
		for i := range streams {
			l.armMarker(keys.Teardown, i+1, l.Now-1)
		}
		most := 0
		p := l.startProcess(startPass(keys.Teardown, toyRun(allDone)))
		for !p.Done {
			if most = max(most, len(p.Pending)); most > 8 && p.Notes[core.NoteDutyRun] <= 16 {
				t.Fatalf("%d of the first group walk abreast", most)
			}
			p.Answer(nextEffect(p, pickFirst))
		}
		if ran := int(p.Notes[core.NoteDutyRun]); most != want || ran != streams {
			t.Errorf("%d abreast, %d of %d ran", most, ran, streams)
		}
	}
}

// Two auditors that both believe they hold a shard do no harm; that one of them
// is believed dead moves its shards over.
func TestPlacement(t *testing.T) {
	live := []string{"a1", "a2", "a3"}
	count := map[string]int{}
	for s := range 64 {
		holders := 0
		for _, id := range live {
			if holds(live, id, s) {
				holders++
				count[id]++
			}
		}
		if holders != 1 {
			t.Fatalf("shard %d has %d holders", s, holders)
		}
		moved := 0
		for _, id := range live[:2] {
			if holds(live[:2], id, s) && !holds(live, id, s) {
				moved++
			}
			if holds(live, id, s) && !holds(live[:2], id, s) {
				t.Errorf("shard %d left %s, which lives", s, id)
			}
		}
		if moved > 1 {
			t.Errorf("shard %d moved twice", s)
		}
		if !holds([]string{"a1", "a2", "a3"}, "new", s) && !holds(live, "a1", s) && !holds(live, "a2", s) && !holds(live, "a3", s) {
			t.Errorf("nobody")
		}
	}
	for _, id := range live {
		if count[id] < 8 {
			t.Errorf("shards are uneven: %v", count)
		}
	}
}

// A backoff must not overwrite a marker that another killer armed at its time.
func TestBackoffDoesNotOverwrite(t *testing.T) {
	l := newLab(t)
	m := l.armMarker(keys.Reap, 0, l.Now-1)
	d, _ := keys.ParseDue(m)
	d.At = l.Now + l.Dials.BackoffFirst
	l.PutRow(d.Key(), format.ReapMarker{}.Encode())
	l.startProcess(startPass(keys.Reap, toyRun(func(*Due) core.Verdict { return core.Again }))).RunUntilWait()
	if got, _ := format.DecodeReapMarker(l.Row(d.Key()).Val); got.Confirmed {
		t.Errorf("the other marker was overwritten")
	}
	if !l.HasRow(m) {
		t.Errorf("the marker went")
	}
}

// What is told nothing about its scans runs nothing, writes nothing, and ends.
func TestDrainOnUnknown(t *testing.T) {
	eachQueue(t, func(t *testing.T, q keys.Queue) {
		l := newLab(t)
		l.armMarker(q, 0, l.Now-1)
		l.deny = func(op *core.Op) (core.Outcome, bool) { return core.Unknown, true }
		p := l.startProcess(startPass(q, toyRun(allDone)))
		p.RunUntilWait()
		if !p.Done || l.Writes != 0 || p.Notes[core.NoteDutyRun] != 0 {
			t.Errorf("done=%v wrote %d", p.Done, l.Writes)
		}
	})
}

// The first trim-check of a chain fails. The others count that failure, and do not wait for the store in turn.
func TestTrimChecksOfAChainFailTogether(t *testing.T) {
	l := newLab(t)
	for i := range core.Ms(3) {
		l.armMarker(keys.TrimCheck, 1, l.Now-9-i)
	}
	runs := 0
	p := l.startProcess(startPass(keys.TrimCheck, toyRun(func(*Due) core.Verdict { runs++; return core.Again })))
	for !p.Done {
		l.Now++
		p.Answer(nextEffect(p, pickFirst))
	}
	if postponed := p.Notes[core.NoteDutyBackoff]; runs != 1 || postponed != 3 {
		t.Errorf("of 3 markers, %d ran and %d were postponed", runs, postponed)
	}
}
