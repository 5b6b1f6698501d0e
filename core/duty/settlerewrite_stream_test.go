package duty

import (
	"slices"
	"testing"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
)

// What an era stages: each slot that is read, once.
//
// Spec SR15: The small chunks that the streams need from the warm set are prefetched while the copying
// runs, unless they adjoin a large one, or an output has only small chunks, of 32 sources or more
// Spec SR28.
func TestSettleRewriteWarms(t *testing.T) {
	l := rewriteWorld(t)
	l.ripe(core.Express)
	staged := map[string]int{}
	var total int64
	l.deny = func(op *core.Op) (core.Outcome, bool) {
		if op.Kind == core.KStage {
			staged[op.Key]++
			total += op.Len
		}
		return 0, false
	}
	p := l.settleRewrite().RunBefore(core.KStage)
	if p.Notes[core.NoteCommit] != 0 || !slices.ContainsFunc(p.Pending, func(e core.Effect) bool { return e.Op.Kind != core.KStage }) {
		t.Error("the slots are not staged while the streams are copied")
	}
	p.RunUntilWait()
	if len(staged) != 5 {
		t.Errorf("staged %v", staged)
	}
	for k, n := range staged {
		if n != 1 {
			t.Errorf("%s was staged %d times", k, n)
		}
	}
	l = rewriteWorld(t)
	l.ripe(core.Express)
	l.Dials.WarmSet = total - 1
	sent := l.recordOps()
	l.settleRewrite().RunUntilWait()
	if ops := sent(core.KStage, ""); len(ops) != 4 {
		t.Errorf("with room for four of five slots it staged %v", ops)
	}

	l = rewriteWorld(t)
	l.ripe(core.Express)
	l.Dials.ManySlots, l.Dials.SizeTrigger = 2, 8<<20 // Each stream has small chunks in two slots or more.
	sent = l.recordOps()
	l.settleRewrite().RunUntilWait()
	if ops := sent(core.KStage, ""); len(ops) != 0 {
		t.Errorf("outputs of many slots staged %v", ops)
	}
}

// All streams are copied whole for the first batch, so the other two have empty plans.
//
// Spec SR10: The duty reads the slots' footers, and judges their streams, before it asks for any
// records
// Spec SR12: An era does not look up a stream again for batches that it has already copied, unless a
// missing slot made it leave refs behind
// Spec SR14: If no stream needs copying, the marker is resolved, and the duty has asked only for
// footers
func TestSettleRewriteReadsOnlyWhatItNeeds(t *testing.T) {
	l := rewriteWorld(t)
	l.Now += l.Dials.AgeCap[core.Express] - 2000 // Only the first batch is due.
	p := l.settleRewrite().RunBefore(core.KCreate)
	l.Now += 2000 // The others become due, and so join the era.
	for len(l.Keys("due/denorm")) == 3 {
		p.Answer(0)
	}
	sent := l.recordOps()
	p.RunUntilWait()
	footers := sent(core.KReadRange, "chain/")
	if len(footers) != 3 || slices.ContainsFunc(footers, func(op core.Op) bool { return op.Off == 0 }) || len(l.Keys("due/denorm")) != 0 {
		t.Errorf("three slots were read by %v, and %v are left", footers, l.Keys("due/denorm"))
	}
	if more := slices.Concat(sent(core.KStage, ""), sent(core.KGet, "stream/"), sent(core.KScan, "ref/")); len(more) != 0 {
		t.Errorf("beside the footers: %v", more)
	}
}

// What the store itself copies is not staged: chunks, or runs of them, as long as a
// part. Of a slot that also holds a short one that is read, all is.
func TestSettleRewriteWarmsNotWhatIsCopied(t *testing.T) {
	for _, c := range []struct {
		slots [][]append1
		want  int
	}{
		{[][]append1{{{1, 8}}, {{1, 4}, {1, 4}}}, 0},
		{[][]append1{{{1, 8}}, {{1, 7}}}, 1},
		{[][]append1{{{1, 8}, {2, 1}}, {{1, 9}}}, 1},
		{[][]append1{{{1, 4}, {2, 8}, {1, 4}}}, 1},
	} {
		l := newLab(t)
		l.Dials.PartMin = 8 * recordSize
		l.mintChain("s", 1, core.Standard)
		l.create(1, 0)
		l.create(2, 0)
		l.addBatch("s", 1, true, c.slots...)
		l.ripe(core.Standard)
		staged := 0
		l.deny = func(op *core.Op) (core.Outcome, bool) {
			if op.Kind == core.KStage {
				staged++
			}
			return 0, false
		}
		l.settleRewrite().RunUntilWait()
		if staged != c.want {
			t.Errorf("%v: %d staged, not %d", c.slots, staged, c.want)
		}
	}
}

