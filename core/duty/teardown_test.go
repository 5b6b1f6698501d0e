package duty

import (
	"math"
	"strings"
	"testing"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
)

func runTeardown(d *Teardown, t core.Turn, e *core.Env, due *Due) core.Verdict {
	return d.Step(t, e, due)
}

// remove deletes a stream: the tombstone, and the teardown marker.
func (l *lab) remove(id uint64) {
	s, _, _ := l.stream(id)
	s.Deleted, s.DeletedAt = true, l.Now
	l.PutRow(keys.Stream(id), s.Encode())
	l.PutRow(keys.DueTeardown(keys.ShardOfStream(id, l.Dials.Shards), l.Now, id, false), format.TeardownMarker{DeletedAt: l.Now}.Encode())
}

func (l *lab) drainTeardown(until core.Ms) {
	l.T.Helper()
	l.drainAll(keys.Teardown, until, func() *labProc { return l.startProcess(startPass(keys.Teardown, runTeardown)) })
}

// teardownWorld is a stream with two settled objects and span rows on two chains,
// and another stream beside it.
func teardownWorld(t *testing.T) (l *lab, markers []string) {
	l = newLab(t)
	l.create(1, 0)
	l.create(2, 0)
	l.mintChain("s", 1, core.Standard)
	l.mintChain("s", 2, core.Express)
	l.catalog(1, l.settled(1, []int{3, 2}), l.settled(1, []int{4}))
	l.PutRow(keys.Trim(1), format.EncodeNumber(1))
	l.PutRow(keys.Producer(1), "p")
	markers = []string{
		l.addBatch("s", 1, true, []append1{{1, 2}, {2, 1}}, []append1{{1, 1}}),
		l.addBatch("s", 1, false, []append1{{1, 2}}),
		l.addBatch("s", 2, false, []append1{{2, 1}, {1, 2}}),
	}
	l.addBatch("s", 2, false, []append1{{2, 1}}) // above the stream's last slot
	return l, markers
}

// resolve takes a batch marker away, as an era does that found its tombstoned
// streams out and settled the others.
func (l *lab) resolve(marker string) {
	d, _ := keys.ParseDue(marker)
	m, _ := format.DecodeBatchMarker(l.Row(marker).Val)
	l.PutRow(keys.DueTrimCheck(d.Shard, l.Dials.GraceEnd(l.Now), d.Star, d.Epoch), format.TrimCheckMarker{}.Encode())
	l.DeleteRow(marker)
	l.DeleteRow(keys.SchedDenorm(d.Shard, m.Ready, d.Star, d.Epoch, d.Slot))
}

// rowsOfStream is what the metastore still holds of a stream.
func (l *lab) rowsOfStream(id uint64) (left []string) {
	for _, k := range []string{keys.Stream(id), keys.Trim(id), keys.Producer(id), keys.Writer(id)} {
		if l.HasRow(k) {
			left = append(left, k)
		}
	}
	left = append(left, l.Keys(strings.TrimSuffix(keys.Ref(id, 0), keys.Ref(0, 0)[len(keys.Ref(0, 0))-16:]))...)
	for _, k := range append(l.Keys("due/"), l.Keys("park/")...) {
		if d, err := keys.ParseDue(k); err == nil && d.Stream == id {
			left = append(left, k)
		}
	}
	return left
}

