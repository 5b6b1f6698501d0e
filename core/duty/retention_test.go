package duty

import (
	"slices"
	"strings"
	"testing"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/core/plan"
)

func runRetention(d *Retention, t core.Turn, e *core.Env, due *Due) core.Verdict {
	return d.Step(t, e, due)
}

func runGC(d *GCRewrite, t core.Turn, e *core.Env, due *Due) core.Verdict { return d.Step(t, e, due) }

const testAge = 3_600_000

// armRetention arms the retention of a stream.
func (l *lab) armRetention(id uint64) {
	l.PutRow(keys.DueRetention(keys.ShardOfStream(id, l.Dials.Shards), l.Now, id), format.RetentionMarker{}.Encode())
}

func (l *lab) retention() *labProc { return l.startProcess(startPass(keys.Retention, runRetention)) }

// retentionWorld has one stream with an age policy: three settled objects in two
// catalog rows, and a span row. What is older than an hour ends in the middle of
// the second object.
func retentionWorld(t *testing.T) *lab {
	l := newLab(t)
	l.create(1, testAge)
	l.mintChain("s", 1, core.Standard)
	cut := l.Now - testAge
	l.catalog(1, l.settled(1, []int{1, 1}, cut-9, cut-8), l.settled(1, []int{2, 2, 2}, cut-7, cut-6, cut+5))
	l.catalog(1, l.settled(1, []int{3}, cut+6))
	l.addBatch("s", 1, false, []append1{{1, 2}})
	return l
}

// Spec RT5: The watermark is raised to the first record to keep, and no read that begins later returns
// older ones
// Spec RT7: Every pass drops the refs that are wholly below the first record to keep, and arms their
// objects' reap-checks in the same transaction. While the metastore is full, refs to objects stay
// Spec RT10: The next pass is due when the oldest remaining object or page of refs to slots expires. If there
// is none, it is due after one age limit: sooner if the stream is to be deleted as empty, and later if
// it stays empty, until an append wakes it. It is always due within 400 days
// Spec C27: Retention run twice in a row: the second pass writes nothing but its own next marker.
// Spec G7, RT6, RT8, RT4.
func TestRetentionLife(t *testing.T) {
	l := retentionWorld(t)
	l.armRetention(1)
	begin := l.Now
	p := l.retention()
	p.RunUntilWait()
	if got := l.mark(1); got != 6 {
		t.Errorf("watermark %d, want 6: the chunk boundary inside the second object", got)
	}
	row, _ := format.DecodeRef(l.Row(l.Keys("ref/")[0]).Val)
	if len(row.Entries) != 1 || row.Entries[0].LiveFrom != 6 || row.First != 2 {
		t.Errorf("the straddling row is %+v", row)
	}
	if n := len(l.Keys("due/reap")); n != 2 {
		t.Errorf("%d reap-checks, want those of the first object and the second", n)
	}
	due := l.Keys("due/retention")
	if len(due) != 1 {
		t.Fatalf("retention markers: %v", due)
	}
	if d, _ := keys.ParseDue(due[0]); d.At != begin+5 {
		t.Errorf("comes back %d ms from now, want 5: when the second object expires as a whole", d.At-begin)
	}
	// C27: the second pass in a row writes nothing but its next marker.
	reap := l.Keys("due/reap")
	l.armRetention(1)
	l.DeleteRow(due[0])
	wrote := l.Writes
	l.retention().RunUntilWait()
	if l.Writes != wrote+1 || len(l.Keys("due/reap")) != len(reap) {
		t.Errorf("%d writes in the second pass", l.Writes-wrote)
	}
}

