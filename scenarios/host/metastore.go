package host

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"nova/core"
	"nova/prod/exec"
	"nova/sim/world"
)

// database is the metastore as one process reaches it.
type database struct {
	s       *stores
	net     *network
	p       *process
	address *metaAddress
}

var _ exec.MeasuredDatabase = (*database)(nil)

var errLost = errors.New("the network lost it")

// call sends one request to the metastore. What was sent may land though its sender
// has gone.
func (d *database) call(ctx context.Context, op core.Op, lease string) (core.Reply, error) {
	return d.callAnd(ctx, op, lease, func() {})
}

// callAnd is call that also runs a function, under the lock of the stores, as the request lands.
func (d *database) callAnd(ctx context.Context, op core.Op, lease string, also func()) (core.Reply, error) {
	unknown := core.Reply{Outcome: core.Unknown}
	d.p.thaw()
	if ctx.Err() != nil {
		return unknown, ctx.Err()
	}
	for d.net.meets(metastoreSilent, d.p, "") || d.net.cuts.between(d.p, toMetastore) == silently {
		if sleep(ctx, 50*time.Millisecond); ctx.Err() != nil {
			return unknown, ctx.Err()
		}
	}
	var connection uint64
	d.s.locked(func() { connection, d.s.asked = d.address.connection, d.s.asked+1 })
	if !exec.MayUseConnection(ctx, connection) {
		return unknown, errLost
	}
	key := op.Key
	if len(op.Txn) > 0 {
		key = op.Txn[0].Version.Key
	}
	way := d.net.metaWay(d.p, key)
	d.net.at(d.p, key).aim(kindOf(&op), &way)
	if way.lost {
		select {
		case <-ctx.Done():
			return unknown, ctx.Err()
		case <-time.After(way.there):
			return unknown, errLost
		}
	}
	landed, done, earlier := make(chan core.Reply, 1), make(chan struct{}), d.address.rows.landsAfter(d.s, &op)
	d.net.landing.Go(func() {
		defer close(done)
		time.Sleep(way.there)
		for _, write := range earlier {
			<-write
		}
		d.s.locked(func() {
			r := d.s.applyAt(d.address, connection, op, world.When{Admitted: now(), Session: lease})
			also()
			landed <- r
		})
	})
	select {
	case r := <-landed:
		if way.unanswered {
			return unknown, errLost
		}
		if sleep(ctx, way.back); ctx.Err() != nil {
			return unknown, ctx.Err()
		}
		d.p.thaw()
		if r.Outcome == core.Unknown {
			return r, errLost
		}
		return r, nil
	case <-ctx.Done():
		if op.Mutates() {
			d.net.note(landedLate, d.p, key, way.there)
			d.address.rows.abandon(d.s, done)
		}
		return unknown, ctx.Err()
	}
}

// Rows reads a page; see exec.Database.
func (d *database) Rows(ctx context.Context, rev int64, from, end string, limit int) (core.Reply, error) {
	if end == "" {
		end = "\xff"
	}
	if rev == 0 {
		d.s.mu.Lock()
		rev = d.s.at(d.address).Meta.Rev()
		d.s.mu.Unlock()
	}
	r, err := d.call(ctx, core.ScanAt(from, end, limit, rev), "")
	if r.Outcome != core.OK {
		return r, fmt.Errorf("scan [%s, %s): %w", from, end, cmp.Or(err, errors.New(r.Val)))
	}
	r.Rev = rev
	return r, nil
}

// Count counts rows; see exec.Database.
func (d *database) Count(ctx context.Context, from, end string) (int64, error) {
	r, err := d.Rows(ctx, 0, from, end, 1<<30)
	return int64(len(r.Rows)), err
}

// MemberSpace reports how full the metastore is; see exec.MeasuredDatabase.
func (d *database) MemberSpace(context.Context) (_ uint64, space core.Space, alarm bool, err error) {
	const quota = 100 << 20
	if d.net.meets(metastoreAway, d.p, "") {
		return 0, space, false, errLost
	}
	space.Quota = quota
	if d.net.meets(metastoreNearlyFull, d.p, "") {
		space.InUse = d.net.percentFull.Load() * quota / 100
	}
	d.s.locked(func() { alarm = d.s.at(d.address).Meta.NoSpace() })
	return 0, space, alarm, nil
}

// History returns the revisions that can be read; see exec.MeasuredDatabase.
func (d *database) History(ctx context.Context, _ int64) (oldest, newest int64, err error) {
	r, err := d.Rows(ctx, 0, "a", "a\x00", 1)
	return max(r.Rev-keptRevisions, 1), r.Rev, err
}

// Session begins a session; see exec.Database.
func (d *database) Session(ttl core.Ms, log *slog.Logger) (exec.Session, error) {
	s := &session{database: d, ttl: ttl, log: log, name: d.net.name()}
	s.ctx, s.stop = context.WithCancel(context.Background())
	return s.withRowCache(), nil
}

