package memstores

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"nova/core"
	"nova/sim/world"
)

// Session is a metastore with a lease. As in production, a lease that was lost is
// taken anew by the next transaction that needs one.
type Session struct {
	db   *Database
	ttl  core.Ms
	name string
	ctx  context.Context
	stop context.CancelFunc
	all  sync.WaitGroup

	mu    sync.Mutex
	taken int
	lease string // "": none
}

// Get reads rows at one revision.
func (s *Session) Get(ctx context.Context, ks []string) ([]core.Reply, error) {
	rs := make([]core.Reply, len(ks))
	r, err := s.db.CallAnd(ctx, core.Get(ks[0]), "", func() {
		for i, k := range ks {
			op := core.Get(k)
			rs[i] = s.db.Endpoint.World().Apply(&op, world.When{Now: now()})
		}
	})
	if r.Outcome == core.Unknown {
		return slices.Repeat([]core.Reply{r}, len(ks)), err
	}
	return rs, nil
}

// Scan reads a page of rows.
func (s *Session) Scan(ctx context.Context, from, end string, limit int) (core.Reply, error) {
	var rev atomic.Int64
	r, err := s.db.CallAnd(ctx, core.Scan(from, end, limit), "", func() { rev.Store(s.db.Endpoint.World().Meta.Rev()) })
	r.Rev = rev.Load()
	return r, err
}

// ScanMany reads several pages at one revision.
func (s *Session) ScanMany(ctx context.Context, scans []core.Op) ([]core.Reply, error) {
	pages := make([]core.Reply, len(scans))
	_, err := s.db.CallAnd(ctx, scans[0], "", func() {
		for i := range scans {
			pages[i] = s.db.Endpoint.World().Apply(&scans[i], world.When{Now: now()})
		}
	})
	if err != nil {
		return nil, err
	}
	return pages, nil
}

// Txn applies a transaction.
func (s *Session) Txn(ctx context.Context, ws []core.Write) (core.Reply, error) {
	lease := ""
	for i := range ws {
		if ws[i].Verb == core.VPutLeased {
			var err error
			if lease, err = s.hold(ctx); errors.Is(err, errNoSpace) {
				return core.Reply{Outcome: core.NoSpace}, err
			} else if err != nil {
				return core.Reply{Outcome: core.Unknown}, err
			}
			break
		}
	}
	r, err := s.db.call(ctx, core.Txn(ws...), lease)
	if r.Outcome == core.Refused && strings.Contains(r.Val, "session has ended") {
		s.drop(lease)
	}
	return r, err
}

var errNoSpace = errors.New("the metastore is full, and grants no lease")

// hold is the session's lease, taken if it has none.
func (s *Session) hold(ctx context.Context) (string, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.lease != "" {
		return s.lease, nil
	}
	if s.ctx.Err() != nil {
		return "", errors.New("the session is closed")
	}
	if way := s.db.Faults.MetaTrip(s.name, nil); way.Lost || way.Unanswered {
		return "", ErrLost
	}
	s.taken++
	id := fmt.Sprintf("%s.%d", s.name, s.taken)
	s.db.Model.Mu.Lock()
	ok := s.db.Endpoint.World().Meta.Grant(id, now()+s.ttl)
	s.db.Model.Mu.Unlock()
	if !ok {
		return "", errNoSpace
	}
	s.lease = id
	s.all.Go(func() { s.keep(id) })
	return id, ctx.Err()
}

// keep renews a lease until it is lost.
func (s *Session) keep(id string) {
	defer s.drop(id)
	for renewed := now(); now()-renewed < s.ttl; {
		select {
		case <-time.After(time.Duration(s.ttl/3) * time.Millisecond):
		case <-s.ctx.Done():
			return
		}
		s.db.Faults.Thaw()
		if s.db.Faults.Injects(KeepAliveBroke, id) {
			return
		}
		if way := s.db.Faults.MetaTrip(s.name, nil); way.Lost || way.Unanswered {
			continue
		}
		s.db.Model.Mu.Lock()
		ok := s.db.Endpoint.RenewsLeases() && s.db.Endpoint.World().Meta.Renew(id, now()+s.ttl)
		s.db.Model.Mu.Unlock()
		if !ok {
			return
		}
		renewed = now()
	}
}

// Lease returns the name of the lease, or "" if the session has none.
func (s *Session) Lease() string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.lease
}

func (s *Session) drop(id string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.lease == id {
		s.lease = ""
	}
}

// Close gives the lease back, or lets it run out when ctx has ended.
func (s *Session) Close(ctx context.Context) error {
	s.stop()
	s.mu.Lock()
	id := s.lease
	s.lease = ""
	s.mu.Unlock()
	s.all.Wait()
	if id == "" || ctx.Err() != nil {
		return ctx.Err()
	}
	if way := s.db.Faults.MetaTrip(s.name, nil); way.Lost {
		return ErrLost
	}
	s.db.Model.Mu.Lock()
	defer s.db.Model.Mu.Unlock()
	s.db.Endpoint.World().Revoke(id)
	s.db.Model.Publish()
	return nil
}

// watcher is one watch.
type watcher struct {
	from, end string
	keys      chan string
}

// tell never blocks: a watcher that is slow misses some, and is told so.
func (w *watcher) tell(key string) {
	if key < w.from || key >= w.end {
		return
	}
	select {
	case w.keys <- key:
	default:
	}
}

// Watch tells of rows that are put.
func (s *Session) Watch(ctx context.Context, from, end string, wrote func(key string)) {
	w := &watcher{from, end, make(chan string, 256)}
	s.db.Model.Mu.Lock()
	s.db.Model.watchers[w] = true
	s.db.Model.Mu.Unlock()
	defer func() {
		s.db.Model.Mu.Lock()
		delete(s.db.Model.watchers, w)
		s.db.Model.Mu.Unlock()
	}()
	for {
		select {
		case key := <-w.keys:
			s.db.Faults.Thaw()
			wrote(key)
		case <-ctx.Done():
			return
		}
	}
}
