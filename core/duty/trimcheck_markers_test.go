package duty

import (
	"slices"
	"testing"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
)

// Spec TC3: The batches of a chain that are finished in the same 30-second period share a trim-check
// marker
func TestBatchesShareATrimCheckForThirtySeconds(t *testing.T) {
	for apart, want := range map[core.Ms]int{14_999: 1, 15_000: 2, 30_000: 3} {
		l := rewriteWorld(t) // It has three batches.
		l.ripe(core.Express)
		l.Now = l.Dials.GraceEnd(l.Now) + 1
		began := l.Now
		l.AfterWrite = func(*core.Op) { l.Now = began + apart*core.Ms(3-len(l.Keys("due/denorm/"))) }
		l.settleRewrite().RunUntilWait()
		if got := l.Keys("due/trimcheck/"); len(got) != want || len(l.Keys("due/denorm/")) != 0 {
			t.Errorf("batches that end %d ms apart leave %v, want %d trim-checks", apart, l.Keys("due/"), want)
		}
	}
}

// Spec TC7: If another job has moved the cursor meanwhile, the trim-check leaves it, and its retry reads it again
// Spec R57, R76.
func TestATrimCheckThatLosesTheCursorStartsOver(t *testing.T) {
	l, a, b := trimWorld(t)
	l.complete(a)
	l.Now = l.Dials.GraceEnd(l.Now)
	loser := l.startProcess(startPass(keys.TrimCheck, runTrimCheck)).RunBefore(core.KTxn)
	own := l.Keys("due/trimcheck/")[0]
	l.complete(b)
	for _, key := range l.Keys("due/trimcheck/") {
		if key != own { // Only the loser's retry can delete the slots.
			l.DeleteRow(key)
		}
	}
	moved := l.PutRow(keys.ChainTrim("s", 1), format.ChainTrim{Rewritten: 4, RewrittenAt: l.Now}.Encode())
	loser.RunUntilWait()
	if l.Row(moved.Key).Version != moved {
		t.Fatalf("the loser has written the cursors: %+v", l.trim("s", 1))
	}
	l.drainTrim(1 << 60)
	if l.trim("s", 1).Trimmed != 4 || l.slots() != 0 {
		t.Errorf("the retry leaves %+v and %d slots", l.trim("s", 1), l.slots())
	}
}

// Spec R57, TC7, TC11.
func TestSlotsBeyondAMissingOneAreDeleted(t *testing.T) {
	l := newLab(t)
	l.mintChain("s", 1, core.Standard)
	l.create(1, 0)
	l.create(2, 0)
	l.addBatch("s", 1, false, []append1{{1, 1}}, []append1{{1, 1}})
	l.addBatch("s", 1, false, []append1{{2, 1}})
	l.loseSlot(core.Standard, 0)
	l.ripe(core.Standard)
	l.AfterWrite = func(op *core.Op) {
		puts := func(w core.Write) bool { return w.Verb == core.VPut && w.Version.Key == keys.ChainTrim("s", 1) }
		compares := func(w core.Write) bool { return w.Verb == core.VIf && w.Version.Key == keys.ChainTrim("s", 1) }
		if slices.ContainsFunc(op.Txn, puts) && !slices.ContainsFunc(op.Txn, compares) {
			t.Errorf("the cursors move without a compare: %s", op)
		}
	}
	l.settleRewrite().RunUntilWait()
	l.deny = func(op *core.Op) (core.Outcome, bool) { return core.Unknown, op.Kind == core.KDelete }
	for range 3 {
		l.Now = l.Dials.GraceEnd(l.Now)
		l.startProcess(startPass(keys.TrimCheck, runTrimCheck)).RunUntilWait()
	}
	if ahead := l.trim("s", 1).Ahead; ahead.Trimmed != 2 || ahead.Rewritten != 3 {
		t.Errorf("while deletes fail, the cursors ahead are %+v", ahead)
	}
	l.deny = nil
	pass := func(l *lab) *labProc {
		l.Now = l.Dials.GraceEnd(l.Now)
		return l.startProcess(startPass(keys.TrimCheck, runTrimCheck))
	}
	sweepCuts(l, pass, func(l *lab) { pass(l).RunUntilWait() }, func(l *lab, at string) {
		if left := l.Objects("chain/"); len(left) != 1 {
			t.Errorf("%s: the slots are %v", at, left)
		}
	})
	for range 3 {
		l.Now = l.Dials.GraceEnd(l.Now)
		l.startProcess(startPass(keys.TrimCheck, runTrimCheck)).RunUntilWait()
	}
	if left := l.Objects("chain/"); len(left) != 1 || left[0].Key != keys.Slot("s", 1, 1) || l.trim("s", 1).Rewritten != 0 {
		t.Errorf("the slots are %v with %+v, want only slot 1, of the batch that waits", left, l.trim("s", 1))
	}
}