// Spec TD2: The first walk arms a second marker, whose key ends in `~final`
// Spec TD3: A teardown waits (is gated) while any chain with refs of the stream has a batch marker
// up to the stream's last slot there
// Spec TD4: A gated walk makes the batch markers for which it waits due at once, unless they are
// parked or wait for a missing or damaged slot; on a busy chain, several deletions do so together
// Spec TD5: Each gated walk is counted
// Spec TD6: A gated walk drops no ref and arms no reap-check; it tries again in 5 minutes, or in up to
// 30 on a busy chain
// Spec TD7: A walk that is not gated drops all refs of the stream
// Spec TD9: A ref to slots is dropped without a new marker, since the trim-check deletes slots
// Spec TD10: It purges the trim watermark, the producer handle (which Nova never writes) and the
// last-writer record
// Spec TD11: It arms the final marker 3 minutes after this walk, and resolves
// Spec TD13: The final walk deletes the tombstone. The stream's id is not given out again
// Spec RC2: Retention, teardown, GC and tail-fill each arm a reap-check in the transaction that drops
// an object's ref
// Spec TD1, TD16.
func TestTeardownLife(t *testing.T) {
	l, markers := teardownWorld(t)
	l.remove(1)
	begin := l.Now
	p := l.startProcess(startPass(keys.Teardown, runTeardown))
	p.RunUntilWait()
	if p.Notes[core.NoteTeardownGated] != 1 || len(l.Keys("due/reap/")) != 0 || len(l.Keys("ref/0000000000000001/")) != 4 {
		t.Fatalf("gated %d, reaps %v", p.Notes[core.NoteTeardownGated], l.Keys("due/reap/"))
	}
	for i, k := range markers {
		m, err := format.DecodeBatchMarker(l.Row(k).Val)
		if err != nil || m.Ready != l.Now || m.Crossing {
			t.Errorf("marker %d was not ripened: %+v (%v)", i, m, err)
		}
	}
	if ripe := len(l.Keys("sched/denorm/")); ripe != 4 {
		t.Errorf("%d schedule rows", ripe)
	}
	from, _ := keys.RipeMarkersRange(keys.Teardown, keys.ShardOfStream(1, l.Dials.Shards), 0)
	if ks := l.Keys(from); len(ks) != 1 || !strings.Contains(ks[0], "~0000000000000001") {
		t.Fatalf("re-armed as %v", ks)
	} else if m, err := format.DecodeTeardownMarker(l.Row(ks[0]).Val); err != nil || m.DeletedAt != begin {
		t.Errorf("the deletion time got lost: %+v %v", m, err)
	}
	for _, k := range markers {
		l.resolve(k)
	}
	l.drainTeardown(math.MaxInt64)
	if left := l.rowsOfStream(1); len(left) != 0 {
		t.Errorf("left of the stream: %v", left)
	}
	if n := len(l.Keys("due/reap/")); n != 2 {
		t.Errorf("%d reap-checks for 2 objects", n)
	}
	if l.Now-begin < l.Dials.GateRetry+l.Dials.Quiesce {
		t.Errorf("all over after %d ms", l.Now-begin)
	}
	if got := l.readStream(2); got != l.want[2] {
		t.Errorf("the other stream reads %q", got)
	}
}

// A parked batch marker gates as well (G13), and is not ripened.
//
// Spec G13, TD3, TD4.
func TestTeardownGatesOnParkedMarkers(t *testing.T) {
	l, markers := teardownWorld(t)
	for _, k := range markers[1:] {
		l.resolve(k)
	}
	m, _ := format.DecodeBatchMarker(l.Row(markers[0]).Val)
	m.Parked = true
	l.PutRow(markers[0], m.Encode())
	l.remove(1)
	p := l.startProcess(startPass(keys.Teardown, runTeardown))
	p.RunUntilWait()
	if p.Notes[core.NoteTeardownGated] != 1 || len(l.Keys("ref/0000000000000001/")) != 4 {
		t.Errorf("not gated")
	}
	if got, _ := format.DecodeBatchMarker(l.Row(markers[0]).Val); got.Ready != m.Ready {
		t.Errorf("a parked marker was ripened")
	}
}

// A stream with many rows and objects: pages, transactions within their bounds
// (C35), and the row of the final walk that a late deposit left.
//
// Spec TD8: Each settled object gets one reap-check, in the transaction that drops its ref
// Spec TD12: The final walk drops any ref that was committed after the first walk
// Spec C35, G9, TD7.
func TestTeardownOfManyRows(t *testing.T) {
	l := newLab(t)
	l.Dials.ScanPage = 8
	l.create(1, 0)
	objects := 0
	for i := range 40 {
		var es []format.Entry
		for range i%7*20 + 1 { // up to 121 entries: more than a transaction arms
			es = append(es, l.settled(1, []int{1}))
		}
		objects += len(es)
		l.catalog(1, es...)
	}
	l.remove(1)
	p := l.startProcess(startPass(keys.Teardown, runTeardown))
	p.RunUntilWait()
	if n := len(l.Keys("due/reap/")); n != objects || len(l.Keys("ref/")) != 0 {
		t.Fatalf("%d reap-checks for %d objects, %d rows left", n, objects, len(l.Keys("ref/")))
	}
	l.catalog(1, l.settled(1, []int{1})) // a commit that lands after the first walk
	l.drainTeardown(math.MaxInt64)
	if n := len(l.Keys("due/reap/")); n != objects+1 || len(l.rowsOfStream(1)) != 0 {
		t.Errorf("%d reap-checks for %d objects, left %v", n, objects+1, l.rowsOfStream(1))
	}
}

