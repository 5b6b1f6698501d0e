package host

import (
	"cmp"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/internal/testkit/memstores"
	"nova/prod/cluster"
	"nova/prod/server"
)

// launch is a process of nova serve before it begins.
type launch struct {
	*process
	config *cluster.Config
	server *server.Config
	exits  func(error) // expects that the process exits by itself; or nil
}

// meddler sees each request of a process, and may change what happens to it. q is nil for the metastore.
type meddler func(q *memstores.Request, trip *memstores.Trip)

func (p *process) meddle(q *memstores.Request, trip *memstores.Trip) {
	if p == nil {
		return
	}
	if m := p.meddler.Load(); m != nil {
		(*m)(q, trip)
	}
}

// launchUntil starts a server, and has something happen to each of its first processes at its n-th request. It
// returns after the last of these, or once the server serves; reached says which.
func (d *deploys) launchUntil(n *node, steps []int, happen func(*process, *memstores.Trip)) (reached bool) {
	var lives, happened atomic.Int64
	d.launch(n, func(l *launch) {
		life := int(lives.Add(1)) - 1
		var requests atomic.Int64
		l.meddler.Store(new(meddler(func(_ *memstores.Request, trip *memstores.Trip) {
			if life < len(steps) && requests.Add(1) == int64(steps[life]) && !l.serves.Load() {
				d.log.Info("a start is interrupted", "process", l.name, "step", steps[life])
				happen(l.process, trip)
				happened.Add(1)
			}
		})))
	})
	for began := time.Now(); time.Since(began) < time.Minute; time.Sleep(10 * time.Millisecond) {
		reached = happened.Load() == int64(len(steps))
		if reached || n.p.Load().serves.Load() {
			break
		}
	}
	lives.Store(int64(len(steps)))
	return reached
}

// kill kills a process at a request, which lands in half of the cases.
func (d *deploys) kill(p *process, trip *memstores.Trip) {
	trip.Lost = trip.Lost || d.net.between(0, 1) == 0
	d.die(p.node, starKilled)
}

// killAt kills a starting server once or more. Its supervisor starts it again on its directory.
func (d *deploys) killAt(step int, n *node, more ...int) {
	if d.launchUntil(n, append([]int{step}, more...), d.kill) {
		time.Sleep(200 * time.Millisecond) // until the next process has begun
	}
}

// replaceAt kills a starting server for good, and starts another on a new directory.
func (d *deploys) replaceAt(step int, first, second *node) {
	d.launchUntil(first, []int{step}, func(p *process, trip *memstores.Trip) {
		first.down.Store(true)
		d.kill(p, trip)
	})
	d.remove(first, starKilled)
	d.launch(second, nil)
}

// overtakeAt freezes a starting server. Meanwhile another starts, and takes changes.
func (d *deploys) overtakeAt(step int, first, second *node) {
	const frozenFor = 15 * time.Second
	d.launchUntil(first, []int{step}, func(p *process, _ *memstores.Trip) { p.freeze(frozenFor) })
	thawed := time.After(frozenFor)
	d.launch(second, nil)
	if d.awaitReady(second); d.topics != nil {
		d.changes++
		u, t := d.u.as(d.u.credential), &topic{name: fmt.Sprint("change", d.changes)}
		u.staysAt = second
		if u.createStream(basin, t.name, settings{}) == nil {
			u.sendBatch(t, u.plainBatch(1, 10), nil)
		}
		u.sendBatch(d.topics[0], u.plainBatch(1, 10), nil)
	}
	<-thawed
}

// delayAt gives a starting server one answer a minute late.
func (d *deploys) delayAt(step int, n *node) {
	d.launchUntil(n, []int{step}, func(_ *process, trip *memstores.Trip) { trip.Back = time.Minute })
}

// delayFence lets the old server write some more slots between a restore's last look at its chain and the fence.
func (d *deploys) delayFence(l *launch) {
	var delayed atomic.Bool
	l.meddler.Store(new(meddler(func(q *memstores.Request, trip *memstores.Trip) {
		if q != nil && q.HTTP.Method == http.MethodPut && strings.Contains(q.Key, keys.SlotsPrefix) && !l.serves.Load() && !delayed.Swap(true) {
			trip.There += d.net.between(200*time.Millisecond, 900*time.Millisecond)
		}
	})))
}