// The tail-fill folds a later window into the standing tail object, and what it
// supersedes is watched until it is gone.
//
// Spec ND4: Merging small objects is no duty of its own: the settle rewrite grows a stream's last one,
// if sizes and ages allow (SR19)
// Spec R24, R29, R30, RC2, SR19.
func TestSettleRewriteTailFill(t *testing.T) {
	l := newLab(t)
	l.mintChain("s", 1, core.Standard)
	l.create(1, 0)
	for range 4 {
		l.addBatch("s", 1, false, []append1{{1, 3}})
		l.ripe(core.Standard)
		l.settleRewrite().RunUntilWait()
	}
	rows := l.Keys("ref/")
	if len(rows) != 1 {
		t.Fatalf("rows: %v", rows)
	}
	row, _ := format.DecodeRef(l.Row(rows[0]).Val)
	if len(row.Entries) != 1 || row.Entries[0].Revision != 3 || row.Entries[0].Count != 12 {
		t.Errorf("entries: %+v", row.Entries)
	}
	l.settleDown()
	l.settledCheck("end")
}

// Outputs are split at rows by the cap, and settled one by one.
//
// Spec SR20: The other records go into new objects, each with at most `--denorm-output-cap-mib` of
// them or with one larger ref: no ref is split. An object also ends at 16,384 chunks
func TestSettleRewriteSplitsByTheCap(t *testing.T) {
	l := newLab(t)
	l.Dials.OutputCap = 6 * recordSize
	l.mintChain("s", 1, core.Standard)
	l.create(1, 0)
	for range 7 {
		l.addBatch("s", 1, false, []append1{{1, 2}})
	}
	l.ripe(core.Standard)
	p := l.settleRewrite()
	p.RunUntilWait()
	if p.Notes[core.NoteSettleOutput] != 3 {
		t.Errorf("%d outputs", p.Notes[core.NoteSettleOutput])
	}
	l.settleDown()
	l.settledCheck("end")
}

// Spec C32.
func TestSettleRewriteOfSmallStreamsTakesOnePutEach(t *testing.T) {
	l := rewriteWorld(t)
	l.ripe(core.Express)
	writes := map[core.Kind]int{}
	l.deny = func(op *core.Op) (core.Outcome, bool) {
		if op.IsStore() && op.Mutates() {
			writes[op.Kind]++
		}
		return core.OK, false
	}
	l.settleRewrite().RunUntilWait()
	if len(writes) != 1 || writes[core.KCreate] != 3 {
		t.Errorf("three streams take these writes: %v", writes)
	}
}

// Multipart: parts abreast, and no upload left behind.
//
// Spec R9, R12.
func TestSettleRewriteMultipart(t *testing.T) {
	l := rewriteWorld(t)
	l.Dials.PartMin, l.Dials.PartMax = 3*recordSize, 5*recordSize
	l.ripe(core.Express)
	p := l.settleRewrite()
	p.RunUntilWait()
	if p.Notes[core.NotePublishMultipart] == 0 {
		t.Errorf("no multipart")
	}
	l.settleDown()
	l.settledCheck("end")
}

// C18: a stream is deleted between the plan and the commit.
//
// Spec SR11: A deleted stream is skipped
// Spec C18: A stream is deleted between the plan and the commit of a settle rewrite that includes
// it. The other members settle; its part is not resurrected.
func TestSettleRewriteOfAStreamThatIsDeletedMeanwhile(t *testing.T) {
	for k := 0; ; k++ {
		l := rewriteWorld(t)
		l.ripe(core.Express)
		p := l.settleRewrite()
		n := 0
		for ; !p.Done; n++ {
			if n == k {
				l.remove(1)
			}
			p.Answer(nextEffect(p, pickFirst))
		}
		if n <= k {
			break
		}
		l.settleDown()
		l.settledCheck("deleted")
		if left := l.rowsOfStream(1); len(left) != 0 {
			t.Fatalf("deleted before effect %d: left %v", k, left)
		}
	}
}

// Trimmed streams: what lies below the watermark is not copied, and a window
// wholly below it is retired.
//
// Spec R8.
func TestSettleRewriteBelowTheWatermark(t *testing.T) {
	l := rewriteWorld(t)
	l.PutRow(keys.Trim(1), format.EncodeNumber(4)) // inside the second batch's row
	l.PutRow(keys.Trim(2), format.EncodeNumber(3)) // everything
	l.ripe(core.Express)
	p := l.settleRewrite()
	p.RunUntilWait()
	if p.Notes[core.NoteMemberTrimmed] == 0 {
		t.Errorf("nothing was retired")
	}
	if n := p.Notes[core.NoteSettleBytes]; n != 8*recordSize { // Stream 1 from the chunk of record 4 on, and stream 3.
		t.Errorf("%d bytes were copied", n)
	}
	l.settleDown()
	l.settledCheck("end")
}

