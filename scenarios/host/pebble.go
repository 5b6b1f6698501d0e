package host

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"time"

	"nova/core"
	"nova/internal/testkit/memstores"
	"nova/prod/meta"
	"nova/prod/meta/pebble"
)

var errProcessEnded = errors.New("the server's process has ended")

var unknown = core.Reply{Outcome: core.Unknown}

// metastore returns the one at an address, as a process reaches it.
func (r *run) metastore(p *process, a *metaAddress) meta.Database {
	if a.machine != nil {
		return pebbleDatabase{a.machine, p}
	}
	return r.s.database(r.net, p, a)
}

// pebbleDatabase is a machine's Pebble as one process reaches it. Pebble gives every answer, and pebble_judge.go
// compares it with the model's.
type pebbleDatabase struct {
	*machine
	p *process
}

// trip draws what happens to a request. The server's own cross no network, but a run may aim at them.
func (d pebbleDatabase) trip(op *core.Op) memstores.Trip {
	if d.p.files == nil {
		return faultsOf{d.net, d.p}.MetaTrip(keyOf(op), op)
	}
	trip := memstores.Trip{There: d.net.between(10*time.Microsecond, 300*time.Microsecond)}
	d.net.at(d.p, hopOf(op), keyOf(op)).aim(kindOf(op), &trip)
	d.p.meddle(nil, &trip)
	return trip
}

func keyOf(op *core.Op) string {
	if len(op.Txn) > 0 {
		return op.Txn[0].Version.Key
	}
	return op.Key
}

// send makes a call on the open files. A call that fails has the outcome Unknown, or the one that it has stored.
func (d pebbleDatabase) send(ctx context.Context, op core.Op, call func(*openFiles) error) error {
	trip := d.trip(&op)
	sleep(ctx, trip.There)
	d.p.Thaw()
	f := d.filesOf(d.p)
	switch {
	case ctx.Err() != nil:
		return ctx.Err()
	case trip.Lost:
		return memstores.ErrLost
	case f.life.Err() != nil:
		return errProcessEnded
	}
	err := call(f)
	if f.life.Err() != nil || !f.inUse.Load() {
		d.net.at(d.p, hopOf(&op), keyOf(&op)).note(answerLost, 0)
		return errProcessEnded
	}
	sleep(ctx, trip.Back)
	d.p.Thaw()
	if trip.Unanswered {
		return memstores.ErrLost
	}
	return cmp.Or(err, ctx.Err())
}

// Rows implements meta.Database. Callers retry a refusal, which would hide that they rely on a revision that Pebble
// never keeps.
func (d pebbleDatabase) Rows(ctx context.Context, rev int64, from, end string, limit int) (page core.Reply, _ error) {
	scan := core.Scan(from, cmp.Or(end, "\xff"), limit)
	err := d.send(ctx, scan, func(f *openFiles) (err error) {
		page, err = f.rows.Rows(ctx, rev, from, end, limit)
		if errors.Is(err, pebble.ErrNotKept) && d.p.files != nil {
			d.s.blame(fmt.Sprintf("%s reads the rows from %q at revision %d, which Pebble does not keep", d.p.name, from, rev))
		} else if err == nil {
			f.judgePage(d.p, scan, page)
		}
		return err
	})
	if err != nil && page.Outcome != core.Refused {
		return unknown, err
	}
	return page, err
}

// Count implements meta.Database.
func (d pebbleDatabase) Count(ctx context.Context, from, end string) (rows int64, _ error) {
	err := d.send(ctx, core.Scan(from, end, 1), func(f *openFiles) (err error) {
		rows, err = f.rows.Count(ctx, from, end)
		return err
	})
	return rows, err
}

// Space implements meta.Database.
func (d pebbleDatabase) Space(ctx context.Context) (member uint64, _ core.Space, alarm bool, _ error) {
	return d.filesOf(d.p).rows.Space(ctx)
}

// History implements meta.Database.
func (d pebbleDatabase) History(ctx context.Context, known int64) (oldest, newest int64, _ error) {
	return d.filesOf(d.p).rows.History(ctx, known)
}

// Health implements meta.Database.
func (d pebbleDatabase) Health(ctx context.Context) ([]meta.Member, error) {
	return d.filesOf(d.p).rows.Health(ctx)
}

// Follow implements meta.Database.
func (d pebbleDatabase) Follow(ctx context.Context, after int64, from, end string, changed func([]core.Row)) {
	f := d.filesOf(d.p)
	f.rows.Follow(ctx, after, from, end, func(rows []core.Row) {
		if d.mayReport(f) {
			changed(rows)
		}
	})
}

