package memstores

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"runtime"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"nova/core"
	"nova/core/law"
	"nova/prod/store"
	"nova/sim/checks"
	"nova/sim/world"
)

// Stores are a metastore and an S3 server for one test.
type Stores struct {
	*Model
	Meta    *Database
	S3      store.Config // It also reaches the URLs of Serve.
	Buckets [core.Classes][]string
	Dials   core.Dials
	// S3Handler answers at S3.URL. A test may serve it behind a handler of its own.
	S3Handler http.Handler

	t       testing.TB
	judge   *law.Judge // nil: it has failed the test, or the test damages the stores
	faults  switches
	life    context.Context
	hosts   sync.Map // *Listener by name
	servers atomic.Int64
}

// ForLongWaits returns d for a test in which an auditor waits for graces. It polls one shard instead of
// many, and rewrites a small batch after five minutes instead of a day.
func ForLongWaits(d core.Dials) core.Dials {
	d.Shards, d.AgeCap = 1, d.Linger
	return d
}

// tests has those that have stores.
var tests sync.Map

var raceDetector bool

// avoidDetectorCrash lets the process run one goroutine at a time under the race detector. All timers of a
// bubble share one context of the detector, which can abort if two threads fire timers at once
// (go.dev/issue/78156). It finds races by the order of events, and needs no second thread for that.
func avoidDetectorCrash() {
	if raceDetector {
		runtime.GOMAXPROCS(1)
	}
}

// Start returns empty stores with the buckets nova-standard and nova-express. The test fails if a write
// violates an invariant of core/law. Call it in a bubble; the stores stop with the test.
func Start(t testing.TB, d core.Dials) *Stores {
	return StartWith(t, d, [core.Classes][]string{{"nova-standard"}, {"nova-express"}})
}

// StartWith is Start for other buckets. Spare ones exist, and belong to no class.
func StartWith(t testing.TB, d core.Dials, buckets [core.Classes][]string, spare ...core.Store) *Stores {
	avoidDetectorCrash()
	s := &Stores{Buckets: buckets, Dials: d, t: t}
	s.faults.leasing = make(chan struct{}, 1)
	var classes core.Stores
	for class, names := range buckets {
		for _, name := range names {
			classes.ByClass[class] = append(classes.ByClass[class], core.Store(name))
		}
	}
	s.Model = NewModel(&s.Dials, append(slices.Concat(classes.ByClass[:]...), spare...), judging{s})
	s.judge = law.NewJudge(&s.Dials, &classes, s.World.Checksum)

	var pending sync.WaitGroup
	s.Meta = &Database{Model: s.Model, Endpoint: &soleEndpoint{model: s.Model}, Faults: &s.faults, Pending: &pending}
	s.S3Handler = &S3Server{Model: s.Model, Service: time.Duration(d.Service) * time.Millisecond, Pending: &pending, Faults: func(*Request) Faults { return &s.faults }}

	ctx, stop := context.WithCancel(context.Background())
	s.life = ctx
	url, _ := s.Serve(s.S3Handler)
	s.S3 = store.Config{URL: url, Region: "us-east-1", AccessKey: "key", SecretKey: "secret", Dial: s.DialContext}
	go s.expireLeases()
	_, hasOthers := tests.LoadOrStore(t, true)
	t.Cleanup(func() {
		stop()
		synctest.Wait() // A request that has just arrived must be counted first.
		pending.Wait()
		if !hasOthers { // The bubble's clock stops with the test, so let goroutines that only sleep end first.
			time.Sleep(time.Hour)
			tests.Delete(t)
		}
	})
	return s
}

// Serve serves HTTP in memory until stop is called or the test ends. Only DialContext reaches the URL.
func (s *Stores) Serve(h http.Handler) (url string, stop func()) {
	host, listener := fmt.Sprintf("server%d.invalid", s.servers.Add(1)), NewListener(nil)
	s.hosts.Store(host, listener)
	ctx, cancel := context.WithCancel(s.life)
	var serving sync.WaitGroup
	serving.Go(func() { Serve(ctx, listener, h) })
	return "http://" + host, func() { cancel(); serving.Wait() }
}

