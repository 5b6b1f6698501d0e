package duty

import (
	"slices"
	"testing"

	"nova/core"
)

// Spec R9, R10.
func TestWhatTheStoreCopiesIsReadBack(t *testing.T) {
	l := newLab(t)
	l.Dials.PartMin = 10 * recordSize
	l.mintChain("s", 1, core.Standard)
	l.create(1, 0)
	l.addBatch("s", 1, false, []append1{{1, 10}}, []append1{{1, 12}})
	l.ripe(core.Standard)
	sent := l.recordOps()
	l.settleRewrite().RunPast(core.KComplete).RunBefore(core.KTxn)
	var checked int64
	for _, op := range sent(core.KFetch, "data/") {
		checked += op.Len
	}
	uploads, copies := len(sent(core.KCreateUpload, "data/")), len(sent(core.KCopyPart, "data/"))
	if uploads != 1 || copies != 2 || checked != 22*recordSize {
		t.Errorf("before the commit: %d uploads, %d copied chunks, and %d of %d bytes read back", uploads, copies, checked, 22*recordSize)
	}
}

// Spec SR10.
func TestARewriteJudgesBeforeItDownloads(t *testing.T) {
	l := rewriteWorld(t)
	l.ripe(core.Express)
	sent := l.recordOps()
	l.settleRewrite().RunBefore(core.KStage)
	footers, streams := sent(core.KReadRange, "chain/"), sent(core.KScan, "ref/")
	readsRecords := slices.ContainsFunc(footers, func(op core.Op) bool { return op.Off == 0 })
	if len(footers) < 2 || readsRecords || len(streams) < 3 { // The first batch has two slots and three streams.
		t.Errorf("before the first download it read %v and %v", footers, streams)
	}
}
