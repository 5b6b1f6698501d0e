package auditor

import (
	"context"
	"sync"
	"time"

	"nova/core"
	"nova/core/keys"
	"nova/prod/auditlog"
	"nova/prod/cluster"
)

// nudger wakes an auditor's drains when a marker is written that ripens before they would
// look again. Nothing depends on it: a drain that is not woken finds the marker when it looks.
// However much is written, there is a pause between two pokes.
type nudger struct {
	poke        func()
	pause       time.Duration // between two pokes, at least
	horizon     core.Ms       // what ripens later than this is found by polling in time
	orphanGrace core.Ms       // from an intent's birth to its judgement
	now         func() core.Ms
	wake        chan struct{}

	mu         sync.Mutex
	nextPoke   core.Ms // when the drains must be woken next; 0: nothing is due
	extraPokes int     // that follow, a pause apart: a drain that was at work missed the first
}

// leastPause is between two pokes whatever the dials.
const leastPause = 50 * time.Millisecond

func newNudger(d *core.Dials, poke func()) *nudger {
	gap := max(time.Duration(d.PollEvery)*time.Millisecond/10, leastPause)
	return &nudger{poke: poke, pause: gap, horizon: d.PollEvery, orphanGrace: d.OrphanGrace, now: cluster.WallClock, wake: make(chan struct{}, 1)}
}

// ripensAt is when the marker of a row that was written is ripe, if it leads a drain
// to one.
func (n *nudger) ripensAt(key string) (core.Ms, bool) {
	d, err := keys.ParseDue(key)
	switch {
	case err != nil || d.Queue.Scheduled() != d.Sched: // not a marker's; or its schedule row says when
		return 0, false
	case d.Queue == keys.GC:
		return n.now(), true
	case d.Queue == keys.Orphan:
		return d.At + n.orphanGrace, true
	}
	return d.At, true
}

// rowWritten is told of a row that was written; "" means that some may have been missed.
func (n *nudger) rowWritten(key string) {
	at, now := core.Ms(0), n.now()
	if key != "" {
		var ok bool
		if at, ok = n.ripensAt(key); !ok || at > now+n.horizon {
			return
		}
	}
	at = max(at, now, 1)
	n.mu.Lock()
	if n.nextPoke == 0 || at < n.nextPoke {
		n.nextPoke = at
	}
	// A drain that is at work when it is poked does not hear it: once more.
	n.extraPokes = 1
	n.mu.Unlock()
	select {
	case n.wake <- struct{}{}:
	default:
	}
}

// pokeUntilDone pokes until ctx ends.
func (n *nudger) pokeUntilDone(ctx context.Context) {
	timer := time.NewTimer(time.Hour)
	defer timer.Stop()
	last := time.Time{}
	for {
		n.mu.Lock()
		wait := time.Hour
		if n.nextPoke != 0 {
			wait = max(time.Duration(n.nextPoke-n.now())*time.Millisecond, n.pause-time.Since(last), 0)
		}
		due := wait == 0
		if due {
			if n.nextPoke = 0; n.extraPokes > 0 {
				n.extraPokes, n.nextPoke = n.extraPokes-1, n.now()
			}
		}
		n.mu.Unlock()
		if due {
			last = time.Now()
			n.poke()
			continue
		}
		timer.Reset(wait)
		select {
		case <-timer.C:
		case <-n.wake:
		case <-ctx.Done():
			return
		}
	}
}

// watchQueues nudges each drain by what is written to its queue, until ctx ends.
func (a *Auditor) watchQueues(ctx context.Context) {
	var all sync.WaitGroup
	var nudgers [keys.Queues]*nudger
	for q := range nudgers {
		nudgers[q] = newNudger(&a.Host.Env.Dials, func() { a.Host.Driver.NudgeBranch(core.Branch(q)) })
		all.Go(func() { nudgers[q].pokeUntilDone(ctx) })
	}
	written := func(key string) {
		own, known := auditlog.QueueOf(key)
		for q, n := range nudgers {
			if !known || keys.Queue(q) == own {
				n.rowWritten(key)
			}
		}
	}
	for _, of := range []string{"due/", "sched/"} {
		all.Go(func() { a.Host.Session.Watch(ctx, of, keys.PrefixEnd(of), written) })
	}
	all.Wait()
}
