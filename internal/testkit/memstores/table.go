package memstores

import (
	"cmp"
	"context"
	"log/slog"
	"math"
	"slices"
	"sync"
	"sync/atomic"

	"nova/core"
	"nova/prod/meta"
	"nova/sim/world"
)

// Table is a metastore behind a Caller, and each of its sessions. Their leases never end, and their watches
// report nothing. A request's name is "meta", "read" or "write", and its first key.
type Table struct {
	meta.Unmeasured
	call    Caller
	current atomic.Pointer[connection]
}

type connection struct {
	*world.World
	number uint64
}

const tableLease = "lease"

// NewTable returns an empty one.
func NewTable(d *core.Dials, call Caller) *Table {
	t, w := &Table{call: call}, world.New(world.LimitsOf(d), world.Dialect{})
	w.Meta.KeepHistory(KeptRevisions)
	w.Meta.Grant(tableLease, math.MaxInt64)
	t.current.Store(&connection{w, 1})
	return t
}

// NewReliableTable returns an empty one that answers every request at once.
func NewReliableTable() *Table {
	var mu sync.Mutex
	return NewTable(new(core.SpecDials()), func(_ context.Context, _ string, effect func() core.Reply) (core.Reply, error) {
		mu.Lock()
		defer mu.Unlock()
		return effect(), nil
	})
}

// Apply performs an operation at once. Like Snapshot, it must not run beside an effect.
func (t *Table) Apply(op core.Op) core.Reply { return t.current.Load().apply(op) }

func (c *connection) apply(op core.Op) core.Reply {
	c.Changes = c.Changes[:0]
	return c.Apply(&op, world.When{Now: now(), Admitted: now(), Session: tableLease})
}

// Snapshot returns a function that ends all connections, and brings the present rows back.
func (t *Table) Snapshot() (rollBack func()) {
	w := t.current.Load().Clone()
	return func() { t.current.Store(&connection{w.Clone(), t.current.Load().number + 1}) }
}

func (t *Table) send(ctx context.Context, name string, effect func(*connection) core.Reply) (core.Reply, error) {
	c := t.current.Load()
	if !meta.MayUseConnection(ctx, c.number) {
		return core.Reply{Outcome: core.Unknown}, ErrLost
	}
	reply, err := t.call.send(ctx, "meta "+name, func() core.Reply {
		if t.current.Load() != c {
			return core.Reply{Outcome: core.Unknown}
		}
		return effect(c)
	})
	if reply.Outcome == core.Unknown {
		err = cmp.Or(err, ErrLost)
	}
	return reply, err
}

func (t *Table) Session(core.Ms, *slog.Logger) (meta.Session, error)    { return t, nil }
func (t *Table) Close(context.Context) error                            { return nil }
func (t *Table) Watch(ctx context.Context, _, _ string, _ func(string)) { <-ctx.Done() }

// Get implements meta.Metastore.
func (t *Table) Get(ctx context.Context, keys []string) ([]core.Reply, error) {
	replies, keys := make([]core.Reply, len(keys)), slices.Clone(keys)
	failed, err := t.send(ctx, "read "+keys[0], func(c *connection) core.Reply {
		for i, key := range keys {
			replies[i] = c.apply(core.Get(key))
		}
		return core.Reply{}
	})
	if err != nil {
		return slices.Repeat([]core.Reply{failed}, len(keys)), err
	}
	return replies, nil
}

// Scan implements meta.Metastore.
func (t *Table) Scan(ctx context.Context, from, end string, limit int) (core.Reply, error) {
	return t.send(ctx, "read "+from, func(c *connection) core.Reply { return c.apply(core.Scan(from, end, limit)) })
}

// ScanMany implements meta.Metastore.
func (t *Table) ScanMany(ctx context.Context, scans []core.Op) ([]core.Reply, error) {
	return meta.ScanInTurn(ctx, t, scans)
}

// Txn implements meta.Metastore.
func (t *Table) Txn(ctx context.Context, writes []core.Write) (core.Reply, error) {
	return t.send(ctx, "write "+writes[0].Version.Key, func(c *connection) core.Reply { return c.apply(core.Txn(writes...)) })
}

// Rows implements meta.Database.
func (t *Table) Rows(ctx context.Context, rev int64, from, end string, limit int) (core.Reply, error) {
	return t.send(ctx, "read "+from, func(c *connection) core.Reply {
		at := cmp.Or(rev, c.Meta.Rev())
		page := c.apply(core.ScanAt(from, cmp.Or(end, "\xff"), limit, at))
		page.Rev = at
		return page
	})
}

// Count implements meta.Database.
func (t *Table) Count(ctx context.Context, from, end string) (int64, error) {
	page, err := t.Rows(ctx, 0, from, end, 1<<30)
	return int64(len(page.Rows)), err
}