// mayReport waits until the judges have seen a change, and the process is not frozen.
func (d pebbleDatabase) mayReport(f *openFiles) bool {
	letOthersRun()
	d.p.Thaw()
	return f.life.Err() == nil
}

// Session implements meta.Database.
func (d pebbleDatabase) Session(ttl core.Ms, log *slog.Logger) (meta.Session, error) {
	return &pebbleSession{pebbleDatabase: d, ttl: ttl, log: log, name: d.net.name()}, nil
}

// pebbleSession is a session of a pebbleDatabase. That of a command begins anew when the server has restarted.
type pebbleSession struct {
	pebbleDatabase
	ttl  core.Ms
	log  *slog.Logger
	name string // of its lease in the model

	mu    sync.Mutex
	files *openFiles // on which real was made
	real  meta.Session
}

func (s *pebbleSession) on(f *openFiles) meta.Session {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.files != f {
		s.files, s.real = f, must(f.rows.Session(s.ttl, s.log))
	}
	return s.real
}

// Get implements meta.Metastore.
func (s *pebbleSession) Get(ctx context.Context, keys []string) (found []core.Reply, _ error) {
	err := s.send(ctx, core.Get(keys[0]), func(f *openFiles) (err error) {
		before := f.revision()
		found, err = s.on(f).Get(ctx, keys)
		if err == nil && f.revision() == before {
			f.judgeRows(s.p, before, keys, found)
		} else {
			letOthersRun()
		}
		return err
	})
	if err != nil {
		return slices.Repeat([]core.Reply{unknown}, len(keys)), err
	}
	return found, nil
}

// Scan implements meta.Metastore.
func (s *pebbleSession) Scan(ctx context.Context, from, end string, limit int) (page core.Reply, _ error) {
	scan := core.Scan(from, end, limit)
	err := s.send(ctx, scan, func(f *openFiles) (err error) {
		if page, err = s.on(f).Scan(ctx, from, end, limit); err == nil {
			f.judgePage(s.p, scan, page)
		}
		return err
	})
	if err != nil {
		return unknown, err
	}
	return page, nil
}

// ScanMany implements meta.Metastore.
func (s *pebbleSession) ScanMany(ctx context.Context, scans []core.Op) (pages []core.Reply, _ error) {
	err := s.send(ctx, scans[0], func(f *openFiles) (err error) {
		pages, err = s.on(f).ScanMany(ctx, scans)
		for i := range pages {
			f.judgePage(s.p, scans[i], pages[i])
		}
		return err
	})
	if err != nil {
		return nil, err
	}
	return pages, nil
}

// Txn implements meta.Metastore.
func (s *pebbleSession) Txn(ctx context.Context, ws []core.Write) (core.Reply, error) {
	t, reply := &transaction{by: s.p, session: s.name, ttl: s.ttl, op: core.Txn(slices.Clone(ws)...)}, unknown
	err := s.send(ctx, t.op, func(f *openFiles) (err error) {
		real := s.on(f)
		reply, err = f.commit(ctx, t, func(ctx context.Context) (core.Reply, error) { return real.Txn(ctx, t.op.Txn) })
		return err
	})
	if err != nil && reply.Outcome != core.Refused {
		return unknown, err
	}
	return reply, err
}

// Watch implements meta.Session.
func (s *pebbleSession) Watch(ctx context.Context, from, end string, wrote func(key string)) {
	f := s.filesOf(s.p)
	s.on(f).Watch(ctx, from, end, func(key string) {
		if s.mayReport(f) {
			wrote(key)
		}
	})
}

// Close implements meta.Session. If ctx has ended, the run ends the lease in place of Pebble's timer, because the
// judges must know its place among the transactions.
func (s *pebbleSession) Close(ctx context.Context) error {
	s.mu.Lock()
	f, real := s.files, s.real
	s.mu.Unlock()
	if f == nil {
		return ctx.Err()
	}
	end := func(ctx context.Context) error {
		f.s.locked(f.doubtPending) // Pebble refuses those with a leased put from now on.
		_, err := f.commit(ctx, &transaction{by: s.p, session: s.name}, func(ctx context.Context) (core.Reply, error) {
			if err := real.Close(ctx); err != nil {
				return unknown, err
			}
			return core.Reply{}, nil
		})
		return err
	}
	if ctx.Err() != nil {
		time.AfterFunc(time.Duration(s.ttl)*time.Millisecond, func() { _ = end(context.Background()) }) // The next opening ends it too.
		return ctx.Err()
	}
	if s.p.files == nil && f.life.Err() != nil { // The lease of a command has ended with the server.
		return nil
	}
	return end(ctx)
}
