package duty

import (
	"testing"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/core/plan"
	"nova/internal/testkit/machinetest"
)

// honest is the longest that an armer of each queue dates a marker ahead.
func honest(d *core.Dials, q keys.Queue) core.Ms {
	switch q {
	case keys.Teardown:
		return d.GateRetry
	case keys.Settle:
		return d.LiveHeadProbe
	case keys.Retention:
		return d.FarAhead - 4*d.Skew
	case keys.Reap, keys.TrimCheck:
		return d.ReadGrace + d.ReapBucket
	case keys.Denorm:
		return d.AgeCap[core.Standard]
	case keys.Orphan:
		return d.OrphanGrace
	}
	return 0
}

// G11: a marker that was dated by a clock years ahead is dated anew, and runs as
// soon as one that is armed now; what an honest clock dated is left alone, an
// armer that is ahead by the skew and a backoff included.
//
// Spec G11: A marker that is dated too far ahead is dated anew, except the backoff of a GC marker. An
// auditor deletes nothing while its clock disagrees with the store's
func TestAMarkerOfAWrongClockIsDatedAnew(t *testing.T) {
	eachQueue(t, func(t *testing.T, q keys.Queue) {
		if q == keys.GC {
			return // its markers have no time
		}
		l := newLab(t)
		l.Dials.PollEvery = max(l.Dials.PollEvery, honest(&l.Dials, q)/50)
		near := l.armMarker(q, 1, l.Now+honest(&l.Dials, q)+l.Dials.Skew)
		far := l.armMarker(q, 2, l.Now+10*365*24*3_600_000)
		ran := map[string]core.Ms{}
		p := l.startProcess(drainForever(q, toyRun(func(d *Due) core.Verdict {
			ran[d.identity()] = l.Now
			return core.Done
		})))
		begin := l.Now
		p.RunUntilWait()
		if p.Notes[core.NoteFarAhead] != 1 {
			t.Errorf("%d markers were found far ahead", p.Notes[core.NoteFarAhead])
		}
		if !l.HasRow(near) {
			t.Errorf("the honest one was touched")
		}
		l.runProcessesUntil(begin+honest(&l.Dials, q)+l.Dials.Skew+3*l.Dials.PollEvery, p)
		d, err := keys.ParseDue(far)
		if err != nil {
			t.Fatal(err)
		}
		if at, ok := ran[(&Due{Due: d}).identity()]; !ok || at > begin+honest(&l.Dials, q)+2*l.Dials.PollEvery {
			t.Errorf("armed far ahead, it ran at %d (%v), armed at %d: %v", at, ok, begin, l.Keys("due/"))
		}
		if len(ran) != 2 || p.Notes[core.NoteFarAhead] != 1 {
			t.Errorf("%d of 2 markers ran, %d were found far ahead", len(ran), p.Notes[core.NoteFarAhead])
		}
	})
}

// identity is what a marker stands for, whatever its time.
func (d *Due) identity() string {
	k := d.Due
	k.At, k.Shard = 0, 0
	return k.Key()
}

// A confirmed reap-check that is dated anew is confirmed again: nobody knows when
// it was.
//
// Spec G11, L11.
func TestAReapCheckDatedAnewIsUnconfirmed(t *testing.T) {
	l := newLab(t)
	l.armMarker(keys.Reap, 1, l.Now+10*365*24*3_600_000)
	l.startProcess(drainForever(keys.Reap, toyRun(allDone))).RunUntilWait()
	ks := l.Keys("due/reap/")
	if len(ks) != 1 {
		t.Fatalf("markers %v", ks)
	}
	d, _ := keys.ParseDue(ks[0])
	m, err := format.DecodeReapMarker(l.Row(ks[0]).Val)
	if err != nil || m.Confirmed || d.At != l.Dials.GraceEnd(l.Now) {
		t.Errorf("at %d: %+v, %v; want an unconfirmed one at %d", d.At, m, err, l.Dials.GraceEnd(l.Now))
	}
}

// An intent that was born, or looked at, by a clock years ahead comes to its end
// all the same, with every grace counted from when that was seen.
//
// Spec G11, F7.
func TestAnIntentOfAWrongClockIsJudged(t *testing.T) {
	for _, condemned := range []bool{false, true} {
		l := newLab(t)
		years := l.Now + 10*365*24*3_600_000
		x := format.Intent{Store: "std", Birth: years, Attempt: "a", Generation: 1}
		o := keys.Settled{Bucket: "b", Stream: 7, Epoch: 1}
		if condemned {
			x.Condemned, x.CreatedRev, x.JudgedAt, x.Look = true, 5, years, format.LookDead
			o = o.WithIncarnation(keys.Incarnation{Generation: 1, CreatedRev: 5})
		}
		shard := keys.ShardOfObject(keys.Settled{Bucket: "b", Stream: 7, Epoch: 1}.Key(), l.Dials.Shards)
		due := l.PutRow(keys.DueOrphan(shard, o.Key()), x.Encode())
		l.PutRow(keys.SchedOrphan(shard, plan.OrphanAt(&l.Dials, &x), o.Key()), "")
		at := o
		if !condemned {
			at = o.WithIncarnation(keys.Incarnation{Generation: 1, CreatedRev: due.Rev})
		}
		obj := core.Obj{Store: "std", Key: at.Key()}
		l.PutObject(obj, "torn")
		sent := l.recordOps()
		begin, p := l.Now, l.auditor(Only(keys.Orphan))
		for l.Object(obj) != "" && l.Now < begin+10*3_600_000 {
			l.runProcessesUntil(l.Now+60_000, p)
		}
		took := l.Now - begin
		least := l.Dials.ReadGrace
		if !condemned {
			least += l.Dials.OrphanGrace
		}
		if l.Object(obj) != "" || took < least || took > least+l.Dials.OrphanGrace+l.Dials.BackoffMax {
			t.Errorf("condemned %v: the object went after %d ms (%v left), want at least %d", condemned, took, l.Object(obj) != "", least)
		}
		l.runProcessesUntil(l.Now+60_000, p)
		for _, op := range sent(core.KTxn, "") {
			machinetest.CheckDeletesAreCompared(t, op.Txn, "sched/orphan/")
		}
		if left := append(l.Keys("due/orphan"), l.Keys("sched/orphan")...); len(left) != 0 {
			t.Errorf("condemned %v: left %v", condemned, left)
		}
	}
}
