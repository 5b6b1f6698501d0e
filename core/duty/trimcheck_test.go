package duty

import (
	"testing"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
)

func runTrimCheck(d *TrimCheck, t core.Turn, e *core.Env, due *Due) core.Verdict {
	return d.Step(t, e, due)
}

// trimWorld is a chain of express class (two stores) with two batches, A in slots
// 0 and 1, B in slots 2 and 3, whose rows have been rewritten away: the refs are
// gone, the markers stand.
func trimWorld(t *testing.T) (l *lab, a, b string) {
	l = newLab(t)
	l.mintChain("s", 1, core.Express)
	l.create(1, 0)
	a = l.addBatch("s", 1, false, []append1{{1, 2}}, []append1{{1, 2}})
	b = l.addBatch("s", 1, false, []append1{{1, 2}}, []append1{{1, 2}})
	return l, a, b
}

// complete does what an era does when a batch is rewritten.
func (l *lab) complete(marker string) {
	d, _ := keys.ParseDue(marker)
	m, _ := format.DecodeBatchMarker(l.Row(marker).Val)
	for _, k := range l.Keys("ref/") {
		row, _ := format.DecodeRef(l.Row(k).Val)
		if row.Kind == format.SpanRow && row.Spans[0].Slot >= m.Slots[0].Slot && row.Spans[0].Slot < m.End() {
			l.DeleteRow(k) // its records are in a settled object that this test does without
		}
	}
	l.PutRow(keys.DueTrimCheck(d.Shard, l.Dials.GraceEnd(l.Now), d.Star, d.Epoch), format.TrimCheckMarker{}.Encode())
	l.DeleteRow(marker)
	l.DeleteRow(keys.SchedDenorm(d.Shard, m.Ready, d.Star, d.Epoch, d.Slot))
}

func (l *lab) trim(star string, epoch uint64) format.ChainTrim {
	t, _ := format.DecodeChainTrim(l.Row(keys.ChainTrim(star, epoch)).Val)
	return t
}

func (l *lab) slots() (n int) {
	for _, o := range l.Objects("") {
		if _, _, _, err := keys.ParseSlot(o.Key); err == nil {
			n++
		}
	}
	return n
}

// drainAll runs passes of a queue, advancing the clock from marker to marker,
// until the queue is empty or a time has come.
func (l *lab) drainAll(q keys.Queue, until core.Ms, start func() *labProc) {
	l.T.Helper()
	for range 100 {
		start().RunUntilWait()
		next := core.Ms(-1)
		for _, k := range append(l.Keys("due/"+q.String()), l.Keys("sched/"+q.String())...) {
			if d, err := keys.ParseDue(k); err == nil && (next < 0 || d.At < next) && (d.Sched || !q.Scheduled()) {
				next = d.At
			}
		}
		if next < 0 || next > until {
			return
		}
		l.Now = max(l.Now+1, next)
	}
	l.T.Fatalf("queue %s does not drain: %v", q, l.Keys("due/"+q.String()))
}

func (l *lab) drainTrim(until core.Ms) {
	l.T.Helper()
	l.drainAll(keys.TrimCheck, until, func() *labProc { return l.startProcess(startPass(keys.TrimCheck, runTrimCheck)) })
}