// An age policy of decades: the marker comes back now and then, since one that is due in decades
// would look dated by a wrong clock. Nothing expires before its time.
func TestRetentionOfDecades(t *testing.T) {
	const decades = core.Ms(30*365*24) * 3_600_000
	l := newLab(t)
	l.create(1, decades)
	l.catalog(1, l.settled(1, []int{1, 1}, l.Now, l.Now))
	l.armRetention(1)
	begin, passes := l.Now, 0
	for ; len(l.Keys("ref/")) > 0; passes++ {
		if l.Now > begin+2*decades {
			t.Fatal("the records stand for twice their age")
		}
		l.retention().RunUntilWait()
		due := l.Keys("due/retention")
		if len(due) != 1 {
			t.Fatalf("retention markers: %v", due)
		}
		d, err := keys.ParseDue(due[0])
		if err != nil || d.At > l.Now+l.Dials.FarAhead-2*l.Dials.Skew {
			t.Fatalf("the marker is due %d ms from now: %v", d.At-l.Now, err)
		}
		if len(l.Keys("ref/")) > 0 {
			l.Now = d.At
		}
	}
	if l.Now < begin+decades || passes < 10 {
		t.Errorf("the records went after %d ms and %d passes", l.Now-begin, passes)
	}
}

// C28: no appends for three times the age: the data is trimmed, its objects go,
// and only retention's own clock is left.
//
// Spec RT2: Every pass for the current age limit arms the next marker, even if the stream is now empty
// Spec C28: A stream gets no more appends. Its records expire all the same, and its objects go; slots
// may wait for the age cap.
func TestRetentionToTheEnd(t *testing.T) {
	l := retentionWorld(t)
	l.armRetention(1)
	begin := l.Now
	for l.Now < begin+3*testAge+3*l.Dials.AgeCap[core.Standard] {
		l.retention().RunUntilWait()
		l.settleDown()
		l.Now += testAge / 4
	}
	if got, want := l.mark(1), uint64(len(l.want[1])/recordSize); got != want {
		t.Errorf("watermark %d of %d", got, want)
	}
	l.settledCheck("end")
	if len(l.Objects("")) != 0 || len(l.Keys("ref/")) != 0 || len(l.Keys("due/")) != 1 {
		t.Errorf("left %v %v", l.Keys("ref/"), l.Keys("due/"))
	}
}

// Spec RT3: Retention ends when the stream is deleted or has no age limit any more
func TestRetentionResolves(t *testing.T) {
	for _, lift := range []func(l *lab){
		func(l *lab) { l.remove(1) },
		func(l *lab) { l.DeleteRow(keys.Stream(1)) },
		func(l *lab) { l.create(1, 0) },
	} {
		l := retentionWorld(t)
		lift(l)
		l.armRetention(1)
		l.retention().RunUntilWait()
		l.Now += l.Dials.TrimBucket // A lifted policy leaves one pass over what it may have trimmed.
		l.retention().RunUntilWait()
		if n := len(l.Keys("due/retention")); n != 0 || l.mark(1) != 0 {
			t.Errorf("%d markers, watermark %d", n, l.mark(1))
		}
	}
}

// The policy is lifted between the raise of the watermark and the walk.
func TestExpiredRecordsGoThoughThePolicyIsLifted(t *testing.T) {
	l := retentionWorld(t)
	l.Dials.TrimBucket = 1000
	l.armRetention(1)
	l.retention().RunPast(core.KTxn)
	l.create(1, 0)
	for range 2 {
		l.Now += 2000
		l.retention().RunUntilWait()
	}
	dailyGC := []string{plan.ArmDailyGC(&l.Dials, 1, l.Now).Version.Key} // No expiry will take the partly dead object.
	if markers, reaps := l.Keys("due/retention"), l.Keys("due/reap"); l.mark(1) != 6 || !slices.Equal(markers, dailyGC) || len(reaps) != 2 {
		t.Errorf("watermark %d, markers %v, reap-checks %v", l.mark(1), markers, reaps)
	}
}

