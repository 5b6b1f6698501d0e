package duty

import (
	"slices"
	"strings"
	"testing"

	"nova/core"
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