// SR16: members settle MemberWidth abreast, and no more.
//
// Spec SR16: A chain's streams are rewritten 8 at a time (`--auditor-member-parallel`), and quiet ones
// 64 at a time
func TestSettleRewriteSettlesMembersAbreast(t *testing.T) {
	const width, large = 2, 1 << 10 / recordSize
	for name, c := range map[string]struct {
		staged                      int64
		records, slots, later, want int // The chain has so many later slots.
	}{
		"without a cache": {0, 1, 1, 0, width},
		"quiet streams":   {1 << 20, large - 1, 1, 0, 8 * width},
		"large chunks":    {1 << 20, large, 1, 0, width},
		"many chunks":     {1 << 20, 1, 32, 0, width},
		"a long chain":    {1 << 30, 1, 1, 2046, 8 * width},
		"a longer chain":  {1 << 30, 1, 1, 2047, width},
	} {
		t.Run(name, func(t *testing.T) {
			l := newLab(t)
			l.Dials.MemberWidth, l.Dials.StagedBytes, l.Dials.SizeTrigger = width, c.staged, 32<<10
			l.mintChain("s", 1, core.Express)
			var all []append1
			for id := range uint64(18) {
				l.create(id+1, 0)
				all = append(all, append1{id + 1, c.records})
			}
			all[0].count = large // It does not narrow the others.
			l.addBatch("s", 1, false, slices.Repeat([][]append1{all}, c.slots)...)
			head := format.ChainHead{State: format.ChainOpen, Checkpoint: uint64(c.slots + c.later)}
			l.PutRow(keys.ChainHead("s", 1), head.Encode())
			wantMembersAtOnce(t, l, c.want)
		})
	}
}

func wantMembersAtOnce(t *testing.T, l *lab, want int) {
	l.ripe(core.Express)
	most, p := 0, l.settleRewrite()
	for !p.Done {
		creates, other := 0, -1
		for i := range p.Pending {
			if p.Pending[i].Op.Kind == core.KCreate {
				creates++
			} else {
				other = i
			}
		}
		most = max(most, creates)
		if other < 0 { // every member that runs is at its publish
			other = 0
		}
		p.Answer(other)
	}
	if most != want {
		t.Errorf("%d members abreast, want %d", most, want)
	}
	l.settleDown()
	l.settledCheck("end")
}

// R5: one ranged read fetches the footer of a source, however many of its chunks
// move: once when the batch is judged, and once for each output.
//
// Spec R5.
func TestSettleRewriteReadsEachFooterOnce(t *testing.T) {
	l := newLab(t)
	l.mintChain("s", 1, core.Express)
	l.create(1, 0)
	l.create(2, 0)
	l.addBatch("s", 1, false, []append1{{1, 2}, {1, 1}, {1, 3}, {2, 1}}, []append1{{1, 1}})
	l.ripe(core.Express)
	reads := map[string]int{}
	l.deny = func(op *core.Op) (core.Outcome, bool) {
		if op.Kind == core.KReadTail || op.Kind == core.KReadRange {
			reads[op.Key]++
		}
		return core.OK, false
	}
	l.settleRewrite().RunUntilWait()
	// The first slot is a source of two outputs, the second of one.
	if a, b := reads[keys.Slot("s", 1, 0)], reads[keys.Slot("s", 1, 1)]; a != 3 || b != 2 {
		t.Errorf("the slots' footers were read %d and %d times: %v", a, b, reads)
	}
	l.deny = nil
	l.settleDown()
	l.settledCheck("end")
}

// Spec SR25.
func TestTrimmedBytesAreNotCounted(t *testing.T) {
	l := rewriteWorld(t)
	l.PutRow(keys.Trim(1), format.EncodeNumber(2)) // The first chunk of a ref of two.
	l.ripe(core.Express)
	p := l.settleRewrite()
	p.RunUntilWait()
	if bytes, spans := p.Notes[core.NoteSettleBytes], p.Notes[core.NoteSettleSpans]; bytes != 12*recordSize || spans != 9 {
		t.Errorf("counted %d bytes and %d spans", bytes, spans)
	}
}

// Each stream would otherwise read, and check, the entries of all others.
func TestTheFooterOfACrowdedSlotIsReadOnce(t *testing.T) {
	const streams = 32
	l := newLab(t)
	l.Dials.ManySlots, l.Dials.SizeTrigger = 32, 8<<20
	l.mintChain("s", 1, core.Express)
	var slot []append1
	for id := range uint64(streams) {
		l.create(id+1, 0)
		slot = append(slot, append1{id + 1, 1})
	}
	l.addBatch("s", 1, false, slot)
	l.ripe(core.Express)
	sent := l.recordOps()
	l.settleRewrite().RunUntilWait()
	if reads, outputs := len(sent(core.KReadRange, "chain/")), len(sent(core.KCreate, "data/")); reads != 1 || outputs != streams {
		t.Errorf("%d outputs have read the footer %d times", outputs, reads)
	}
}
