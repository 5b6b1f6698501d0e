package backup

import (
	"slices"
	"testing"

	"nova/core"
	"nova/core/keys"
)

func TestPruneKeepsWhatARestoreReads(t *testing.T) {
	e := &core.Env{Dials: core.SpecDials()}
	const now = 100_000_000
	at := func(generation uint32, rev int64, began core.Ms) keys.Backup {
		return keys.Backup{Generation: generation, Rev: rev, Began: began}
	}
	ended, older, abandoned, newest, running := at(1, 90, 1), at(2, 10, 2), at(2, 15, 3), at(2, 20, 4), at(2, 30, now-e.Dials.JobDeadline)
	for name, test := range map[string]struct {
		listedAt   core.Ms
		dead, kept []string
	}{
		"manifests":            {now, []string{ended.Manifest()}, []string{older.Manifest(), newest.Manifest(), keys.ManifestsPrefix + "0"}},
		"parts":                {now, []string{ended.Part(0), abandoned.Part(0)}, []string{older.Part(0), newest.Part(1), running.Part(0)}},
		"a clock that is back": {2 * now, nil, []string{running.Part(0)}},
		"logs":                 {now, []string{keys.Log(1, 99, 1), keys.Log(2, 10, 7)}, []string{keys.Log(2, 11, 0), keys.Log(2, 21, 0)}},
		"the newest log":       {now, []string{keys.Log(2, 4, 1)}, []string{keys.Log(2, 5, 1)}},
	} {
		p := prune{listedAt: test.listedAt, list: List{Backups: []keys.Backup{newest, older, ended}}}
		for _, key := range slices.Sorted(slices.Values(slices.Concat(test.dead, test.kept))) {
			p.page = append(p.page, core.Item{Key: key})
		}
		if got := p.condemn(e, older, now); !slices.Equal(got, test.dead) {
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
