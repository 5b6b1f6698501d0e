package gate

import (
	"context"
	"fmt"
	"log/slog"
	"math"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"pgregory.net/rapid"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/internal/testkit/steptest"
	"nova/prod/driver"
)

// Processes change and read rows while requests fail, connections are lost and clocks are set back. In most
// cases the metastore is also rolled back, copied, emptied or superseded.
func TestSeedsOfTheGate(t *testing.T) {
	coverage := steptest.Cover(t)
	rapid.Check(t, steptest.Property(func(c *steptest.Case) {
		s := newSeed(c, coverage, slog.New(slog.NewTextHandler(bugLog{t}, &slog.HandlerOptions{Level: slog.LevelError})))
		c.Step("change", 10, func() { s.change(s.pick()) })
		c.Pauses(10, time.Millisecond, 20*time.Millisecond, 300*time.Millisecond, 700*time.Millisecond, 2100*time.Millisecond)
		c.Step("read", 6, s.read)
		c.Faults(5, "bucket", "bucket a write", "bucket a read", "bucket a", "etcd", "etcd txn", "etcd get", "etcd scan", "etcd follow")
		c.Step("use the lease", 3, s.useLease)
		c.Step("write without the log", 3, s.writeUnlogged)
		c.Pauses(1, 11*time.Second, 81*time.Second, 121*time.Second)
		c.Step("disturb a process", 2, s.disturbProcess)
		c.Step("ask for the floor", 3, s.askFloor)
		c.Step("back up", 2, s.backUp)
		c.Step("announce a lease", 1, s.announce)
		c.Step("ask who runs", 1, s.askWhoRuns)
		s.addDisaster()
		steptest.NewWatch(c, &s.processes, "link", "Driver", "Config").CheckWaiters(s.wakeWaiters)
		c.Run(s.checkInvariants)
		s.checkAtRest()
		s.compareWithANewGate()
	}))
}

type disaster string

const (
	noDisaster disaster = "none"
	rollback   disaster = "rollback"
	fork       disaster = "fork"
	emptying   disaster = "emptying"
	restore    disaster = "restore"
)

type seed struct {
	*steptest.Case
	coverage  *steptest.Coverage
	config    Config
	buckets   []*bucket
	processes []*process
	written   chan struct{} // closed and replaced when a metastore changes

	disaster disaster
	happened time.Time       // for the first time
	slots    uint64          // that were sent
	changes  []string        // the keys that were sent, each once
	shown    []string        // those that a machine has seen
	restored map[string]bool // the keys that a restore would have; nil after a write to the log

	dropped  bool // the metastore's tables
	backups  []keys.Backup
	backedUp time.Time
	chains   map[string]*process // by the prefix of their leases
	listings []time.Time
}

type process struct {
	link       *link
	stop       context.CancelFunc
	life       context.Context
	shortLease bool
	behind     atomic.Int64 // its wall clock, in milliseconds
	jumped     bool         // that clock, at any time
	requests   sync.WaitGroup

	gate    *Gate // nil until it is open
	driver  *driver.Driver
	refusal error // of Open
}

func newSeed(c *steptest.Case, coverage *steptest.Coverage, log *slog.Logger) *seed {
	s := &seed{Case: c, coverage: coverage, written: make(chan struct{}), chains: map[string]*process{}}
	s.disaster = steptest.Pick(c, "disaster", noDisaster, rollback, fork, restore, emptying)
	c.Latency = steptest.Pick(c, "latency", time.Millisecond, 2*time.Millisecond, 15*time.Millisecond)
	s.config = Config{
		Env: core.Env{Dials: core.SpecDials(), Generation: 1}, ClusterID: "id", Log: log, Stores: map[core.Store]driver.ObjectStore{},
		Running: func() string { return "a star" }, Latency: func() time.Duration { return 2 * c.Latency },
	}
	s.config.NoncePrefix = steptest.Pick(c, "prefix of nonces", "", "site@")
	env := &s.config.Env
	env.Dials.BackupEvery, env.Dials.ScanPage = 60_000, steptest.Pick(c, "rows before a mirror", 1000, 4)
	for i, name := range []core.Store{"a", "b"}[:1+c.Below("further buckets", 2)] {
		class := core.Standard
		if i > 0 && (s.disaster == rollback || s.disaster == fork) { // Two metastores that each reach one bucket cannot notice each other.
			class = core.Express
		}
		s.buckets = append(s.buckets, &bucket{objects: map[string]string{}})
		s.config.Stores[name] = remoteBucket{s.buckets[i], s, string(name)}
		env.Stores.ByClass[class] = append(env.Stores.ByClass[class], name)
	}
	e, v := &etcd{rows: map[string]core.Row{}}, format.Newest()
	s.write(e, core.Put(keys.ClusterKey, clusterRow()), core.Put(keys.GenerationKey, format.EncodeGeneration(1, v)))
	c.Locked(func() {
		for range steptest.Pick(c, "processes", 1, 2, 2, 3) {
			s.processes = append(s.processes, s.start(e))
		}
	})
	return s
}

