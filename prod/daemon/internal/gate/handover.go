package gate

import (
	"context"
	"time"

	"nova/core"
	"nova/core/backup"
)

// listAgainAfter is how long a flush first waits for a listing before it asks all standard stores.
const listAgainAfter = 200 * time.Millisecond

// listings are the checks by which flushes know that no other etcd has taken a term.
type listings struct {
	store  core.Store // the standard store that has passed last
	passed time.Time  // when that check began
	began  time.Time  // when the last one was begun for a flush
}

// within reports whether a time is at most some span before another. The monotonic clock may stop
// while the machine is suspended, and the wall clock may be set back, so both must agree.
func within(span time.Duration, earlier, later time.Time) bool {
	return later.Sub(earlier) <= span && later.Round(0).Sub(earlier.Round(0)) <= span
}

// listTerms starts a check of some stores, unless one has begun within a span. g.mu is held.
func (g *Gate) listTerms(span time.Duration, stores ...core.Store) {
	now := time.Now()
	if within(span, g.term.listings.began, now) || g.state != checked {
		return
	}
	g.term.listings.began = now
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
	if g.latency() <= max(handover, listAgainAfter) { // Otherwise it would be too old by then.
		g.listTerms(handover/2, g.term.listings.store)
	}
}

// confirmFlush reports whether the process may act on a log object that a store has just taken. An
// etcd that takes a term after the listing finds that object, and is refused.
func (g *Gate) confirmFlush(ctx context.Context) bool {
	handover, logged := duration(backup.Handover(&g.Env.Dials)), time.Now()
	confirmed := func() bool { return within(handover, g.term.listings.passed, logged) }
	g.mu.Lock()
	g.listTerms(handover, g.term.listings.store)
	g.mu.Unlock()
	for pause := max(listAgainAfter, 4*g.latency()); !g.await(ctx, pause, confirmed); pause *= 2 {
		if ctx.Err() != nil {
			return false
		}
		g.mu.Lock()
		g.listTerms(pause/2, g.Env.Stores.ByClass[core.Standard]...)
		g.mu.Unlock()
	}
	return true
}