// cutAt keeps a starting server from the buckets for longer than its watchdog waits.
func (d *deploys) cutAt(step int, n *node) {
	kind := pick(d.rng, withErrors, silently)
	if d.launchUntil(n, []int{step}, func(*process, *memstores.Trip) {
		for _, bucket := range d.allBuckets() {
			d.net.cuts.set(path{n.name, bucket}, kind)
		}
	}) {
		time.Sleep(80 * time.Second)
		d.net.cuts.mend()
		for began := time.Now(); !n.p.Load().serves.Load() && time.Since(began) < time.Minute; {
			time.Sleep(time.Second)
		}
	}
}

// noteFence judges a request of a process. Only a restore writes slots before it serves, and those are fences.
func (s *stores) noteFence(p *process, q *memstores.Request) {
	if p == nil || p.restores.Load() == 0 || q.HTTP.Method != http.MethodPut {
		return
	}
	_, key, _ := strings.Cut(q.Key, "/")
	star, epoch, _, _ := keys.ParseSlot(key) // No chain has epoch 0.
	s.locked(func() {
		row, _ := s.world.Meta.Lookup(keys.ChainHead(star, epoch))
		head, err := format.DecodeChainHead(row.Val)
		if own := p.restores.Load(); err == nil && head.State == format.ChainOpen && own != 0 && s.generation > own {
			s.say(fmt.Sprintf("%s restores generation %d, and fences a chain of generation %d: %s", p.name, own, s.generation, key))
		}
	})
}

// mistake is a wrong setting, and a part of the error that must name it.
type mistake struct {
	named string
	make  func(*launch)
}

func (d *deploys) mistakes() []mistake {
	denying := func(denies func(*http.Request) bool) func(*launch) {
		return func(l *launch) { l.config.Unprobed, l.denied = false, denies }
	}
	all := []mistake{
		{"no such file", func(l *launch) { l.tokensFile = filepath.Join(d.dir, "absent") }},
		{"malformed", func(l *launch) {
			l.tokensFile = filepath.Join(d.dir, "malformed")
			if err := os.WriteFile(l.tokensFile, []byte("{not a token\n"), 0o600); err != nil {
				panic(err)
			}
		}},
		{"--min-replicas", func(l *launch) { l.config.Dials.MinReplicas = len(l.config.Buckets[core.Standard]) + 1 }},
		{"no bucket mistyped", func(l *launch) { l.config.Buckets[core.Express] = []string{"mistyped"} }},
		{"--lost-bucket", func(l *launch) {
			l.config.Buckets[core.Express], l.server.Options.Lost = append(slices.Clone(l.config.Buckets[core.Express]), "gone"), []core.Store{"gone"}
		}},
		{"parts, which cannot change", func(l *launch) { l.config.Dials.Shards = cluster.Local().Shards }},
		{"quota", func(l *launch) { l.config.EtcdQuota = 1 }},
		{"lacks an ability", denying(func(r *http.Request) bool { return r.Method == http.MethodDelete || r.URL.Query().Has("delete") })},
		{"permission to write", denying(func(r *http.Request) bool { return r.Method == http.MethodPut })},
		{"--s3-prefix", func(l *launch) { l.config.S3.Prefix, l.server.Options.Cluster = "mistyped", home }},
		{"--cluster", func(l *launch) { l.server.Options.Cluster = "mistyped" }},
	}
	if standard := d.shape.buckets[core.Standard]; len(standard) > 1 {
		all = append(all, mistake{"primary bucket", func(l *launch) { l.config.Buckets[core.Standard] = slices.Concat(standard[1:], standard[:1]) }})
	}
	return all
}

// refusedWithin is when a server with a wrong setting must have exited.
const refusedWithin = 10 * time.Second

func (d *deploys) deployWrongly() {
	all := d.mistakes()
	d.deployWith(pick(d.rng, all...), pick(d.rng, all...))
}

