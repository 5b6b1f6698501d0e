package duty

import (
	"slices"
	"strings"
	"testing"

	"nova/core"
	"nova/core/format"
	"nova/core/plan"
)

// The first batch has one large slot, and the next ones a small slot each. The last is absorbed only after the era has begun.
func TestSettleRewriteReachesAsFarAsTheSlotsFit(t *testing.T) {
	const burst, waiting, late = 20, 20, 4 // chunks of each of two streams
	for name, c := range map[string]struct{ staged, outputs int64 }{
		"all fit":  {30_000, 2},
		"some fit": {10_000, 4},
	} {
		t.Run(name, func(t *testing.T) {
			l := newLab(t)
			l.Dials.StagedBytes, l.Dials.SizeTrigger, l.Dials.MarkersPerEra = c.staged, 32<<10, 1
			l.mintChain("s", 1, core.Express)
			l.create(1, 0)
			l.create(2, 0)
			both := []append1{{1, 1}, {2, 1}}
			l.addBatch("s", 1, false, slices.Repeat(both, burst))
			for range waiting {
				l.addBatch("s", 1, false, both)
			}
			l.ripe(core.Express)
			p, added := l.settleRewrite(), false
			for !p.Done {
				if !added && strings.HasPrefix(p.Pending[0].Op.Key, "ref/") {
					l.addBatch("s", 1, false, slices.Repeat([][]append1{both}, late)...)
					added = true
				}
				p.Answer(0)
			}
			chunks, outputs := p.Notes[core.NoteSettleBytes]/(2*recordSize), p.Notes[core.NoteSettleOutput]
			if chunks != burst+waiting+late || outputs != c.outputs {
				t.Errorf("%d chunks of each stream are rewritten into %d outputs, want all into %d", chunks, outputs, c.outputs)
			}
		})
	}
}

// The slots after the first batch also have a bulk stream's chunk, which does not pass through the fetch cache.
func TestLargeChunksDoNotSplitARound(t *testing.T) {
	const burst, waiting, bulkRecords = 20, 20, 1500 / recordSize
	l := newLab(t)
	l.Dials.StagedBytes, l.Dials.SizeTrigger, l.Dials.MarkersPerEra = 30_000, 32<<10, 1
	l.mintChain("s", 1, core.Express)
	for id := range uint64(3) {
		l.create(id+1, 0)
	}
	l.addBatch("s", 1, false, slices.Repeat([]append1{{1, 1}, {2, 1}}, burst))
	for range waiting {
		key := l.addBatch("s", 1, false, []append1{{3, bulkRecords}, {1, 1}, {2, 1}})
		marker, err := format.DecodeBatchMarker(l.Row(key).Val)
		if err != nil {
			t.Fatal(err)
		}
		marker.Load = format.BatchLoad{Rows: 3, Staged: 2*recordSize + marker.Slots[0].Footer.Len + plan.StagedOverhead}
		l.PutRow(key, marker.Encode())
	}
	l.ripe(core.Express)
	p := l.settleRewrite()
	for !p.Done {
		p.Answer(0)
	}
	if outputs := p.Notes[core.NoteSettleOutput]; outputs != 3 {
		t.Errorf("three streams are rewritten into %d outputs", outputs)
	}
}