// DialContext connects to a server of Serve, for an http.Transport. Any other address refuses the connection.
func (s *Stores) DialContext(ctx context.Context, network, to string) (net.Conn, error) {
	host, _, _ := strings.Cut(to, ":")
	err := error(syscall.ECONNREFUSED)
	if listener, ok := s.hosts.Load(host); ok {
		var conn *Conn
		if conn, err = listener.(*Listener).Dial(ctx, nil); err == nil {
			return conn, nil
		}
	}
	return nil, &net.OpError{Op: "dial", Net: network, Addr: address(to), Err: err}
}

// expireLeases polls only while there are leases, so that idle stores cost nothing.
func (s *Stores) expireLeases() {
	for leased := false; s.life.Err() == nil; {
		if !leased {
			select {
			case <-s.faults.leasing:
			case <-s.life.Done():
			}
		}
		sleep(s.life, 250*time.Millisecond)
		s.Locked(func() {
			s.World.Expire(now())
			s.Publish()
			_, leased = s.World.Meta.NextExpiry()
		})
	}
}

// AllowDamage ends the judging of writes, for a test that damages the stores on purpose.
func (s *Stores) AllowDamage() { s.Locked(func() { s.judge = nil }) }

// Do applies an operation directly, without delay or fault. An object's key lacks the id of the cluster.
func (s *Stores) Do(op core.Op) (r core.Reply) {
	s.Locked(func() { r = s.Apply(op, world.When{Admitted: now()}) })
	return r
}

// Inject begins a fault, which every request suffers until end is called.
func (s *Stores) Inject(f Fault) (end func()) {
	s.faults.on.Or(1 << f)
	return func() { s.faults.on.And(^(1 << f)) }
}

// BeforeMetaRequest has the sender of each read or transaction run a function first.
func (s *Stores) BeforeMetaRequest(f func(*core.Op)) { s.faults.before.Store(&f) }

// SetNoSpace raises or lifts the alarm of a full metastore.
func (s *Stores) SetNoSpace(up bool) { s.Locked(func() { s.World.Meta.SetNoSpace(up) }) }

// SetPercentFull sets how much of its quota the metastore reports as used.
func (s *Stores) SetPercentFull(percent int64) { s.faults.percent.Store(percent) }

// judging is the Observer of Stores.
type judging struct{ *Stores }

func (j judging) Applied(*core.Op, world.When, *core.Reply, bool) {
	if j.judge != nil && j.World.Contract != nil {
		j.t.Errorf("a request violates the contract of the core: %v", j.World.Contract)
		j.judge = nil
	}
}

func (j judging) Changed(c *world.Change) {
	if j.judge != nil {
		j.judge.SetTime(now())
		j.judge.Apply(checks.LawChange(c))
	}
}

func (j judging) Check() {
	if j.judge == nil {
		return
	}
	if violations := j.judge.Check(); len(violations) > 0 {
		j.t.Errorf("a write violates an invariant: %v", violations)
		j.judge = nil
	}
}

// switches are the Faults of Stores.
type switches struct {
	NoFaults
	on      atomic.Uint64 // a bit for each Fault
	percent atomic.Int64
	before  atomic.Pointer[func(*core.Op)]
	leasing chan struct{} // signals a request about a lease
}

func (s *switches) Meets(f Fault, _ string) bool     { return s.on.Load()&(1<<f) != 0 }
func (s *switches) Injects(f Fault, key string) bool { return s.Meets(f, key) }
func (s *switches) PercentFull() int64               { return s.percent.Load() }

func (s *switches) MetaTrip(key string, op *core.Op) Trip {
	if op == nil {
		select {
		case s.leasing <- struct{}{}:
		default:
		}
	} else if f := s.before.Load(); f != nil {
		(*f)(op)
	}
	trip := s.NoFaults.MetaTrip(key, op)
	trip.Lost = s.Meets(MetastoreDown, key) || s.Meets(MetastoreSilent, key)
	return trip
}

// soleEndpoint is the Endpoint of Stores: the model's metastore always answers there.
type soleEndpoint struct {
	model    *Model
	sessions atomic.Int64
}

func (e *soleEndpoint) World() *world.World { return e.model.World }
func (e *soleEndpoint) Connection() uint64  { return 1 }
func (e *soleEndpoint) RenewsLeases() bool  { return true }
func (e *soleEndpoint) SessionName() string { return fmt.Sprint("lease", e.sessions.Add(1)) }
func (e *soleEndpoint) Apply(_ uint64, op core.Op, at world.When) core.Reply {
	return e.model.Apply(op, at)
}
