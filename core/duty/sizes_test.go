package duty

import (
	"math"
	"slices"
	"testing"

	"nova/core"
	"nova/core/keys"
	"nova/internal/testkit/machinetest"
	"nova/internal/testkit/tier"
)

// Spec C20: Fifty rewrites lose their race. The orphan duty deletes their outputs.
func TestFiftyRewritesLoseTheirRace(t *testing.T) {
	const streams = 50
	l := newLab(t)
	l.mintChain("s", 1, core.Standard)
	var slot []append1
	for id := range uint64(streams) {
		l.create(id+1, 0)
		slot = append(slot, append1{id + 1, 1})
	}
	l.addBatch("s", 1, false, slot)
	l.ripe(core.Standard)
	published := l.Now
	l.AfterWrite = func(op *core.Op) {
		output, err := keys.ParseSettled(op.Key)
		switch {
		case err != nil:
		case op.Kind == core.KCreate:
			l.remove(output.Stream)
		case op.Kind == core.KDelete:
			if age := l.Now - published; age < l.Dials.OrphanGrace || age > l.Dials.OrphanGrace+2*l.Dials.ReadGrace {
				t.Errorf("%s is deleted after %d ms", op.Key, age)
			}
		}
	}
	p := l.settleRewrite()
	p.RunUntilWait()
	if outputs, lost := len(l.Objects("data/")), p.Notes[core.NoteCommitConflict]; outputs != streams || lost != streams {
		t.Fatalf("%d outputs, of which %d have lost their race", outputs, lost)
	}
	l.settleDown()
	if left := l.Objects(""); len(left) != 0 {
		t.Errorf("left: %v", left)
	}
	l.settledCheck("after the grace")
}

// withoutHistory returns a lab on the same stores that checks no invariant, and so needs no earlier changes.
func (l *lab) withoutHistory() *lab {
	return l.on(&machinetest.Cluster{World: l.World, Env: l.Env, T: l.T, Now: l.Now, Unchecked: true})
}

// labWithCrowd returns a lab with n markers that are not due and watch nothing. It writes their rows in the
// order of their keys, because the simulated metastore is a sorted slice.
func labWithCrowd(t *testing.T, q keys.Queue, n int) *lab {
	const piece = 1000
	var markers, schedule []core.Row
	for first := 0; first < n; first += piece {
		l := newLab(t)
		for i := first; i < min(n, first+piece); i++ {
			l.armMarker(q, i, l.Now+3_600_000+core.Ms(i))
		}
		markers = append(markers, l.Rows("due/", keys.PrefixEnd("due/"))...)
		schedule = append(schedule, l.Rows("sched/", keys.PrefixEnd("sched/"))...)
	}
	l := newLab(t)
	for rows := range slices.Chunk(append(markers, schedule...), piece) {
		l = l.withoutHistory()
		for _, row := range rows {
			l.PutRow(row.Key, row.Val)
		}
	}
	if got := len(l.Keys("due/")); got != n {
		t.Fatalf("%d markers, want %d", got, n)
	}
	return l
}

// Spec C29: A million markers are due in an hour, and ten now: a pass reads tens of keys, not a
// million.
func TestDrainAmongAMillionMarkers(t *testing.T) {
	tier.Soak(t)
	drainReadsWhatIsRipe(t, 1_000_000)
}

// Spec C35.
func TestALongTeardownSurvivesACrashAfterEachTransaction(t *testing.T) {
	tier.Long(t)
	crashLongTeardown(t, 1200, 1)
}

// Spec C35.
func TestTeardownOfAHundredThousandRows(t *testing.T) {
	tier.Soak(t)
	crashLongTeardown(t, 100_000, 500)
}

// crashLongTeardown deletes a stream with an object in each row. After every n-th transaction, another auditor
// finishes the work on a copy of the cluster. The metastore fails the test at a transaction beyond etcd's limits.
func crashLongTeardown(t *testing.T, rows, n int) {
	l := newLab(t)
	l.create(1, 0)
	entry := l.settled(1, []int{1})
	for first := range uint64(rows) { // A teardown reads no object, so they need not exist.
		entry.First, entry.LiveFrom = first, first
		l = l.withoutHistory()
		l.catalog(1, entry)
	}
	l.remove(1)
	finish := func(w *lab) {
		w.drainTeardown(math.MaxInt64)
		watched := map[string]bool{}
		for _, key := range w.Keys("due/reap/") {
			marker, _ := keys.ParseDue(key)
			watched[marker.Object] = true
		}
		if left := len(w.rowsOfStream(1)); left != 0 || len(watched) != rows {
			t.Fatalf("after transaction %d: %d rows are left, and %d of %d objects have a reap-check", l.Writes, left, len(watched), rows)
		}
	}
	l.AfterWrite = func(*core.Op) {
		if l.Writes%n == 0 {
			finish(l.cloneWorld())
		}
	}
	finish(l)
	if l.Writes < rows/core.TxnOps {
		t.Errorf("%d rows took only %d transactions", rows, l.Writes)
	}
}
