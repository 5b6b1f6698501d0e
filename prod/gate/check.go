package gate

import (
	"context"
	"slices"
	"sync"
	"time"

	"nova/core"
	"nova/core/backup"
	"nova/internal/remedy"
	"nova/internal/retry"
)

// Errors that end a process.
var (
	// ErrSuperseded says that a restore has begun a later generation.
	ErrSuperseded = remedy.Restore.After("use the restored one, or finish that restore. If it is gone,").Errorf("%s", backup.Superseded)
	// ErrSetBack says that the metastore lacks something that was acted on.
	ErrSetBack = remedy.RestoreInPlace.Errorf("%s", backup.SetBack)
	// ErrForked is an ErrSetBack where a copy of the metastore, or a later state of it, has taken over.
	ErrForked = remedy.Restore.After("use that one. If it is gone,").Errorf("%w: %s", ErrSetBack, backup.Forked)
	// ErrReplaced says that the cluster has vanished from the metastore of a running process.
	ErrReplaced = remedy.RestoreInPlace.Errorf("the metastore holds this cluster no more")
)

const (
	// checkAtOpen is how long Open waits for the first check. After etcd's space alarm that compares
	// every row with a backup, which can take minutes.
	checkAtOpen = 10 * time.Second
	// slowStore is how long a check of all stores waits for the others once a standard store has passed.
	slowStore = 3 * time.Second
	// minCheckEvery spares idle processes with short dials. They confirm the generation on demand.
	minCheckEvery = 5 * time.Second
	// confirmWithin is how long an operation waits for the generation to be confirmed.
	confirmWithin = time.Second
	// lateCheck is when another check of a store may begin. The short lease is renewed 500 ms before its end.
	lateCheck = 300 * time.Millisecond
	// askOthersAfter is how long it waits for one store before it asks all.
	askOthersAfter = 100 * time.Millisecond
)

// keepChecked repeats the check of a start until it has passed, and after every reconnection.
func (g *Gate) keepChecked() {
	g.checkAll(g.life)
	close(g.tried)
	for g.life.Err() == nil {
		if state := g.currentState(); state == checked || state == refused {
			select {
			case <-g.recheck:
			case <-g.life.Done():
			}
		} else if !g.checkAll(g.life) {
			_ = retry.Sleep(g.life, duration(g.Env.Dials.BackoffFirst))
		}
	}
}

// AwaitFirstCheck waits until the check that Open began has ended, and returns why etcd is refused.
// It does not wait for a store that fails.
func (g *Gate) AwaitFirstCheck(ctx context.Context) error {
	select {
	case <-g.tried:
	case <-ctx.Done():
		return context.Cause(ctx)
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.refusal
}

func (g *Gate) currentState() state {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.state
}

// checkAll compares etcd with every store that answers, and reports whether etcd has passed.
func (g *Gate) checkAll(ctx context.Context) bool {
	g.mu.Lock()
	losses := g.losses
	g.mu.Unlock()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	if g.readCluster(ctx, g.checker).Rev == 0 {
		return false
	}
	var first sync.Once
	var passed core.Store
	var confirmed core.Ms
	var all sync.WaitGroup
	for store := range g.Stores {
		all.Go(func() {
			if c, ok := g.check(ctx, store, backup.CheckRows); ok && g.isStandard(store) {
				first.Do(func() { passed, confirmed = store, c.Confirmed; time.AfterFunc(g.timeFor(1, slowStore), cancel) })
			}
		})
	}
	all.Wait()
	g.mu.Lock()
	defer g.mu.Unlock()
	if passed == "" || g.state == refused || g.losses != losses {
		return false
	}
	if g.state == reconnected {
		g.Log.Info("the metastore matches the buckets: work goes on")
		g.rules = backup.Gate{}
	}
	g.state, g.confirmer = checked, passed
	g.rules.Confirm(confirmed, g.Now())
	g.wake()
	return true
}

func (g *Gate) isStandard(store core.Store) bool {
	return slices.Contains(g.Env.Stores.ByClass[core.Standard], store)
}

// check compares etcd with one store, and reports whether etcd has passed.
func (g *Gate) check(ctx context.Context, store core.Store, depth backup.Depth) (c backup.Check, ok bool) {
	g.mu.Lock()
	losses, began, unreadable := g.losses, g.instant(), g.term.unreadable
	c.Term = g.term.known
	g.mu.Unlock()
	v, confirmed, answered := core.Working, false, false
	g.run(ctx, g.checker, func(t core.Turn) bool {
		if v = c.Step(t, &g.Env, store, depth); c.Confirmed != 0 && !confirmed { // etcd may take long to answer the rest.
			confirmed = true
			g.confirm(store, &c, began, losses)
		}
		if asked := c.Question; asked != 0 && c.Finding == backup.Sound && !answered {
			answered = true
			g.running.Go(func() { g.answer(g.life, store, asked) })
		}
		return v != core.Working
	})
	g.noteUnreadable(store, c.Unreadable, unreadable)
	return c, !g.refuseFor(c.Finding) && v == core.Done
}

// refuseFor ends all work of the process, and reports that, unless the finding is backup.Sound.
func (g *Gate) refuseFor(f backup.Finding) bool {
	switch f {
	case backup.Sound:
		return false
	case backup.Superseded:
		g.refuse(ErrSuperseded)
	case backup.SetBack:
		g.refuse(ErrSetBack)
	case backup.Forked:
		g.refuse(ErrForked)
	}
	return true
}

// confirm takes a check's listing, unless the connections were lost since it began. One listing shows
// both the terms, which flushes rely on, and the generation, which requests to stores rely on.
func (g *Gate) confirm(store core.Store, c *backup.Check, began backup.Instant, losses int) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.losses != losses {
		return
	}
	g.term.known = max(g.term.known, c.Term)
	g.lease.Renew(began)
	if g.isStandard(store) && g.rules.Listed(began) { // Only standard stores hold terms, while every store holds the generation.
		g.term.lister = store
	}
	if g.state == checked {
		g.rules.Confirm(c.Confirmed, g.Now())
		g.confirmer = store
	}
	g.wake() // The lease is renewed in every state.
}

