package host

import (
	"context"
	"time"

	"nova/core"
	"nova/prod/store/dir"
)

// One seed in directoriesEvery runs nova serve without a bucket, under many faults of its disk.
const directoriesEvery, directoriesAt = 20, 12

// hasOneServer picks three seeds in eleven, of all other kinds alike, for the setup that most users have.
func hasOneServer(seed uint64) bool { return seed%11%4 == 2 }

// beginOneServer starts a nova serve --data, with buckets or without.
func (l Life) beginOneServer(s shape, hasBucket bool) *run {
	l.shape = s
	l.shape.servers, l.shape.onPebble, l.shape.unprobed = 1, true, true
	if !hasBucket {
		l.shape.directory, l.shape.buckets = true, [core.Classes][]string{{dir.Name}, {dir.Name}}
		l.Dials = func(d *core.Dials) { d.PartMin, d.PartMax, d.PartCount = d.OutputCap, 4<<30, 1 }
	}
	return l.begin()
}

// runOnADirectory has a few users work on a server whose machine loses its power, whose syncs fail, and whose disk fills.
func (l Life) runOnADirectory() Report {
	drawn := drawShape(l.Seed)
	r := l.beginOneServer(shape{weather: stormy, encrypted: drawn.encrypted, recent: drawn.recent, batch: drawn.batch}, false)
	u, m, draw := r.newUser(0), r.machines[0], newRand(r.seed, 50)
	defer u.over.CloseIdleConnections()
	topics := u.ledBy(3, r.stars...)
	stop := r.keepBusy(topics, 5, 300*time.Millisecond, func(u *user, t *topic) {
		if u.append(t); t == topics[2] && u.oneIn(3) {
			u.deleteStream(basin, t.name)
			_ = u.createStream(basin, t.name, settings{}) // It is judged.
		}
	})
	for until := time.Now().Add(6 * l.For); time.Now().Before(until); { // Until slots are deleted.
		time.Sleep(time.Duration(300+draw.IntN(1500)) * time.Millisecond)
		m.injectFault(draw)
	}
	stop()
	r.undoAsTenant(m.fillBriefly)
	return r.end(topics)
}

// runOnOneServer gives one server the users, themes and recoveries of an ordinary seed. The faults of its disk
// join those of its process, its clients and its buckets.
func (l Life) runOnOneServer() Report {
	s := drawShape(l.Seed)
	s.cache, s.onUse, s.bulk = false, l.Seed%4 == 2, l.Seed%3 == 1
	r := l.beginOneServer(s, newRand(l.Seed, 60).IntN(2) == 0)
	topics := []*topic{{name: "s", stamped: true}, {name: "s/a", maxAge: 1, stamped: l.Seed%2 == 0}, {name: "s1"}}
	until, over := context.WithTimeout(context.Background(), 2*l.For)
	defer over()
	users := r.startUsers(until, topics, true)
	r.startThemes(users, topics)
	awaitRecoveries := r.startRecoveries(until, topics)
	r.aimUntil(until)
	r.net.faulty.Store(r.shape.weather == stormy)
	r.havoc(time.Now().Add(2 * l.For))
	users.Wait()
	r.net.faulty.Store(false)
	awaitRecoveries()
	return r.end(topics)
}

// injectIntoOneServer injects a fault of the disk in half of the cases.
func (r *run) injectIntoOneServer() {
	switch {
	case r.rng.IntN(2) == 0:
		r.machines[0].injectFault(r.rng)
	case r.shape.directory:
		r.inject(pick(r.rng, processFroze, starRestarted))
	default:
		r.inject(pick(r.rng, processFroze, starRestarted, starRestarted, storeAway, storeHung, bucketAway))
	}
}