// C6: a row that does not decode keeps its objects; the marker is parked.
//
// Spec C6: One stream's row does not decode. Its objects are untouchable and reported; other streams are
// still rewritten, and their dead settled objects go. A damaged ref to slots keeps its chain's slots.
func TestTeardownOfADamagedRow(t *testing.T) {
	l, markers := teardownWorld(t)
	for _, k := range markers {
		l.resolve(k)
	}
	l.remove(1)
	k := l.Keys("ref/0000000000000001/")[1]
	good := l.Row(k).Val
	l.PutRow(k, "damaged")
	for range 20 {
		l.startProcess(startPass(keys.Teardown, runTeardown)).RunUntilWait()
		l.Now += 60_000
	}
	if n := len(l.Keys("park/teardown/")); n != 1 {
		t.Fatalf("parked: %v", l.Keys("park/"))
	}
	p, err := format.DecodeParked(l.Row(l.Keys("park/teardown/")[0]).Val)
	if err != nil || !strings.Contains(p.Reason, k) {
		t.Errorf("parked: %q, %v, which does not name row %s", p.Reason, err, k)
	}
	l.PutRow(k, good)
}

// Cut at every effect, in every way: nothing is lost, and the end is the same.
//
// Spec R77: Crash during a teardown: the retry continues with the remaining refs, and the dropped
// ones already have reap-checks
// Spec TD14: A teardown can be repeated after a crash at any step. If there are two final markers,
// both are resolved
// Spec TD8, TD1.
func TestTeardownCrashSweep(t *testing.T) {
	for _, phase := range []string{"gated", "first", "final"} {
		l, markers := teardownWorld(t)
		l.remove(1)
		ungate := func(l *lab) {
			for _, k := range markers {
				if l.HasRow(k) {
					l.resolve(k)
				}
			}
		}
		if phase != "gated" {
			ungate(l)
		}
		if phase == "final" {
			l.startProcess(startPass(keys.Teardown, runTeardown)).RunUntilWait()
			l.Now += l.Dials.Quiesce
			l.catalog(1, l.settled(1, []int{1}))
		}
		n := sweepCuts(l, func(l *lab) *labProc { return l.startProcess(startPass(keys.Teardown, runTeardown)) },
			func(l *lab) { ungate(l); l.drainTeardown(math.MaxInt64) },
			func(l *lab, at string) {
				if left := l.rowsOfStream(1); len(left) != 0 {
					t.Errorf("%s: left %v", at, left)
				}
				if got := l.readStream(2); got != l.want[2] {
					t.Errorf("%s: the other stream reads %q", at, got)
				}
			})
		t.Logf("%s: %d cuts", phase, n)
	}
}

// C16: an error on the k-th read, of every kind and for every k: it ends in an
// error and runs again.
//
// Spec C16: Error on the k-th read of a teardown, for every k: it ends in an error and runs again,
// or it was complete. Never half a list taken for all of it.
// Spec C5.
func TestTeardownReadErrors(t *testing.T) {
	for o := core.Outcome(1); int(o) < core.Outcomes; o++ {
		if o == core.Absent {
			continue
		}
		for k := 0; ; k++ {
			l, markers := teardownWorld(t)
			l.Dials.ScanPage = 2
			for _, m := range markers {
				l.resolve(m)
			}
			l.remove(1)
			n := 0
			l.deny = func(op *core.Op) (core.Outcome, bool) {
				if op.Kind != core.KGet && op.Kind != core.KScan {
					return 0, false
				}
				n++
				return o, n == k+1
			}
			l.startProcess(startPass(keys.Teardown, runTeardown)).RunUntilWait()
			reads := n
			l.deny = nil
			l.drainTeardown(math.MaxInt64)
			if left := l.rowsOfStream(1); len(left) != 0 {
				t.Fatalf("%s on read %d: left %v", o, k, left)
			}
			if k >= reads {
				break
			}
		}
	}
}

