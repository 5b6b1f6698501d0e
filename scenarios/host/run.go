package host

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"net"
	"net/http"
	"strings"
	"sync/atomic"
	"time"

	"nova/core"
	"nova/core/backup"
	"nova/prod/api"
	"nova/prod/auditor"
	"nova/prod/budget"
	"nova/prod/cluster"
	"nova/prod/journal"
	"nova/prod/s2"
	"nova/prod/server"
	"nova/prod/star"
	"nova/prod/store"
	"nova/prod/streams"
)

// buckets are those of each class, unless the shape of a run has others.
var buckets = [core.Classes][]string{core.Standard: {"std", "std2"}, core.Express: {"exp"}}

func storesOf(buckets [core.Classes][]string) (all core.Stores) {
	for class, names := range buckets {
		for _, b := range names {
			all.ByClass[class] = append(all.ByClass[class], core.Store(b))
		}
	}
	return all
}

// dials are those of a run: seconds instead of minutes and hours, and parts and
// outputs small enough that a run sees more than one.
func dials() core.Dials {
	d := cluster.Brisk()
	d.PartMin, d.PartMax, d.OutputCap, d.SizeTrigger = 2<<10, 8<<10, 64<<10, 4<<10
	d.GCMinDead = 1 << 10
	d.Shards, d.PollEvery = 1, 400
	return d
}

// run is the life of one cluster.
type run struct {
	seed  uint64
	dials core.Dials
	shape shape
	bytes float64 // a second, that pass through each auditor at most
	guard auditor.GuardMode
	s     *stores
	net   *network
	s3    *door
	cache *door
	empty *door // another server, with empty buckets of the same names
	log   *slog.Logger
	turns *journal.Journal
	rng   *rand.Rand

	machines           []*machine // of the servers that run on Pebble
	flushed, compacted int        // their tables; the lock of the stores guards all three

	mirror *mirrored // or nil

	told  *ledger
	added []*topic // by themes; the lock of the stores guards it

	lossAccepted bool // by an operator
	verifies     bool // see Life

	admin, guest credential
	adminsLine   []byte // of the file
	tokensFile   string // "": stars allow everything

	stars    []*node
	auditors []*node
	balanced atomic.Pointer[[]*node] // the stars to which users send; nil: all

	outside, serving, auditing group

	strikesRestorer atomic.Pointer[func(*node)] // once; see runRestore

	throughCache atomic.Int64 // requests

	memories []*cluster.Memory // of all processes; the lock of the stores guards it
}

// node is the place of one process: when that ends, another takes it.
type node struct {
	name  string
	class []core.Class // of a star: whose streams it serves
	p     atomic.Pointer[process]
	door  atomic.Pointer[door]
	star  atomic.Pointer[star.Star] // that of the first class it serves
	down  atomic.Bool               // no process starts here
	kill  chan fault                // ends the process

	ends []*injection // of its processes, until the next has started; the lock of the stores guards it

	// Of a nova serve:
	address   *metaAddress         // in its flags; the lock of the stores guards it
	announced atomic.Pointer[node] // whose URL it gives as its own; nil: its own
	change    func(*launch)        // adjusts each of its processes; or nil. The lock of the stores guards it
}

// openWithin is when a process that has not come up is given up, and begun anew.
const openWithin = 5 * time.Second

// config is how a process reaches the cluster.
func (r *run) config(p *process) (c cluster.Config) {
	if r.shape.directory {
		defer func() { c.S3 = r.machines[0].objectsOf(p) }() // Without the lock, which the disk takes.
	}
	r.s.mu.Lock()
	defer r.s.mu.Unlock()
	if p.address = r.s.address; p.faults == nil {
		p.faults = r.net.faultLog
	}
	c = cluster.Config{
		Meta: r.metastore(p, r.s.address), Dials: r.dials, Buckets: r.shape.buckets,
		Log: r.log.With("process", p.name), Clock: func() core.Ms { return now() + p.ahead }, Unprobed: r.shape.unprobed,
		S3: store.Config{URL: "http://s3", AccessKey: "key", SecretKey: "secret"},
	}
	c.S3.Dial = func(ctx context.Context, _, address string) (net.Conn, error) { return r.dialStore(ctx, p, address) }
	if r.shape.cache && strings.HasPrefix(p.name, "auditor") {
		c.Caches = []string{"http://cache"}
	}
	return c
}