// deployWith starts a server with each mistake in turn. No fault is recorded, so no request may fail.
func (d *deploys) deployWith(mistakes ...mistake) {
	if d.current == nil {
		return
	}
	n := d.spare()[0]
	defer d.work(d.current.node)()
	for _, m := range mistakes {
		exits := make(chan error, 1)
		d.launch(n, func(l *launch) {
			m.make(l)
			l.exits = func(err error) { n.down.Store(true); exits <- err }
		})
		select {
		case err := <-exits:
			if err == nil || !strings.Contains(err.Error(), m.named) {
				d.s.blame(fmt.Sprintf("a server with a wrong setting exits without naming %q: %v", m.named, err))
			}
		case <-time.After(refusedWithin):
			d.s.blame(fmt.Sprintf("a server with a wrong setting (%s) is not refused: %q", m.named, n.p.Load().waitsFor()))
		}
		d.remove(n, starKilled)
	}
}

func listsGenerations(q *memstores.Request) bool {
	return strings.HasSuffix(q.HTTP.URL.Query().Get("prefix"), keys.GenerationsPrefix)
}

func readsIdentity(q *memstores.Request) bool { return strings.HasSuffix(q.Key, "/nova/cluster") }

// longestPause is how long one slow request may keep a server from serving.
const longestPause = 2 * time.Second

func (d *deploys) delayOneRequest() {
	kind := pick(d.rng, listsGenerations, listsGenerations, readsIdentity, func(*memstores.Request) bool { return true })
	if pause, _ := d.pauseAfter(kind, 1+d.rng.IntN(3)); pause >= longestPause {
		d.s.blame(fmt.Sprintf("one request to a bucket is slow, and the server pauses for %v", pause))
	}
}

// pauseAfter delays the n-th request of a kind, or its answer, for a minute. It returns the longest time between
// two acknowledgements of a busy client, and whether the request came.
func (d *deploys) pauseAfter(kind func(*memstores.Request) bool, n int) (longest time.Duration, delayed bool) {
	if d.current == nil {
		return 0, false
	}
	time.Sleep(aftermath)
	var requests atomic.Int64
	d.current.meddler.Store(new(meddler(func(q *memstores.Request, trip *memstores.Trip) {
		if q == nil || !kind(q) || requests.Add(1) != int64(n) {
			return
		}
		d.log.Info("a request is delayed", "request", q.HTTP.Method+" "+cmp.Or(q.Key, q.HTTP.URL.Query().Get("prefix")))
		if q.HTTP.Method == http.MethodGet && d.net.between(0, 1) == 0 { // A write lands within Dials.Service.
			trip.There = time.Minute
		} else {
			trip.Back = time.Minute
		}
	})))
	defer d.current.meddler.Store(nil)
	last := time.Now()
	for end := last.Add(time.Duration(2+2*n) * time.Second); last.Before(end) && time.Since(last) < time.Minute; time.Sleep(250 * time.Millisecond) {
		err := d.u.sendBatch(d.topics[0], d.u.plainBatch(1, 10), d.current.node).err
		if longest = max(longest, time.Since(last)); err == nil {
			last = time.Now()
		}
	}
	return longest, requests.Load() >= int64(n)
}

// slowListings makes all listings too slow for the read lease. /readyz must say so, and the server return with them.
func (d *deploys) slowListings() {
	if d.current == nil {
		return
	}
	n, delay, over := d.current.node, pick(d.rng, 5*time.Second, time.Minute), d.net.open(slowAnswer, "listings")
	defer over()
	d.current.meddler.Store(new(meddler(func(q *memstores.Request, trip *memstores.Trip) {
		if q != nil && listsGenerations(q) {
			trip.Back = delay
		}
	})))
	time.Sleep(3 * time.Second)
	if err := d.u.sendBatch(d.topics[0], d.u.plainBatch(1, 10), n).err; err != nil && len(d.u.readyServers()) > 0 {
		d.s.blame(fmt.Sprintf("the server cannot confirm its generation, and is ready: %v", err))
	}
	d.current.meddler.Store(nil)
	if time.Sleep(time.Second); !slices.Contains(d.u.readyServers(), n) {
		d.s.blame("listings are fast again, and the server is not ready")
	}
}

// refusing is the faults of a request that a bucket's policy denies.
type refusing struct{ memstores.NoFaults }

func (refusing) Injects(f memstores.Fault, _ string) bool { return f == memstores.Refused }

func (d *deploys) clusterID() string {
	m, _ := format.DecodeMembership(d.rowsUnder(keys.ClusterKey)[0].Val) // No fault damages the row.
	return m.ID
}
