package host

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"net"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"nova/core"
	"nova/core/keys"
	"nova/internal/testkit/memstores"
	"nova/prod/mirror"
	"nova/prod/store"
)

// mirrored is a bucket of another S3 server, into which operators copy the cluster with nova backup copy.
type mirrored struct {
	r         *run
	s         *stores
	door      *door
	rng       *rand.Rand // of the run's own goroutine
	limits    mirror.Limits
	rivals    bool           // two operators copy, so a run may be overtaken
	singlePut bool           // the bucket has no multipart uploads
	firstRun  sync.WaitGroup // needs the stars
	serving   group
	working   sync.WaitGroup
	full      atomic.Bool // it refuses writes for lack of room
	aims      sync.Map    // *aimedWrite by *process

	// The lock of the run's stores guards the rest.

	promised int // how much the judge had been told when the last successful run began; -1: there is none
	harms    int // that the copy has suffered
	mended   int // of those: they came before a successful run that read everything back
	harmed   []harmedObject

	toldOf    map[string]moment // catalog.toldOf when the last successful run began
	snapshots []*mirrored       // of the copy after successful runs
}

// aimedWrite has something happen to a run at one of its writes to the copy.
type aimedWrite struct {
	left atomic.Int64 // writes until then
	do   func()
}

// drawsCopies reports whether an operator copies a seed's cluster, and gives that one bucket for both classes.
func (s *shape) drawsCopies(seed uint64) bool {
	if len(s.buckets[core.Standard]) > 1 || newRand(seed, 70).IntN(8) == 0 {
		return false
	}
	s.buckets[core.Express] = s.buckets[core.Standard]
	return true
}

func (r *run) newMirror() *mirrored {
	m := &mirrored{r: r, s: newStores(&r.dials, storesOf(r.shape.buckets)), door: newDoor(nil), rng: newRand(r.seed, 71), promised: -1}
	m.s.expect(anyViolation)
	r.net.use(unrestoredCopy)
	return m
}

// startCopies has one or two operators copy the cluster a few times, while users work and while auditors
// delete. In most seeds the copy is damaged.
func (r *run) startCopies(usersWork time.Duration) *mirrored {
	m := r.newMirror()
	m.rivals, m.limits.CheckBytes = m.rng.IntN(3) == 0, pick[int64](m.rng, 0, 0, 1)
	if !r.shape.bulk {
		m.limits.PartBytes = pick(m.rng, 0, r.dials.PartMin, r.dials.PartMin)
		m.singlePut = m.rng.IntN(3) == 0
	}
	// Where overwrites are refused, a late deletion can undo a repair. The next run mends that.
	overwrites := m.rivals || r.shape.weather == stormy || m.rng.IntN(2) == 0
	ctx, server := m.serving.start(), m.server(overwrites, time.Duration(pick(m.rng, 0, 0, 30))*time.Millisecond)
	m.serving.all.Go(func() { serve(ctx, m.door, server) })

	if rng := newRand(r.seed, 75); rng.IntN(2) == 0 {
		m.firstRun.Go(func() {
			p := &process{name: "copy"}
			p.meddler.Store(m.addStreamsBetweenListings(rng))
			if _, err := m.copyAndJudge(context.Background(), p, false); err == nil { // It has judged any error.
				m.keepSnapshot()
			}
		})
	}
	m.working.Go(func() { m.firstRun.Wait(); m.keepCopying(newRand(r.seed, 72), usersWork, 3) })
	if m.rivals {
		m.working.Go(func() { m.keepCopying(newRand(r.seed, 73), usersWork, 2) })
	}
	if m.rng.IntN(3) > 0 {
		m.working.Go(func() { m.harm(newRand(r.seed, 74), usersWork) })
	}
	return m
}

// server answers under the run's faults.
func (m *mirrored) server(overwrites bool, latency time.Duration) http.Handler {
	server := &memstores.S3Server{Model: m.s.Model, Service: time.Second, Pending: &m.r.net.landing, Overwrites: overwrites}
	server.Faults = func(q *memstores.Request) memstores.Faults {
		caller := q.Caller.(*process)
		if aim, aimed := m.aims.Load(caller); aimed && isWriteToCopy(q.HTTP) && aim.(*aimedWrite).left.Add(-1) == 0 {
			aim.(*aimedWrite).do()
		}
		return faultsOf{m.r.net, caller}
	}
	return http.HandlerFunc(func(w http.ResponseWriter, q *http.Request) {
		if time.Sleep(latency); m.full.Load() && isWriteToCopy(q) {
			w.WriteHeader(http.StatusInsufficientStorage)
		} else if m.singlePut && q.URL.Query().Has("uploads") {
			w.WriteHeader(http.StatusNotImplemented)
		} else {
			server.ServeHTTP(w, q)
		}
	})
}

func isWriteToCopy(q *http.Request) bool {
	return q.Method == http.MethodPut && !strings.Contains(q.URL.Path, store.ProbePrefix)
}

func upTo(rng *rand.Rand, most time.Duration) time.Duration {
	return time.Duration(rng.Int64N(int64(most)))
}