// dialStore connects a process to the buckets, or to the cache before them.
func (r *run) dialStore(ctx context.Context, p *process, address string) (net.Conn, error) {
	to := r.s3
	if strings.HasPrefix(address, "cache:") {
		to = r.cache
	} else if p != nil && p.strays || r.net.meets(storeEmpty, p, "") {
		to = r.empty
	}
	w, err := to.dial(ctx, p)
	if err != nil {
		return nil, err
	}
	r.net.joined(w)
	return r.cuttable(w, p, ""), nil
}

// open opens the cluster for a process, as long as it takes.
func (r *run) open(ctx context.Context, p *process) *cluster.Cluster {
	for ctx.Err() == nil {
		within, cancel := context.WithTimeout(ctx, openWithin)
		c, err := cluster.Open(within, r.config(p))
		cancel()
		if err == nil {
			c.Journal, c.Memory = r.turns, r.newMemory()
			return c
		}
		r.log.Info("a process could not open the cluster", "process", p.name, "err", err)
		if r.refusesMetastore(err) { // Each start probes the stores, which is costly.
			sleep(ctx, 2*time.Second)
		}
		sleep(ctx, 300*time.Millisecond)
	}
	return nil
}

func sleep(ctx context.Context, d time.Duration) {
	select {
	case <-time.After(d):
	case <-ctx.Done():
	}
}

// keep runs a process at a node again and again, until ctx ends.
func (r *run) keep(ctx context.Context, n *node, roles func(*node, *process, *cluster.Cluster) server.Roles) {
	for life := 1; ctx.Err() == nil; life++ {
		p := r.newProcess(n, life)
		if c := r.open(ctx, p); c != nil {
			p.runs.Store(true)
			serving, end := r.untilEnded(ctx, n, p)
			_ = server.Serve(serving, c, r.judged(ctx, serving, n, p, roles(n, p, c))) // p.ended has the error.
			end()
			c.Close()
		}
		sleep(ctx, 50*time.Millisecond)
		for n.down.Load() && ctx.Err() == nil {
			sleep(ctx, 50*time.Millisecond)
		}
	}
}

func (r *run) newProcess(n *node, life int) *process {
	p := &process{name: fmt.Sprintf("%s#%d", n.name, life), node: n, faults: r.net.faultLog}
	p.ahead = core.Ms(r.net.between(0, time.Duration(r.shape.skew))) - r.shape.skew/2
	n.p.Store(p)
	return p
}