// Spec R52: Slots are never probed
// Spec R55: The rewritten cursor stops at the oldest batch that still has a marker, and never
// passes the checkpoint
// Spec R56: [trimmed, rewritten) is deleted from every bucket of the epoch's set, then the trimmed
// cursor moves by compare
// Spec TC6: One limited read finds the chain's oldest batch marker, and so how far the rewritten
// cursor may move. Only a batch with missing or damaged slots leads to further reads
// Spec TC8: Rewritten slots are deleted in all buckets of the chain, and only then does the trimmed
// cursor pass them
// Spec TC9: The marker is resolved last
// Spec TC10: `nova.auditor.slots.trimmed` counts the slots that the trimmed cursor passes, in all
// buckets of the chain
func TestTrimCheckLife(t *testing.T) {
	l, a, b := trimWorld(t)
	l.deny = func(op *core.Op) (core.Outcome, bool) {
		if op.IsStore() && op.Kind != core.KDelete {
			t.Errorf("slots are never probed, and it sends %s", op)
		}
		return core.OK, false
	}
	l.complete(a)
	l.drainTrim(1 << 60)
	if c := l.trim("s", 1); c.Trimmed != 2 || c.Rewritten != 2 || l.slots() != 4 {
		t.Fatalf("with B owed: %+v, %d slots", c, l.slots())
	}
	l.complete(b)
	counted := 0
	for range 2 {
		l.Now = l.Dials.GraceEnd(l.Now)
		p := l.startProcess(startPass(keys.TrimCheck, runTrimCheck))
		p.RunUntilWait()
		counted += int(p.Notes[core.NoteSlotsTrimmed])
	}
	if counted != 4 {
		t.Errorf("two slots in two stores count as %d", counted)
	}
	if c := l.trim("s", 1); c.Trimmed != 4 || c.Rewritten != 4 || l.slots() != 0 {
		t.Fatalf("with nothing owed: %+v, %d slots", c, l.slots())
	}
	if ks := l.Keys("due/"); len(ks) != 0 {
		t.Errorf("left: %v", ks)
	}
}

// Spec TC5: The chain's row says which buckets hold its slots
// Spec R34.
func TestTrimCheckTakesTheBucketsOfTheChain(t *testing.T) {
	l, a, b := trimWorld(t)
	l.Stores.ByClass[core.Express] = []core.Store{"xp1", "std"} // The class has changed since the chain began.
	l.deny = func(op *core.Op) (core.Outcome, bool) {
		if op.Store == "std" {
			t.Errorf("the chain does not use the bucket of %s", op)
		}
		return core.OK, false
	}
	l.complete(a)
	l.complete(b)
	l.drainTrim(1 << 60)
	if l.slots() != 0 {
		t.Errorf("%d slots are left", l.slots())
	}
}

// F1: a batch's slots survive one full grace after its own completion, also when
// the trim-check of another batch runs a moment later.
//
// Spec F1: A trim-check deletes only slots that were seen to be rewritten at least one read grace
// before
func TestTrimCheckGivesEachBatchItsGrace(t *testing.T) {
	l, a, b := trimWorld(t)
	l.complete(a)
	l.Now = l.Dials.GraceEnd(l.Now) - 500
	l.complete(b)
	done := l.Now
	slot := core.Obj{Store: "xp1", Key: keys.Slot("s", 1, 2)}
	for l.Now < done+l.Dials.ReadGrace-1 {
		l.startProcess(startPass(keys.TrimCheck, runTrimCheck)).RunUntilWait()
		if !l.HasObject(slot) {
			t.Fatalf("slot 2 went %d ms after its batch completed", l.Now-done)
		}
		l.Now += 10_000
	}
	l.drainTrim(1 << 60)
	if l.slots() != 0 {
		t.Errorf("%d slots are left", l.slots())
	}
}

// A chain whose batches complete all the time is trimmed all the same.
func TestTrimCheckOfABusyChain(t *testing.T) {
	l := newLab(t)
	l.mintChain("s", 1, core.Standard)
	l.create(1, 0)
	for range 200 {
		l.complete(l.addBatch("s", 1, false, []append1{{1, 1}}))
		l.startProcess(startPass(keys.TrimCheck, runTrimCheck)).RunUntilWait()
		l.Now += 20_000
	}
	if c := l.trim("s", 1); c.Trimmed < 100 {
		t.Errorf("after 200 batches over 66 minutes: %+v", c)
	}
	if n := len(l.Keys("due/trimcheck/")); n > 22 {
		t.Errorf("%d trim-checks stand for one chain", n)
	}
}

// A parked batch marker still says that its slots are owed (G13).
//
// Spec G13: A parked batch marker still holds up trim-checks, teardowns and a decommission: only its
// schedule row goes
// Spec TC6, R54.
func TestTrimCheckSeesParkedMarkers(t *testing.T) {
	l, a, b := trimWorld(t)
	l.complete(b)
	m, _ := format.DecodeBatchMarker(l.Row(a).Val)
	m.Parked = true
	l.PutRow(a, m.Encode())
	sent := l.recordOps()
	l.drainTrim(1 << 60)
	if scans := sent(core.KScan, "due/denorm/"); len(scans) != 1 || scans[0].Num != 1 {
		t.Errorf("the batch markers were read by %v", scans)
	}
	if l.slots() != 8 {
		t.Errorf("%d of 8 slots stand", l.slots())
	}
}

