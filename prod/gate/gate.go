// Package gate is the host's side of package core/backup: it stands between the machines of a
// process and etcd and the stores, so that a restore undoes nothing that they have acted on.
//
//	gate.go      admits operations, and holds replies until the change log has them
//	flush.go     writes the change log
//	announces.go lets the announces of rewrites share a flush
//	changes.go   spares the flushes of a busy process their scans
//	check.go     compares etcd with the buckets
//	term.go      makes etcd, and no copy of it, the writer of the change log
//	handover.go  lets a flush count only while no copy has taken over
//	lease.go     bounds stale answers after a restore, and tells restores the bound
//	session.go   keeps requests from an etcd that has not passed that check
//	alive.go     tells a restore that the process runs
//	floor.go     answers core.FloorQueue
//	cluster.go   ties changes to the cluster's row and its format
//	star.go      keeps clients from being told that an emptied prefix has no streams
package gate

import (
	"cmp"
	"context"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"nova/core"
	"nova/core/backup"
	"nova/prod/driver"
	"nova/prod/meta"
)

// Config says which cluster a gate protects.
type Config struct {
	Env       core.Env
	ClusterID string
	Meta      meta.Database
	Stores    map[core.Store]driver.ObjectStore
	Retired   func(core.Store) bool // see driver.Options
	Now       func() core.Ms
	Log       *slog.Logger
	Incidents *driver.Incidents
	Running   func() string        // describes the process's stars and auditors; "": it has none
	Latency   func() time.Duration // of a usual request to a store

	NoncePrefix string // begins the nonce of each term; see mirror.Site
}

// Gate serves all drivers of one process. It implements driver.Interceptor.
//
// Invariant: a machine sees no change that a restore would undo, and writes only to a metastore that was
// checked on this connection. rules decides; the goroutines only fetch what it waits for:
//  1. A request to a store needs a recent confirmation of the generation (awaitConfirmation).
//  2. A request to the metastore needs a check (Session.admit), and a change also a term (awaitTerm).
//  3. A reply that shows a change needs a flush (awaitFlush), and that a listing of the terms (confirmFlush).
type Gate struct {
	Config
	driver   *driver.Driver // for flushes and the floor
	checker  *driver.Driver // for checks, which alone may ask an unchecked etcd
	opened   time.Time
	life     context.Context
	end      context.CancelFunc
	running  sync.WaitGroup
	flushing sync.WaitGroup
	recheck  chan struct{}
	tried    chan struct{}                // closed when the first check has ended, with any result
	asks     map[core.Store]chan struct{} // a token has the store confirm the generation

	doubtsLease atomic.Bool // a listing or a wait for the lease has failed, and no wait has succeeded since

	mu         sync.Mutex
	changed    chan struct{} // closed and replaced whenever a waiter should look again
	rules      backup.Gate
	state      state
	refusal    error  // in state refused
	connection uint64 // see meta.MayUseConnection; 0: none seen yet
	losses     int    // of all connections to etcd
	machines   map[*context.CancelCauseFunc]struct{}
	confirmer  core.Store           // that has confirmed the generation last
	answered   map[core.Store]given // to the last question of a restore
	term       term
	flushes    flushes
	announces  *announces // that wait for others; or nil
	lease      backup.ReadLease
	chains     map[string][2]uint64 // the newest epochs of the stars whose lease is announced
	floor      floor
	cluster    core.Version
}

// state says what may be sent to etcd.
type state uint8

const (
	starting    state = iota // reads only: the first check has not passed yet
	checked                  // everything
	reconnected              // nothing until the next check
	refused                  // nothing, for good
)

var unknown = core.Reply{Outcome: core.Unknown}

