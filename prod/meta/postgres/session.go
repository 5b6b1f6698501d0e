package postgres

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
	"nova/internal/retry"
	"nova/prod/meta"
)

// leastTTL is that of a default etcd.
const leastTTL = 2 * time.Second

// renewAgainWithin is well below the minute that a lease gets after an outage.
const renewAgainWithin = 5 * time.Second

var errSessionClosed = errors.New("put a leased row: the session is closed")

// session has one lease. A leased put makes the lease's row, also after the lease has expired. Machines
// learn of an expiry as they do on etcd: their compares fail.
type session struct {
	db    *Database
	lease int64
	ttl   time.Duration
	log   *slog.Logger
	used  atomic.Bool // a leased put may have been sent

	life context.Context
	end  context.CancelFunc
}

var _ meta.Metastore = (*session)(nil)

// Session implements meta.Database.
func (d *Database) Session(ttl core.Ms, log *slog.Logger) (meta.Session, error) {
	if ttl <= 0 {
		return nil, fmt.Errorf("open the metastore: the session TTL must be more than 0, it is %d ms", ttl)
	}
	s := &session{db: d, lease: randomID(), ttl: max(time.Duration(ttl)*time.Millisecond, leastTTL), log: cmp.Or(log, d.config.Log)}
	s.life, s.end = context.WithCancel(d.life)
	return s, nil
}

// useLease begins the renewals, and reports whether the session is open.
func (s *session) useLease() bool {
	if !s.used.Swap(true) {
		go s.keepAlive()
	}
	return s.life.Err() == nil
}

func (s *session) keepAlive() {
	held := false
	renewals := make(lane, 2) // One may be stuck in connecting.
	for pause := s.ttl / 3; retry.Sleep(s.life, pause) == nil; {
		renewed, err := s.renew(renewals)
		if err != nil {
			pause = min(s.ttl/10, renewAgainWithin)
			continue
		}
		if held && !renewed && s.life.Err() == nil {
			s.log.Warn("the session's lease is lost, and its keys with it: the next leased put takes a new lease", "lease", s.lease)
		}
		held, pause = renewed, s.ttl/3
	}
}

// renew gives a silent connection up while the lease still has time for another try.
func (s *session) renew(l lane) (renewed bool, err error) {
	timeout := min(s.ttl/3, callTimeout)
	ctx, cancel := context.WithTimeout(s.life, timeout)
	defer cancel()
	rows, err := s.db.call(ctx, l, request{function: "renew", args: [][]byte{bigint(s.lease)}, timeout: timeout, priority: urgent})
	return err == nil && rows[0].number(1) > 0, err
}

// Close implements meta.Session. It takes the lane of writes, and so follows a leased put in flight.
func (s *session) Close(ctx context.Context) error {
	s.end()
	if !s.used.Swap(false) {
		return nil
	}
	if _, err := s.db.call(ctx, s.db.writes, endLeases(s.lease)); err != nil {
		return fmt.Errorf("revoke the session's lease: its keys go within its TTL: %w", err)
	}
	return nil
}

func endLeases(id int64) request { return request{function: "end_leases", args: [][]byte{bigint(id)}} }

// Watch reports the puts of this process, which costs no request. Drains find the others by polling.
// wrote must not block.
func (s *session) Watch(ctx context.Context, from, end string, wrote func(key string)) {
	w, all := &watcher{from, end, wrote}, &s.db.watchers
	all.mu.Lock()
	all.list = append(all.list, w)
	all.mu.Unlock()
	<-ctx.Done()
	all.mu.Lock()
	defer all.mu.Unlock()
	all.list = slices.DeleteFunc(all.list, func(other *watcher) bool { return other == w })
}

type watcher struct {
	from, end string
	wrote     func(key string)
}

type watchers struct {
	mu   sync.Mutex
	list []*watcher
}

func (all *watchers) report(committed []core.Write) {
	all.mu.Lock()
	defer all.mu.Unlock()
	for _, watcher := range all.list {
		for _, w := range committed {
			if key := w.Version.Key; isPut(w) && watcher.from <= key && key < watcher.end {
				watcher.wrote(key)
			}
		}
	}
}
