package memstores

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"time"

	"nova/core"
	"nova/prod/meta"
	"nova/sim/world"
)

// Database is the metastore as one process reaches it.
type Database struct {
	Model    *Model
	Endpoint Endpoint
	Faults   Faults
	Pending  *sync.WaitGroup // counts the requests that have not landed
}

// Endpoint is the address of a metastore. What answers there may change under its clients.
// The lock of the Model is held during World, Connection, Apply and RenewsLeases.
type Endpoint interface {
	// World has the metastore that answers now.
	World() *world.World
	// Connection numbers the current connection; see meta.MayUseConnection.
	Connection() uint64
	// Apply lands a request that was sent over a connection.
	Apply(connection uint64, op core.Op, at world.When) core.Reply
	// RenewsLeases reports whether keep-alives succeed.
	RenewsLeases() bool
	// SessionName returns a name that no other session has.
	SessionName() string
}

var _ meta.Database = (*Database)(nil)

// ErrLost is the error of a request that was lost, or whose answer was.
var ErrLost = errors.New("the network lost it")

// call sends one request to the metastore. What was sent may land though its sender
// has gone.
func (d *Database) call(ctx context.Context, op core.Op, lease string) (core.Reply, error) {
	return d.CallAnd(ctx, op, lease, func() {})
}

// CallAnd is call that also runs a function, under the lock of the stores, as the request lands.
func (d *Database) CallAnd(ctx context.Context, op core.Op, lease string, also func()) (core.Reply, error) {
	unknown := core.Reply{Outcome: core.Unknown}
	d.Faults.Thaw()
	if ctx.Err() != nil {
		return unknown, ctx.Err()
	}
	for d.Faults.Meets(MetastoreSilent, "") {
		if sleep(ctx, 50*time.Millisecond); ctx.Err() != nil {
			return unknown, ctx.Err()
		}
	}
	var connection uint64
	d.Model.Locked(func() { connection, d.Model.Asked = d.Endpoint.Connection(), d.Model.Asked+1 })
	if !meta.MayUseConnection(ctx, connection) {
		return unknown, ErrLost
	}
	key := op.Key
	if len(op.Txn) > 0 {
		key = op.Txn[0].Version.Key
	}
	way := d.Faults.MetaTrip(key, &op)
	if way.Lost {
		select {
		case <-ctx.Done():
			return unknown, ctx.Err()
		case <-time.After(way.There):
			return unknown, ErrLost
		}
	}
	landed := make(chan core.Reply, 1)
	d.Pending.Go(func() {
		time.Sleep(way.There)
		d.Model.Locked(func() {
			r := d.Endpoint.Apply(connection, op, world.When{Admitted: now(), Session: lease})
			also()
			landed <- r
		})
	})
	select {
	case r := <-landed:
		if way.Unanswered {
			return unknown, ErrLost
		}
		if sleep(ctx, way.Back); ctx.Err() != nil {
			return unknown, ctx.Err()
		}
		d.Faults.Thaw()
		if r.Outcome == core.Unknown {
			return r, ErrLost
		}
		return r, nil
	case <-ctx.Done():
		if op.Mutates() {
			d.Faults.Abandoned(key, way.There)
		}
		return unknown, ctx.Err()
	}
}

// Rows reads a page; see meta.Database.
func (d *Database) Rows(ctx context.Context, rev int64, from, end string, limit int) (core.Reply, error) {
	if end == "" {
		end = "\xff"
	}
	if rev == 0 {
		d.Model.Mu.Lock()
		rev = d.Endpoint.World().Meta.Rev()
		d.Model.Mu.Unlock()
	}
	r, err := d.call(ctx, core.ScanAt(from, end, limit, rev), "")
	if r.Outcome != core.OK {
		return r, fmt.Errorf("scan [%s, %s): %w", from, end, cmp.Or(err, errors.New(r.Val)))
	}
	r.Rev = rev
	return r, nil
}

// Count counts rows; see meta.Database.
func (d *Database) Count(ctx context.Context, from, end string) (int64, error) {
	r, err := d.Rows(ctx, 0, from, end, 1<<30)
	return int64(len(r.Rows)), err
}

// Space reports how full the metastore is; see meta.Database.
func (d *Database) Space(context.Context) (_ uint64, space core.Space, alarm bool, err error) {
	const quota = 100 << 20
	if d.Faults.Meets(MetastoreDown, "") {
		return 0, space, false, ErrLost
	}
	space.Quota, space.InUse = quota, d.Faults.PercentFull()*quota/100
	d.Model.Locked(func() { alarm = d.Endpoint.World().Meta.NoSpace() })
	return 0, space, alarm, nil
}

// History returns the revisions that can be read; see meta.Database.
func (d *Database) History(ctx context.Context, _ int64) (oldest, newest int64, err error) {
	r, err := d.Rows(ctx, 0, "a", "a\x00", 1)
	return max(r.Rev-KeptRevisions, 1), r.Rev, err
}

// Health names one member, which answers.
func (*Database) Health(context.Context) ([]meta.Member, error) {
	return []meta.Member{{Name: "model", Answers: true}}, nil
}

// Session begins a session; see meta.Database.
func (d *Database) Session(ttl core.Ms, _ *slog.Logger) (meta.Session, error) {
	return d.NewSession(ttl), nil
}

// NewSession is Session with the concrete type.
func (d *Database) NewSession(ttl core.Ms) *Session {
	s := &Session{db: d, ttl: ttl, name: d.Endpoint.SessionName()}
	s.ctx, s.stop = context.WithCancel(context.Background())
	return s
}