// Open checks etcd against the buckets, and goes on doing so until Close. If no standard store
// answers, or the check takes longer than checkAtOpen, the gate opens all the same, and lets nothing
// be written until the check has passed.
func Open(ctx context.Context, c Config) (*Gate, error) {
	g := &Gate{Config: c, opened: time.Now(), changed: make(chan struct{}), recheck: make(chan struct{}, 1), tried: make(chan struct{}),
		asks: map[core.Store]chan struct{}{}, answered: map[core.Store]given{}, machines: map[*context.CancelCauseFunc]struct{}{}}
	g.lease.Span, g.chains = backup.UsualLease(&c.Env.Dials), map[string][2]uint64{}
	var err error
	g.driver, err = g.newDriver(false, g.cacheChanges)
	if err != nil {
		return nil, err
	}
	if g.checker, err = g.newDriver(true, nil); err != nil {
		g.driver.Close()
		return nil, err
	}
	g.life, g.end = context.WithCancel(context.Background())
	for store := range c.Stores {
		g.asks[store] = make(chan struct{}, 1)
	}
	g.running.Go(g.keepChecked)
	brief, cancel := context.WithTimeout(ctx, g.timeFor(3, checkAtOpen))
	defer cancel()
	if err = g.AwaitFirstCheck(brief); err != nil && (ctx.Err() != nil || g.currentState() == refused) {
		g.Close()
		return nil, cmp.Or(g.refusal, err)
	} else if err != nil {
		g.Log.Warn("the metastore is still being compared with the buckets: nothing is written until that has ended")
	}
	for store := range c.Stores {
		g.running.Go(func() { g.watch(store) })
	}
	return g, nil
}

// newDriver returns a driver whose session never takes a lease. change may adjust its options.
func (g *Gate) newDriver(forChecks bool, change func(*driver.Options)) (*driver.Driver, error) {
	s, err := g.NewSession(g.Env.Dials.SessionTTL, g.Log)
	if err != nil {
		return nil, err
	}
	s.forChecks = forChecks
	o := driver.Options{Dials: g.Env.Dials, Meta: s, Stores: g.Stores, Retired: g.Retired, Now: g.Now, Log: g.Log, Incidents: g.Incidents}
	if change != nil {
		change(&o)
	}
	return driver.New(o)
}

// Close lets the log reach the slower stores, gives up the read lease, and ends the gate. No driver may
// use it any more.
func (g *Gate) Close() {
	g.mu.Lock()
	g.flushes.closed = true
	g.mu.Unlock()
	patience := time.AfterFunc(time.Second, g.end)
	g.endLease()
	g.flushing.Wait()
	patience.Stop()
	g.end()
	g.running.Wait()
	g.driver.Close()
	g.checker.Close()
}

// Perform sends an operation, if it may be sent, and returns what the machine may see of its reply.
func (g *Gate) Perform(ctx context.Context, op core.Op, send func(core.Op) core.Reply) core.Reply {
	switch {
	case op.Kind == core.KTake && op.Key == core.FloorQueue:
		return core.Reply{Val: g.currentFloor(ctx).Encode()}
	case op.Kind == core.KTake:
		return g.nameLog(&op, send(op))
	case op.Kind == core.KTxn:
		if _, stamped := backup.Amend(op.Txn); stamped {
			return g.commitChange(ctx, op, send)
		}
	case op.IsStore():
		g.awaitConfirmation(ctx, op.Until != 0)
	case !op.IsMeta():
		return send(op)
	}
	return g.sendAdmitted(ctx, op, send)
}

// nameLog returns a request with the name of the newest log object, for the star's next slot.
func (g *Gate) nameLog(op *core.Op, request core.Reply) core.Reply {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.rules.NameLog(op, &request)
	return request
}