// Cut at every effect: one clock, never two (G22), and the same end.
//
// Spec RT13: Retention can be repeated after a crash: the watermark only rises, and each pass drops
// the expired refs that an earlier one left
// Spec G22, RT7.
func TestRetentionCrashSweep(t *testing.T) {
	l := retentionWorld(t)
	l.armRetention(1)
	for range 2 {
		n := sweepCuts(l, func(l *lab) *labProc { return l.retention() },
			func(l *lab) {
				for range 3 {
					l.Now += 2000
					l.retention().RunUntilWait()
				}
			},
			func(l *lab, at string) {
				if m := l.Keys("due/retention"); len(m) != 1 || len(l.Keys("ref/")) != 1 {
					t.Errorf("%s: markers %v, refs %v", at, m, l.Keys("ref/"))
				}
				if got := l.readStream(1); l.mark(1) != 11 || got != l.want[1][l.mark(1)*recordSize:] {
					t.Errorf("%s: watermark %d, reads %q", at, l.mark(1), got)
				}
			})
		t.Logf("%d cuts", n)
		l.Now += 6 // Now both catalog rows have expired, so a retry does not raise the watermark again.
	}
}

// Without space nothing above the standing watermark may go.
func TestRetentionWithoutSpace(t *testing.T) {
	l := retentionWorld(t)
	l.PutRow(keys.Trim(1), format.EncodeNumber(1))
	l.armRetention(1)
	l.deny = func(op *core.Op) (core.Outcome, bool) {
		for i := range op.Txn {
			if op.Txn[i].Verb == core.VPut {
				return core.NoSpace, true
			}
		}
		return 0, false
	}
	rows := len(l.Keys("ref/"))
	l.retention().RunUntilWait()
	if len(l.Keys("ref/")) != rows || len(l.Keys("due/retention")) != 1 {
		t.Errorf("rows %v", l.Keys("ref/"))
	}
}

// The marker of a trim does not come back, so it must free the trimmed chunks without their footer.
func TestATrimNeedsNoFooter(t *testing.T) {
	for _, outcome := range []core.Outcome{core.Damaged, core.Absent, core.OK} { // The last brings no bytes.
		l := newLab(t)
		l.create(1, 0)
		l.catalog(1, l.settled(1, []int{2, 2, 2}))
		l.PutRow(keys.Trim(1), format.EncodeNumber(3))
		l.armRetention(keys.TrimOf(1))
		l.deny = func(op *core.Op) (core.Outcome, bool) { return outcome, op.Kind == core.KReadRange }
		l.retention().RunUntilWait()
		row, _ := format.DecodeRef(l.Row(l.Keys("ref/")[0]).Val)
		if from := row.Entries[0].LiveFrom; from != 3 || l.mark(1) != 3 || len(l.Keys("due/reap")) != 1 {
			t.Errorf("%s: records live from %d, the watermark is %d, and the markers are %v", outcome, from, l.mark(1), l.Keys("due/"))
		}
	}
}

// gcWorld has a stream whose first object is half dead, and a GC marker for it.
func gcWorld(t *testing.T) (l *lab, source core.Obj) {
	l = newLab(t)
	l.Dials.GCMinDead = 4 * recordSize
	l.create(1, 0)
	a, b := l.settled(1, []int{2, 2, 3}), l.settled(1, []int{1})
	a.LiveFrom = 4
	l.PutRow(keys.Trim(1), format.EncodeNumber(4))
	l.catalog(1, a, b)
	key := objectKey(1, &a)
	l.PutRow(keys.DueGC(keys.ShardOfObject(key, l.Dials.Shards), 64, key), format.ReapMarker{Class: a.Class, Footer: a.Footer, Dead: 64}.Encode())
	return l, core.Obj{Store: "std", Key: key}
}

func (l *lab) gc() *labProc { return l.startProcess(startPass(keys.GC, runGC)) }

