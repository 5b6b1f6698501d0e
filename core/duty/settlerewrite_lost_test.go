package duty

import (
	"fmt"
	"math"
	"slices"
	"strings"
	"testing"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/core/law"
)

// C25: one of twenty sources of a rewrite is truly gone. The others settle in the
// first pass; the range is reported missing, and lost once a person has accepted that.
//
// Spec C25: One of twenty sources of a rewrite is truly gone. Refs that do not name it settle within two
// passes. When a person has accepted the loss, the range is reported lost, once, loudly, and the rest
// settles.
// Spec G21.
func TestSettleRewriteOfALostSlot(t *testing.T) {
	l := newLab(t)
	l.mintChain("s", 1, core.Express)
	var slots [][]append1
	for i := range 20 {
		id := uint64(i%5 + 1)
		slots = append(slots, []append1{{id, 1}, {id + 10, 1}})
		l.create(id, 0)
		l.create(id+10, 0)
	}
	l.create(300, 0)
	slots[7] = append(slots[7], append1{300, 2}) // named by the lost slot alone
	l.addBatch("s", 1, false, slots...)
	l.loseSlot(core.Express, 7)
	l.ripe(core.Express)
	// However often every store says that the slot is absent, nothing is written off.
	began := l.Now
	for range 2 * l.Dials.ParkAfter {
		p := l.settleRewrite()
		p.RunUntilWait()
		spans := 0
		for _, k := range l.Keys("ref/") {
			if row, _ := format.DecodeRef(l.Row(k).Val); row.Kind == format.SpanRow {
				spans++
			}
		}
		if spans != 3 || p.Notes[core.NoteLost] != 0 || p.Notes[core.NoteMissing] != 1 {
			t.Errorf("%d streams are not settled, and 3 are named by the slot; %d records lost, %d slots missing", spans, p.Notes[core.NoteLost], p.Notes[core.NoteMissing])
		}
		m := l.batchMark()
		if m.Parked || m.Ready != l.Now+l.Dials.GateRetry || m.Missing != began || m.Slots[7].State != format.SlotMissing || m.Slots[6].State != format.SlotStands {
			t.Errorf("the marker: %+v", m)
		}
		l.Now = m.Ready
	}
	// A person accepts the loss, and only then the rows say so.
	l.acceptLoss(7)
	p := l.settleRewrite()
	if p.RunUntilWait(); p.Notes[core.NoteLost] != 4 || len(l.Keys("due/denorm")) != 0 {
		t.Errorf("%d records lost, markers %v", p.Notes[core.NoteLost], l.Keys("due/denorm"))
	}
	l.settleDown()
	want := map[uint64]string{3: "[lost 1-2]", 13: "[lost 1-2]", 300: "[lost 0-2]"}
	for id, text := range want {
		if got := l.readStream(id); !strings.Contains(got, text) || id == 3 && !strings.HasPrefix(got, record(3, 0)) {
			t.Errorf("stream %d reads %q", id, got)
		}
		delete(l.want, id)
	}
	l.settledCheck("end")
}

// The standing tail object is gone: it is reported, and the stream goes on in a
// new one.
func TestSettleRewriteOfALostTailObject(t *testing.T) {
	l := newLab(t)
	l.mintChain("s", 1, core.Standard)
	l.create(1, 0)
	l.addBatch("s", 1, false, []append1{{1, 3}})
	l.ripe(core.Standard)
	l.settleRewrite().RunUntilWait()
	l.settleDown() // No slot is left from which the object could be rebuilt.
	for _, o := range l.Objects("") {
		if strings.HasPrefix(o.Key, "data/") {
			l.DeleteObject(o)
		}
	}
	l.Tolerated = []string{"records [0, 3): the object does not exist"} // Its entry moves to the row's new key.
	l.addBatch("s", 1, false, []append1{{1, 2}})
	l.ripe(core.Standard)
	p := l.settleRewrite()
	p.RunUntilWait()
	if p.Notes[core.NoteMissing] != 1 || len(l.Keys("due/denorm")) != 0 {
		t.Errorf("%d objects reported missing, markers %v", p.Notes[core.NoteMissing], l.Keys("due/denorm"))
	}
	l.settleDown()
	if got := l.readStream(1); got != l.want[1][3*recordSize:] {
		t.Errorf("reads %q", got)
	}
}