func (g *Gate) confirmed() core.Ms {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.rules.Confirmed()
}

// refuse ends all work of the process.
func (g *Gate) refuse(why error) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.state != refused {
		g.state, g.refusal = refused, why
		g.dropMachines(why)
	}
}

// watch checks one store periodically, and has it confirm the generation when asked. A check that is late does not
// hold up the next, since each confirms only the time at which it began.
func (g *Gate) watch(store core.Store) {
	due := time.NewTicker(CheckEvery(&g.Env.Dials))
	defer due.Stop()
	for g.currentState() != refused {
		depth := backup.CheckGeneration
		select {
		case <-due.C:
			depth = backup.CheckLog
		case <-g.asks[store]:
		case <-g.life.Done():
			return
		}
		passed := make(chan bool, 1)
		g.running.Go(func() { passed <- g.checkForWatch(store, depth) })
		select {
		case ok := <-passed:
			if !ok {
				_ = retry.Sleep(g.life, duration(g.Env.Dials.BackoffFirst))
				continue
			}
		case <-time.After(g.timeFor(1, lateCheck)):
			continue
		}
		select {
		case <-g.asks[store]: // The check has answered this.
		default:
		}
	}
}

// checkForWatch bounds a check that was asked for, and so how many are in flight.
func (g *Gate) checkForWatch(store core.Store, depth backup.Depth) bool {
	ctx, cancel := g.life, func() {}
	if depth == backup.CheckGeneration {
		ctx, cancel = context.WithTimeout(ctx, g.timeFor(1, flushTimeout))
	}
	defer cancel()
	c, ok := g.check(ctx, store, depth)
	if c.Confirmed == 0 {
		g.doubtsLease.Store(true)
	}
	return ok
}

// awaitConfirmation returns once the generation is confirmed recently enough, or after
// confirmWithin. A write expires with the confirmation, and so needs a more recent one.
func (g *Gate) awaitConfirmation(ctx context.Context, forWrite bool) {
	usable := g.Env.Dials.Admission
	if forWrite {
		usable = min(usable, 2*g.Env.Dials.Confirm)
	}
	began := g.Now()
	if !g.await(ctx, askOthersAfter, func() bool { return g.renewConfirmation(began, usable, false) }) {
		g.await(ctx, g.timeFor(1, confirmWithin), func() bool { return g.renewConfirmation(began, usable, true) })
	}
}

// renewConfirmation asks for another confirmation once three quarters of the usable time have passed.
// It reports whether an operation that began at some time need not wait for that. g.mu is held.
func (g *Gate) renewConfirmation(began, usable core.Ms, everywhere bool) bool {
	age := min(began, g.Now()) - g.rules.Confirmed() // The clock may have been set back.
	if !g.rules.Current(&g.Env.Dials, g.Now()) {
		age = usable
	}
	for store, ask := range g.asks {
		if age >= usable*3/4 && (everywhere || store == g.confirmer) && g.state == checked {
			signal(ask)
		}
	}
	return age < usable || g.state == refused
}
