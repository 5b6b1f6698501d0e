package mirror

import (
	"errors"
	"slices"
	"testing"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
)

func items(all ...string) (listed []core.Item) {
	for _, key := range all {
		listed = append(listed, core.Item{Key: key, Size: 1})
	}
	return sorted(listed)
}

func manifest(rev int64) string { return keys.Backup{Generation: 1, Rev: rev}.Manifest() }
func slot(n uint64) string      { return keys.Slot("s", 1, n) }
func log(stamp int64) string    { return keys.Log(1, stamp, 1) }

func TestSelectFillsTheHolesOfAListingAndEndsWhereItEnded(t *testing.T) {
	l := Listings{
		firstManifests: items(manifest(1), manifest(2)), logBefore: items(log(3)),
		firstSlots: items(slot(1), slot(9)), logAfter: items(log(3), log(5)),
		slots:         items(slot(1), slot(2), slot(9), slot(10), keys.Slot("a", 2, 0)),
		own:           items(manifest(1), manifest(2), log(3), log(4), log(5), log(6), "nova/cluster", StateKey(1), DonePrefix+"x"),
		lastManifests: items(manifest(1), manifest(2)),
	}
	chosen, newest, ok := l.Select()
	if want := items(slot(1), slot(2), slot(9), manifest(1), manifest(2), log(3), log(4), log(5)); !ok || newest.Rev != 2 || !slices.Equal(chosen, want) {
		t.Errorf("chosen: %v, %v, %v", chosen, newest, ok)
	}
	if younger := l.Meanwhile(chosen); !slices.Equal(younger, items(log(4), log(5))) {
		t.Errorf("meanwhile: %v", younger)
	}

	l[own], l[lastManifests] = items(manifest(1), manifest(2), manifest(3)), items(manifest(1), manifest(2), manifest(3))
	if chosen, _, _ := l.Select(); len(Backups(chosen)) != 1 || Backups(chosen)[0].Rev != 2 {
		t.Errorf("one backup is below the floor, one is too new, and these are chosen: %v", Backups(chosen))
	}
	l[lastManifests] = items(manifest(2), manifest(3), manifest(4))
	if _, _, ok := l.Select(); ok {
		t.Error("the floor has passed the chosen backup")
	}
}

func TestASlotThatGoesBetweenTheListingsIsNoLossYet(t *testing.T) {
	l := Listings{firstSlots: items(slot(1), slot(2), slot(4)), slots: items(slot(2))}
	r := NewRecent(keys.Backup{Generation: 1})
	head := format.ChainHead{State: format.ChainOpen, Checkpoint: 2}
	r.Take(core.Row{Version: core.Version{Key: keys.ChainHead("s", 1)}, Val: head.Encode()})
	const trimmed, lost, purged = 1, 3, 4
	for n, want := range map[uint64]bool{trimmed: false, lost: false, purged: true} {
		if got := r.MayBeOutdated([]string{slot(n)}, l.GoneMeanwhile()); got != want {
			t.Errorf("the removal of slot %d needs new listings: %v", n, got)
		}
	}
}

func TestOnlyAHeadInTheLogCutsAChain(t *testing.T) {
	for key, cuts := range map[string]bool{keys.ChainHead("s", 1): true, keys.ChainConst("s", 1): false, keys.Stream(1): false} {
		if CutsChain([]core.Row{{Version: core.Version{Key: keys.ChangePrefix + key}, Val: "+"}}) != cuts {
			t.Errorf("%s: want %v", key, cuts)
		}
	}
}

func TestIntactSeesAnyFlippedByte(t *testing.T) {
	for key, object := range map[string]string{log(1): format.Seal(log(1), "rows"), slot(1): format.EncodeFence("s", 1, 1)} {
		for at := range len(object) {
			flipped := []byte(object)
			if flipped[at]++; !Intact(key, object) || Intact(key, string(flipped)) {
				t.Errorf("%s is misjudged after a change of byte %d", key, at)
			}
		}
	}
}

// whole returns a target after a first run, and the source's marks.
func whole(all ...string) (s State, target, runs []core.Item) {
	p := s.Plan("first", nil, nil, items(all...))
	return p.After, sorted(slices.Concat(p.Add, p.Last)), []core.Item{{Key: RunsPrefix + "first"}}
}