// sendAdmitted applies the rules of backup.Gate to an operation and its reply.
func (g *Gate) sendAdmitted(ctx context.Context, op core.Op, send func(core.Op) core.Reply) core.Reply {
	admitted, ok := g.admit(op)
	if !ok && op.Kind == core.KTxn && g.awaitFlush(ctx, 0) { // The backlog is gone.
		admitted, ok = g.admit(op)
	}
	if !ok {
		return unknown
	}
	reply := send(admitted)
	if reply.Outcome == core.Refused && g.expiredEarly(ctx, op.Until, admitted.Until) {
		return g.Perform(ctx, op, send)
	}
	if g.Passes(&admitted, &reply) {
		return reply
	}
	return g.Hold(ctx, &admitted, reply)
}

// expiredEarly reports whether a write was too late only for the expiry that the gate gave it, and
// can have a later one now. Its machine would take the refusal for a failure, and abandon an upload.
func (g *Gate) expiredEarly(ctx context.Context, asked, given core.Ms) bool {
	const storeClock = 1000 // stores read the time to the second
	if now := g.Now() + storeClock; now < given || now >= asked {
		return false
	}
	g.awaitConfirmation(ctx, true)
	return g.Env.Dials.NotAfter(g.confirmed()) > given
}

func (g *Gate) admit(op core.Op) (core.Op, bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	ok := g.rules.Admit(&g.Env.Dials, g.Now(), &op)
	return op, ok
}

// Passes reports whether a machine may see a reply at once.
func (g *Gate) Passes(op *core.Op, reply *core.Reply) bool {
	unlogged, trusted := g.judge(op, reply)
	return unlogged == 0 && trusted && (!backup.NeedsLease(op) || g.holdsLease()) || reply.Outcome == core.Unknown
}

func (g *Gate) judge(op *core.Op, reply *core.Reply) (unlogged int64, trusted bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.rules.Holds(op, reply), g.rules.Trusts(&g.Env.Dials, g.Now(), op)
}

// Hold returns a reply once a machine may see it, or Unknown.
func (g *Gate) Hold(ctx context.Context, op *core.Op, reply core.Reply) core.Reply {
	if backup.Announces(op) && reply.Outcome == core.OK {
		g.gatherAnnounces(ctx)
	}
	if backup.NeedsLease(op) && !g.awaitLease(ctx) {
		return unknown
	}
	unlogged, trusted := g.judge(op, &reply)
	if !trusted { // A later confirmation also covers the time of the reply.
		g.awaitConfirmation(ctx, false)
		unlogged, trusted = g.judge(op, &reply)
	}
	if !trusted || unlogged != 0 && !g.awaitLogged(ctx, unlogged) {
		return unknown
	}
	return reply
}

// wake makes all waiters look again. g.mu is held.
func (g *Gate) wake() {
	close(g.changed)
	g.changed = make(chan struct{})
}

// await calls try under g.mu, now and after each wake, and reports whether it succeeds in time.
func (g *Gate) await(ctx context.Context, within time.Duration, try func() bool) bool {
	var timeout <-chan time.Time
	for {
		g.mu.Lock()
		ok, changed := try(), g.changed
		g.mu.Unlock()
		if ok {
			return true
		}
		if timeout == nil {
			timeout = time.After(within)
		}
		select {
		case <-changed:
		case <-timeout:
			return false
		case <-ctx.Done():
			return false
		}
	}
}

// run drives a machine. Its state says how far it came if ctx ends first.
func (g *Gate) run(ctx context.Context, d *driver.Driver, step driver.StepFunc) {
	if err := d.Run(ctx, step); err != nil && ctx.Err() == nil {
		g.Log.Error("a machine of the change log has failed: this is a bug", "err", err)
	}
}

// listingRequests is how many requests in a row a listing may take, with a margin: a new connection
// first reads the cluster's object, and so does whoever believes a listing.
const listingRequests = 8

// timeFor returns a timeout, or the time of some listings if the stores are so slow.
func (g *Gate) timeFor(listings int, timeout time.Duration) time.Duration {
	return max(timeout, time.Duration(listings)*listingRequests*g.Latency())
}

func duration(ms core.Ms) time.Duration { return time.Duration(ms) * time.Millisecond }

func signal(c chan<- struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}
