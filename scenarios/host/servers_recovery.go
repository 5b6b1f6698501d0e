package host

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"nova/core/format"
	"nova/core/keys"
	"nova/sim/world"
)

// mishapRuns are the runs of several servers whose mishaps last, return and repeat.
var mishapRuns = []func(Life) Report{
	Life.runWithFailovers, Life.runWithASlowLink, Life.runWithAWrongSchema, Life.runWithFlapping,
	Life.runWithAWrongDatabase, Life.runWithAFailBack, Life.runWithDeploys, Life.runWithASharedURL,
}

const (
	// resumesWithin is the manual's bound with the dials of a run: a killed server's turn of 15 s, the grace
	// period of 40 s, three questions of 10 s with their pauses, and a restore. After a kill of the restorer
	// the turn and a question come again.
	resumesWithin = 150 * time.Second
	// resumesAsShipped is the manual's bound with production's dials.
	resumesAsShipped = 7 * time.Minute
	// seenWithin is when a server has asked who runs, and has been answered.
	seenWithin = 20 * time.Second
	// turnsWithin is longer than a grace period and a question.
	turnsWithin = time.Minute
)

// recovery is a run of servers that are meant to come back by themselves. The first four rules of package
// start are judged by expectService, serveOnce, expectNoTakeover and noteRestore.
type recovery struct {
	*run
	u           *user
	topics      []*topic
	stopClients func()
	url         *metaAddress
	changes     int
}

func (l Life) beginRecovery(servers int) *recovery {
	l.shape.recovers = true
	r := &recovery{run: l.beginServers(servers, stormy)}
	r.u = r.newUser(0)
	r.topics = r.u.ledBy(2, r.stars...)
	r.s.locked(func() { r.url = r.s.address })
	r.stopClients = r.keepBusy(r.topics, pick(r.rng, 0, 2, 4), 3*time.Second, (*user).append)
	return r
}

// finish gives every server the right database, and ends the run.
func (r *recovery) finish() Report {
	defer r.u.over.CloseIdleConnections()
	r.net.cuts.mend()
	r.strikesRestorer.Store(nil)
	var right *metaAddress
	r.s.locked(func() { right = r.s.address })
	for _, n := range r.stars {
		if n.address != right {
			r.redeploy(n, right)
		}
	}
	r.expectService(r.stars...)
	r.stopClients()
	return r.end(r.topics)
}

// redeploy restarts a server with an address of its database.
func (r *recovery) redeploy(n *node, a *metaAddress) {
	if a != n.address {
		r.net.open(metastoreLost, n.name)
	}
	if how := pick(r.rng, starRestarted, starKilled); !n.down.Load() {
		r.stop(n, how)
	}
	r.s.locked(func() { n.address = a })
	n.down.Store(false)
}

// scaleToZero stops servers, and starts them again after an event.
func (r *recovery) scaleToZero(servers []*node, event func()) {
	for _, n := range servers {
		r.stop(n, pick(r.rng, starRestarted, starKilled))
	}
	event()
	for _, n := range servers {
		n.down.Store(false)
	}
}

func (r *recovery) emptyVolume() (v *volume) {
	r.s.locked(func() { v = r.s.newVolume(world.Meta{}) })
	return v
}

// laggingStandby returns a copy that lacks an acknowledged change, and perhaps a term. The cluster must be served.
func (r *recovery) laggingStandby(serving ...*node) (v *volume) {
	r.s.locked(func() {
		v = r.s.newVolume(snapshotFrom(&r.s.world.Meta, r.s.world.Meta.Rev()))
		v.mark = r.s.address.volume.mark
	})
	if r.rng.IntN(3) == 0 {
		r.redeploy(serving[0], serving[0].address)
		r.expectService(serving...)
	}
	r.balanced.Store(&serving)
	defer r.balanced.Store(nil)
	r.eventually("a stream is created", func() bool {
		r.changes++
		return r.u.createStream(basin, fmt.Sprint("change", r.changes), settings{}) == nil
	})
	return v
}

