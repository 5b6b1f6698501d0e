package host

import (
	"fmt"
	"net/http"
	"strings"
	"time"

	"nova/core/keys"
	"nova/internal/testkit/memstores"
)

// In these deploys the new server meets no fault, and the old one is late to notice it.

// deployUnnoticed replaces a server that has nothing left to write and cannot reach the buckets. Only its read
// lease keeps it from giving stale answers.
func (d *deploys) deployUnnoticed(old, next *node) {
	time.Sleep(aftermath)
	d.u.expectServed(d.topics[:2], []*node{old})
	time.Sleep(aftermath)
	defer d.net.open(metastoreLost, "")()
	d.cut(old, d.allBuckets()...)
	d.launch(next, nil)
	d.awaitReady(next)
	d.askAfterChanges(next, old)
	d.net.cuts.mend()
	d.expectOneServer(time.Minute)
}

// replaceAPlainServer first restarts the old server without --take-over. It then has the long read lease, and
// takes appends until its chain has a fence.
func (d *deploys) replaceAPlainServer(old, next *node) {
	for _, n := range d.spare() {
		d.remove(n, starKilled)
	}
	defer d.net.open(metastoreLost, "")()
	d.remove(old, starRestarted)
	d.launchOn(old, old.address, func(l *launch) {
		l.server.Restore, l.server.TakeOver, l.isPlain = false, false, true
		l.exits = func(error) { old.down.Store(true) }
	})
	d.awaitReady(old)
	if d.rng.IntN(2) == 0 {
		d.deployUnnoticed(old, next)
		return
	}
	var client group
	until, u := client.start(), d.newUser(1+d.rng.IntN(1<<20))
	u.staysAt = old
	client.all.Go(func() { // A change would make the server notice.
		u.work(until, 300*time.Millisecond, func() { u.sendBatch(d.topics[0], u.plainBatch(1, 10), nil) })
	})
	time.Sleep(time.Second)
	d.launch(next, d.delayFence)
	time.Sleep(3 * time.Second)
	client.end()
	d.awaitReady(next)
	d.expectOneServer(time.Minute)
}

// replaceASlowServer replaces a server that goes on creating streams. Its listings are answered late, or its
// writes to the change log land late.
func (d *deploys) replaceASlowServer(old, next *node) {
	defer d.net.open(metastoreLost, "")()
	defer d.net.open(slowAnswer, "listings or the log")()
	p, ofListings, delay := old.p.Load(), d.rng.IntN(2) == 0, d.net.between(time.Second, 3*time.Second)
	p.meddler.Store(new(meddler(func(q *memstores.Request, trip *memstores.Trip) {
		switch {
		case q == nil:
		case ofListings && listsGenerations(q):
			trip.Back = 3*time.Second + delay
		case !ofListings && q.HTTP.Method == http.MethodPut && strings.Contains(q.Key, keys.LogsPrefix):
			trip.There = delay
		}
	})))
	defer p.meddler.Store(nil)
	d.log.Info("the old server is slow", "listings", ofListings, "delay", delay)
	var client group
	until, u := client.start(), d.newUser(1+d.rng.IntN(1<<20))
	u.staysAt, d.changes = old, d.changes+1
	prefix, created := fmt.Sprint("slow", d.changes), 0
	client.all.Go(func() {
		u.work(until, 200*time.Millisecond, func() {
			created++
			_ = u.createStream(basin, fmt.Sprint(prefix, "/", created), settings{}) // It is judged.
		})
	})
	time.Sleep(d.net.between(0, 2*delay))
	d.launch(next, nil)
	d.awaitReady(next)
	d.askAfterChanges(next, old)
	client.end()
	d.expectOneServer(time.Minute)
}