func (s *seed) write(e *etcd, writes ...core.Write) {
	if _, err := e.Txn(context.Background(), writes); err != nil {
		s.Fatal(err)
	}
	s.wakeFollowers()
}

func (s *seed) pick() *process { return s.processes[s.Below("process", len(s.processes))] }

func (s *seed) start(e *etcd) *process {
	p, c := &process{link: &link{seed: s}, shortLease: steptest.Pick(s.Case, "short lease", false, true)}, s.config
	p.life, p.stop = context.WithCancel(s.Context())
	p.link.connect(e)
	slotsPerSecond := steptest.Pick(s.Case, "slots a second", 0, 8)
	c.Meta, c.Now = p.link, func() core.Ms { return wallClock() - core.Ms(p.behind.Load()) }
	c.Incidents = &driver.Incidents{}
	steptest.Options(s.coverage, s.Case, &c, "Env", "ClusterID", "Retired") // Other seeds draw dials and retirements.
	go func() {
		g, err := Open(p.life, c)
		if err != nil {
			s.Locked(func() { p.refusal = err })
			return
		}
		defer g.Close()
		g.BoundFlushes(slotsPerSecond)
		if p.shortLease {
			g.ShortenLease()
			g.BeginTerm()
		}
		driver, err := g.newDriver(false, func(o *driver.Options) { o.Interceptor = g.ForStar() })
		if err != nil {
			s.Error(err)
			return
		}
		defer driver.Close()
		s.Locked(func() { p.gate, p.driver = g, driver })
		<-p.life.Done()
		p.requests.Wait()
	}()
	return p
}

func (p *process) err() error {
	if p.gate == nil {
		return p.refusal
	}
	return p.gate.Err()
}

func (s *seed) disturbProcess() {
	s.Disturb()
	switch p := s.pick(); steptest.Pick(s.Case, "by", "reconnection", "restart", "clock") {
	case "reconnection":
		p.link.connect(p.link.to)
	case "restart":
		p.stop()
		s.processes[slices.Index(s.processes, p)] = s.start(p.link.to)
	default:
		p.jumped = true
		p.behind.Store(20_000 - p.behind.Load())
	}
}

func (s *seed) addDisaster() {
	var snapshot *etcd
	spared := s.Below("changes before the disaster", 12)
	s.Step("snapshot", 2, func() { snapshot = copyOf(s.pick().link.to) })
	s.Step("disaster", 2, func() {
		if len(s.changes) < spared || snapshot == nil {
			return
		}
		switch s.disaster {
		case noDisaster:
			return
		case rollback:
			for _, p := range s.processes {
				p.link.connect(snapshot)
			}
		case fork:
			s.pick().link.connect(snapshot)
		case emptying:
			var all []core.Write
			for key := range s.processes[0].link.to.rows {
				all = append(all, core.Del(key))
			}
			switch steptest.Pick(s.Case, "leaves", "no rows", "another cluster", "no tables") {
			case "another cluster":
				other, _ := format.DecodeMembership(clusterRow()) // It was just encoded.
				other.ID = "other"
				all = append(all, core.Put(keys.ClusterKey, other.Encode()))
			case "no tables":
				s.dropped = true
			}
			s.write(s.processes[0].link.to, all...)
		case restore:
			for _, b := range s.buckets {
				b.put(keys.GenerationObject(2), "")
			}
			if v := format.Newest(); steptest.Pick(s.Case, "in place", false, false, true) {
				s.write(s.pick().link.to, core.Put(keys.ClusterKey, clusterRow()), core.Put(keys.GenerationKey, format.EncodeGeneration(2, v)))
			}
		}
		snapshot = nil
		if s.happened.IsZero() {
			s.happened = time.Now()
		}
	})
}

// recovery is how long after a fault a request may still fail. An idle process notices a reconnection at its next check.
const recovery = 40 * time.Second