// replace takes the database away for a moment, and has another volume answer. It returns the one before.
func (r *recovery) replace(a *metaAddress, v *volume) (before *volume) {
	r.net.open(metastoreLost, "")
	r.s.locked(func() { before, a.down = a.volume, true })
	r.u.pause(5 * time.Second)
	r.log.Info("a database is replaced", "from", before.name, "to", v.name)
	r.s.locked(func() { r.mount(a, v) })
	return before
}

func (r *recovery) newAddress(v *volume) *metaAddress {
	a := &metaAddress{}
	r.s.locked(func() { r.mount(a, v) })
	return a
}

// expectService requires that some servers come to take appends.
func (r *recovery) expectService(servers ...*node) {
	r.await(resumesWithin, func() string {
		ready := r.u.readyServers()
		for _, n := range servers {
			if !slices.Contains(ready, n) {
				return fmt.Sprintf("a database and the buckets work, and server %s is not ready: %s", n.name, n.p.Load().waitsFor())
			}
			if err := r.u.sendBatch(pick(r.rng, r.topics...), r.u.plainBatch(1, 10), n).err; err != nil {
				return fmt.Sprintf("a database and the buckets work, and server %s takes no append: %v", n.name, err)
			}
		}
		return ""
	})
	if len(servers) == len(r.stars) {
		r.net.endAll(metastoreLost)
	}
}

// expectNoTakeover requires that servers on another database leave the cluster alone, and say why.
func (r *recovery) expectNoTakeover(others ...*node) {
	before := r.newestGeneration()
	time.Sleep(turnsWithin)
	if now := r.newestGeneration(); now != before {
		r.s.blame(fmt.Sprintf("the cluster was served in generation %d, and generation %d has begun", before, now))
	}
	for _, n := range others {
		if p := n.p.Load(); p.runs.Load() || !strings.Contains(p.waitsFor(), "another metastore") {
			r.s.blame(fmt.Sprintf("the cluster runs elsewhere, and server %s says %q", n.name, p.waitsFor()))
		}
	}
}

func (r *run) newestGeneration() (newest uint32) {
	r.s.locked(func() {
		for _, b := range r.s.beside.Buckets() {
			for i := range b.Len() {
				_, key, _ := strings.Cut(b.Object(i).Key, "/")
				if generation, err := keys.ParseGenerationObject(key); err == nil {
					newest = max(newest, generation)
				}
			}
		}
	})
	return newest
}

func generationIn(meta *world.Meta) uint32 {
	row, _ := meta.Lookup(keys.GenerationKey)
	generation, _ := format.DecodeNumber(row.Val) // 0 if the row is missing
	return uint32(generation)
}

// wrongVolume is what a database comes back with: too little, or nothing.
func (r *recovery) wrongVolume() *volume {
	if r.rng.IntN(3) == 0 {
		return r.emptyVolume()
	}
	return r.laggingStandby(r.stars...)
}

// runWithFailovers loses the database's last changes twice. The server that restores may be killed, or lose its buckets.
func (l Life) runWithFailovers() Report {
	r := l.beginRecovery(2)
	for range 2 {
		v, struck := r.wrongVolume(), make(chan *node, 1)
		strike := pick(r.rng,
			func(*node) {},
			func(n *node) { r.die(n, starKilled) },
			func(n *node) {
				for _, bucket := range r.allBuckets() {
					r.net.cuts.set(path{n.name, bucket}, cutKind(1+r.seed/80%2))
				}
				struck <- n
			})
		r.strikesRestorer.Store(&strike)
		r.scaleToZero(r.stars[:r.rng.IntN(3)], func() { r.replace(r.url, v) })
		r.await(resumesWithin, func() string {
			if len(r.u.readyServers()) == 0 || r.strikesRestorer.Load() != nil {
				return "a database and the buckets work, and no server is ready"
			}
			return ""
		})
		select {
		case n := <-struck:
			r.expectService(slices.DeleteFunc(slices.Clone(r.stars), func(other *node) bool { return other == n })...)
			r.net.cuts.mend()
		default:
		}
		r.expectService(r.stars...)
	}
	return r.finish()
}