// keepCopying runs the command up to some times. Many runs are interrupted, or stall for longer than a read grace.
func (m *mirrored) keepCopying(rng *rand.Rand, usersWork time.Duration, most int) {
	time.Sleep(upTo(rng, usersWork/2))
	for i := range most - rng.IntN(2) {
		ctx, interrupt := context.WithCancel(context.Background())
		p := &process{name: "copy", faults: &faultLog{}} // Its stalls excuse nothing.
		stall, aim := upTo(rng, 8*time.Second), &aimedWrite{do: func() {}}
		aim.left.Store(1 + rng.Int64N(pick[int64](rng, 3, 20)))
		switch rng.IntN(6) {
		case 0:
			aim.do = func() { p.freeze(stall) }
		case 1:
			time.AfterFunc(upTo(rng, time.Second), interrupt)
		case 2, 3:
			if i > 0 { // Most seeds should have a whole copy to spoil.
				aim.do = interrupt
			}
		}
		m.aims.Store(p, aim)
		if _, err := m.copyAndJudge(ctx, p, false); err == nil { // It has judged any error.
			m.keepSnapshot()
		}
		interrupt()
		time.Sleep(upTo(rng, pick(rng, usersWork/4, usersWork, 8*time.Second)))
	}
}

// addStreamsBetweenListings has a client create a stream and append to it before some listings of the source.
// Only the newest log object explains such a slot.
func (m *mirrored) addStreamsBetweenListings(rng *rand.Rand) *meddler {
	var listings atomic.Int64
	chosen := rng.Uint64()
	return new(meddler(func(q *memstores.Request, _ *memstores.Trip) {
		if q == nil || q.HTTP.Host == copiesHost {
			return
		}
		if prefix := q.HTTP.URL.Query().Get("prefix"); !strings.HasSuffix(prefix, keys.SlotsPrefix) && !strings.HasSuffix(prefix, keys.LogsPrefix) {
			return
		}
		if n := listings.Add(1); chosen>>n&1 == 1 {
			u, t := m.r.newUser(1000+int(n)), &topic{name: fmt.Sprint("between-listings-", n)}
			defer u.over.CloseIdleConnections()
			if u.createStream(basin, t.name, settings{}) == nil {
				u.sendBatch(t, u.plainBatch(1, 10), nil)
			}
		}
	}))
}

// keepSnapshot keeps an undamaged copy as it is now, since later runs would hide what this one lacks.
func (m *mirrored) keepSnapshot() {
	m.r.s.locked(func() {
		if m.mended < m.harms {
			return
		}
		snapshot := m.r.newMirror()
		m.s.locked(func() {
			for _, o := range m.objects() {
				if o.in == m.s.beside {
					snapshot.s.beside.PutObject(home, o.Key, o.Body, o.Born)
				} else {
					snapshot.s.world.PutObject(home, o.Key, o.Body, o.Born)
				}
			}
		})
		snapshot.promised, snapshot.toldOf = m.promised, m.toldOf
		m.snapshots = append(m.snapshots, snapshot)
	})
}

const copiesHost = "copies"

// reach returns how a process reaches the copy.
func (m *mirrored) reach(p *process) store.Config {
	dial := func(ctx context.Context, _, _ string) (net.Conn, error) {
		w, err := m.door.dial(ctx, p)
		if err != nil {
			return nil, err
		}
		return w, nil
	}
	return store.Config{URL: "http://" + copiesHost, AccessKey: "key", SecretKey: "secret", Dial: dial}
}

// copy is nova backup copy.
func (m *mirrored) copy(ctx context.Context, p *process, acceptLoss bool) (mirror.Result, error) {
	to := mirror.Target{Place: "s3://" + home, Open: func(context.Context) (store.Config, error) { return m.reach(p), nil }}
	result, err := mirror.Run(ctx, mirror.Source{Config: m.r.config(p).S3, Store: home}, to, mirror.Options{AcceptLoss: acceptLoss, Limits: m.limits, Log: m.r.log})
	m.r.log.Info("a copy has ended", "result", result, "err", err)
	return result, err
}

// copyAndJudge runs the command, which may fail only for a cause. No run may spoil the whole copy.
func (m *mirrored) copyAndJudge(ctx context.Context, p *process, acceptLoss bool) (mirror.Result, error) {
	r, began, wasFull := m.r, time.Now(), m.full.Load()
	var told, harms int
	var toldOf map[string]moment
	r.s.locked(func() { told, toldOf, harms = len(r.told.judged), maps.Clone(r.told.toldOf), m.harms })
	result, err := m.copy(ctx, p, acceptLoss)
	r.s.locked(func() {
		hindered := ctx.Err() != nil || m.rivals || wasFull || m.harms > harms
		if err != nil && !r.net.allows(hinderedCopy, hindered) && !r.net.mayFailCommand(p.name, began, err, gapsChains(err)) {
			r.s.say("nothing is wrong, and no copy is made: " + err.Error())
		}
		if err == nil {
			if told >= m.promised {
				m.toldOf = toldOf
			}
			if m.promised = max(m.promised, told); result.Unchecked == 0 {
				m.mended = max(m.mended, harms)
			}
		}
		misled := func(i *injection) bool { // A late deletion by an earlier run looks like damage too.
			return i.misleads(p.name) || (of(landedLate, slowRequest)(i) && i.isSeenBy(p.name))
		}
		if result.Lossy || (result.Mended > 0 && m.harms == 0 && !r.net.excuses(failedCommand, since(began), misled)) {
			r.s.say(fmt.Sprintf("nothing is lost or damaged, and a copy reports %+v", result))
		}
		if m.promised >= 0 && m.mended == m.harms && m.isDamaged() {
			r.s.say("a run has succeeded since the last harm to the copy, and it lacks objects or has damaged ones")
		}
	})
	return result, err
}

// gapsChains picks the faults of stars, if a copy has failed at a gap that they can leave in an open chain.
func gapsChains(err error) func(*injection) bool {
	if errors.Is(err, mirror.ErrLoss) {
		return (*injection).hindersStars
	}
	return usesNoServer
}
