package gate

import (
	"context"
	"slices"
	"sync/atomic"
	"time"

	"golang.org/x/time/rate"

	"nova/core"
	"nova/core/backup"
	"nova/internal/sizes"
)

const (
	// concurrentFlushes bounds the flushes that somebody waits for.
	concurrentFlushes = 4
	// flushSpacing is the least time between the starts of two such flushes. Without it they would
	// start together, and the next change would wait for two PUTs.
	flushSpacing = 10 * time.Millisecond
	// flushTimeout ends a flush that no store has taken.
	flushTimeout = 10 * time.Second
	// flushLinger is how long the other stores have once one has the object. It bounds the requests
	// that a hanging store piles up.
	flushLinger = 2 * time.Second
	// flushBurst is how many flushes may exceed their bound after a pause. They suffice for some
	// thousand new streams, each of which waits for one flush to be created and for one to be claimed.
	flushBurst = 128
	// leastFlushRate keeps a few changes in a row within the patience of a client.
	leastFlushRate = 4
)

// flushes are those that somebody waits for.
type flushes struct {
	running []*flush // oldest first
	next    *flush   // has not read anything yet; or nil
	closed  bool
	bound   atomic.Pointer[rate.Limiter] // or nil
}

// BoundFlushes gives the change log half as many PUTs a second as a star's slots have. 0 changes nothing.
func (g *Gate) BoundFlushes(slotsPerSecond int) {
	if slotsPerSecond > 0 {
		g.flushes.bound.Store(rate.NewLimiter(max(rate.Limit(slotsPerSecond)/2, leastFlushRate), flushBurst))
	}
}

type flush struct {
	began  time.Time
	covers int64
	done   chan struct{}
	logged bool // once done is closed
}

// awaitLogged is awaitFlush with a second try after a quick failure, such as a confirmation that
// ran out on the way.
func (g *Gate) awaitLogged(ctx context.Context, rev int64) bool {
	began := time.Now()
	return g.awaitFlush(ctx, rev) || ctx.Err() == nil && time.Since(began) < flushTimeout/2 && g.awaitFlush(ctx, rev)
}

// awaitFlush reports whether the log becomes complete up to a revision that the rules have seen.
// Revision 0 stands for any flush.
func (g *Gate) awaitFlush(ctx context.Context, rev int64) bool {
	g.mu.Lock()
	if logged := rev != 0 && g.rules.Logged(rev); logged || g.flushes.closed {
		g.mu.Unlock()
		return logged
	}
	f := g.flushFor(rev)
	g.mu.Unlock()
	select {
	case <-f.done:
		return f.logged
	case <-ctx.Done():
		return false
	}
}

// flushFor returns the first flush that covers a revision. g.mu is held.
func (g *Gate) flushFor(rev int64) *flush {
	if i := slices.IndexFunc(g.flushes.running, func(f *flush) bool { return f.covers >= rev }); i >= 0 {
		return g.flushes.running[i]
	}
	if g.flushes.next == nil {
		f := &flush{done: make(chan struct{})}
		g.flushes.next = f
		g.flushing.Go(func() { g.flush(f) })
	}
	return g.flushes.next
}

// awaitTurn returns when another flush may start.
func (g *Gate) awaitTurn(ctx context.Context) {
	if bound := g.flushes.bound.Load(); bound != nil {
		_ = bound.Wait(ctx) // It fails only with ctx, and so does the flush.
	}
	var last time.Time
	g.await(ctx, flushTimeout, func() bool {
		n := len(g.flushes.running)
		if n > 0 {
			last = g.flushes.running[n-1].began
		}
		return n < sizes.Limit(concurrentFlushes, 2)
	})
	g.await(ctx, time.Until(last.Add(flushSpacing)), func() bool { return len(g.flushes.running) == 0 })
}

func (g *Gate) flush(f *flush) {
	ctx, cancel := g.ForMachine(g.life)
	defer cancel()
	timeout := time.AfterFunc(g.timeFor(3, flushTimeout), cancel)
	defer timeout.Stop()
	g.awaitTurn(ctx)
	g.awaitConfirmation(ctx, true)

	g.mu.Lock()
	m := g.rules.BeginFlush()
	f.began, f.covers = time.Now(), m.Covers
	g.flushes.running, g.flushes.next = append(g.flushes.running, f), nil
	g.listBesideFlush()
	g.mu.Unlock()

	g.run(ctx, g.driver, func(t core.Turn) bool {
		wasLogged := m.Logged
		g.noteStep(ctx, f, &m) // A later stamp may spare this step a transaction.
		ended := m.Step(t, &g.Env, g.confirmed())
		g.noteStep(ctx, f, &m)
		if m.Logged && !wasLogged { // The waiters need only the first store.
			g.release(ctx, f, &m, g.confirmFlush(ctx))
			timeout.Reset(g.timeFor(1, flushLinger))
		}
		return ended
	})
	if !m.Logged {
		g.release(ctx, f, &m, false)
	}
}

// noteStep lets a flush that has read the copies take the waiters for all of them.
func (g *Gate) noteStep(ctx context.Context, f *flush, m *backup.Flush) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if ctx.Err() == nil { // Otherwise its revisions may be those of another etcd.
		g.rules.Divide(m)
		f.covers = m.Covers
	}
}

// release answers the waiters of a flush, and of all slower flushes that it covers.
func (g *Gate) release(ctx context.Context, f *flush, m *backup.Flush, confirmed bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	counts := confirmed && ctx.Err() == nil    // Otherwise its revisions may be those of another metastore.
	if failed := !m.Logged; counts || failed { // The rules must not learn of an object that does not count.
		g.rules.EndFlush(m)
	}
	g.flushes.running = slices.DeleteFunc(g.flushes.running, func(other *flush) bool {
		if other != f && (!counts || other.covers > m.Covers) {
			return false
		}
		other.logged = counts
		close(other.done)
		return true
	})
	g.wake()
}