// session is a metastore with a lease. As in production, a lease that was lost is
// taken anew by the next transaction that needs one.
type session struct {
	*database
	ttl  core.Ms
	log  *slog.Logger
	name string
	ctx  context.Context
	stop context.CancelFunc
	all  sync.WaitGroup

	mu    sync.Mutex
	taken int
	lease string // "": none
}

// Get reads rows at one revision.
func (s *session) Get(ctx context.Context, ks []string) ([]core.Reply, error) {
	rs := make([]core.Reply, len(ks))
	r, err := s.callAnd(ctx, core.Get(ks[0]), "", func() {
		for i, k := range ks {
			op := core.Get(k)
			rs[i] = s.s.at(s.address).Apply(&op, world.When{Now: now()})
		}
	})
	if r.Outcome == core.Unknown {
		return slices.Repeat([]core.Reply{r}, len(ks)), err
	}
	return rs, nil
}

// Scan reads a page of rows.
func (s *session) Scan(ctx context.Context, from, end string, limit int) (core.Reply, error) {
	var rev atomic.Int64
	r, err := s.callAnd(ctx, core.Scan(from, end, limit), "", func() { rev.Store(s.s.at(s.address).Meta.Rev()) })
	r.Rev = rev.Load()
	return r, err
}

// ScanMany reads several pages at one revision.
func (s *session) ScanMany(ctx context.Context, scans []core.Op) ([]core.Reply, error) {
	pages := make([]core.Reply, len(scans))
	_, err := s.callAnd(ctx, scans[0], "", func() {
		for i := range scans {
			pages[i] = s.s.at(s.address).Apply(&scans[i], world.When{Now: now()})
		}
	})
	if err != nil {
		return nil, err
	}
	return pages, nil
}

// Txn applies a transaction.
func (s *session) Txn(ctx context.Context, ws []core.Write) (core.Reply, error) {
	lease := ""
	for i := range ws {
		if ws[i].Verb == core.VPutLeased {
			var err error
			if lease, err = s.hold(ctx); err != nil {
				return core.Reply{Outcome: core.Unknown}, err
			}
			break
		}
	}
	r, err := s.call(ctx, core.Txn(ws...), lease)
	if r.Outcome == core.Refused && strings.Contains(r.Val, "session has ended") {
		s.drop(lease)
	}
	return r, err
}

// hold is the session's lease, taken if it has none.
func (s *session) hold(ctx context.Context) (string, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.lease != "" {
		return s.lease, nil
	}
	if s.ctx.Err() != nil {
		return "", errors.New("the session is closed")
	}
	if way := s.net.metaWay(s.p, s.name); way.lost || way.unanswered {
		return "", errLost
	}
	s.taken++
	id := fmt.Sprintf("%s.%d", s.name, s.taken)
	s.s.mu.Lock()
	ok := s.s.at(s.address).Meta.Grant(id, now()+s.ttl)
	s.s.mu.Unlock()
	if !ok {
		return "", errors.New("no lease was granted")
	}
	s.lease = id
	s.all.Go(func() { s.keep(id) })
	return id, ctx.Err()
}

// keep renews a lease until it is lost.
func (s *session) keep(id string) {
	defer s.drop(id)
	for renewed := now(); now()-renewed < s.ttl; {
		select {
		case <-time.After(time.Duration(s.ttl/3) * time.Millisecond):
		case <-s.ctx.Done():
			return
		}
		s.p.thaw()
		if s.net.at(s.p, id).strikes(keepAliveBroke) {
			return
		}
		if way := s.net.metaWay(s.p, s.name); way.lost || way.unanswered {
			continue
		}
		s.s.mu.Lock()
		ok := (!s.address.down || s.address.volume == nil) && s.s.at(s.address).Meta.Renew(id, now()+s.ttl)
		s.s.mu.Unlock()
		if !ok {
			return
		}
		renewed = now()
	}
}

func (s *session) drop(id string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.lease == id {
		s.lease = ""
	}
}

// Close gives the lease back, or lets it run out when ctx has ended.
func (s *session) Close(ctx context.Context) error {
	s.stop()
	s.mu.Lock()
	id := s.lease
	s.lease = ""
	s.mu.Unlock()
	s.all.Wait()
	if id == "" || ctx.Err() != nil {
		return ctx.Err()
	}
	if way := s.net.metaWay(s.p, s.name); way.lost {
		return errLost
	}
	s.s.mu.Lock()
	defer s.s.mu.Unlock()
	s.s.at(s.address).Revoke(id)
	s.s.changed()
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
func (s *session) Watch(ctx context.Context, from, end string, wrote func(key string)) {
	w := &watcher{from, end, make(chan string, 256)}
	s.s.mu.Lock()
	s.s.watch[w] = true
	s.s.mu.Unlock()
	defer func() {
		s.s.mu.Lock()
		delete(s.s.watch, w)
		s.s.mu.Unlock()
	}()
	for {
		select {
		case key := <-w.keys:
			s.p.thaw()
			wrote(key)
		case <-ctx.Done():
			return
		}
	}
}
