package gate

import (
	"context"
	"sync/atomic"
	"time"

	"nova/core"
	"nova/core/backup"
	"nova/core/keys"
)

// listWithin is how long a machine waits for a listing of the backups. It then gets the last floor.
const listWithin = 500 * time.Millisecond

// floor is the last listing of the backups.
type floor struct {
	list     backup.List
	began    time.Time
	listing  bool
	expected atomic.Bool // the cluster keeps backups
}

// currentFloor says on the strength of which rows an object may be deleted.
func (g *Gate) currentFloor(ctx context.Context) core.Floor {
	if g.knownCluster().Rev == 0 && g.readCluster(ctx, g.driver).Rev == 0 {
		return core.Floor{}
	}
	list := g.list(ctx)
	return list.FloorOf(g.Env.Generation, &g.Env.Dials)
}

// ExpectBackups says that the cluster keeps backups from now on.
func (g *Gate) ExpectBackups() { g.floor.expected.Store(true) }

// Backups returns the retained backups by a recent listing, newest first. It reports whether
// backups are expected, and the stores that answer have none.
func (g *Gate) Backups(ctx context.Context) (own []keys.Backup, missing bool) {
	list := g.list(ctx)
	own = list.Newest(g.Env.Generation)
	return own, g.floor.expected.Load() && list.Answered > 0 && len(own) == 0
}

// LastListing returns the last listing of the backups without waiting. If that is old, another begins.
func (g *Gate) LastListing() backup.List {
	ended, cancel := context.WithCancel(g.life)
	cancel()
	return g.list(ended)
}

func (g *Gate) list(ctx context.Context) (list backup.List) {
	g.mu.Lock()
	if !g.floor.listing && !g.flushes.closed && time.Since(g.floor.began) >= duration(g.Env.Dials.BackupEvery/backup.Polls) {
		g.floor.listing, g.floor.began = true, time.Now()
		g.running.Go(g.listBackups)
	}
	deadline := g.floor.began.Add(listWithin)
	g.mu.Unlock()
	g.await(ctx, time.Until(deadline), func() bool { list = g.floor.list; return !g.floor.listing })
	return list
}

// listBackups does not wait long for a store that hangs: without it the floor can only be lower.
func (g *Gate) listBackups() {
	ctx, cancel := context.WithTimeout(g.life, max(g.timeFor(1, slowStore), duration(g.Env.Dials.BackupEvery/backup.Polls)))
	defer cancel()
	var list backup.List
	g.run(ctx, g.driver, func(t core.Turn) bool { return list.Run(t, g.Env.Stores.ByClass[core.Standard]) })
	g.mu.Lock()
	defer g.mu.Unlock()
	g.floor.list, g.floor.listing = list, false
	g.wake()
}
