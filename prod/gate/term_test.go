package gate

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"nova/core"
	"nova/core/backup"
	"nova/core/format"
	"nova/core/keys"
	"nova/internal/testkit/tier"
	"nova/prod/driver"
)

// slowBucket delays each request and each reply, and counts listings.
type slowBucket struct {
	*bucket
	delay func() time.Duration
	lists *atomic.Int64
}

func (b slowBucket) Do(ctx context.Context, op core.Op, body *driver.Body) (core.Reply, error) {
	if op.Kind == core.KList {
		b.lists.Add(1)
	}
	time.Sleep(b.delay())
	defer time.Sleep(b.delay())
	return b.bucket.Do(ctx, op, body)
}

// process opens another gate before the first bucket.
func (r *rig) process(e *etcd, delay func() time.Duration, lists *atomic.Int64) (*rig, error) {
	p := &rig{T: r.T, etcd: e, buckets: r.buckets}
	c := p.config()
	c.Env.Stores.ByClass[core.Standard] = []core.Store{"a"}
	c.Stores = map[core.Store]driver.ObjectStore{"a": slowBucket{r.buckets[0], delay, lists}}
	return p, p.open(c)
}

func (r *rig) acknowledges(basin string) bool {
	return r.driver.Do(r.Context(), core.Txn(core.Put(keys.Basin(basin), ""))).Outcome == core.OK
}

func (e *etcd) clone() *etcd {
	e.mu.Lock()
	defer e.mu.Unlock()
	return &etcd{rev: e.rev, rows: maps.Clone(e.rows)}
}

// valid returns the objects with a prefix, without the void ones of the log.
func (b *bucket) valid(prefix string) (objects []string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	var history backup.History
	for _, key := range slices.Sorted(maps.Keys(b.objects)) {
		if strings.HasPrefix(key, prefix) && !history.Void(key) {
			objects = append(objects, b.objects[key])
		}
	}
	return objects
}

func upTo(seed uint64) func(time.Duration) time.Duration {
	var mu sync.Mutex
	rng := rand.New(rand.NewPCG(seed, 0))
	return func(most time.Duration) time.Duration {
		mu.Lock()
		defer mu.Unlock()
		return time.Duration(rng.Int64N(int64(most)))
	}
}

// Two processes on an etcd and two on its copy each send a change. The copy may be made while a
// process of the original takes its term.
func TestOnlyOneOfTwoCopiesAcknowledges(t *testing.T) {
	tier.Long(t)
	wins := map[string]int{}
	for seed := range uint64(400) {
		withGate(t, nil, func(r *rig) {
			draw := upTo(seed)
			delay := func() time.Duration { return draw(time.Millisecond << (seed % 8)) }
			var mu sync.Mutex
			var all sync.WaitGroup
			acknowledged := map[string]bool{}
			start := func(side string, e *etcd) *rig {
				p, err := r.process(e, delay, new(atomic.Int64))
				if err != nil {
					r.Errorf("seed %d: the %s does not open: %v", seed, side, err)
				}
				return p
			}
			first, second := start("original", r.etcd), start("original", r.etcd)
			first.change("shared", core.OK)
			if seed%3 == 0 {
				second.BeginTerm()
				time.Sleep(draw(200 * time.Millisecond))
			}
			send := func(side string, p *rig, after time.Duration) {
				time.Sleep(after)
				p.check(r.Context(), "a", backup.CheckGeneration) // As a flush of a moment ago would have done.
				time.Sleep(draw(200 * time.Millisecond))
				if p.acknowledges(side) {
					mu.Lock()
					defer mu.Unlock()
					acknowledged[side] = true
				}
			}
			copied := r.etcd.clone()
			for _, p := range []*rig{first, second} {
				all.Go(func() { send("original", p, draw(time.Second)) })
				all.Go(func() {
					if p, err := r.process(copied, delay, new(atomic.Int64)); err == nil {
						send("copy", p, 0)
					} else if !errors.Is(err, ErrSetBack) {
						r.Errorf("seed %d: %v", seed, err)
					}
				})
			}
			all.Wait()
			log := strings.Join(r.buckets[0].valid(keys.LogsPrefix), "")
			for side := range acknowledged {
				wins[side]++
				for _, logged := range []string{"shared", "original", "copy"} {
					if got := strings.Contains(log, keys.Basin(logged)); got != (logged == side || logged == "shared") {
						r.Errorf("seed %d: the %s has acknowledged, and a restore has the change %q: %v", seed, side, logged, got)
					}
				}
			}
		})
	}
	if wins["original"] == 0 || wins["copy"] == 0 {
		t.Errorf("the winners: %v", wins)
	}
}

