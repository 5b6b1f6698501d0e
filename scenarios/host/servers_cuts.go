package host

import (
	"context"
	"fmt"
	"io"
	"net"
	"slices"
	"strings"
	"time"

	"nova/core"
	"nova/prod/status"
)

const (
	// asideWithin is from when on a cut may fail no request at a ready server.
	asideWithin = 30 * time.Second
	// freedWithin is when a slot must be deleted. That takes a settlement, a rewrite, two backups and a trim.
	freedWithin = 90 * time.Second
	// healthyWithin is when status must have forgotten a fault.
	healthyWithin = 100 * time.Second
)

func (r *run) cut(from *node, to ...string) {
	kind := pick(r.rng, withErrors, silently)
	r.log.Info("paths are cut", "from", from.name, "to", to, "silently", kind == silently)
	for _, end := range to {
		r.net.cuts.set(path{from.name, end}, kind)
	}
}

func (r *run) allBuckets() []string {
	return slices.Concat(r.shape.buckets[core.Standard], r.shape.buckets[core.Express])
}

func (l Life) runWithALostBucket() Report {
	r := l.beginServers(2, stormy)
	return r.surviveCuts(func() { r.cut(pick(r.rng, r.stars...), r.allBuckets()...) })
}

// runWithCuts cuts any paths but those from one server to the buckets and the metastore.
func (l Life) runWithCuts() Report {
	r := l.beginServers(3, stormy)
	spared := r.rng.IntN(3)
	return r.surviveCuts(func() {
		for range 1 + r.rng.IntN(4) {
			i := (spared + 1 + r.rng.IntN(2)) % 3
			n, peer, third := r.stars[i], r.stars[spared], r.stars[3-i-spared]
			pick(r.rng,
				func() { r.cut(n, r.allBuckets()...) },
				func() { r.cut(n, pick(r.rng, r.allBuckets()...)) },
				func() { r.cut(n, toMetastore) },
				func() { r.cut(n, pick(r.rng, peer, third).name) },
				func() { r.cut(peer, n.name) },
				func() { r.cut(n, peer.name, third.name) },
				func() { r.cut(peer, n.name); r.cut(third, n.name) },
			)()
		}
	})
}

// surviveCuts judges service and duties while paths stay cut.
func (r *run) surviveCuts(cut func()) Report {
	u := r.newUser(0)
	defer u.over.CloseIdleConnections()
	topics := u.ledBy(len(r.stars), r.stars...)
	stop := r.keepBusy(topics, pick(r.rng, 0, 4, 4), time.Second, (*user).append)
	pooled := r.idleConnections()
	u.pause(4 * time.Second)
	cut()
	bound := time.After(asideWithin)
	time.Sleep(asideWithin - patience - 2*time.Second)
	stop()
	<-bound
	ready := u.readyServers()
	for i, n := range r.stars {
		_ = pooled[i].SetReadDeadline(time.Now().Add(time.Millisecond)) // A wire's never fails.
		_, err := io.ReadAll(pooled[i])
		if _ = pooled[i].Close(); err != nil && !slices.Contains(ready, n) && r.net.cuts.between(n.p.Load(), toMetastore) == intact {
			r.s.blame(fmt.Sprintf("server %s has stepped aside, and keeps a client's idle connection", n.name))
		}
	}
	if len(ready) == 0 {
		r.s.blame("one server reaches the buckets and the metastore, and none is ready")
	}
	u.expectServed(topics, ready)
	leaders, slots := r.leaders(topics), r.slots()
	for i, leader := range leaders {
		if !slices.ContainsFunc(ready, func(n *node) bool { return n.name == leader }) {
			r.s.blame(fmt.Sprintf("server %s is not ready, and leads stream %s", leader, topics[i].name))
		}
	}
	r.await(freedWithin, func() string {
		if !slices.Equal(u.readyServers(), ready) {
			r.s.blame("the cuts are the same, and other servers are ready")
		}
		left := slices.DeleteFunc(r.slots(), func(key string) bool { return !slices.Contains(slots, key) })
		if len(left) == 0 {
			return ""
		}
		return fmt.Sprintf("the duties do not go on: %d slots are left, such as %s", len(left), left[0])
	})
	u.expectServed(topics, ready)
	if !slices.Equal(r.leaders(topics), leaders) {
		r.s.blame("the cuts are the same, and other servers lead")
	}
	return u.expectRecovery(topics)
}

// idleConnections returns a connection to each server, as it lies in a client's pool.
func (r *run) idleConnections() (all []net.Conn) {
	for _, n := range r.stars {
		conn, err := n.dial(context.Background(), nil)
		if err == nil {
			_, err = io.WriteString(conn, "GET /healthz HTTP/1.1\r\nHost: server\r\n\r\n")
		}
		if err != nil {
			panic(err)
		}
		all = append(all, conn)
	}
	return all
}