// One damaged row stops its stream, not the others, and its marker is parked: the
// slots stay.
//
// Spec C6.
func TestSettleRewriteOfADamagedRow(t *testing.T) {
	l := rewriteWorld(t)
	k := l.Keys("ref/0000000000000002/")[0]
	good := l.Row(k).Val
	l.PutRow(k, "damaged")
	l.ripe(core.Express)
	for range 8 {
		l.settleRewrite().RunUntilWait()
		l.Now += 600_000
	}
	if n := len(l.Keys("park/denorm")); n != 2 {
		t.Errorf("parked %v", l.Keys("park/"))
	}
	if got := l.readStream(1); got != l.want[1] || strings.Count(got, "#") != 9 {
		t.Errorf("stream 1 reads %q", got)
	}
	for _, r := range l.Keys("ref/0000000000000001/") {
		if row, _ := format.DecodeRef(l.Row(r).Val); row.Kind != format.CatalogRow {
			t.Errorf("stream 1 is not settled")
		}
	}
	l.startProcess(startPass(keys.TrimCheck, runTrimCheck)).RunUntilWait()
	l.Now += l.Dials.ReadGrace * 2
	l.drainTrim(math.MaxInt64)
	if l.slots() != 10 {
		t.Errorf("%d of 10 slots stand", l.slots())
	}
	l.PutRow(k, good)
}

// batchMark is the only batch marker that stands.
func (l *lab) batchMark() format.BatchMarker {
	l.T.Helper()
	ks := l.Keys("due/denorm")
	if len(ks) != 1 {
		l.T.Fatalf("batch markers: %v", ks)
	}
	m, err := format.DecodeBatchMarker(l.Row(ks[0]).Val)
	if err != nil {
		l.T.Fatal(err)
	}
	return m
}

// acceptLoss is a person who accepts that a slot of the only batch is lost.
func (l *lab) acceptLoss(slot uint64) {
	l.T.Helper()
	marker := l.Row(l.Keys("due/denorm")[0])
	slots := MissingIn(marker, slot, slot+1)
	l.AcceptLoss(law.Loss{Star: "s", Epoch: 1, Slot: slot})
	op := AcceptLoss(l.Now, marker, slots)
	if r := l.Land(op); len(slots) != 1 || r.Outcome != core.OK {
		l.T.Fatalf("slots %v accepted: %s", slots, r.Outcome)
	}
}

// The slots come back: the next look settles them as if nothing had been, though a
// person had accepted the loss meanwhile. A stream that waits for a slot of the first
// batch keeps the ref that names it, and its later records are rewritten.
func TestSettleRewriteOfASlotThatComesBack(t *testing.T) {
	l := newLab(t)
	l.Dials.MemberPlan, l.Dials.MarkersPerEra = 1, 4
	l.mintChain("s", 1, core.Standard)
	for id := range uint64(4) {
		l.create(id+1, 0)
	}
	l.addBatch("s", 1, false, []append1{{1, 1}, {2, 1}}, []append1{{3, 1}})
	l.addBatch("s", 1, false, []append1{{1, 1}, {2, 1}, {3, 1}, {4, 1}})
	o := core.Obj{Store: l.Stores.ByClass[core.Standard][0], Key: keys.Slot("s", 1, 0)}
	bytes := l.Object(o)
	l.DeleteObject(o)
	l.ripe(core.Standard)
	for range 5 {
		l.settleRewrite().RunUntilWait()
		l.Now += l.Dials.GateRetry
	}
	for id, spans := range map[uint64]int{1: 1, 2: 1, 3: 0, 4: 0} {
		have := 0
		for _, k := range l.Keys(fmt.Sprintf("ref/%016x/", id)) {
			if row, _ := format.DecodeRef(l.Row(k).Val); row.Kind == format.SpanRow {
				have++
			}
		}
		if have != spans {
			t.Errorf("stream %d has %d span rows, want %d", id, have, spans)
		}
	}
	l.PutObject(o, bytes)
	l.settleDown()
	l.settledCheck("end")
}

// A ref that does not decode may name the lost slot. While it stands so, the marker stands
// too, and is parked in the end.
func TestADamagedRefKeepsALostSlotsMarker(t *testing.T) {
	l := newLab(t)
	l.mintChain("s", 1, core.Standard)
	l.create(1, 0)
	l.create(2, 0)
	l.addBatch("s", 1, false, []append1{{1, 1}}, []append1{{2, 1}})
	l.loseSlot(core.Standard, 1)
	damaged := l.Keys("ref/0000000000000002/")[0]
	good := l.Row(damaged).Val
	l.ripe(core.Standard)
	l.settleRewrite().RunUntilWait()
	l.acceptLoss(1)
	l.PutRow(damaged, "damaged")
	l.settleRewrite().RunUntilWait()
	if n := len(l.Keys("due/denorm")) + len(l.Keys("park/denorm")); n != 1 {
		t.Errorf("%d batch markers stand beside a ref that does not decode", n)
	}
	l.PutRow(damaged, good)
	l.settleDown()
	if got := l.readStream(2); !strings.Contains(got, "[lost 0-1]") {
		t.Errorf("stream 2 reads %q", got)
	}
}

