package host

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net"
	"net/http"
	"sync"
	"testing"
	"time"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/core/law"
	"nova/internal/tier"
	"nova/prod/daemon"
	"nova/prod/mirror"
	"nova/prod/s3store"
)

// One seed in mirrorsEvery runs nova backup copy.
const mirrorsEvery, mirrorsAt = 50, 47

func TestCopiesOfTheObjectsRestore(t *testing.T) {
	tier.Computing(t)
	bubble(t, 4*mirrorsEvery+mirrorsAt, liveWithMirrors)
}

// mirrored is a bucket of another S3 server, into which the cluster is copied.
type mirrored struct {
	s    *stores
	door *door
	// promised is how much the judge had been told when the last whole copy began; -1: there is none.
	// The lock of the run's stores guards it.
	promised int
}

// liveWithMirrors copies a cluster under faults into three buckets, and requires that each restores what
// was acknowledged before its last whole run.
func liveWithMirrors(l Life) Report {
	l.shape = drawShape(l.Seed)
	l.shape.buckets, l.shape.hurried, l.verifies = [core.Classes][]string{{home}, {home}}, true, false
	lasts, pauses, rivals := 8*time.Second, []int{300, 3000, 8000}, 0
	if l.Seed/mirrorsEvery%8 >= 4 { // Without lost requests more runs finish, and overtake each other.
		l.shape.weather, lasts, pauses, rivals = restarts, 10*time.Second, []int{100, 500, 2000}, 1
	}
	r := l.begin()
	topics := []*topic{{name: "s", stamped: true}, {name: "s/a", maxAge: 1}, {name: "s1"}}
	until, over := context.WithTimeout(context.Background(), lasts)
	defer over()
	users := r.startUsers(until, topics, true)
	var copiers sync.WaitGroup
	var outside group
	serving := outside.start()
	targets := make([]*mirrored, 3)
	for i := range targets {
		m := &mirrored{s: newStores(&r.dials, storesOf(r.shape.buckets)), door: newDoor(nil), promised: -1}
		targets[i] = m
		m.s.expect(anyViolation) // It is judged once it is restored.
		server, slow := m.s.bucketServer(r.net, time.Second), time.Duration(pick(r.rng, 0, 5, 40))*time.Millisecond
		outside.all.Go(func() {
			serve(serving, m.door, http.HandlerFunc(func(w http.ResponseWriter, q *http.Request) {
				time.Sleep(slow)
				server.ServeHTTP(w, q)
			}))
		})
		r.copyOnce(context.Background(), m, &process{name: "first copy"})
		if m.promised < 0 {
			r.s.blame("nothing is wrong yet, and no copy is made")
		}
		for n := range 1 + max(i/2, rivals) {
			rng := newRand(l.Seed, uint64(70+2*i+n))
			copiers.Go(func() { r.keepCopying(until, m, rng, pauses) })
		}
	}
	r.net.faulty.Store(r.shape.weather == stormy)
	deadline, _ := until.Deadline()
	r.havoc(deadline)
	users.Wait()
	copiers.Wait()
	r.net.faulty.Store(false)
	time.Sleep(longestFault)
	for i, m := range targets {
		if i == 0 { // Whatever has happened, the next run must finish.
			if m.promised = -1; !r.copyOnce(context.Background(), m, &process{name: "last copy"}) {
				r.s.blame("all faults are over, and no copy is made")
			}
		}
		r.restoreMirror(m)
		if r.copyOnce(context.Background(), m, &process{name: "late copy"}) {
			r.s.blame("a copy was written over a restored cluster")
		}
	}
	outside.end()
	return r.end(topics)
}

// keepCopying runs the command again and again. Most runs stall, some for longer than a read grace, and
// many are interrupted.
func (r *run) keepCopying(until context.Context, m *mirrored, rng *rand.Rand, pauses []int) {
	some := func(most int) time.Duration { return time.Duration(rng.IntN(most)) * time.Millisecond }
	for sleep(until, some(1000)); until.Err() == nil; sleep(until, some(pick(rng, pauses...))) {
		ctx, interrupt := context.WithTimeout(until, some(pick(rng, 300, 1500, 20_000)))
		p, stall := &process{name: "copy", faults: r.net.faultLog}, some(pick(rng, 100, 1000, 6000))
		stalls := time.AfterFunc(some(pick(rng, 60, 400)), func() { p.freeze(stall) })
		r.copyOnce(ctx, m, p)
		stalls.Stop()
		interrupt()
	}
}

func (m *mirrored) reach(c s3store.Config, p *process) s3store.Config {
	c.Dial = func(ctx context.Context, _, _ string) (net.Conn, error) {
		w, err := m.door.dial(ctx, p)
		if err != nil {
			return nil, err
		}
		return w, nil
	}
	return c
}

func (r *run) copyOnce(ctx context.Context, m *mirrored, p *process) (whole bool) {
	config, told := r.config(p).S3, 0
	r.s.locked(func() {
		row, _ := r.s.world.Meta.Lookup(keys.ClusterKey)
		cluster, _ := format.DecodeMembership(row.Val) // No fault damages the row.
		config.Cluster, config.Log, told = cluster.Cluster, r.log, len(r.told.judged)
	})
	var sides [2]*s3store.Store
	for i, c := range []s3store.Config{config, m.reach(config, p)} {
		endpoint, err := s3store.Connect(c)
		if err == nil {
			defer endpoint.Close()
			sides[i], err = endpoint.Store(home, s3store.Bucket{Name: home})
		}
		if err != nil {
			panic(err)
		}
	}
	result, err := mirror.Copy(ctx, sides[0], sides[1], mirror.Options{Log: r.log})
	r.log.Info("a copy has ended", "result", result, "err", err)
	if err == nil {
		r.s.locked(func() { m.promised = max(m.promised, told) })
	}
	return err == nil
}

// restoreMirror restores a copy in place, and judges it by all invariants.
func (r *run) restoreMirror(m *mirrored) {
	p := &process{name: "restore"}
	config := r.config(p)
	config.S3, config.Meta = m.reach(config.S3, p), m.s.database(r.net, p, m.s.address)
	if report, err := daemon.Restore(context.Background(), config, daemon.RestoreOptions{FromCopy: true}); err != nil {
		r.s.blame(fmt.Sprintf("a copy does not restore: %v %q", err, report.Losses))
		return
	}
	var judge *law.Judge
	m.s.locked(func() {
		judge = law.JudgeOf(m.s.snapshot(), &r.dials, new(storesOf(r.shape.buckets)), m.s.world.Checksum)
	})
	r.s.locked(func() {
		judge.SetTime(now())
		judge.ExpectAsks()
		for i, c := range r.told.judged {
			if i < m.promised || c.Kind == law.Asked {
				judge.Apply(c)
			}
		}
		for _, breach := range judge.Check() {
			r.s.say("in a restored copy: " + breach.String())
		}
	})
}