func TestAdmitRefusesWhatNoRunHasLeft(t *testing.T) {
	term := keys.TermObject(1, 1)
	s, target, runs := whole(slot(1), term)
	closed := s
	closed.Closed = true
	for name, c := range map[string]struct {
		state State
		more  []core.Item
		runs  []core.Item
		want  error
	}{
		"a copy":                       {s, items("nova/cluster", keys.Question(1), slot(2)), runs, nil},
		"an upload":                    {State{}, nil, runs, ErrNoCopy},
		"a restore has begun":          {closed, nil, runs, ErrNoCopy},
		"an older release restored it": {s, items(keys.GenerationObject(2)), runs, ErrNoCopy},
		"a server has started":         {s, items(keys.TermObject(1, 2)), runs, ErrNoCopy},
		"a server has moved there":     {s, items(MovesPrefix + "x"), runs, ErrNoCopy},
		"a source with a copy's files": {s, items(DonePrefix + "x"), runs, ErrNoCopy},
		"an older source":              {s, nil, nil, ErrNewer},
	} {
		if err := c.state.Admit(slices.Concat(target, c.more), c.runs); !errors.Is(err, c.want) {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestPlanKeepsTheWholeCopyUntilTheNextIsWhole(t *testing.T) {
	s, target, runs := whole(slot(1), slot(2), slot(3))
	s.Pending = "killed"
	target = sorted(append(target, items(slot(4), slot(5), "data/notes")...))
	target[2].Size++ // The target has damaged slot 3,
	chosen := items(slot(2), slot(3), slot(5), manifest(1))
	chosen[0].Size++ // and the source slot 2.

	p := s.Plan("next", target, append(runs, core.Item{Key: RunsPrefix + "killed"}), chosen)
	if !slices.Equal(p.Discard, []string{slot(3), slot(4)}) || !slices.Equal(p.Remove, []string{slot(1), RunsPrefix + "first"}) ||
		len(p.Add) != 2 || p.Add[0].Key != slot(3) || !slices.Equal(p.Last, items(manifest(1))) || !p.After.has(items(slot(2))[0]) {
		t.Errorf("the plan: %+v", p)
	}
	if surplus, lacking := p.Before.Tidy(target); !slices.Equal(surplus, []string{slot(3), slot(4), slot(5)}) || lacking != 1 {
		t.Errorf("a restore would remove %q, and miss %d", surplus, lacking)
	}
	if p = s.Plan("next", target, runs, chosen); !slices.Contains(p.Discard, slot(5)) || !slices.Contains(p.Add, items(slot(5))[0]) {
		t.Errorf("the source lacks the killed run, whose slot is kept: %+v", p)
	}
}

func TestPlanLeavesOutTheMarkOfARunThatBeganMeanwhile(t *testing.T) {
	s, target, runs := whole(slot(1))
	p := s.Plan("next", target, runs, items(slot(1), RunsPrefix+"other"))
	if !slices.Equal(p.Add, []core.Item{{Key: RunsPrefix + "next"}}) {
		t.Errorf("added: %v", p.Add)
	}
}

func TestARestoreNeedsTheLaterLogAndTheSlotsUpToTheCut(t *testing.T) {
	row := func(key, val string) core.Row { return core.Row{Version: core.Version{Key: key}, Val: val} }
	r := NewRecent(keys.Backup{Generation: 1, Rev: 5})
	r.Take(row(keys.ChainHead("s", 1), format.ChainHead{State: format.ChainOpen, Checkpoint: 3}.Encode()))
	r.TakeChange(row(keys.ChangePrefix+keys.ChainHead("s", 1), "+"+format.ChainHead{State: format.ChainCut, Checkpoint: 6, Cut: 8}.Encode()))
	r.TakeChange(row(keys.ChangePrefix+keys.ChainConst("s", 2), "+"))
	for key, want := range map[string]bool{
		slot(2): false, slot(3): true, slot(7): true, slot(8): false, keys.Slot("s", 2, 9): true, keys.Slot("reaped", 3, 0): false,
		log(5): false, log(6): true, manifest(9): false,
	} {
		if r.Needs(key) != want {
			t.Errorf("%s: want %v", key, want)
		}
	}
}

func TestALateWriteOfAnOvertakenRunIsNoSignOfAServer(t *testing.T) {
	s, target, runs := whole(slot(1))
	term := keys.TermObject(1, 1)
	overtaken := s.Plan("slow", target, runs, items(slot(1), term)).Before
	if next := overtaken.Plan("next", target, runs, items(slot(1))).After; next.InUse(items(slot(1), term)) {
		t.Error("the target counts as a server's store")
	}
}

func TestMissingTellsALostSlotFromAGap(t *testing.T) {
	open, cut := format.ChainHead{State: format.ChainOpen, Checkpoint: 2}, format.ChainHead{State: format.ChainCut, Checkpoint: 2, Cut: 4}
	for _, c := range []struct {
		head       format.ChainHead
		chosen     []core.Item
		lost, gaps []string
	}{
		{open, items(slot(0), slot(2), keys.Slot("t", 2, 9)), nil, nil},
		{open, items(slot(2), slot(4)), nil, []string{slot(3)}},
		{open, items(slot(3)), nil, []string{slot(2)}},
		{cut, items(slot(2), slot(3), slot(5)), nil, nil},
		{cut, items(slot(2)), []string{slot(3)}, nil},
	} {
		r := NewRecent(keys.Backup{})
		r.Take(core.Row{Version: core.Version{Key: keys.ChainHead("s", 1)}, Val: c.head.Encode()})
		if lost, gaps := r.Missing(c.chosen); !slices.Equal(lost, c.lost) || !slices.Equal(gaps, c.gaps) {
			t.Errorf("%+v: lost %v, gaps %v", c, lost, gaps)
		}
	}
}

func TestForeignFilesAreNeitherCopiedNorSignsOfAServer(t *testing.T) {
	run := string(NewRun(1, "x"))
	for _, own := range []string{
		slot(1), log(1), manifest(1), keys.Backup{}.Part(0), keys.GenerationObject(1), keys.TermObject(1, 1), keys.Question(1),
		keys.AnswersTo(1) + "X", keys.ReadLease("a.b", 1, 1, 1), keys.PauseObject(keys.Reap, 1), keys.Hold{}.Key(),
		StateKey(1), RunsPrefix + run, DonePrefix + run, TakenKey, MovesPrefix + Restored,
	} {
		if IsForeign(own) {
			t.Errorf("%s is foreign", own)
		}
		for _, key := range []string{folder(own), folder(own) + "Thumbs.db", folder(own) + "@eaDir/index", own + " (1)", own + ".tmp"} {
			if !IsForeign(key) || Copied(key) || new(State).InUse(items(key)) {
				t.Errorf("%s is taken for Nova's", key)
			}
		}
	}
}
