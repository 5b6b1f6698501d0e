package mirror

import (
	"errors"
	"slices"
	"testing"

	"nova/core"
	"nova/core/keys"
)

func TestRunsReadEachObjectBackOnceInThirtyDays(t *testing.T) {
	var all []string
	for n := range uint64(3000) {
		all = append(all, slot(n))
	}
	s, _, _ := whole(all...)
	const began, day = core.Ms(1_800_000_123_456), CheckEvery / 30
	reads := map[core.Item]int{}
	for at := began; at < began+CheckEvery; at += day {
		s.Whole = NewRun(at, "x")
		due := s.Due(NewRun(at+day, "x"), items(all...))
		for _, item := range due {
			reads[item]++
		}
		if len(due) > 150 {
			t.Errorf("one of 30 runs reads %d of 3000 objects", len(due))
		}
	}
	for _, item := range items(all...) {
		if reads[item] != 1 {
			t.Fatalf("%s is read %d times", item.Key, reads[item])
		}
	}
	s.Damaged = []string{slot(1)}
	if due := s.Due(NewRun(began, "set back"), items(slot(1), slot(2), slot(5000))); !slices.Equal(due, items(slot(1), slot(5000))) {
		t.Errorf("of a damaged object, an intact one, and one of an interrupted run, these are due: %v", due)
	}
}

func TestARebuiltStateAdmitsOnlyItsOwnSource(t *testing.T) {
	generations := items(keys.GenerationObject(1), keys.TermObject(1, 2))
	_, target, runs := whole(slot(1), keys.GenerationObject(1), keys.TermObject(1, 1))
	for name, c := range map[string]struct {
		more, runs []core.Item
		want       error
	}{
		"its source":                   {nil, runs, nil},
		"an older source":              {nil, nil, ErrNewer},
		"an older release restored it": {items(keys.GenerationObject(2)), runs, ErrNoCopy},
		"a server has started":         {items(keys.TermObject(1, 3)), runs, ErrNoCopy},
	} {
		listed := sorted(slices.Concat(target, c.more))
		s := Rebuild(listed, generations)
		if err := s.Admit(listed, c.runs); !errors.Is(err, c.want) {
			t.Errorf("%s: %v", name, err)
		}
		if p := s.Plan("next", listed, c.runs, items(slot(2))); p.Discard != nil || p.Before.Whole != "" {
			t.Errorf("%s: the plan is %+v", name, p)
		}
	}
}

func TestOnlyARestoredCopyInheritsOne(t *testing.T) {
	s, target, _ := whole(manifest(1))
	restored := keys.Backup{Generation: 2, Rev: 1}.Manifest()
	for name, c := range map[string]struct {
		source []core.Item
		want   bool
	}{
		"a restored directory":          {items(TakenKey, restored), true},
		"a restored bucket":             {items(TakenKey, restored, MovesPrefix+Restored), true},
		"it has made the copy":          {items(TakenKey, restored, DonePrefix+"first"), false},
		"its run was killed at its end": {items(TakenKey, manifest(2)), false},
		"a move, and then a takeover":   {items(TakenKey, restored, MovesPrefix+"x"), false},
		"a takeover":                    {items(restored), false},
	} {
		if s.IsInherited(target, c.source) != c.want {
			t.Errorf("%s: want %v", name, c.want)
		}
	}
}
