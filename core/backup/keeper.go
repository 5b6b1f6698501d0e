package backup

import (
	"slices"

	"nova/core"
	"nova/core/duty"
	"nova/core/internal/fanout"
	"nova/core/keys"
)

const (
	// Polls is how often a host lists the backups within one Dials.BackupEvery, and a keeper at most.
	Polls = 5
	// restFactor times the duration of a backup passes before the next begins.
	restFactor = 20
	// overdue is after how many intervals without a backup any auditor takes one.
	overdue = 8
)

// Keeper takes a backup every Dials.BackupEvery, and deletes what the backups replace. Every
// auditor runs one, and the one that holds shard 0 acts. The others act once a backup is overdue.
// Two that act at once only cost work, so it needs no lease, and goes on while the metastore is out
// of space.
type Keeper struct {
	ClusterID string // see Backup
	Size      int64  // bytes that the metastore has in use, which the host keeps up to date; 0: unknown

	standby bool // another auditor holds shard 0
	once    bool
	step    keeperStep
	calls   fanout.Calls
	backup  Backup
	prunes  core.Group[prune]
	pruned  core.Results[pruneResult] // by store
	list    List
	failed  keys.Backup // the last attempt, if no store has its manifest or can still get it
	began   core.Ms     // this keeper's last attempt
	wait    core.Ms     // until the next look
	took    core.Ms     // of that attempt
	sizeWas int64       // Size when that attempt began

	Why      string       // why the last backup failed; "": it did not
	Missed   []core.Store // that the last backup had to leave out; immutable
	Unpruned []core.Store // whose last prune failed; immutable
}

// Overtaken reports whether a compaction has made the last backup fail.
func (k *Keeper) Overtaken() bool { return k.Why == whyOvertaken }

type pruneResult struct {
	cursor logCursor
	failed bool
}

type keeperStep uint8

const (
	keeperReadAuditors keeperStep = iota
	keeperListBackups
	keeperTakeBackup
	keeperListAgain
	keeperPrune
	keeperWait
)

// Once takes a backup now and prunes, and reports whether that has ended. It is for a server that stops.
func (k *Keeper) Once(t core.Turn, e *core.Env) bool {
	if !k.once {
		k.backup.ClusterID, k.began, k.step, k.once = k.ClusterID, t.Now, keeperTakeBackup, true
	}
	return k.Step(t, e)
}

// Step never finishes, unless Once calls it.
func (k *Keeper) Step(t core.Turn, e *core.Env) bool {
	stores := e.Stores.ByClass[core.Standard]
	for {
		switch core.AtStep(&t, k.step) {
		case keeperReadAuditors:
			page, v := k.calls.One(t, duty.ScanAuditors)
			if v == core.Working {
				return false
			}
			if k.step, k.wait = keeperWait, e.Dials.BackupEvery/2; v == core.Done {
				k.standby, k.step = !duty.HoldsFirstShard(page.Rows, e.Process), keeperListBackups
			}
		case keeperListBackups:
			if !k.list.RunWith(t, &e.Dials, stores) {
				return false
			}
			if own := k.list.Newest(e.Generation); k.standby && len(own) > 0 && own[0].Began > k.began {
				k.Why, k.Missed, k.Unpruned = "", nil, nil // Another keeper has taken over.
			}
			if k.step, k.wait = keeperWait, k.untilDue(e, t.Now); k.wait == 0 {
				k.backup.ClusterID, k.began, k.sizeWas, k.step = k.ClusterID, t.Now, k.Size, keeperTakeBackup
			}
			k.list = List{}
		case keeperTakeBackup:
			if k.backup.Step(t, e) == core.Working {
				return false
			}
			k.Why, k.took = k.backup.Why, t.Now-k.began
			k.Missed = storesThat(func(i int) bool { return !slices.Contains(k.backup.stores, stores[i]) }, stores)
			k.failed = k.backup.Name
			if k.backup.mayExist {
				k.failed = keys.Backup{}
			}
			k.backup, k.step = Backup{}, keeperListAgain
		case keeperListAgain:
			if !k.list.RunWith(t, &e.Dials, stores) {
				return false
			}
			k.step = keeperPrune
		case keeperPrune:
			var oldest keys.Backup
			if kept := k.list.Kept(e.Generation, e.Dials.ReadGrace); k.list.replaceOlder(ofGeneration(kept, e.Generation), e.Dials.ReadGrace) {
				oldest = kept[len(kept)-1]
			}
			if pruned := k.pruneAll(t, e, stores, oldest); !pruned || k.once {
				return pruned
			}
			k.wait = k.untilDue(e, t.Now)
			k.prunes, k.list, k.step = core.Group[prune]{}, List{}, keeperWait
		case keeperWait:
			if _, v := k.calls.One(t, func() core.Op { return core.Wait(t.Now + max(k.wait, e.Dials.BackupEvery/Polls)) }); v == core.Working {
				return false
			}
			k.step = keeperReadAuditors
		}
	}
}

// pruneAll reports whether the prunes of all stores have ended.
func (k *Keeper) pruneAll(t core.Turn, e *core.Env, stores []core.Store, oldest keys.Backup) bool {
	if k.pruned.Len() != len(stores) {
		k.pruned.Make(len(stores))
	}
	if !k.prunes.Run(t, len(stores), len(stores), func(i int, p *prune, t core.Turn) bool {
		p.cursor, p.failed = k.pruned.At(i).cursor, k.failed
		ended := p.run(t, e, stores[i], oldest)
		k.pruned.Set(i, pruneResult{p.cursor, !p.finished})
		return ended
	}) {
		return false
	}
	k.Unpruned = storesThat(func(i int) bool { return k.pruned.At(i).failed }, stores)
	return true
}

// expectedDuration is how long the last backup took, scaled by how much the metastore has shrunk since.
func (k *Keeper) expectedDuration() core.Ms {
	if k.Size == 0 || k.Size >= k.sizeWas {
		return k.took
	}
	return k.took * core.Ms(1000*k.Size/k.sizeWas) / 1000
}

// untilDue returns the time left before the next backup, or before the keeper must check again. A time
// in the future came from a wrong clock, and delays nothing. A slow backup stretches the interval at most
// sixfold, because garbage waits for two.
func (k *Keeper) untilDue(e *core.Env, now core.Ms) core.Ms {
	left := func(since, interval core.Ms) core.Ms {
		if since > now+e.Dials.Skew {
			return 0
		}
		return max(0, since+interval-now)
	}
	wait := left(k.began, min(restFactor*k.expectedDuration(), 6*e.Dials.BackupEvery))
	if k.sizeWas > 0 { // A round of rewrites may remove most rows at any time.
		wait = min(wait, max(e.Dials.BackupEvery/Polls, 1))
	}
	switch own := k.list.Newest(e.Generation); {
	case k.standby && len(own) > 0: // It may hold the shard by its next look.
		return min(max(wait, left(own[0].Began, overdue*e.Dials.BackupEvery)), e.Dials.BackupEvery/2)
	case len(own) == Retained:
		return max(wait, left(own[0].Began, e.Dials.BackupEvery))
	}
	return wait
}