func (s *seed) mayFail(began time.Time) bool {
	return !s.happened.IsZero() || s.DisturbedSince(began.Add(-recovery))
}

// request sends an operation as a machine does, and has a definite reply judged.
func (s *seed) request(p *process, op core.Op, judge func(core.Reply)) {
	if p.gate == nil {
		return
	}
	began := time.Now()
	ctx, done := p.gate.ForMachine(p.life)
	p.requests.Add(1)
	s.Go(func() {
		defer p.requests.Done()
		defer done()
		reply := p.driver.Do(ctx, op)
		s.Lock()
		defer s.Unlock()
		s.Logf("%v: %v after %v", op, reply.Outcome, time.Since(began))
		if _, definite := reply.Found(); definite && ctx.Err() == nil {
			judge(reply)
		} else if p.life.Err() == nil && !s.mayFail(began) {
			s.Errorf("%v: %v without a fault", op, reply.Outcome)
		}
	})
}

func (s *seed) change(p *process) {
	key, earlier := keys.Basin(fmt.Sprint("b", len(s.changes))), s.shown
	s.changes = append(s.changes, key)
	s.request(p, core.Txn(core.Put(key, "")), func(core.Reply) {
		s.show(key)
		if missing := firstMissing(p.link.to, earlier); missing != "" && p.link.to.rows[key].Rev != 0 {
			s.Errorf("%s is acknowledged by a metastore that lacks %s", key, missing)
		}
	})
}

func (s *seed) read() {
	p, age, scans := s.pick(), s.Below("age", 4), steptest.Pick(s.Case, "scan", false, true)
	key := keys.Basin(fmt.Sprint("b", len(s.changes)-1-age))
	op := core.Get(key)
	if scans {
		op = core.Scan(key, key+"\x00", 1)
	}
	// A process reads before its first check, and may be on a copy that has fallen behind since its last.
	mustExist := s.disaster != rollback && s.disaster != fork && slices.Contains(s.shown, key)
	mustFail, connection := p.link.lacks != "" && p.err() == nil, p.link.number
	s.request(p, op, func(reply core.Reply) {
		switch {
		case mustFail && p.link.number == connection:
			s.Errorf("%s is read from a metastore that has lacked %s since the process connected", key, p.link.lacks)
		case len(reply.Rows) > 0 || !scans && reply.Outcome == core.OK:
			s.show(key)
		case mustExist:
			s.Errorf("%s was shown, and is now absent", key)
		}
	})
}

func (s *seed) writeUnlogged() {
	op := core.Txn(core.Put("other", ""))
	if steptest.Pick(s.Case, "an object", false, true) {
		until := steptest.Pick(s.Case, "until", math.MaxInt64/2, wallClock()+1000)
		op = core.Create(core.Obj{Store: "a", Key: keys.Slot("s", 1, s.slots)}, core.LiteralBody("x"), until)
		s.slots++
	}
	s.request(s.pick(), op, func(core.Reply) {})
}

// noteCreate requires that no slot or log object can land after a restore's wait.
func (s *seed) noteCreate(op core.Op) {
	s.restored = nil
	s.checkAnnouncement(op.Key)
	late := op.Until - core.Ms(s.happened.UnixMilli()) - s.config.Env.Dials.Admission
	if s.isSuperseded() && late > 0 && (strings.HasPrefix(op.Key, keys.SlotsPrefix) || strings.HasPrefix(op.Key, keys.LogsPrefix)) {
		s.Errorf("the write of %s expires %d ms too late for the restore", op.Key, late)
	}
}

func (s *seed) isSuperseded() bool { return s.disaster == restore && !s.happened.IsZero() }

func (p *process) lease() time.Duration {
	if p.shortLease {
		return 2 * time.Second
	}
	return 80 * time.Second
}

func (s *seed) useLease() {
	p := s.pick()
	began, lease := time.Now(), p.lease()
	judge := func(core.Reply) {
		if age := began.Sub(s.happened); s.isSuperseded() && age > lease {
			s.Errorf("a process with a lease of %v answers what it is asked %v after a restore", lease, age)
		}
	}
	s.request(p, []core.Op{readHead, listSlots}[s.Below("operation", 2)], judge)
	if p.shortLease && p.gate != nil {
		s.Go(func() {
			may := p.gate.MayAnswer(p.life)
			s.Lock()
			defer s.Unlock()
			if may {
				judge(core.Reply{})
			} else if p.life.Err() == nil && !s.mayFail(began) {
				s.Error("a process may not answer, without a fault")
			}
		})
	}
}
