package backup

import (
	"slices"
	"testing"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
)

func TestPruneKeepsWhatARestoreReads(t *testing.T) {
	at := func(generation uint32, rev int64, began core.Ms) keys.Backup {
		return keys.Backup{Generation: generation, Rev: rev, Began: began}
	}
	ended, older, failed, newest, unanswered := at(1, 90, 1), at(2, 10, 2), at(2, 15, 3), at(2, 20, 4), at(2, 30, 5)
	for name, test := range map[string]struct{ dead, kept []string }{
		"manifests":      {[]string{ended.Manifest()}, []string{older.Manifest(), newest.Manifest(), keys.ManifestsPrefix + "0"}},
		"parts":          {[]string{ended.Part(0), failed.Part(0)}, []string{older.Part(0), newest.Part(1), unanswered.Part(0)}},
		"logs":           {[]string{keys.Log(1, 99, 1), keys.Log(2, 9, 7)}, []string{keys.Log(2, 10, 7), keys.Log(2, 11, 0), keys.Log(2, 21, 0)}},
		"a void log":     {[]string{keys.LogInTerm(2, 6, keys.LogTermOf(1), 1)}, []string{keys.LogInTerm(2, 5, keys.LogTermOf(2), 0)}},
		"the newest log": {[]string{keys.Log(2, 4, 1)}, []string{keys.Log(2, 5, 1)}},
	} {
		p := prune{failed: failed, list: List{Backups: []keys.Backup{newest, older, ended}}}
		for _, key := range slices.Sorted(slices.Values(slices.Concat(test.dead, test.kept))) {
			p.page = append(p.page, core.Item{Key: key})
		}
		if got := p.condemn(older); !slices.Equal(got, test.dead) {
			t.Errorf("%s: %q go, want %q", name, got, test.dead)
		}
	}
}

func TestABackloggedLogRefusesOnlyChanges(t *testing.T) {
	d := core.SpecDials()
	var g Gate
	admits := func(writes ...core.Write) bool { return g.Admit(&d, 1, new(core.Txn(writes...))) }
	change := core.Del(keys.Basin("b"))
	g.EndFlush(&Flush{rows: make([]core.Row, MaxWaiting+1)})
	if admits(change) {
		t.Error("a change is admitted")
	}
	if !admits(core.Put(keys.Ref(1, 1), ""), core.Put(keys.Writer(1), "")) {
		t.Error("an absorb is refused")
	}
	if g.EndFlush(&Flush{Logged: true}); !admits(change) {
		t.Error("a change is refused after a flush")
	}
}

func TestAConfirmationByAClockThatWasAheadAdmitsNoLog(t *testing.T) {
	e := &core.Env{Dials: core.SpecDials()}
	e.Stores.ByClass[core.Standard] = []core.Store{"a"}
	const now, ahead = 100_000_000, 200_000_000
	x := core.Exchange{Now: now}
	var f Flush
	f.Step(x.Start(), e, ahead)
	f.Step(x.Deliver(x.Effects[0].Path, core.Reply{Rows: []core.Row{{Version: core.Version{Key: stampCopy, Rev: 1}}, {Version: core.Version{Key: keys.ClusterKey}}}}), e, ahead)
	if op := x.Effects[0].Op; op.Kind != core.KCreate || op.Until >= now-e.Dials.Skew {
		t.Errorf("at %d it sends %s, want an expired create", now, op)
	}
}

func TestOverlappingFlushesDeleteEachCopyOnce(t *testing.T) {
	e := &core.Env{Dials: core.SpecDials()}
	e.Stores.ByClass[core.Standard] = []core.Store{"a"}
	const now = 100_000_000
	var g Gate
	// begin reads a copy for each revision. end answers the PUT, and returns the copies by transaction.
	begin := func(revs ...int64) (end func(core.Outcome) [][]int64) {
		f, x := g.BeginFlush(), core.Exchange{Now: now}
		var rows []core.Row
		for _, rev := range revs {
			rows = append(rows, core.Row{Version: core.Version{Key: keys.ChangePrefix + keys.Stream(uint64(rev)), Rev: rev}})
		}
		rows = append(rows, core.Row{Version: core.Version{Key: stampCopy, Rev: slices.Max(revs)}}, core.Row{Version: core.Version{Key: keys.ClusterKey}})
		f.Step(x.Start(), e, now)
		f.Step(x.Deliver(x.Effects[0].Path, core.Reply{Rows: rows}), e, now)
		g.Divide(&f)
		return func(put core.Outcome) (deleted [][]int64) {
			f.Step(x.Deliver(x.Effects[0].Path, core.Reply{Outcome: put}), e, now)
			g.Divide(&f)
			g.EndFlush(&f)
			for _, effect := range x.Effects {
				var revs []int64
				for _, w := range effect.Op.Txn {
					if w.Verb == core.VIf && w.Version.Key != stampCopy {
						revs = append(revs, w.Version.Rev)
					}
				}
				if revs != nil {
					deleted = append(deleted, revs)
				}
			}
			return deleted
		}
	}
	expect := func(what string, got [][]int64, want ...[]int64) {
		if !slices.EqualFunc(got, want, slices.Equal) {
			t.Errorf("%s deletes %v, want %v", what, got, want)
		}
	}
	first, second, third := begin(1, 2), begin(1, 2, 3), begin(1, 2, 3, 4, 5)
	expect("the first", first(core.OK), []int64{1, 2})
	expect("one that fails", second(core.Refused))
	expect("the third", third(core.OK), []int64{4, 5})
	expect("the next", begin(3, 6)(core.OK), []int64{3}, []int64{6})
}

