package pebble

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"nova/core"
	"nova/prod/meta"
	"nova/prod/meta/leases"
)

// ErrSessionClosed is the error of a leased put after its session has ended. The outcome is Refused.
var ErrSessionClosed = errors.New("put a leased row: the session is closed")

// expireAgainAfter is the pause after a lease could not be ended, because a row could not be read.
const expireAgainAfter = time.Second

// Session has one lease. The lease of a caller in this process needs no renewals, since the store cannot outlive it.
type Session struct {
	db   *Database
	ttl  time.Duration
	log  *slog.Logger
	used atomic.Bool         // a leased put may have been submitted
	rows map[string]struct{} // that are attached; only the writer uses it

	mu       sync.Mutex
	closed   bool
	deadline time.Time
	timer    *time.Timer // nil while the lease has no deadline
}

var _ meta.Metastore = (*Session)(nil)

// Session implements meta.Database.
func (d *Database) Session(ttl core.Ms, log *slog.Logger) (meta.Session, error) {
	if ttl <= 0 {
		return nil, fmt.Errorf("open the metastore: the session TTL must be more than 0, it is %d ms", ttl)
	}
	return d.newSession(time.Duration(ttl)*time.Millisecond, log), nil
}

// Grant begins a session for another process. It ends unless Renew is called within each ttl.
func (d *Database) Grant(ttl time.Duration) *Session {
	s := d.newSession(ttl, nil)
	s.Renew()
	return s
}

func (d *Database) newSession(ttl time.Duration, log *slog.Logger) *Session {
	return &Session{db: d, ttl: ttl, log: cmp.Or(log, d.config.Log), rows: map[string]struct{}{}}
}

// Get implements meta.Metastore.
func (s *Session) Get(ctx context.Context, keys []string) ([]core.Reply, error) {
	return s.db.Get(ctx, keys)
}

// Scan implements meta.Metastore.
func (s *Session) Scan(ctx context.Context, from, end string, limit int) (core.Reply, error) {
	return s.db.Scan(ctx, from, end, limit)
}

// ScanMany implements meta.Metastore.
func (s *Session) ScanMany(ctx context.Context, scans []core.Op) ([]core.Reply, error) {
	return s.db.ScanMany(ctx, scans)
}

// Txn implements meta.Metastore.
func (s *Session) Txn(ctx context.Context, ws []core.Write) (core.Reply, error) {
	if slices.ContainsFunc(ws, isLeased) {
		s.used.Store(true)
	}
	return s.db.txn(ctx, ws, s, s.log)
}

// Txn applies a transaction that has no leased put.
func (d *Database) Txn(ctx context.Context, ws []core.Write) (core.Reply, error) {
	return d.txn(ctx, ws, nil, d.config.Log)
}

func (d *Database) txn(ctx context.Context, ws []core.Write, s *Session, log *slog.Logger) (core.Reply, error) {
	if err := core.CheckTxn(ws); err != nil {
		log.Error("a transaction breaks its contract: this is a bug", "err", err, "txn", core.Txn(ws...).String())
		return core.Reply{Outcome: core.Refused}, err
	}
	if err := admit(ctx); err != nil {
		return unknown, err
	}
	// The caller may reuse its slice once ctx has ended, while the writer still reads it.
	return d.submit(&request{ctx: ctx, txn: slices.Clone(ws), session: s, beginsBackup: meta.BeginsBackup(ws)})
}

// TTL is how long the lease lasts after a renewal.
func (s *Session) TTL() time.Duration { return s.ttl }

// Renew lets the lease end after its TTL from now. It reports false if the session has ended.
func (s *Session) Renew() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.closed {
		s.expireAfter(s.ttl)
	}
	return !s.closed
}

// Ended reports whether the session was closed, or its lease has expired.
func (s *Session) Ended() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.closed
}

// expireAfter is called with s.mu held.
func (s *Session) expireAfter(d time.Duration) {
	s.deadline = time.Now().Add(d)
	if s.timer == nil {
		s.timer = time.AfterFunc(d, s.expire)
	} else {
		s.timer.Reset(d)
	}
}

func (s *Session) expire() {
	s.mu.Lock()
	renewed := time.Now().Before(s.deadline) // after the timer had fired
	s.closed = s.closed || !renewed
	s.mu.Unlock()
	if renewed {
		return
	}
	if err := s.deleteRows(context.Background()); err != nil && !errors.Is(err, errClosed) {
		s.log.Warn("the rows of an expired lease cannot be deleted yet", "err", err)
		s.mu.Lock()
		defer s.mu.Unlock()
		s.expireAfter(expireAgainAfter)
	}
}

// Close implements meta.Session.
func (s *Session) Close(ctx context.Context) error {
	s.mu.Lock()
	s.closed = true
	s.mu.Unlock()
	err := s.deleteRows(ctx)
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case err == nil && s.timer != nil:
		s.timer.Stop()
	case err != nil && s.timer == nil && !errors.Is(err, errClosed):
		s.expireAfter(s.ttl)
	}
	if err != nil {
		return fmt.Errorf("the session's lease is not revoked: its keys go within its TTL: %w", err)
	}
	return nil
}

// deleteRows deletes the rows of a closed session, at one revision.
func (s *Session) deleteRows(ctx context.Context) error {
	if !s.used.Load() {
		return nil
	}
	_, err := s.db.submit(&request{ctx: ctx, session: s, endsLease: true})
	return err
}

func (w *writer) attach(key string, s *Session) { w.holders[key], s.rows[key] = s, struct{}{} }

// inheritLeases gives a new lease to each row that is to outlast the previous process; see leases.Left. It returns
// the request that deletes the others.
func (w *writer) inheritLeases() (*request, error) {
	d, granted := w.db, map[string]core.Ms{}
	if err := walk(d.pebble, bounds(leaseKind, "", ""), func(key, value []byte) bool {
		ttl, _ := d.cutNumber(value)
		granted[string(key)] = core.Ms(ttl)
		return true
	}); err != nil {
		return nil, err
	}
	previous := d.newSession(0, nil)
	for key, ttl := range granted {
		found, err := d.Get(context.Background(), []string{key})
		if err != nil {
			return nil, err
		}
		holder := previous
		if left := leases.Left(found[0].Row(key), ttl, d.config.Now); left > 0 {
			holder = d.newSession(time.Duration(left)*time.Millisecond, nil)
			holder.used.Store(true)
			holder.Renew()
		}
		w.attach(key, holder)
	}
	return &request{ctx: context.Background(), session: previous, endsLease: true, answer: make(chan answer, 1)}, nil
}
