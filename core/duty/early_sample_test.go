package duty

import (
	"slices"
	"strings"
	"testing"

	"nova/core"
	"nova/core/keys"
)

// Each slot has 16 KiB of records, and its marker is the same whether they are one large chunk among small
// ones, or all small.
func TestOnlySmallChunksFillTheCache(t *testing.T) {
	const slots, streams = 40, 16
	bulk, medium := slices.Repeat([]int{1}, streams+1), slices.Repeat([]int{60}, streams+1)
	bulk[0], medium[0] = 1024-streams, 1024-60*streams
	for name, c := range map[string]struct {
		records    []int // of each stream in a slot
		cache      int64
		unreadable bool
		round      bool
	}{
		"small chunks":                         {medium, 512 << 10, false, true},
		"a large chunk beside small ones":      {bulk, 512 << 10, false, false},
		"the small ones alone fill it":         {bulk, 64 << 10, false, true},
		"without footers, the markers decide":  {bulk, 512 << 10, true, true},
		"too few slots for a footer to matter": {bulk, 1 << 20, false, false},
	} {
		l := newLab(t)
		l.Unchecked, l.Dials.SizeTrigger, l.Dials.StagedBytes = true, 32<<10, c.cache
		l.mintChain("s", 1, core.Standard)
		var slot []append1
		for i, n := range c.records {
			slot = append(slot, append1{uint64(i + 1), n})
		}
		marker := l.addBatch("s", 1, false, slices.Repeat([][]append1{slot}, slots)...)
		reads := 0
		l.deny = func(op *core.Op) (core.Outcome, bool) {
			if !strings.HasPrefix(op.Key, keys.SlotsPrefix) || !op.IsStore() {
				return core.OK, false
			}
			reads++
			return core.Unknown, c.unreadable
		}
		l.Now += l.Dials.Linger[core.Standard]
		var survey earlyRewrite
		p := l.startProcess(func(t core.Turn, e *core.Env) bool { survey.Step(t, e); return false })
		poll := func() {
			p.Queue = []string{core.Space{Quota: 1 << 40}.Encode()}
			l.endFirstWait(p)
			for p.Pending[0].Op.Kind != core.KWait {
				p.Answer(0)
			}
		}
		poll()
		if round := !Unripe(l.Now, l.Row(marker)); round != c.round {
			t.Errorf("%s: a round begins: %v", name, round)
		}
		first := reads
		if wanted := c.cache < 1<<20; first > 16 || (first > 0) != wanted {
			t.Errorf("%s: the survey reads %d footers", name, first)
		}
		for range first {
			poll()
		}
		if reads > first {
			t.Errorf("%s: %d footers are read in %d polls", name, reads, 1+first)
		}
	}
}