// runWithAFailBack has the intact database return while the other is being restored, or later. They may change again.
func (l Life) runWithAFailBack() Report {
	r := l.beginRecovery(2)
	other := r.replace(r.url, r.wrongVolume())
	before := r.newestGeneration()
	for began := time.Now(); r.newestGeneration() == before && time.Since(began) < resumesWithin; {
		time.Sleep(200 * time.Millisecond)
	}
	for range pick(r.rng, 1, 1, 2, 3) {
		time.Sleep(pick(r.rng, 0, 0, 3*time.Second, 12*time.Second))
		r.scaleToZero(r.stars[:pick(r.rng, 0, 0, 1, 2)], func() { other = r.replace(r.url, other) })
	}
	r.expectService(r.stars...)
	return r.finish()
}

// runWithAWrongSchema has a supervised server on an empty schema while the others are away or recover.
func (l Life) runWithAWrongSchema() Report {
	r := l.beginRecovery(3)
	right, wrong, schema := r.stars[:2], r.stars[2], r.emptyVolume()
	r.s.locked(func() { schema.refusable = true })
	if r.rng.IntN(3) == 0 { // It starts while they recover, and has not seen them serve.
		r.scaleToZero(r.stars[2:], func() {
			r.replace(r.url, r.laggingStandby(right...))
			a := r.newAddress(schema)
			time.Sleep(5 * time.Second)
			r.s.locked(func() { wrong.address = a })
		})
		r.expectService(right...)
	} else {
		r.redeploy(wrong, r.newAddress(schema))
	}
	time.Sleep(2 * seenWithin) // It may wait for its killed predecessor's turn.
	r.s.locked(func() { schema.barred = true })
	if r.rng.IntN(3) > 0 {
		r.scaleToZero(right, func() { time.Sleep(30 * time.Second) })
	} else {
		r.replace(r.url, r.laggingStandby(right...))
	}
	r.expectService(right...)
	return r.finish()
}

// runWithAWrongDatabase has a server that knows only the old primary. That may return, and outlast the new one.
func (l Life) runWithAWrongDatabase() Report {
	r := l.beginRecovery(3)
	right, wrong := r.stars[:2], r.stars[2]
	old := r.newAddress(r.url.volume)
	r.redeploy(wrong, old)
	r.expectService(r.stars...)
	standby := r.laggingStandby(r.stars...)
	r.net.open(metastoreLost, "")
	r.s.locked(func() { old.down = true })
	r.scaleToZero(right[:pick(r.rng, 0, 1, 2, 2)], func() { r.replace(r.url, standby) })
	if r.rng.IntN(2) == 0 {
		time.Sleep(seenWithin)
		r.redeploy(wrong, r.url)
		r.expectService(r.stars...)
		return r.finish()
	}
	r.expectService(right...)
	r.s.locked(func() { r.mount(old, old.volume) })
	r.expectNoTakeover(wrong)
	if r.rng.IntN(2) == 0 {
		r.s.locked(func() { r.url.down = true })
		r.expectService(wrong)
	}
	return r.finish()
}

// askAfterChanges changes streams through one server, and asks another about them. That one may fail.
func (r *recovery) askAfterChanges(changer, asked *node) {
	u := r.u.as(r.u.credential)
	for _, t := range r.topics {
		u.staysAt = changer
		u.sendBatch(t, u.plainBatch(1, 10), nil)
		_ = u.createStream(basin, t.name+"/new", settings{}) // It is judged.
		u.staysAt = asked
		if asked.p.Load().isPlain { // Only the short lease covers lists; see gate.MayAnswer.
			u.tail(t, nil)
			continue
		}
		u.showStream(basin, t.name+"/new")
		u.tail(t, nil)
		for range 3 {
			u.listStreams(basin)
		}
	}
}