// A write-off reads every ref of the cluster. The marker remembers it, also when the era's
// time ends and the marker stays.
func TestAWriteOffIsRemembered(t *testing.T) {
	l := newLab(t)
	l.Dials.MemberPlan, l.Dials.JobDeadline = 1, 0
	l.mintChain("s", 1, core.Standard)
	var first []append1
	for id := range uint64(5) {
		l.create(id+1, 0)
		first = append(first, append1{id + 1, 1})
	}
	l.addBatch("s", 1, true, first, []append1{{1, 1}})
	l.loseSlot(core.Standard, 1)
	l.Now = l.batchMark().Ready // by the linger: the streams are small, and wait for the age cap
	l.settleRewrite().RunUntilWait()
	l.acceptLoss(1)
	l.ripe(core.Standard)
	l.settleRewrite().RunUntilWait()
	if m := l.batchMark(); m.Slots[1].State != format.SlotWrittenOff || m.Ready > l.Now {
		t.Errorf("the marker says %v of the slot that was written off, and is ripe at %d, at %d", m.Slots[1].State, m.Ready, l.Now)
	}
	l.settleDown()
}

// loseSlot takes a slot of chain s/1 out of every store of a class.
func (l *lab) loseSlot(class core.Class, slot uint64) {
	for _, st := range l.Stores.ByClass[class] {
		o := core.Obj{Store: st, Key: keys.Slot("s", 1, slot)}
		l.DeleteObject(o)
	}
}

// longWriteOffWorld has an accepted loss of one record, and twenty pages of streams to read for it.
func longWriteOffWorld(t *testing.T) *lab {
	l := newLab(t)
	l.mintChain("s", 1, core.Express)
	l.create(1, 0)
	kept := []append1{{1, 1}}
	for id := uint64(finderStreams); id < 20*finderStreams; id += finderStreams {
		l.create(id, 0)
		kept = append(kept, append1{id, 1})
	}
	l.create(20*finderStreams, 0)
	l.addBatch("s", 1, false, kept, []append1{{20 * finderStreams, 1}})
	l.loseSlot(core.Express, 1)
	l.ripe(core.Express)
	l.settleRewrite().RunUntilWait()
	l.acceptLoss(1)
	return l
}

// A write-off reads every ref of the cluster, which may take longer than a lease is respected. Two
// auditors that work on one shard must not take the lease from each other for ever.
//
// Spec SR8.
func TestALongWriteOffKeepsItsLease(t *testing.T) {
	l := longWriteOffWorld(t)
	began, slow := l.Now, l.settleRewrite()
	for i := nextEffect(slow, pickFirst); i >= 0; i = nextEffect(slow, pickFirst) {
		if op := &slow.Pending[i].Op; op.Kind == core.KScan && op.Num == int32(l.Dials.Limit(finderRefs)) {
			l.Now += l.Dials.JobDeadline / 2
			other := l.settleRewrite()
			if other.RunUntilWait(); other.Notes[core.NoteEraSkipped] != 1 {
				t.Fatalf("after %d ms, another auditor has taken the lease of an era that still works", l.Now-began)
			}
		}
		slow.Answer(i)
	}
	if l.Now-began < 10*l.Dials.JobDeadline {
		t.Fatalf("the write-off took only %d ms", l.Now-began)
	}
	if left := append(l.Keys("due/denorm"), l.Keys("lease/")...); slow.Notes[core.NoteLost] != 1 || len(left) != 0 {
		t.Errorf("%d records are lost, want 1; left: %v", slow.Notes[core.NoteLost], left)
	}
}

