package gate

import (
	"context"
	"time"

	"nova/core"
	"nova/core/backup"
)

// listAgainAfter is how long a flush first waits for a listing before it asks all standard stores.
const listAgainAfter = 200 * time.Millisecond

// instant reads both clocks.
func (g *Gate) instant() backup.Instant {
	return backup.Instant{Wall: g.Now(), Steady: core.Ms(time.Since(g.opened).Milliseconds())}
}

// advanceIfSetBack moves the instant at which a wait began to the present, if the wall clock was set back meanwhile.
// No new listing would cover the old instant, and one that covers a later instant covers that too.
func (g *Gate) advanceIfSetBack(began *backup.Instant) {
	if now := g.instant(); now.Wall < began.Wall {
		*began = now
	}
}

// listTerms starts a check of some stores, unless one has begun within a span. g.mu is held.
func (g *Gate) listTerms(span time.Duration, stores ...core.Store) {
	now := g.instant()
	if g.term.listBegan.Within(core.Ms(span.Milliseconds()), now) || g.state != checked {
		return
	}
	g.term.listBegan = now
	for _, store := range stores {
		g.running.Go(func() {
			ctx, cancel := context.WithTimeout(g.life, g.timeFor(1, flushTimeout))
			defer cancel()
			g.check(ctx, store, backup.CheckGeneration)
		})
	}
}

// listBesideFlush starts the listing that a flush will need after its write. g.mu is held.
func (g *Gate) listBesideFlush() {
	handover := duration(backup.Handover(&g.Env.Dials))
	if g.Latency() <= max(handover, listAgainAfter) { // Otherwise it would be too old by then.
		g.listTerms(handover/2, g.term.lister)
	}
}

// confirmFlush lists the terms until a log object that a store has just taken counts; false: ctx has ended first.
func (g *Gate) confirmFlush(ctx context.Context) bool {
	handover, logged := duration(backup.Handover(&g.Env.Dials)), g.instant()
	confirmed := func() bool {
		g.advanceIfSetBack(&logged)
		return g.rules.FlushCounts(&g.Env.Dials, logged)
	}
	g.mu.Lock()
	g.listTerms(handover, g.term.lister)
	g.mu.Unlock()
	for pause := max(listAgainAfter, 4*g.Latency()); !g.await(ctx, pause, confirmed); pause *= 2 {
		if ctx.Err() != nil {
			return false
		}
		g.mu.Lock()
		g.listTerms(pause/2, g.Env.Stores.ByClass[core.Standard]...)
		g.mu.Unlock()
	}
	return true
}