// star returns the roles of a star's process.
func (r *run) star(n *node, p *process, c *cluster.Cluster) server.Roles {
	others := api.StarTransport(nil).(*http.Transport)
	others.DialContext = r.dialStars(p)
	parts, first := server.New(c.Log), n.door.Load() == nil || r.shape.deployed
	roles := server.Roles{API: api.Config{Stars: others, Domain: domain}, Tokens: cmp.Or(p.tokensFile, r.tokensFile), Together: r.shape.together, ShutdownDelay: r.shape.shutdownDelay}
	roles.Process, roles.TenantLimits = parts, r.shape.tenants
	roles.Ended = func(error) { others.CloseIdleConnections() }
	name := n.name
	if r.shape.takesOver && !p.isPlain {
		name = backup.ReplaceableName + "-" + name
	}
	for _, class := range n.class {
		roles.Stars = append(roles.Stars, star.Config{ID: name + "-" + class.String(), Class: class, Batch: r.shape.batch})
	}
	if r.shape.servers > 0 {
		roles.Auditors = []auditor.Config{r.auditorConfig(n.name)}
	}
	roles.Listen = func(api *http.ServeMux) (string, error) {
		d := newDoor(p)
		d.Loses = func() bool { return r.net.at(p, toStar, "a connection").strikes(clientCut) }
		d.Buffer = r.shape.socketBuffer
		srv := parts.NewServer(d, api)
		go func() { _ = srv.Serve(d) }() // It ends with the process.
		n.door.Store(d)
		return "http://" + cmp.Or(n.announced.Load(), n).name, nil
	}
	roles.Declare = func(ctx context.Context, s *streams.Service) (err error) {
		n.star.Store(parts.Stars[0])
		began := time.Now()
		config := s2.BasinConfig{CreateStreamOnAppend: r.shape.onUse, CreateStreamOnRead: r.shape.onUse}
		if r.shape.encrypted {
			config.StreamCipher = new(s2.AES256GCM)
		}
		if first && config != (s2.BasinConfig{}) {
			_, _, err = s.EnsureBasin(ctx, basin, s2.EnsureBasin{Config: &config})
		}
		if err != nil && r.net.mayFailCommand(p.name, began, err, usesNoServer) {
			return nil // Faults begin once another star has declared it.
		}
		return err
	}
	return roles
}

// auditor returns the roles of an auditor's process.
func (r *run) auditor(n *node, _ *process, c *cluster.Cluster) server.Roles {
	parts := server.New(c.Log)
	return server.Roles{Process: parts, Auditors: []auditor.Config{r.auditorConfig(n.name)}, Ended: func(error) {
		for _, a := range parts.Auditors {
			if err := a.Err(); err != nil && !r.refusesMetastore(err) {
				r.s.blame("an auditor has ended: " + err.Error())
			}
		}
	}}
}

// untilEnded returns the context of a process, which a fault may end, perhaps during its start. Unless the fault kills
// the process, that ends in good order.
func (r *run) untilEnded(ctx context.Context, n *node, p *process) (_ context.Context, end func()) {
	life, stop := context.WithCancelCause(ctx)
	var crashed <-chan struct{}
	if p.files != nil {
		crashed = p.files.life.Done()
	}
	go func() {
		how := starKilled
		select {
		case how = <-n.kill:
		case <-crashed:
		case <-life.Done():
		}
		if life.Err() != nil {
			return
		}
		if p.files != nil && how == starKilled {
			p.files.kill(r.shape.takesOver && r.net.between(0, 1) == 0)
		}
		runs := p.runs.Load()
		if p.dead.Store(how == starKilled && !runs); runs {
			r.noteEnd(n, p, how)
		}
		if how == starKilled || how == auditorKilled {
			stop(server.ErrKilled)
		}
		stop(nil)
		if p.files != nil && how != starKilled { // A fault of the disk can still kill a server that is stopping.
			if <-crashed; p.runs.Load() && p.files.inUse.Load() {
				r.noteEnd(n, p, starKilled)
			}
		}
	}()
	return life, func() { stop(nil) }
}

// noteEnd records the fault that ends a process. It lasts until the node's next process serves.
func (r *run) noteEnd(n *node, p *process, how fault) {
	end := r.net.add(&injection{fault: how, touched: n.name, seenBy: []*process{p}})
	r.s.locked(func() { n.ends = append(n.ends, end) })
}

