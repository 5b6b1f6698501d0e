package host

import (
	"context"
	"fmt"
	"slices"
	"time"

	"nova/prod/s2"
)

// runWithRollingRestarts restarts two servers, one after the other, in half of the seeds with all of production's
// dials. Only a request at the stopping server may fail, once its shutdown delay is over, and slow lines.
func (l Life) runWithRollingRestarts() Report {
	rng := newRand(l.Seed, 7)
	l.shape.shippedDials, l.shape.together, l.shape.onUse = l.Seed/10%2 == 0, rng.IntN(3) == 0, true
	l.shape.shutdownDelay = pick(rng, 0, 300*time.Millisecond, time.Second)
	r := l.beginServers(pick(rng, 2, 2, 3), calm)
	u := r.newUser(0)
	defer u.over.CloseIdleConnections()
	topics := u.ledBy(4, r.stars...)
	u.sendBeyondARefusal(topics[0])
	for turn, n := range r.stars[:2] {
		r.restartAmidWork(u, n, topics, &topic{name: fmt.Sprint("new", turn)})
		n.down.Store(false)
		time.Sleep(2 * time.Second) // until they know each other
	}
	if u.expectServed(topics[:2], r.stars); rng.IntN(2) == 0 {
		killed := r.stars[0]
		r.stop(killed, starKilled)
		time.Sleep(aftermath)
		u.expectServed(topics[:2], r.stars[1:])
		killed.down.Store(false)
		time.Sleep(2 * time.Second)
	}
	return r.end(topics)
}

// restartAmidWork stops a server. Meanwhile some of its clients stay with it, and others create a stream by using it.
func (r *run) restartAmidWork(u *user, n *node, topics []*topic, unused *topic) {
	var stayers group
	until := stayers.start()
	r.aimUntil(until)
	r.balanced.Store(new(slices.DeleteFunc(slices.Clone(r.stars), func(other *node) bool { return other == n })))
	defer r.balanced.Store(nil)
	u.workThrough(topics, (*user).append, func() {
		time.Sleep(300 * time.Millisecond)
		for _, do := range []func(*user, *topic){(*user).append, (*user).append, (*user).look, (*user).waitAtTail} {
			v := r.newUser(1 + r.rng.IntN(1<<20))
			v.staysAt = n
			stayers.all.Go(func() { v.work(until, 150*time.Millisecond, func() { do(v, pick(v.rng, topics[2:]...)) }) })
		}
		for range 2 {
			v := r.newUser(1 + r.rng.IntN(1<<20))
			stayers.all.Go(func() { v.useFirst(until, unused) })
		}
		u.pause(300 * time.Millisecond)
		stayers.all.Go(func() {
			if time.Sleep(10 * time.Millisecond); slices.Contains(u.readyServers(), n) {
				r.s.blame(fmt.Sprintf("server %s stops, and is ready", n.name))
			}
		})
		r.stop(n, starRestarted)
		stayers.end()
	})
}

// useFirst appends to a stream that may not exist yet, and reads it.
func (u *user) useFirst(until context.Context, t *topic) {
	defer u.over.CloseIdleConnections()
	if u.pauseForAim(600 * time.Millisecond); until.Err() == nil {
		pick(u.rng, u.append, u.appendBatch, u.look)(t)
		u.look(t)
	}
}

// waitAtTail waits for longer than a stopping server does.
func (u *user) waitAtTail(t *topic) {
	u.read(t, nil, s2.Read{From: s2.FromTail, Count: new(1 + u.rng.Uint64N(40)), Wait: new(2 * time.Second)}, u.anyMedia())
}
