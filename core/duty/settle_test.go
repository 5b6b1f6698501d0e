package duty

import (
	"fmt"
	"testing"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/internal/testkit/tier"
)

func runSettle(d *Settle, t core.Turn, e *core.Env, due *Due) core.Verdict { return d.Step(t, e, due) }

func settlePass(l *lab) *labProc { return l.startProcess(startPass(keys.Settle, runSettle)) }

// settleWorld is an express chain (two stores) of a star that is dead: one batch
// absorbed, two slots committed above it, a third in one store only; its mint row
// and its settle marker, ripe now.
func settleWorld(t *testing.T) *lab {
	l := newLab(t)
	l.mintChain("s", 1, core.Express)
	l.PutRow(keys.Mint("s", core.Express), format.EncodeNumber(1))
	l.create(1, 0)
	l.create(2, 0)
	l.addBatch("s", 1, false, []append1{{1, 2}, {2, 1}})
	l.putUnabsorbedSlot("s", 1, 1, 2, append1{1, 3}, append1{2, 1})
	l.putUnabsorbedSlot("s", 1, 2, 2, append1{2, 2})
	l.putUnabsorbedSlot("s", 1, 3, 1, append1{1, 4})
	l.markSettle(l.Now)
	return l
}

// putUnabsorbedSlot puts a slot that is not absorbed into the first n stores of its chain.
func (l *lab) putUnabsorbedSlot(star string, epoch, slot uint64, n int, ps ...append1) {
	c, _ := format.DecodeChainConst(l.Row(keys.ChainConst(star, epoch)).Val)
	body := ""
	var chunks []format.Chunk
	for _, p := range ps {
		at := uint64(len(l.want[p.stream]) / recordSize)
		data := ""
		for k := range uint64(p.count) {
			data += record(p.stream, at+k)
		}
		l.want[p.stream] += data
		chunks = append(chunks, format.Chunk{Stream: p.stream, First: at, Count: uint32(p.count), CRC: format.CRC([]byte(data)),
			Off: int64(len(body)), Len: int64(len(data)), Oldest: l.Now, Newest: l.Now})
		body += data
	}
	tail, _ := format.EncodeTail(format.SlotObject, int64(len(body)), chunks)
	for i, st := range c.Stores {
		o := core.Obj{Store: st, Key: keys.Slot(star, epoch, slot)}
		if i < n {
			l.PutObject(o, body+tail)
		}
	}
}

func (l *lab) markSettle(at core.Ms) string {
	k := keys.DueSettle(keys.ShardOfChain("s", 1, l.Dials.Shards), at, "s", 1)
	l.PutRow(k, format.SettleMarker{}.Encode())
	return k
}

func (l *lab) head() format.ChainHead {
	h, _ := format.DecodeChainHead(l.Row(keys.ChainHead("s", 1)).Val)
	return h
}

// settledWell holds a world to what settling it must leave. Slot 3 was not
// acknowledged, since one store has it not: it is adopted, or cut off where the
// other store did not answer.
func settledWell(l *lab, at string) {
	l.T.Helper()
	h := l.head()
	if h.State != format.ChainSettled || h.Cut < 3 || h.Cut > 4 || h.Checkpoint != h.Cut {
		l.T.Errorf("%s: the head is %+v", at, h)
	}
	for id := range uint64(3) {
		want := l.want[id]
		if id == 1 && h.Cut == 3 {
			want = want[:len(want)-4*recordSize]
		}
		if got := l.readStream(id); got != want {
			l.T.Errorf("%s: stream %d reads %q, not %q", at, id, got, want)
		}
	}
	for _, o := range l.Objects("") {
		if _, _, slot, err := keys.ParseSlot(o.Key); err == nil && slot >= h.Cut {
			l.T.Errorf("%s: %v stands above the cut", at, o)
		}
	}
	if ks := append(l.Keys("due/settle/"), l.Keys("lease/")...); len(ks) > 0 {
		l.T.Errorf("%s: left %v", at, ks)
	}
}

func (l *lab) drainSettle() {
	l.T.Helper()
	l.drainAll(keys.Settle, 1<<60, func() *labProc { return settlePass(l) })
}