// judged adds to the roles of a process the checks of its start and of its end. ctx lasts as long as processes are wanted.
func (r *run) judged(ctx, life context.Context, n *node, p *process, roles server.Roles) server.Roles {
	p.runs.Store(true)
	var earlier []*injection
	r.s.locked(func() { earlier, n.ends = n.ends, nil })
	var stopping time.Time
	roles.Started = func(string) error {
		r.net.end(earlier...)
		p.serves.Store(true)
		return nil
	}
	roles.Stopping = func(cause error) {
		if p.serves.Swap(false) {
			p.ended = cause
		} else if r.net.end(earlier...); life.Err() == nil {
			r.s.blame(fmt.Sprintf("process %s did not start: %v", n.name, cause))
		}
		r.log.Info("a process ends", "process", n.name, "err", p.ended)
		stopping = time.Now()
	}
	release := roles.Ended
	roles.Ended = func(err error) {
		defer p.runs.Store(false)
		release(err)
		p.ended = cmp.Or(p.ended, err)
		hinders := func(i *injection) bool { // A freeze, or the failure of a disk's reads, can outlast the other faults.
			frozen := i.fault == processFroze && i.seenBy[0] == p && i.lasts(stopping) && errors.Is(err, context.DeadlineExceeded)
			unreadable := i.fault == readFailed && i.lasts(stopping) && errors.Is(err, errProcessEnded)
			return frozen || unreadable || (i.isFailure() && (r.net.faulty.Load() || ctx.Err() == nil))
		}
		if err != nil && !r.refusesMetastore(err) && !r.net.excuses(disorderlyEnd, since(stopping), hinders) {
			r.s.blame(fmt.Sprintf("process %s did not end in good order: %v", n.name, err))
		}
		if jobs := roles.Process.Counters.Objections.Load(); jobs > 0 {
			r.s.blame(fmt.Sprintf("the guard of %s has objected to %d jobs, which the log names", p.name, jobs))
		}
	}
	return roles
}

// newMemory returns that of a process, which checkReturned will judge.
func (r *run) newMemory() *cluster.Memory {
	m := r.shape.memory()
	r.s.locked(func() { r.memories = append(r.memories, m) })
	return m
}

// checkReturned requires that every process, however it has ended, comes to return its memory for requests.
func (r *run) checkReturned() {
	names := []string{"Requests", "Bodies", "ForwardedRequests", "ForwardedBodies", "Answers", "Reads", "Sessions"}
	var leak string
	r.eventually("every process that has ended has returned the memory of its requests", func() bool {
		leak = ""
		for _, m := range r.memories {
			for i, pool := range []*budget.Pool{m.Requests, m.Bodies, m.ForwardedRequests, m.ForwardedBodies, m.Answers, m.Reads, m.Sessions} {
				if used := pool.UsedBytes(); used != 0 {
					leak = fmt.Sprintf("%d bytes of Memory.%s are still on loan", used, names[i])
				}
			}
		}
		return leak == ""
	})
	if leak != "" {
		r.s.blame(leak)
	}
}

// dial reaches the star that is at a node now.
func (n *node) dial(ctx context.Context, caller *process) (net.Conn, error) {
	d := n.door.Load()
	if d == nil {
		return nil, errors.New("no star has come up there")
	}
	w, err := d.dial(ctx, caller)
	if err != nil {
		return nil, err
	}
	return w, nil
}

// toStars carries a client's requests to the stars.
func (r *run) toStars(http1 bool) *http.Transport {
	var p http.Protocols
	p.SetHTTP1(http1)
	p.SetUnencryptedHTTP2(!http1)
	return &http.Transport{Protocols: &p, DisableCompression: true, IdleConnTimeout: time.Minute, DialContext: r.dialStars(nil)}
}

// dialStars connects a process to the stars, whose nodes' names are their hosts. A client is no
// process: nil.
func (r *run) dialStars(from *process) func(ctx context.Context, network, address string) (net.Conn, error) {
	return func(ctx context.Context, _, address string) (net.Conn, error) {
		host, _, _ := net.SplitHostPort(address)
		for _, n := range r.stars {
			if n.name == host {
				conn, err := n.dial(ctx, from)
				return r.cuttable(conn, from, host), err
			}
		}
		return nil, fmt.Errorf("no star has the address %s", address)
	}
}