// The simulator rarely shows these alone: a later change of the same machine is mostly held too.
func TestTheGateHoldsWhatARestoreCouldUndo(t *testing.T) {
	d := core.SpecDials()
	const rev = 7
	head, intent := keys.ChainHead("s", 1), keys.DueOrphan(0, "data/b/x")
	for name, test := range map[string]struct {
		key, val string
		held     bool
	}{
		"a mint":             {keys.ChainConst("s", 1), "", true},
		"a cut":              {head, format.ChainHead{State: format.ChainCut}.Encode(), true},
		"an open head":       {head, format.ChainHead{State: format.ChainOpen}.Encode(), false},
		"an intent":          {intent, format.Intent{Store: "a"}.Encode(), true},
		"a condemned intent": {intent, format.Intent{Store: "a", Condemned: true}.Encode(), false},
	} {
		row := core.Row{Version: core.Version{Key: test.key, Rev: rev}, Val: test.val}
		for _, x := range []struct {
			op    core.Op
			reply core.Reply
		}{
			{core.Txn(core.Put(row.Key, row.Val)), core.Reply{Rev: rev}},
			{core.Get(row.Key), core.Reply{Rev: rev, Val: row.Val}},
			{core.Scan(FirstKey, EndKey, 1), core.Reply{Rows: []core.Row{row}}},
		} {
			var g Gate
			g.Admit(&d, 1, &x.op)
			if held := g.Holds(&x.op, &x.reply) == rev; held != test.held {
				t.Errorf("%s: the reply to %s is held: %v", name, x.op, held)
			}
			if g.EndFlush(&Flush{Covers: rev, Logged: true}); g.Holds(&x.op, &x.reply) != 0 {
				t.Errorf("%s: the reply to %s is held after a flush", name, x.op)
			}
		}
	}
}

// A restore waits one request lifetime from the end of the generation, not from the last write.
func TestAWriteExpiresWithTheConfirmation(t *testing.T) {
	d := core.SpecDials()
	const confirmed = 100_000_000
	var g Gate
	g.Confirm(confirmed, confirmed)
	now := d.NotAfter(confirmed) - 1
	op := create("a", keys.Slot("s", 1, 0), "", d.NotAfter(now))
	if admitted := g.Admit(&d, now, &op); !admitted || op.Until != d.NotAfter(confirmed) {
		t.Errorf("admitted: %v, until %d, want %d", admitted, op.Until, d.NotAfter(confirmed))
	}
}

func TestBackupsAreKeptForTheWindow(t *testing.T) {
	var l List
	for _, minute := range []int64{30, 25, 21, 20, 15, 10} {
		l.Backups = append(l.Backups, keys.Backup{Generation: 2, Rev: minute, Began: core.Ms(minute * 60_000)})
	}
	l.Backups = append(l.Backups, keys.Backup{Generation: 1, Rev: 99})
	for minutes, want := range map[core.Ms]int64{0: 25, 1: 25, 9: 21, 10: 20, 11: 15, 60: 10} {
		if floor := l.FloorWithin(2, minutes*60_000); floor != want {
			t.Errorf("with a window of %d minutes the floor is %d, want %d", minutes, floor, want)
		}
	}
}

func TestAnUnansweredListingDoesNotShortenTheWindow(t *testing.T) {
	e := &core.Env{Dials: core.SpecDials(), Generation: 2}
	e.Stores.ByClass[core.Standard] = []core.Store{"a", "b"}
	at := func(minute int64) keys.Backup {
		return keys.Backup{Generation: 2, Rev: minute, Began: core.Ms(minute * 60_000)}
	}
	manifests := func(minutes ...int64) (page core.Reply) {
		for _, minute := range minutes {
			page.Items = append(page.Items, core.Item{Key: at(minute).Manifest()})
		}
		return page
	}
	for name, test := range map[string]struct {
		inA   []int64
		floor int64
	}{
		"the other store has the beginning of the window": {[]int64{25, 30}, 0},
		"the store that answers covers the window":        {[]int64{20, 25, 30}, 20},
	} {
		k, x := Keeper{step: keeperListAgain, once: true}, core.Exchange{Now: at(31).Began}
		k.Step(x.Start(), e)
		listings := slices.Clone(x.Effects)
		k.Step(x.Deliver(listings[0].Path, manifests(test.inA...)), e)
		k.Step(x.Deliver(listings[1].Path, core.Reply{Outcome: core.Refused}), e)
		if floor := k.list.FloorWithin(2, e.Dials.ReadGrace); floor != test.floor {
			t.Errorf("%s: the floor is %d, want %d", name, floor, test.floor)
		}
		pruned := false // The prunes get an answer from both stores.
		for waiting := slices.Clone(x.Effects); len(waiting) > 0; waiting = append(waiting[1:], x.Effects...) {
			var reply core.Reply
			if op := waiting[0].Op; op.Kind != core.KList {
				pruned = true
			} else if op.Key == keys.ManifestsPrefix {
				reply = manifests(15, 25, 30)
			}
			k.Step(x.Deliver(waiting[0].Path, reply), e)
		}
		if pruned != (test.floor != 0) {
			t.Errorf("%s: the backup of minute 15 is deleted: %v", name, pruned)
		}
	}
}