// A dead star's class head is settled: absorbed at once, its garbage gone twice,
// one request lifetime apart.
//
// Spec ST9: The newest chain of a dead star is settled
// Spec ST12: The slots between checkpoint and cut get their refs in bounded batches, and each batch
// moves the checkpoint
// Spec ST13: The garbage above the cut is deleted a request lifetime later, or after a day if it has a
// slot
// Spec ST14: Marks the chain settled
// Spec ST15: Resolves the marker
// Spec G17, ST5, R34, SR3.
func TestSettleDeadStar(t *testing.T) {
	l := settleWorld(t)
	l.Dials.SettleBatch, l.Dials.BacklogSlots = 2, 2
	settlePass(l).RunUntilWait()
	if ks := l.Keys("due/denorm/"); len(ks) != 3 {
		t.Errorf("three slots did not make two more batches: %v", ks)
	}
	h := l.head()
	if h.State != format.ChainSwept || h.Checkpoint != 4 {
		t.Fatalf("after one pass: %+v", h)
	}
	again := keys.DueSettle(keys.ShardOfChain("s", 1, l.Dials.Shards), h.SweptAt+l.Dials.RequestLife, "s", 1)
	if ks := l.Keys("due/settle/"); len(ks) != 1 || ks[0] != again {
		t.Fatalf("re-armed as %v, not %s", ks, again)
	}
	l.Now = h.SweptAt + l.Dials.RequestLife - 1
	settlePass(l).RunUntilWait()
	if h := l.head(); h.State != format.ChainSwept {
		t.Fatalf("one tick too early: %+v", h)
	}
	l.drainSettle()
	settledWell(l, "in the end")
}

// A live star's class head is deferred; once a newer epoch is minted it is
// superseded, and settles whatever the star does.
//
// Spec ST4: It is armed by the duty itself when it defers
// Spec ST7: A chain is settled without delay if its star, alive or not, has begun a newer one of
// that class
// Spec ST8: The newest chain of a live star is left alone, and its marker is put off by 5 minutes
// Spec ST19.
func TestSettleDefersTheLiveHead(t *testing.T) {
	l := settleWorld(t)
	l.PutRow(keys.Star("s"), format.Star{Process: "p"}.Encode())
	for range 3 {
		wrote, was := l.Writes, l.Now
		p := settlePass(l)
		p.RunUntilWait()
		if l.Writes != wrote+1 || p.Notes[core.NoteSettleDeferred] != 1 {
			t.Fatalf("%d writes, deferred %d times", l.Writes-wrote, p.Notes[core.NoteSettleDeferred])
		}
		ks := l.Keys("due/settle/")
		if want := keys.DueSettle(keys.ShardOfChain("s", 1, l.Dials.Shards), was+l.Dials.LiveHeadProbe, "s", 1); len(ks) != 1 || ks[0] != want {
			t.Fatalf("deferred to %v", ks)
		}
		l.Now += l.Dials.LiveHeadProbe
	}
	l.PutRow(keys.Mint("s", core.Express), format.EncodeNumber(2))
	l.drainSettle()
	settledWell(l, "superseded")
}

// A chain whose record is gone, or that is settled, has its marker resolved.
//
// Spec ST6: A missing chain record resolves the marker
func TestSettleResolves(t *testing.T) {
	l := settleWorld(t)
	l.drainSettle()
	l.markSettle(l.Now)
	wrote := l.Writes
	settlePass(l).RunUntilWait()
	if len(l.Keys("due/settle/")) != 0 || l.Writes != wrote+1 {
		t.Errorf("a settled chain: %v, %d writes", l.Keys("due/settle/"), l.Writes-wrote)
	}
	for _, part := range []string{keys.ChainConst("s", 1), keys.ChainHead("s", 1), keys.ChainTrim("s", 1)} {
		l.DeleteRow(part)
	}
	l.markSettle(l.Now)
	settlePass(l).RunUntilWait()
	if len(l.Keys("due/settle/")) != 0 {
		t.Errorf("a reaped chain: %v", l.Keys("due/settle/"))
	}
}

// The duty is cut at every effect, in every way; the next run converges on the
// same cut, and no second clock is left.
//
// Spec ST11: A chain gets one cut: a settler that finds none fences the chain and proposes one, and
// all use the first that is stored
// Spec ST18: Any process can finish a crashed settlement, and keeps the cut if one is stored
// Spec G22: A deferred settlement, a retention pass that expires records, a gated teardown and a
// trim-check that advances each arm their next marker and resolve their own in one transaction, so
// markers do not multiply
func TestSettleConvergesAfterEveryCut(t *testing.T) {
	tier.Long(t)
	l := settleWorld(t)
	n := sweepCuts(l, settlePass, func(l *lab) { l.drainSettle() }, settledWell)
	swept := settleWorld(t)
	settlePass(swept).RunUntilWait()
	swept.Now = swept.head().SweptAt + swept.Dials.RequestLife
	n += sweepCuts(swept, settlePass, func(l *lab) { l.drainSettle() }, settledWell)
	live := settleWorld(t)
	live.PutRow(keys.Star("s"), format.Star{Process: "p"}.Encode())
	n += sweepCuts(live, settlePass, func(l *lab) {
		if ks := l.Keys("due/settle/"); len(ks) != 1 {
			l.T.Errorf("%d clocks: %v", len(ks), ks)
		}
		l.DeleteRow(keys.Star("s"))
		l.drainSettle()
	}, settledWell)
	if n < 250 {
		t.Errorf("only %d cuts", n)
	}
	t.Logf("%d cuts", n)
}