// runWithAGeneralOutage takes the same from all servers, for a minute.
func (l Life) runWithAGeneralOutage() Report {
	r := l.beginServers(2, stormy)
	u := r.newUser(0)
	defer u.over.CloseIdleConnections()
	topics := u.ledBy(2, r.stars...)
	lost := pick(r.rng, []string{toSlots}, []string{toMetastore}, r.allBuckets())
	expectReady := func() {
		if len(u.readyServers()) < len(r.stars) {
			r.s.blame(fmt.Sprintf("all servers have lost %v, and one has left the balancer", lost))
		}
	}
	expectReady()
	for _, n := range r.stars {
		r.cut(n, lost...)
	}
	for began := time.Now(); time.Since(began) < time.Minute; u.pause(4 * time.Second) {
		if u.sendBatch(pick(u.rng, topics...), u.plainBatch(1, 10), nil).err == nil {
			r.s.blame(fmt.Sprintf("an append has succeeded without %v", lost))
		}
		expectReady()
	}
	report := r.status()
	named := slices.ContainsFunc(report.Reasons, func(reason string) bool { return strings.Contains(reason, "fails requests of clients") })
	if report.Verdict == status.Healthy || (!named && lost[0] != toMetastore) {
		r.s.blame(fmt.Sprintf("every append has failed for a minute, and status says %s: %q", report.Verdict, report.Reasons))
	}
	return u.expectRecovery(topics)
}

// expectRecovery mends all paths, and ends the run.
func (u *user) expectRecovery(topics []*topic) Report {
	r := u.r
	r.log.Info("all paths are mended")
	r.net.cuts.mend()
	r.await(asideWithin, func() string {
		if len(u.readyServers()) < len(r.stars) {
			return "all is well again, and a server is not ready"
		}
		return ""
	})
	r.await(healthyWithin, func() string {
		if report := r.status(); report.Verdict != status.Healthy {
			return fmt.Sprintf("all is well again, and status says %q", report.Reasons)
		}
		return ""
	})
	u.expectServed(topics, r.stars)
	return r.end(topics)
}

// await blames a problem that outlasts a bound.
func (r *run) await(bound time.Duration, problem func() string) {
	for began := time.Now(); ; {
		time.Sleep(5 * time.Second)
		what := problem()
		if what == "" {
			return
		}
		if time.Since(began) >= bound {
			r.s.blame(fmt.Sprintf("after %v: %s", bound, what))
			return
		}
	}
}

// slots returns the keys of all objects of chains.
func (r *run) slots() (all []string) {
	r.s.locked(func() {
		for _, b := range r.s.world.Buckets() {
			for i := range b.Len() {
				if key := b.Object(i).Key; strings.HasPrefix(key, "chain/") {
					all = append(all, key)
				}
			}
		}
	})
	return all
}

// runWithASlowLink delays one server's requests to the metastore. Its leases survive that.
func (l Life) runWithASlowLink() Report {
	r := l.beginServers(2, stormy)
	return r.surviveCuts(func() {
		r.net.cuts.delay(pick(r.rng, r.stars...), pick(r.rng, 700*time.Millisecond, 1200*time.Millisecond, 2500*time.Millisecond))
	})
}

// runWithFlapping cuts and mends one server's paths until it stays aside for 80 seconds. Then the other has the mishap.
func (l Life) runWithFlapping() Report {
	r := l.beginServers(2, stormy)
	u := r.newUser(0)
	defer u.over.CloseIdleConnections()
	topics, i := u.ledBy(2, r.stars...), r.rng.IntN(2)
	flapping, other := r.stars[i], r.stars[1-i]
	awaitReady := func(within time.Duration, want ...*node) {
		r.await(within, func() string {
			if !slices.Equal(u.readyServers(), want) {
				return fmt.Sprintf("%d servers can work, such as %s, and those are not the ready ones", len(want), want[0].name)
			}
			return ""
		})
	}
	for flap := range 5 {
		if flap > 0 {
			awaitReady(time.Minute, r.stars...)
		}
		r.cut(flapping, r.allBuckets()...)
		awaitReady(asideWithin, other)
		r.net.cuts.mend()
	}
	u.pause(10 * time.Second)
	if r.rng.IntN(3) > 0 {
		r.cut(other, r.allBuckets()...)
	} else {
		r.net.cuts.delay(other, 700*time.Millisecond)
	}
	awaitReady(asideWithin+15*time.Second, flapping)
	time.Sleep(5 * time.Second) // until the other has handed over
	u.expectServed(topics, []*node{flapping})
	return u.expectRecovery(topics)
}

// runWithASharedURL restarts a server with the URL of another.
func (l Life) runWithASharedURL() Report {
	r := l.beginServers(3, stormy)
	u := r.newUser(0)
	defer u.over.CloseIdleConnections()
	sound, wrong := r.stars[:2], r.stars[2]
	topics := u.ledBy(2, sound...)
	restartAt := func(n *node) {
		r.stop(wrong, starRestarted)
		wrong.announced.Store(n)
		wrong.down.Store(false)
	}
	r.net.open(pathCut, "to "+wrong.name)
	restartAt(pick(r.rng, sound...))
	time.Sleep(asideWithin)
	for range 5 { // Each rewrites its row every 20 seconds.
		u.expectServed(topics, sound)
		time.Sleep(4 * time.Second)
	}
	restartAt(nil)
	return u.expectRecovery(topics)
}