// A lease is not renewed while streams are rewritten, and each unreadable ref costs a failed output.
func TestManyUnreadableRefsDoNotOutlastTheLease(t *testing.T) {
	const slots = 16
	l := newLab(t)
	l.Dials.SettleBatch = slots
	l.mintChain("s", 1, core.Express)
	l.create(1, 0)
	marker := l.addBatch("s", 1, false, slices.Repeat([][]append1{{{1, 1}}}, slots)...)
	whole, _ := format.DecodeRef(l.Row(keys.Ref(1, slots-1)).Val)
	var split []core.Write
	for i, span := range whole.Spans {
		part := whole
		part.First, part.End, part.Spans = span.Chunk.First, span.Chunk.End(), whole.Spans[i:i+1]
		split = append(split, core.Put(keys.Ref(1, part.First), part.Encode()))
	}
	l.Land(core.Txn(split...))
	for slot := uint64(1); slot < slots-1; slot++ {
		l.loseSlot(core.Express, slot)
	}
	l.ripe(core.Express)
	began, slow := l.Now, l.settleRewrite()
	for i := nextEffect(slow, pickFirst); i >= 0; i = nextEffect(slow, pickFirst) {
		if slow.Pending[i].Op.Key == keys.Trim(1) {
			l.Now += l.Dials.JobDeadline / 4
		}
		slow.Answer(i)
	}
	m, _ := format.DecodeBatchMarker(l.Row(marker).Val)
	if took := l.Now - began; m.Missing == 0 || took > 4*l.Dials.JobDeadline {
		t.Errorf("after %d ms, with a deadline of %d, the marker is %+v", took, l.Dials.JobDeadline, m)
	}
	l.Now += l.Dials.GateRetry
	l.settleRewrite().RunUntilWait()
	if ref, _ := format.DecodeRef(l.Row(keys.Ref(1, slots-1)).Val); ref.Kind != format.CatalogRow {
		t.Errorf("a faster era leaves the last ref as %+v", ref)
	}
}

// A renewal does not bring back a lease that is gone, and the era ends with it.
func TestALostLeaseIsNotRenewed(t *testing.T) {
	l, lease := longWriteOffWorld(t), keys.ChainLease("s", 1)
	p, lost, compares := l.settleRewrite(), false, 0
	for i := nextEffect(p, pickFirst); i >= 0; i = nextEffect(p, pickFirst) {
		switch op := &p.Pending[i].Op; {
		case !lost && op.Kind == core.KScan && strings.HasPrefix(op.Key, "ref/"):
			l.DeleteRow(lease)
			l.Now, lost = l.Now+2*l.Dials.JobDeadline, true
		case lost && op.Kind == core.KTxn && op.Txn[0].Version.Key == lease:
			compares++
		}
		p.Answer(i)
	}
	if compares != 1 || l.Row(lease).Rev != 0 || p.Notes[core.NoteLost] != 0 {
		t.Errorf("%d transactions on the lost lease, want 1; the lease is %v; %d records are written off", compares, l.Row(lease), p.Notes[core.NoteLost])
	}
}

// A restore leaves a wide gap in the stream ids.
func TestAWriteOffStridesOverUnusedIDs(t *testing.T) {
	const far = finderStreams << 10
	l := newLab(t)
	l.mintChain("s", 1, core.Standard)
	l.create(far, 0)
	l.addBatch("s", 1, false, []append1{{far, 1}})
	l.loseSlot(core.Standard, 0)
	l.ripe(core.Standard)
	l.settleRewrite().RunUntilWait()
	l.acceptLoss(0)
	p := l.settleRewrite()
	p.RunUntilWait()
	if lost := p.Notes[core.NoteLost]; lost != 1 || p.Replies > 100 {
		t.Errorf("%d records are written off by %d requests, want 1 by at most 100", lost, p.Replies)
	}
}

// The marker is armed before the checkpoint moves. If the last slot is lost in between, the chain
// is cut below the marker's end, and the checkpoint never gets there.
func TestABatchThatEndsAboveTheCutIsRewritten(t *testing.T) {
	l := newLab(t)
	l.mintChain("s", 1, core.Standard)
	l.create(1, 0)
	l.addBatch("s", 1, false, []append1{{1, 1}}, nil)
	l.loseSlot(core.Standard, 1)
	l.PutRow(keys.ChainHead("s", 1), format.ChainHead{State: format.ChainSwept, Checkpoint: 1, Cut: 1}.Encode())
	l.ripe(core.Standard)
	p := l.settleRewrite()
	p.RunUntilWait()
	if outputs, slots := p.Notes[core.NoteSettleOutput], l.batchMark().Slots; outputs != 1 || slots[1].State != format.SlotMissing {
		t.Errorf("%d outputs and the slots %+v, want one output and the last slot missing", outputs, slots)
	}
}
