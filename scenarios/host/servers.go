package host

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"time"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/internal/testkit/memstores"
	"nova/prod/s2"
	"nova/prod/status"
)

// serverRuns are the runs of several servers, each with a star and an auditor.
var serverRuns = []func(Life) Report{
	Life.runWithALostBucket, Life.runBesideAnotherCluster, Life.runWithMoves, Life.runWithCuts, Life.runWithAGeneralOutage, Life.runWithCuts,
}

// beginServers starts n servers. The run takes minutes, so they poll less often than in other runs.
func (l Life) beginServers(n int, w weather) *run {
	drawn := drawShape(l.Seed)
	if l.shape.deployed && l.Seed/10%4 == 3 { // As by default: no other bucket can stand in for a slow one.
		drawn.buckets = [core.Classes][]string{{home}, {home}}
	}
	l.shape = shape{servers: n, weather: w, buckets: drawn.buckets, encrypted: drawn.encrypted, skew: drawn.skew, recent: drawn.recent, unprobed: true,
		recovers: l.shape.recovers || l.Seed/60%2 == 1, takesOver: l.shape.takesOver, absorbsAsShipped: l.Seed/60%3 == 2,
		shippedDials: l.shape.shippedDials, hurried: l.shape.shippedDials, together: l.shape.together, shutdownDelay: l.shape.shutdownDelay, onUse: l.shape.onUse,
		deployed: l.shape.deployed, onPebble: l.shape.deployed}
	l.Dials = func(d *core.Dials) {
		d.Shards, d.PollEvery, d.SessionTTL, d.LiveHeadProbe, d.BackupEvery = 3, 5000, 5000, 10_000, 10_000
		d.BackoffFirst = 500
	}
	r := l.begin()
	time.Sleep(2 * time.Second) // until they know each other
	return r
}

// ledBy creates n streams, and sends their first appends to the servers in turn.
func (u *user) ledBy(n int, servers ...*node) (topics []*topic) {
	for i := range n {
		t := &topic{name: fmt.Sprint("s", i)}
		err := u.createStream(basin, t.name, settings{})
		if err == nil {
			err = u.sendBatch(t, u.plainBatch(1, 10), servers[i%len(servers)]).err
		}
		if err != nil {
			u.r.s.blame("nothing is wrong yet, and a stream is not served: " + err.Error())
		}
		topics = append(topics, t)
	}
	return topics
}

// leaders returns the node whose chain has each stream.
func (r *run) leaders(topics []*topic) (nodes []string) {
	r.s.locked(func() {
		for _, t := range topics {
			row, _ := r.s.world.Meta.Lookup(keys.Writer(r.told.idOf(t)))
			writer, _ := format.DecodeWriter(row.Val) // No fault damages the row.
			nodes = append(nodes, strings.TrimSuffix(writer.Star, "-standard"))
		}
	})
	return nodes
}

// readyServers asks as a balancer does.
func (u *user) readyServers() []*node {
	return slices.DeleteFunc(slices.Clone(u.r.stars), func(n *node) bool {
		answer, err := (&http.Client{Transport: u.over, Timeout: 5 * time.Second}).Get("http://" + n.name + "/readyz")
		if err != nil {
			return true
		}
		defer func() { _ = answer.Body.Close() }()
		if text, _ := io.ReadAll(answer.Body); strings.Contains(string(text), "://") || strings.Contains(string(text), memstores.ErrLost.Error()) {
			u.r.s.blame(fmt.Sprintf("/readyz tells clients about the internal network: %s", text))
		}
		return answer.StatusCode != http.StatusOK
	})
}

// status is that of an operator who reaches the metastore, and does not ask the buckets.
func (r *run) status() status.Status {
	return status.StatusOf(context.Background(), status.Config{
		Dials: r.dials, Buckets: r.shape.buckets, NoS3: status.ErrNotWanted,
		Meta: status.Connected(r.config(&process{name: "status"}).Meta), IsPostgres: true,
	})
}

// stop ends the process at a node. No other starts there until n.down is cleared.
func (r *run) stop(n *node, how fault) {
	n.down.Store(true)
	for r.die(n, how); n.p.Load().runs.Load() || n.p.Load().lives.Load(); {
		time.Sleep(10 * time.Millisecond)
	}
}

// runBesideAnotherCluster gives the address of a killed server to another cluster, which has streams
// of the same names. The ledger notices an acknowledgement of that one.
func (l Life) runBesideAnotherCluster() Report {
	r := l.beginServers(2, stormy)
	l.Turns, l.Trace = nil, nil
	other := l.beginServers(1, calm)
	u, stranger := r.newUser(0), other.newUser(0)
	defer u.over.CloseIdleConnections()
	defer stranger.over.CloseIdleConnections()
	killed, survivor := r.stars[0], r.stars[1]
	topics, namesakes := u.ledBy(2, killed), stranger.ledBy(2, other.stars...)
	r.stop(killed, starKilled)
	killed.door.Store(other.stars[0].door.Load())
	r.balanced.Store(&[]*node{survivor})
	stop := r.keepBusy(topics, 4, 200*time.Millisecond, (*user).append)
	u.sendBatch(topics[0], u.plainBatch(1, 10), survivor)
	time.Sleep(6 * time.Second)
	stop()
	u.expectServed(topics, []*node{survivor})
	for _, t := range namesakes {
		if d := stranger.read(t, nil, s2.Read{From: s2.FromSeqNum}, s2.JSON); len(d.records) != 1 {
			r.s.blame(fmt.Sprintf("the other cluster's stream %s has %d records, and its own client has sent one (%v)", t.name, len(d.records), d.err))
		}
	}
	theirs := other.end(namesakes)
	killed.down.Store(false)
	report := r.end(topics)
	report.Breach = append(report.Breach, theirs.Breach...)
	return report
}

// keepBusy has n users write, and read in every way, until stop is called.
func (r *run) keepBusy(topics []*topic, n int, pause time.Duration, write func(*user, *topic)) (stop func()) {
	var users group
	until := users.start()
	for i := range n {
		u := r.newUser(1 + r.rng.IntN(1<<20))
		do := []func(*user, *topic){write, (*user).follow, write, (*user).look}[i%4]
		users.all.Go(func() { u.work(until, pause, func() { do(u, pick(u.rng, topics...)) }) })
	}
	return users.end
}

// takeoverWithin bounds a request that may have to settle a chain first.
const takeoverWithin = 2 * time.Second

// expectServed requires that each server serves each stream. No other user may be at work.
func (u *user) expectServed(topics []*topic, servers []*node) {
	for _, t := range topics {
		for _, at := range servers {
			if err := u.probe(t, at, takeoverWithin); err != nil {
				u.r.s.blame(err.Error())
			}
		}
	}
}