// Spec R7: A GC moves the chunks of the catalog entry that outlive the trim watermark
// Spec R23: A replaced settled object gets a reap-check, with its class and footer position, before
// the job's marker is resolved
// Spec R27: GC does not delete its output's intent; the orphan duty does, on seeing the ref
// Spec GC3: Two reads, of the descriptor and of a ref, find the object's catalog entry
// Spec GC5: Reads the watermark, fetches the footer, lists the chunks that outlive it
// Spec GC6: The live chunks become the object's next revision, which has an intent. What the auditor
// fetches for it counts against the byte budget (R13)
// Spec GC8: The old object gets its next watcher before the GC marker is resolved. A missing or
// damaged one is recorded as damage, and stays under its ref
// Spec GC9: The revision's own intent is left to the orphan duty
// Spec R1, RC2, R8, OR2.
func TestGCLife(t *testing.T) {
	l, source := gcWorld(t)
	row, _ := format.DecodeRef(l.Row(l.Keys("ref/")[0]).Val)
	row.Entries[0].LiveFrom = 2 // Only the watermark says that the second chunk is dead.
	l.catalog(1, row.Entries...)
	watcher := format.ReapMarker{Footer: row.Entries[0].Footer}.Encode()
	sent := l.recordOps()
	p := l.gc()
	p.RunUntilWait()
	if refs := sent(core.KScan, "ref/"); len(refs) != 1 || refs[0].Num != 1 || len(sent(core.KGet, "stream/")) != 1 {
		t.Errorf("the entry was found by %v and %v", sent(core.KGet, "stream/"), refs)
	}
	row, _ = format.DecodeRef(l.Row(l.Keys("ref/")[0]).Val)
	if e := row.Entries[0]; e.Revision != 1 || e.First != 0 || e.LiveFrom != 4 || e.Count != 7 {
		t.Errorf("the entry is %+v", e)
	}
	if p.Notes[core.NoteGCMoved] != 3*recordSize || len(l.Keys("due/gc")) != 0 || len(l.Keys("due/orphan")) != 1 {
		t.Errorf("moved %d, intents %v", p.Notes[core.NoteGCMoved], l.Keys("due/orphan"))
	}
	if ks := l.Keys("due/reap"); len(ks) != 1 || l.Row(ks[0]).Val != watcher {
		t.Errorf("reap-checks: %v", ks)
	}
	l.settleDown()
	l.settledCheck("end")
	if l.HasObject(source) {
		t.Errorf("the husk stands")
	}
}

// Spec GC10: Converges: the revision key derives from what does not change until the commit; the
// marker is the watcher for the whole pass
// Spec GC8, R28, GC4.
// Spec R31: Until a rewrite commits, each retry that replaces the same objects computes the same
// revision
func TestGCCrashSweep(t *testing.T) {
	l, source := gcWorld(t)
	n := sweepCuts(l, func(l *lab) *labProc { return l.gc() }, (*lab).settleDown, func(l *lab, at string) {
		l.settledCheck(at)
		if row, _ := format.DecodeRef(l.Row(l.Keys("ref/")[0]).Val); row.Entries[0].Revision != 1 {
			t.Errorf("%s: the entry is %+v", at, row.Entries[0])
		}
		if l.HasObject(source) {
			t.Errorf("%s: the husk stands", at)
		}
	})
	t.Logf("%d cuts", n)
}

// What no entry names any more is reap fodder: a deleted stream's, a retired row's,
// one that was moved by another.
//
// Spec GC4: If the stream is deleted or no ref points to the object, GC copies nothing and leaves
// it to a reap-check
func TestGCOfFodder(t *testing.T) {
	for name, change := range map[string]func(l *lab){
		"deleted": func(l *lab) { l.remove(1) },
		"no ref": func(l *lab) {
			l.PutRow(keys.Trim(1), format.EncodeNumber(8))
			l.DeleteRow(l.Keys("ref/")[0])
		},
		"retired": func(l *lab) {
			k := l.Keys("ref/")[0]
			row, _ := format.DecodeRef(l.Row(k).Val)
			row.Entries, row.First = row.Entries[1:], 7
			l.PutRow(keys.Trim(1), format.EncodeNumber(7))
			l.PutRow(k, row.Encode())
		},
	} {
		l, _ := gcWorld(t)
		change(l)
		p := l.gc()
		p.RunUntilWait()
		if p.Notes[core.NoteGCMoved] != 0 || len(l.Keys("due/reap")) != 1 || len(l.Keys("due/gc")) != 0 {
			t.Errorf("%s: moved %d, reaps %v", name, p.Notes[core.NoteGCMoved], l.Keys("due/reap"))
		}
	}
}

