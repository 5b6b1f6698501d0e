package duty

import (
	"slices"
	"strings"
	"testing"

	"nova/core"
	"nova/core/keys"
	"nova/core/plan"
)

// Each of these slots has 16 KiB of records. Their markers are the same, although the first has one large chunk
// among small ones, and the second only small ones.
func bulkSlot() []append1   { return slotOf(1008, 1) }
func mediumSlot() []append1 { return slotOf(64, 60) }

// slotOf returns a slot with so many records of one stream, and of each of 16 others.
func slotOf(first, others int) []append1 {
	slot := []append1{{1, first}}
	for i := range uint64(16) {
		slot = append(slot, append1{i + 2, others})
	}
	return slot
}

// sampleLab has one batch that has lingered, and the survey.
type sampleLab struct {
	*lab
	survey *labProc
	marker string
	reads  int          // of slots
	answer core.Outcome // to those; OK: the store's own
}

func newSampleLab(t *testing.T, cache int64, slots [][]append1) *sampleLab {
	t.Helper()
	l := &sampleLab{lab: newLab(t), answer: core.OK}
	l.Unchecked, l.Dials.SizeTrigger, l.Dials.StagedBytes = true, 32<<10, cache
	l.mintChain("s", 1, core.Standard)
	l.marker = l.addBatch("s", 1, false, slots...)
	l.deny = func(op *core.Op) (core.Outcome, bool) {
		if !strings.HasPrefix(op.Key, keys.SlotsPrefix) || !op.IsStore() {
			return core.OK, false
		}
		l.reads++
		return l.answer, l.answer != core.OK
	}
	l.Now += l.Dials.Linger[core.Standard]
	var survey earlyRewrite
	l.survey = l.startProcess(func(t core.Turn, e *core.Env) bool { survey.Step(t, e); return false })
	return l
}

// poll reports whether a round has begun.
func (l *sampleLab) poll() bool {
	l.survey.Queue = []string{core.Space{Quota: 1 << 40}.Encode()}
	l.endFirstWait(l.survey)
	for l.survey.Pending[0].Op.Kind != core.KWait {
		l.survey.Answer(0)
	}
	return !Unripe(l.Now, l.Row(l.marker))
}

func TestOnlySmallChunksFillTheCache(t *testing.T) {
	slots := func(medium, bulk int) [][]append1 {
		return append(slices.Repeat([][]append1{mediumSlot()}, medium), slices.Repeat([][]append1{bulkSlot()}, bulk)...)
	}
	for name, c := range map[string]struct {
		slots  [][]append1
		cache  int64
		answer core.Outcome
		round  bool
	}{
		"small chunks":                         {slots(40, 0), 512 << 10, core.OK, true},
		"a large chunk beside small ones":      {slots(0, 40), 512 << 10, core.OK, false},
		"the small ones alone fill it":         {slots(0, 40), 64 << 10, core.OK, true},
		"one slot without a large chunk":       {slots(1, 39), 144 << 10, core.OK, false},
		"a fifth without a large chunk":        {slots(8, 32), 144 << 10, core.OK, true},
		"the slots are gone":                   {slots(0, 40), 512 << 10, core.Absent, true},
		"the store does not answer":            {slots(0, 40), 512 << 10, core.Unknown, false},
		"too few slots for a footer to matter": {slots(0, 40), 1 << 20, core.OK, false},
	} {
		l := newSampleLab(t, c.cache, c.slots)
		l.answer = c.answer
		if round := l.poll(); round != c.round {
			t.Errorf("%s: a round begins: %v", name, round)
		}
		first := l.reads
		if wanted := c.cache < 1<<20; first > 16 || (first > 0) != wanted {
			t.Errorf("%s: the survey reads %d footers", name, first)
		}
		for range first {
			l.poll()
		}
		if l.reads > first {
			t.Errorf("%s: %d footers are read in %d polls", name, l.reads, 1+first)
		}
	}
}

func TestOnlyALastingFailureOfTheSampleBeginsARound(t *testing.T) {
	l := newSampleLab(t, 512<<10, slices.Repeat([][]append1{bulkSlot()}, 40))
	half := plan.BetweenRounds(&l.Dials) / 2
	answers := []core.Outcome{core.Unknown, core.Unknown, core.OK, core.Unknown, core.Unknown, core.Unknown}
	for i, answer := range answers {
		l.answer, l.Now = answer, l.Now+half
		if round := l.poll(); round != (i == len(answers)-1) {
			t.Fatalf("in survey %d a round begins: %v", i, round)
		}
	}
}