// Spec TC4: If the chain's row is gone, the marker is resolved and nothing else is done
func TestTrimCheckOfAReapedEpoch(t *testing.T) {
	l := newLab(t)
	rows := l.Meta.Len()
	l.PutRow(keys.DueTrimCheck(0, l.Now-1, "gone", 9), format.TrimCheckMarker{}.Encode())
	p := l.startProcess(startPass(keys.TrimCheck, runTrimCheck))
	p.RunUntilWait()
	if l.Meta.Len() != rows || p.Notes[core.NoteDutyBackoff] != 0 {
		t.Errorf("left %v", l.Keys(""))
	}
}

// A clock that was ten years ahead for one pass must not pin the slots for ten
// years.
//
// Spec G11.
func TestTrimCheckAfterAWrongClock(t *testing.T) {
	l, a, b := trimWorld(t)
	l.complete(a)
	l.complete(b)
	l.PutRow(keys.ChainTrim("s", 1), format.ChainTrim{Rewritten: 4, RewrittenAt: l.Now + 10*365*86_400_000}.Encode())
	begin := l.Now
	l.drainTrim(1 << 60)
	if l.slots() != 0 || l.Now < begin+l.Dials.ReadGrace || l.Now > begin+4*l.Dials.ReadGrace {
		t.Errorf("%d slots after %d ms", l.slots(), l.Now-begin)
	}
}

// A store that does not answer keeps the cursor where it is (C5, G10).
//
// Spec C5, R56, TC8.
func TestTrimCheckNeedsEveryStoreToAnswer(t *testing.T) {
	for o := core.Outcome(1); int(o) < core.Outcomes; o++ {
		l, a, b := trimWorld(t)
		l.complete(a)
		l.complete(b)
		l.deny = func(op *core.Op) (core.Outcome, bool) { return o, op.Kind == core.KDelete && op.Store == "xp2" }
		for range 40 {
			l.startProcess(startPass(keys.TrimCheck, runTrimCheck)).RunUntilWait()
			l.Now += 60_000
		}
		if c := l.trim("s", 1); c.Trimmed != 0 {
			t.Errorf("deletes answer %s: %+v", o, c)
		}
		l.deny = nil
		l.drainTrim(1 << 60)
		if l.slots() != 0 {
			t.Errorf("%d slots are left", l.slots())
		}
	}
}

// Cut at every effect of both passes, in every way: the end is the same.
//
// Spec R76: Crash after the rewritten cursor has moved: the retry computes it again, and of two
// racing moves one starts over
// Spec TC11: A trim-check can be repeated after a crash at any step
// Spec R57.
func TestTrimCheckCrashSweep(t *testing.T) {
	for _, phase := range []string{"advance", "delete"} {
		l, a, b := trimWorld(t)
		l.Dials.DeleteBatch = 2 // one slot a page
		l.complete(a)
		l.complete(b)
		l.Now = l.Dials.GraceEnd(l.Now)
		if phase == "delete" {
			l.startProcess(startPass(keys.TrimCheck, runTrimCheck)).RunUntilWait()
			l.Now = l.Dials.GraceEnd(l.Now)
		}
		n := sweepCuts(l, func(l *lab) *labProc { return l.startProcess(startPass(keys.TrimCheck, runTrimCheck)) },
			func(l *lab) { l.drainTrim(1 << 60) },
			func(l *lab, at string) {
				if c := l.trim("s", 1); c.Trimmed != 4 || l.slots() != 0 || len(l.Keys("due/")) != 0 {
					t.Errorf("%s: %+v, %d slots, %v", at, c, l.slots(), l.Keys("due/"))
				}
			})
		t.Logf("%s: %d cuts", phase, n)
	}
}