// Without space for puts the refs into chain slots still go.
//
// Spec C36.
func TestTeardownWithoutSpace(t *testing.T) {
	l, markers := teardownWorld(t)
	for _, m := range markers {
		l.resolve(m)
	}
	l.remove(1)
	l.deny = func(op *core.Op) (core.Outcome, bool) {
		for i := range op.Txn {
			if v := op.Txn[i].Verb; v == core.VPut || v == core.VPutLeased {
				return core.NoSpace, true
			}
		}
		return 0, false
	}
	l.startProcess(startPass(keys.Teardown, runTeardown)).RunUntilWait()
	if ks := l.Keys("ref/0000000000000001/"); len(ks) != 1 {
		t.Errorf("rows left: %v", ks)
	}
	l.deny = nil
	l.drainTeardown(math.MaxInt64)
	if left := l.rowsOfStream(1); len(left) != 0 {
		t.Errorf("left %v", left)
	}
}

// Spec TD3.
func TestEachBatchMarkerAloneGatesATeardown(t *testing.T) {
	for kept := range 3 {
		l, markers := teardownWorld(t)
		l.Dials.ScanPage = 1 // The refs to slots are not on the first page.
		for i, key := range markers {
			if i != kept {
				l.resolve(key)
			}
		}
		l.remove(1)
		refs := len(l.Keys("ref/"))
		p := l.startProcess(startPass(keys.Teardown, runTeardown))
		p.RunUntilWait()
		if p.Notes[core.NoteTeardownGated] != 1 || len(l.Keys("ref/")) != refs {
			t.Errorf("%s does not hold the teardown: %v", markers[kept], p.Notes)
		}
	}
}

// Spec TD14.
func TestTwoFinalMarkersAreBothResolved(t *testing.T) {
	l := newLab(t)
	l.create(1, 0)
	l.remove(1)
	first := l.Row(l.Keys("due/teardown/")[0])
	for range 2 {
		l.PutRow(first.Key, first.Val)
		l.startProcess(startPass(keys.Teardown, runTeardown)).RunUntilWait()
		l.Now += 1000
	}
	if finals := l.Keys("due/teardown/"); len(finals) != 2 || l.HasRow(first.Key) {
		t.Fatalf("two first walks leave %v", finals)
	}
	l.drainTeardown(math.MaxInt64)
	if left := append(l.rowsOfStream(1), l.Keys("park/")...); len(left) != 0 {
		t.Errorf("left: %v", left)
	}
}

// The walks await a round, begin it, and await its rewrite.
//
// Spec TD3, TD4, TD6, C16.
func TestABusyChainGatesATeardown(t *testing.T) {
	l, markers := teardownWorld(t)
	l.Dials.SpreadSlots, l.Dials.StagedBytes, l.Dials.ErasureDelay = 1, 0, 30*60_000
	l.resolve(markers[0])
	l.resolve(markers[2])
	l.remove(1)
	refs := len(l.Keys("ref/"))
	for k, reads := 1, 1; k <= reads+1; k++ {
		w := l.cloneWorld()
		reads = 0
		w.deny = func(op *core.Op) (core.Outcome, bool) {
			if op.Kind != core.KGet && op.Kind != core.KScan {
				return core.OK, false
			}
			reads++
			return core.Unknown, reads == k
		}
		w.startProcess(startPass(keys.Teardown, runTeardown)).RunUntilWait()
		if len(w.Keys("ref/")) != refs {
			t.Fatalf("a failure of read %d opens the gate", k)
		}
	}
	for walk, minutes := range []core.Ms{30, 5, 5} {
		l.startProcess(startPass(keys.Teardown, runTeardown)).RunUntilWait()
		if Unripe(l.Now, l.Row(markers[1])) != (walk == 0) {
			t.Fatalf("walk %d: the round must begin with walk 1", walk)
		}
		l.Now += minutes * 60_000
		next := keys.DueTeardown(keys.ShardOfStream(1, l.Dials.Shards), l.Now, 1, false)
		if !l.HasRow(next) || len(l.Keys("ref/")) != refs || len(l.Keys("due/reap/")) != 0 {
			t.Fatalf("walk %d leaves %v and %v", walk, l.Keys("due/"), l.Keys("ref/"))
		}
	}
}
