package gate

import (
	"context"
	"slices"
	"sync"

	"nova/core"
	"nova/core/backup"
	"nova/core/keys"
	"nova/internal/retry"
)

// keptLeases is how many objects of read leases stay for each name of a star. A restore that misses one
// only waits longer.
const keptLeases = 8

// ShortenLease makes the process keep the backup.ShortLease from now on.
func (g *Gate) ShortenLease() {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.lease.Span = min(g.lease.Span, backup.ShortLease(&g.Env.Dials))
}

// MayAnswer reports whether a request that has just come may be answered. Only the short lease covers
// all requests: other processes list streams and tokens however long their buckets are away.
func (g *Gate) MayAnswer(ctx context.Context) bool {
	g.mu.Lock()
	short := g.lease.Span <= backup.ShortLease(&g.Env.Dials)
	g.mu.Unlock()
	return !short || g.awaitLease(ctx)
}

// ExpectsToAnswer is MayAnswer for readiness probes. They cost no listing until one has failed.
func (g *Gate) ExpectsToAnswer(ctx context.Context) bool {
	return !g.doubtsLease.Load() || g.MayAnswer(ctx)
}

func (g *Gate) holdsLease() bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.renewLease(g.instant(), false)
}

// awaitLease reports whether the lease comes to cover this instant within confirmWithin.
func (g *Gate) awaitLease(ctx context.Context) (covered bool) {
	at := g.instant()
	decided := func(everywhere bool) func() bool {
		return func() bool {
			g.advanceIfSetBack(&at)
			covered = g.renewLease(at, everywhere)
			return covered || g.state == refused
		}
	}
	if !g.await(ctx, askOthersAfter, decided(false)) {
		g.await(ctx, g.timeFor(1, confirmWithin), decided(true))
	}
	if ctx.Err() == nil {
		g.doubtsLease.Store(!covered)
	}
	return covered
}

// renewLease asks for a confirmation if one is due, and reports whether the lease covers an instant. g.mu is held.
func (g *Gate) renewLease(at backup.Instant, everywhere bool) bool {
	if g.lease.IsDue(at) && g.state == checked {
		for store, ask := range g.asks {
			if everywhere || store == g.confirmer {
				signal(ask)
			}
		}
	}
	return g.lease.Covers(at)
}

// AnnounceLease tells later restores the lease under which a star serves its new chain. The name of a
// replaceable star says that already, but a restore also learns from these objects which stars there are. So a
// failed write is repeated for as long as the chain is the star's newest.
func (g *Gate) AnnounceLease(star string, epoch uint64) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if epoch == 0 || g.flushes.closed || g.cluster.Rev == 0 {
		return
	}
	g.chains[star] = [2]uint64{epoch, g.chains[star][0]}
	span, store := g.lease.Span, g.Env.Stores.Home(core.Standard)
	g.running.Go(func() {
		for g.writeLease(star, epoch, span) == core.Unknown {
			if retry.Sleep(g.life, duration(g.Env.Dials.PollEvery)) != nil || !g.servesChain(star, epoch) {
				return
			}
		}
		page := g.checker.Do(g.life, core.List(store, keys.ReadLeasesOf(star), "", 8*keptLeases))
		for _, item := range page.Items[:max(len(page.Items)-keptLeases, 0)] {
			g.checker.Do(g.life, core.Delete(core.Obj{Store: store, Key: item.Key}))
		}
	})
}

func (g *Gate) servesChain(star string, epoch uint64) bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.state != refused && g.chains[star][0] == epoch
}

// endLease tells restores that the stars of this process answer nothing any more. The chain before a
// star's newest may be open too.
func (g *Gate) endLease() {
	g.mu.Lock()
	chains := g.chains
	if g.chains = nil; slices.Contains([]error{ErrSuperseded, ErrForked}, g.refusal) { // The buckets are another's.
		chains = nil
	}
	g.mu.Unlock()
	var all sync.WaitGroup
	for star, epochs := range chains {
		for _, epoch := range epochs {
			if epoch != 0 && !backup.IsReplaceable(star) {
				all.Go(func() { g.writeLease(star, epoch, 0) })
			}
		}
	}
	all.Wait()
}

func (g *Gate) writeLease(star string, epoch uint64, span core.Ms) core.Outcome {
	lease := core.Obj{Store: g.Env.Stores.Home(core.Standard), Key: keys.ReadLease(star, g.Env.Generation, epoch, span)}
	return g.checker.Ensure(g.life, core.Create(lease, core.LiteralBody("read lease"), g.Env.Dials.NotAfter(g.Now()))).Outcome
}
