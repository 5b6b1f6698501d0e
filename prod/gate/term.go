package gate

import (
	"context"
	"crypto/rand"
	"errors"
	"time"

	"nova/core"
	"nova/core/backup"
	"nova/internal/retry"
	"nova/prod/driver"
)

var errNoTerm = errors.New("the start of this process cannot be recorded in the buckets, which needs the metastore and a standard store")

// term is the process's progress with backup.TakeTerm since it connected to etcd.
type term struct {
	attempt    *attempt // the last one; or nil
	failures   int
	known      int64          // see backup.Check.Term
	lister     core.Store     // the standard store that has confirmed last
	listBegan  backup.Instant // of the last check that was begun for a flush
	unreadable string         // see noteUnreadable
}

type attempt struct {
	done    chan struct{}
	outcome core.Outcome // Unknown until done is closed
	retryAt time.Time    // zero while it runs
}

// BeginTerm starts to take the term that the process needs for its first change. A star calls it,
// so that this overlaps its wait for the registration of its predecessor.
func (g *Gate) BeginTerm() {
	if g.knownCluster().Rev != 0 {
		g.attemptTerm()
	}
}

// TakeTerm takes that term now, and reports whether it has succeeded.
func (g *Gate) TakeTerm(ctx context.Context) bool { return g.awaitTerm(ctx) == core.OK }

// awaitTerm returns OK once the process may stamp, and otherwise the outcome of its transaction.
func (g *Gate) awaitTerm(ctx context.Context) core.Outcome {
	a := g.attemptTerm()
	if a == nil {
		return core.OK
	}
	select {
	case <-a.done:
		return a.outcome
	case <-ctx.Done():
		return core.Unknown
	}
}

// attemptTerm returns the attempt to wait for, or nil if the term is taken.
func (g *Gate) attemptTerm() *attempt {
	g.mu.Lock()
	defer g.mu.Unlock()
	switch last := g.term.attempt; {
	case last == nil:
	case last.outcome == core.OK:
		return nil
	case last.retryAt.IsZero() || time.Now().Before(last.retryAt):
		return last
	}
	a := &attempt{done: make(chan struct{}), outcome: core.Unknown}
	if g.flushes.closed {
		close(a.done)
		return a
	}
	timeout := g.timeFor(1, slowStore) << min(g.term.failures/2, 3)
	g.term.attempt = a
	g.running.Go(func() {
		defer close(a.done)
		outcome := g.takeTerm(timeout)
		g.mu.Lock()
		defer g.mu.Unlock()
		if g.term.attempt != a { // The connections were lost meanwhile.
			return
		}
		a.outcome, a.retryAt = outcome, time.Now()
		if outcome == core.NoSpace { // Otherwise each refused change would list the stores.
			a.retryAt = a.retryAt.Add(duration(backup.Handover(&g.Env.Dials)))
		}
		if outcome == core.Unknown {
			g.term.failures++
		}
	})
	return a
}

// takeTerm gives each request to a store some time.
func (g *Gate) takeTerm(timeout time.Duration) core.Outcome {
	ctx, cancel := g.ForMachine(g.life)
	defer cancel()
	began, beganMs := time.Now(), g.Now()
	driver, err := g.newDriver(false, func(o *driver.Options) {
		o.Now = func() core.Ms { return beganMs + core.Ms(time.Since(began).Milliseconds()) } // No step of the clock shortens the handover.
		o.Tries, o.Stores = 1, map[core.Store]driver.ObjectStore{}
		for name, store := range g.Stores {
			o.Stores[name] = boundedStore{store, timeout, duration(backup.Handover(&o.Dials)) / 2}
		}
	})
	if err != nil {
		return core.Unknown
	}
	defer driver.Close()
	if g.readCluster(ctx, driver).Rev == 0 {
		return core.Unknown
	}
	var m backup.TakeTerm
	env, v := g.Env, core.Working
	env.Process = g.NoncePrefix + rand.Text()
	g.run(ctx, driver, func(t core.Turn) bool {
		v = m.Step(t, &env)
		return v != core.Working
	})
	switch {
	case g.refuseFor(m.Finding):
	case v == core.Done:
		return core.OK
	case m.NoSpace:
		return core.NoSpace
	}
	return core.Unknown
}

// noteUnreadable reports the object of a term if it was already unreadable before this check began. Otherwise
// a later term may just have replaced it.
func (g *Gate) noteUnreadable(store core.Store, key, before string) {
	if key == "" {
		return
	}
	if key == before {
		g.Log.Error("the object that records an unfinished start is damaged: make sure that no copy of the metastore is in use, and delete it",
			"object", string(store)+"/"+g.ClusterID+"/"+key)
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	g.term.unreadable = key
}

// storeTries is how often a request is sent before a term goes without its store.
const storeTries = 3

// boundedStore repeats a request that fails, and gives up on a store that hangs.
type boundedStore struct {
	driver.ObjectStore
	timeout, pause time.Duration
}

func (s boundedStore) Delete(ctx context.Context, keys []string) ([]core.Reply, error) {
	ctx, cancel := context.WithTimeout(ctx, s.timeout)
	defer cancel()
	return s.ObjectStore.Delete(ctx, keys)
}

func (s boundedStore) Do(ctx context.Context, op core.Op, body *driver.Body) (core.Reply, error) {
	ctx, cancel := context.WithTimeout(ctx, s.timeout)
	defer cancel()
	for try := 1; ; try++ {
		reply, err := s.ObjectStore.Do(ctx, op, body)
		if reply.Outcome != core.Unknown || try == storeTries || ctx.Err() != nil {
			return reply, err
		}
		_ = retry.Sleep(ctx, s.pause*time.Duration(try))
	}
}