// C5: every kind of answer to any one read or write of a pass. None of them may
// settle what is not settled, or lose what was committed.
//
// Spec C5, G10.
func TestSettleUnderEveryAnswer(t *testing.T) {
	tier.Long(t)
	for _, o := range []core.Outcome{core.Unknown, core.Refused, core.NoSpace, core.Damaged, core.OutOfRange} {
		for k := 0; ; k++ {
			l := settleWorld(t)
			n := 0
			l.deny = func(op *core.Op) (core.Outcome, bool) {
				meta := o == core.NoSpace || o == core.Unknown || o == core.Refused
				if op.Kind == core.KWait || op.IsMeta() && !meta || op.IsStore() && o == core.NoSpace {
					return 0, false
				}
				n++
				return o, n == k+1
			}
			settlePass(l).RunUntilWait()
			l.deny = nil
			if n <= k {
				break
			}
			l.drainSettle()
			h := l.head()
			if h.State != format.ChainSettled || h.Checkpoint != h.Cut || h.Cut > 4 {
				t.Fatalf("%s at %d: the head is %+v", o, k, h)
			}
			if o != core.Damaged && o != core.OutOfRange { // those say that a replica is torn: read-any has the other
				settledWell(l, fmt.Sprintf("%s at %d", o, k))
			}
			if t.Failed() {
				t.FailNow()
			}
		}
	}
}

// Every store of the set is away: the epoch waits, and nothing is decided.
func TestSettleWaitsForAStore(t *testing.T) {
	l := settleWorld(t)
	l.deny = func(op *core.Op) (core.Outcome, bool) { return core.Unknown, op.IsStore() }
	settlePass(l).RunUntilWait()
	if h := l.head(); h.State != format.ChainOpen || h.Checkpoint != 1 || len(l.Keys("due/settle/")) != 1 || len(l.Keys("lease/")) != 0 {
		t.Fatalf("with no store: %+v, %v, %v", h, l.Keys("due/settle/"), l.Keys("lease/"))
	}
	l.deny = nil
	l.drainSettle()
	settledWell(l, "once they are back")
}

// The stores lose the third-last slot of a dead star. Nothing proves that it was committed, so the
// chain is cut there.
//
// Spec ST13.
func TestDroppedSlotsStayForADay(t *testing.T) {
	l := settleWorld(t)
	l.Dials.KeepDropped = l.Dials.InProduction().KeepDropped
	l.putUnabsorbedSlot("s", 1, 4, 0, append1{1, 1})
	l.putUnabsorbedSlot("s", 1, 5, 2, append1{1, 1})
	l.putUnabsorbedSlot("s", 1, 6, 2, append1{2, 1})
	behind := func() int { return len(l.Objects(keys.Slot("s", 1, 5))) + len(l.Objects(keys.Slot("s", 1, 6))) }
	settlePass(l).RunUntilWait()
	swept := l.head()
	if swept.State != format.ChainSwept || swept.Cut != 4 {
		t.Fatalf("after one pass: %+v", swept)
	}
	const day = 24 * 3_600_000
	for _, age := range []core.Ms{l.Dials.RequestLife, day / 2, day - 1} {
		l.Now = swept.SweptAt + age
		settlePass(l).RunUntilWait()
		if markers := l.Keys("due/settle/"); behind() != 4 || len(markers) != 1 {
			t.Fatalf("after %d ms, %d of 4 replicas stand, watched by %v", age, behind(), markers)
		}
	}
	l.Now++
	settlePass(l).RunUntilWait()
	if h := l.head(); behind() != 0 || h.State != format.ChainSettled || len(l.Keys("due/settle/")) != 0 {
		t.Errorf("after a day, %d replicas stand, and the head is %+v", behind(), h)
	}
}

// Spec ST17.
func TestASettlementNotesACrossing(t *testing.T) {
	l := settleWorld(t)
	l.Dials.SizeTrigger = 1
	settlePass(l).RunUntilWait()
	m, err := format.DecodeBatchMarker(l.Row(l.Keys("due/denorm/")[1]).Val)
	if err != nil || !m.Crossing || m.Class != core.Express || m.Ready != m.Birth+l.Dials.Linger[core.Express] {
		t.Errorf("%+v, %v; want an express batch with a crossing, due after the linger", m, err)
	}
}