func TestProcessesOfOneEtcdShareItsTerms(t *testing.T) {
	withGate(t, nil, func(r *rig) {
		draw := upTo(1)
		var all sync.WaitGroup
		for i := range 20 {
			p, err := r.process(r.etcd, func() time.Duration { return draw(30 * time.Millisecond) }, new(atomic.Int64))
			r.must(err)
			all.Go(func() {
				for n := range 20 {
					name := fmt.Sprintf("b%02d-%02d", i, n)
					p.change(name, core.OK)
				}
			})
		}
		all.Wait()
		log := strings.Join(r.buckets[0].valid(keys.LogsPrefix), "")
		for key := range r.etcd.snapshot() {
			if strings.HasPrefix(key, "basin/") && !strings.Contains(log, key) {
				r.Errorf("a restore lacks %s", key)
			}
		}
		r.change("last", core.OK)
		if terms := r.buckets[0].valid(keys.TermsPrefix); len(terms) != 1 {
			r.Errorf("the bucket keeps %d terms, want 1", len(terms))
		}
	})
}

func TestAChangeWaitsForNoListing(t *testing.T) {
	withGate(t, nil, func(r *rig) {
		const changes, oneWay = 100, 15 * time.Millisecond
		var lists atomic.Int64
		p, err := r.process(r.etcd, func() time.Duration { return oneWay }, &lists)
		r.must(err)
		p.change("first", core.OK)
		time.Sleep(time.Second)
		lists.Store(0)
		began := time.Now()
		for range changes {
			p.change("b", core.OK)
		}
		took := time.Since(began)
		if took > changes*(2*oneWay+time.Millisecond) || float64(lists.Load()) > 8*took.Seconds()+1 {
			r.Errorf("%d changes take %v of simulated time, and %d listings", changes, took, lists.Load())
		}
	})
}

// stalledLists answers no listing before a time, in Unix nanoseconds.
type stalledLists struct {
	*bucket
	until *atomic.Int64
}

func (b stalledLists) Do(ctx context.Context, op core.Op, body *driver.Body) (core.Reply, error) {
	if op.Kind == core.KList {
		time.Sleep(time.Until(time.Unix(0, b.until.Load())))
	}
	return b.bucket.Do(ctx, op, body)
}

func TestAChangeNeedsARecentListing(t *testing.T) {
	withGate(t, nil, func(r *rig) {
		var until atomic.Int64
		p := &rig{T: r.T, etcd: r.etcd, buckets: r.buckets}
		c := p.config()
		c.Env.Stores.ByClass[core.Standard] = []core.Store{"a"}
		c.Stores = map[core.Store]driver.ObjectStore{"a": stalledLists{r.buckets[0], &until}}
		r.must(p.open(c))
		p.change("first", core.OK)
		handover := duration(backup.Handover(&c.Env.Dials))
		end := time.Now().Add(3 * handover)
		until.Store(end.UnixNano())
		time.Sleep(2 * handover)
		p.change("second", core.OK)
		if early := time.Until(end); early > 0 {
			r.Errorf("the change is acknowledged %v before a listing is answered", early)
		}
	})
}

// Checks that overlap may both have listed an object that a later term has replaced. One that begins after them has not.
func TestOnlyALaterCheckReportsTheObjectOfATerm(t *testing.T) {
	withGate(t, nil, func(r *rig) {
		var reports damageLog
		p, c := &rig{T: r.T}, r.config()
		c.Log = slog.New(slog.NewTextHandler(&reports, nil))
		r.must(p.open(c))
		time.Sleep(time.Second)
		r.write(core.Put(keys.TermKey, format.Term{Proposed: 1, Nonce: "nonce"}.Encode()))
		for _, b := range r.buckets {
			b.put(keys.TermObject(1, 1), "damaged")
			b.listDelay.Store(int64(time.Millisecond))
		}
		var checks sync.WaitGroup
		for range 2 {
			checks.Go(func() { p.check(r.Context(), "a", backup.CheckRows) })
		}
		checks.Wait()
		overlapping := reports.Swap(0)
		p.check(r.Context(), "b", backup.CheckRows)
		if overlapping != 0 || reports.Load() != 1 {
			r.Errorf("overlapping checks report damage %d times, and a later one %d times", overlapping, reports.Load())
		}
	})
}

// damageLog counts the reports of damage.
type damageLog struct{ atomic.Int64 }

func (l *damageLog) Write(line []byte) (int, error) {
	l.Add(int64(strings.Count(string(line), "is damaged")))
	return len(line), nil
}