// Trimmed to its end, the entry is buried where it is.
//
// Spec R73, GC8, C15, F4.
func TestGCOfNothingLive(t *testing.T) {
	l, source := gcWorld(t)
	l.PutRow(keys.Trim(1), format.EncodeNumber(7))
	sent := l.recordOps()
	l.gc().RunUntilWait()
	for _, op := range sent(core.KTxn, "") {
		puts := func(prefix string) bool {
			return slices.ContainsFunc(op.Txn, func(w core.Write) bool { return w.Verb == core.VPut && strings.HasPrefix(w.Version.Key, prefix) })
		}
		if puts("ref/") != puts("due/reap/") {
			t.Errorf("the entry and its reap-check are written apart: %s", &op)
		}
	}
	l.settleDown()
	if l.HasObject(source) {
		t.Errorf("the husk stands")
	}
	if got := l.readStream(1); got != record(1, 7) {
		t.Errorf("reads %q", got)
	}
}

// Two GCs of one object.
//
// Spec R21: GC and tail-fill replace a catalog entry only if it is unchanged; otherwise they leave
// their output to the orphan duty
// Spec GC7: The catalog entry is switched to the new revision only if it still names the old one
// Spec R32.
func TestTwoGCsOfOneObject(t *testing.T) {
	for seed := range 40 {
		l, source := gcWorld(t)
		ps := []*labProc{l.gc(), l.gc()}
		for r := seed + 1; !ps[0].Done || !ps[1].Done; r = (r*1103515245 + 12345) & (1<<31 - 1) {
			p := ps[r>>8&1]
			if p.Done {
				p = ps[1-(r>>8&1)]
			}
			p.Answer(nextEffect(p, func(n int) int { return r >> 9 % n }))
		}
		l.settleDown()
		l.settledCheck("two")
		if l.HasObject(source) || t.Failed() {
			t.Fatalf("seed %d: the husk stands: %v", seed, l.HasObject(source))
		}
	}
}

// TC2: a GC marker that names a slot is replaced, in one transaction, by a
// trim-check that is due a read grace later. The
// slot is not read, not moved and not deleted.
//
// Spec TC2: A GC marker that names a slot leads to a trim-check
// Spec R52.
func TestGCOfAChainSlot(t *testing.T) {
	l := newLab(t)
	l.mintChain("s", 3, core.Standard)
	l.create(1, 0)
	l.addBatch("s", 3, false, []append1{{1, 2}})
	slot := keys.Slot("s", 3, 0)
	l.PutRow(keys.DueGC(keys.ShardOfObject(slot, l.Dials.Shards), 64, slot), format.ReapMarker{Dead: 64}.Encode())
	l.deny = func(op *core.Op) (core.Outcome, bool) {
		if op.IsStore() {
			t.Errorf("it sends %s", op)
		}
		return core.OK, false
	}
	want := keys.DueTrimCheck(keys.ShardOfChain("s", 3, l.Dials.Shards), l.Dials.GraceEnd(l.Now), "s", 3)
	watched := func(l *lab, at string) {
		if !l.HasRow(want) && len(l.Keys("due/gc/")) == 0 {
			t.Errorf("%s: the slot's marker went, and no trim-check stands: %v", at, l.Keys("due/"))
		}
	}
	n := sweepCuts(l, func(l *lab) *labProc { return l.gc() }, func(l *lab) { watched(l, "cut"); l.gc().RunUntilWait() }, watched)
	p := l.gc()
	p.RunUntilWait()
	if !l.HasRow(want) || len(l.Keys("due/gc/")) != 0 || len(l.Keys("park/")) != 0 {
		t.Errorf("left %v, want %s", l.Keys("due/"), want)
	}
	t.Logf("%d cuts", n)
}

// Spec RT5, RT7.
func TestOnePassExpiresSeveralPagesOfRefs(t *testing.T) {
	l := retentionWorld(t)
	l.Dials.ScanPage = 1
	l.Now += 6
	l.armRetention(1)
	l.retention().RunUntilWait()
	if refs := l.Keys("ref/"); l.mark(1) != 11 || len(refs) != 1 {
		t.Errorf("the watermark is %d and the refs are %v, want 11 and the ref to slots", l.mark(1), refs)
	}
}
