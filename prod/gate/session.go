package gate

import (
	"context"
	"errors"
	"log/slog"
	"math"
	"slices"
	"sync/atomic"

	"nova/core"
	"nova/core/backup"
	"nova/prod/meta"
)

// ErrReconnected is the cause with which machines are dropped after all connections to etcd were
// lost. What answers now may be a snapshot that passes the check, and lacks revisions that they
// remember.
var ErrReconnected = errors.New("all connections to the metastore were lost")

var errUnchecked = errors.New("the metastore is yet to be compared with the buckets, which needs a standard store")

// ForMachine returns a context that also ends when machines must be dropped.
func (g *Gate) ForMachine(ctx context.Context) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancelCause(ctx)
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.state == refused {
		cancel(g.refusal)
	}
	g.machines[&cancel] = struct{}{}
	return ctx, func() {
		cancel(nil)
		g.mu.Lock()
		defer g.mu.Unlock()
		delete(g.machines, &cancel)
	}
}

// dropMachines forgets all that the process has read from etcd. g.mu is held.
func (g *Gate) dropMachines(cause error) {
	for cancel := range g.machines {
		(*cancel)(cause)
	}
	g.rules, g.cluster, g.term = backup.Gate{}, core.Version{}, term{}
	g.wake()
}

// Err says why the process may not write to etcd now.
func (g *Gate) Err() error {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.whyNot(true)
}

// whyNot says why a request may not go to etcd now. g.mu is held.
func (g *Gate) whyNot(writes bool) error {
	if g.state == reconnected || g.state == starting && writes {
		return errUnchecked
	}
	return g.refusal
}

// Database returns the cluster's database. Its sessions are of type *Session.
func (g *Gate) Database() meta.Database { return database{g.Meta, g} }

type database struct {
	meta.Database
	gate *Gate
}

func (d database) Session(ttl core.Ms, log *slog.Logger) (meta.Session, error) {
	return d.gate.NewSession(ttl, log)
}

func (d database) Rows(ctx context.Context, rev int64, from, end string, limit int) (core.Reply, error) {
	ctx, err := (&Session{gate: d.gate}).admit(ctx, false)
	if err != nil {
		return unknown, err
	}
	return d.Database.Rows(ctx, rev, from, end, limit)
}

// Session sends requests only to an etcd that has passed the check.
type Session struct {
	gate      *Gate
	ttl       core.Ms
	log       *slog.Logger
	forChecks bool
	current   atomic.Pointer[meta.Session]
}

// NewSession is Database().Session with the concrete type.
func (g *Gate) NewSession(ttl core.Ms, log *slog.Logger) (*Session, error) {
	s := &Session{gate: g, ttl: ttl, log: log}
	return s, s.begin()
}

func (s *Session) begin() error {
	inner, err := s.gate.Meta.Session(s.ttl, s.log)
	if err == nil {
		s.current.Store(&inner)
	}
	return err
}

func (s *Session) inner() meta.Session { return *s.current.Load() }

// Renew waits until etcd has passed the check, and gives up the lease of a dropped machine.
func (s *Session) Renew(ctx context.Context) error {
	if _, err := s.admit(ctx, true); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, duration(s.ttl))
	defer cancel()
	_ = s.Close(ctx) // If this fails, the lease runs out.
	return s.begin()
}

// Admit waits until the metastore has passed the check. Requests with the returned context reach no other.
func (g *Gate) Admit(ctx context.Context) (context.Context, error) {
	return (&Session{gate: g}).admit(ctx, true)
}

// admit waits until a request may be sent. The returned context stops a request that would be the
// first on a new connection.
func (s *Session) admit(ctx context.Context, writes bool) (_ context.Context, err error) {
	g := s.gate
	if !s.forChecks {
		g.await(ctx, math.MaxInt64, func() bool { err = g.whyNot(writes); return !errors.Is(err, errUnchecked) })
	}
	return meta.WithConnectionCheck(ctx, func(connection uint64) bool {
		g.mu.Lock()
		defer g.mu.Unlock()
		g.noteConnection(connection)
		return s.forChecks || g.whyNot(writes) == nil && ctx.Err() == nil
	}), err
}

// noteConnection takes the number of the connection that a request is about to use. g.mu is held.
func (g *Gate) noteConnection(connection uint64) {
	if g.connection != 0 && connection > g.connection && g.state != refused {
		g.Log.Warn("all connections to the metastore were lost: work starts again once the metastore is compared with the buckets")
		g.state = reconnected
		g.losses++
		g.dropMachines(ErrReconnected)
		signal(g.recheck)
	}
	g.connection = max(g.connection, connection)
}

// noteError ends the process if a read shows that the metastore has lost its tables.
func (g *Gate) noteError(err error) {
	if errors.Is(err, meta.ErrNoDatabase) {
		g.refuse(ErrReplaced)
	}
}

// Get implements meta.Metastore.
func (s *Session) Get(ctx context.Context, keys []string) ([]core.Reply, error) {
	ctx, err := s.admit(ctx, false)
	if err != nil {
		return slices.Repeat([]core.Reply{unknown}, len(keys)), err
	}
	replies, err := s.inner().Get(ctx, keys)
	s.gate.noteError(err)
	return replies, err
}

// Scan implements meta.Metastore.
func (s *Session) Scan(ctx context.Context, from, end string, limit int) (core.Reply, error) {
	ctx, err := s.admit(ctx, false)
	if err != nil {
		return unknown, err
	}
	page, err := s.inner().Scan(ctx, from, end, limit)
	s.gate.noteError(err)
	return page, err
}

// ScanMany implements meta.Metastore.
func (s *Session) ScanMany(ctx context.Context, scans []core.Op) ([]core.Reply, error) {
	ctx, err := s.admit(ctx, false)
	if err != nil {
		return nil, err
	}
	return s.inner().ScanMany(ctx, scans)
}

// Txn implements meta.Metastore.
func (s *Session) Txn(ctx context.Context, writes []core.Write) (core.Reply, error) {
	ctx, err := s.admit(ctx, true)
	if err != nil {
		return unknown, err
	}
	if backup.Stamps(writes) {
		if outcome := s.gate.awaitTerm(ctx); outcome != core.OK {
			return core.Reply{Outcome: outcome}, errNoTerm
		}
	}
	return s.inner().Txn(ctx, writes)
}

// Watch implements meta.Session. It starts again after a reconnection, because the revision at
// which it would go on may be ahead of etcd.
func (s *Session) Watch(ctx context.Context, from, end string, wrote func(key string)) {
	for {
		watching, cancel := s.gate.ForMachine(ctx)
		s.inner().Watch(watching, from, end, wrote)
		if cancel(); !errors.Is(context.Cause(watching), ErrReconnected) || ctx.Err() != nil {
			return
		}
	}
}

// Close implements meta.Session.
func (s *Session) Close(ctx context.Context) error { return s.inner().Close(ctx) }