// Two auditors on one shard, their effects interleaved in every simple way.
//
// Spec R57: Deleting a slot twice is harmless, and no cursor moves backward
// Spec R76, TC7.
func TestTwoTrimChecksOfOneChain(t *testing.T) {
	for seed := range 60 {
		l, a, b := trimWorld(t)
		l.complete(a)
		l.complete(b)
		for l.slots() > 0 && l.Now < 1_100_000_000 {
			p, q := l.startProcess(startPass(keys.TrimCheck, runTrimCheck)), l.startProcess(startPass(keys.TrimCheck, runTrimCheck))
			for r := seed; !p.Done || !q.Done; r = r*5 + 1 {
				x := p
				if (r>>2)%2 == 0 && !q.Done || p.Done {
					x = q
				}
				x.Answer(nextEffect(x, func(n int) int { return int(uint(r) % uint(n)) }))
			}
			l.Now += 30_000
		}
		if c := l.trim("s", 1); c.Trimmed != 4 || l.slots() != 0 {
			t.Fatalf("seed %d: %+v, %d slots", seed, c, l.slots())
		}
	}
}

// A clock that is ahead takes the grace for over, and is right again before the next delete (F11).
//
// Spec F11.
func TestTrimCheckStopsWhenTheClockGoesBack(t *testing.T) {
	l, a, b := trimWorld(t)
	l.complete(a)
	l.complete(b)
	l.Dials.DeleteBatch = 1
	l.Tolerated = []string{"after its last death"} // The invariants go by the wrong clock too.
	l.PutRow(keys.ChainTrim("s", 1), format.ChainTrim{Rewritten: 4, RewrittenAt: l.Now}.Encode())
	right, slots := l.Now, l.slots()
	l.Now += 3 * l.Dials.ReadGrace
	pass := l.startProcess(startPass(keys.TrimCheck, runTrimCheck)).RunPast(core.KDelete)
	l.Now = right
	pass.RunUntilWait()
	if trimmed := l.trim("s", 1).Trimmed; trimmed > 1 || l.slots() < slots-2 {
		t.Errorf("%d slots are trimmed, and %d of %d are left", trimmed, l.slots(), slots)
	}
}

// The floor stays where it was as the range became ripe, as it does for days with a long undo window.
//
// Spec R36.
func TestAnInterruptedTrimWaitsForNoFurtherBackup(t *testing.T) {
	l, a, b := trimWorld(t)
	l.complete(a)
	l.complete(b)
	l.Dials.DeleteBatch, l.Dials.BackupEvery = 1, 1000
	l.PutRow(keys.ChainTrim("s", 1), format.ChainTrim{Rewritten: 3, RewrittenAt: l.Now}.Encode())
	l.Now += 2 * l.Dials.ReadGrace
	covering := l.Meta.Rev()
	for _, pass := range []struct {
		what    string
		floor   int64
		failsAt uint64
		trimmed uint64
	}{
		{"before the backups", covering - 1, 9, 0},
		{"with a failure at once", covering, 0, 0},
		{"with a lower floor again", covering - 1, 9, 0},
		{"with a failure after a page", covering, 1, 1},
		{"for the rest", covering, 9, 3},
		{"for the next range", covering, 9, 3},
	} {
		due := Due{Row: l.Row(l.Keys("due/trimcheck/")[0])}
		due.Due, _ = keys.ParseDue(due.Row.Key)
		var m TrimCheck
		lateHost(l, func(t core.Turn, e *core.Env) bool { return m.Step(t, e, &due) != core.Working }, func(op *core.Op) core.Reply {
			switch op.Key {
			case core.FloorQueue:
				return core.Reply{Val: core.Floor{Rev: pass.floor}.Encode()}
			case keys.Slot("s", 1, pass.failsAt):
				return core.Reply{Outcome: core.Unknown}
			}
			return l.Land(*op)
		})
		if got := l.trim("s", 1).Trimmed; got != pass.trimmed {
			t.Fatalf("after the pass %s, %d slots are trimmed, want %d", pass.what, got, pass.trimmed)
		}
		l.Now += 2 * l.Dials.ReadGrace
	}
}
