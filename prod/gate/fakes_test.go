package gate

import (
	"context"
	"errors"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"nova/core"
	"nova/internal/retry"
	"nova/internal/testkit/memstores"
	"nova/prod/driver"
	"nova/prod/meta"
)

var errUnavailable = errors.New("unavailable")

// etcd is a database and each of its sessions, in memory. Unlike a memstores.Table it keeps its transactions, and can
// be copied, or get other rows under an open connection.
type etcd struct {
	meta.Database // The gate reads no pages of it.
	connection    atomic.Uint64

	mu    sync.Mutex
	rev   int64
	rows  map[string]core.Row
	scans int
	txns  [][]core.Row // what revision i+1 wrote; a deleted row has revision 0
}

func (e *etcd) Session(core.Ms, *slog.Logger) (meta.Session, error) { return e, nil }
func (e *etcd) Close(context.Context) error                         { return nil }

// Follow cannot go on, so the gate scans.
func (e *etcd) Follow(context.Context, int64, string, string, func([]core.Row)) {}

func (e *etcd) Watch(ctx context.Context, _, _ string, wrote func(string)) {
	wrote("")
	<-ctx.Done()
}

// request runs f unless the gate stops the request.
func (e *etcd) request(ctx context.Context, f func() core.Reply) (core.Reply, error) {
	if !meta.MayUseConnection(ctx, e.connection.Load()) {
		return unknown, errUnavailable
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	return f(), nil
}

func (e *etcd) Get(ctx context.Context, keys []string) ([]core.Reply, error) {
	replies := slices.Repeat([]core.Reply{unknown}, len(keys))
	_, err := e.request(ctx, func() core.Reply {
		for i, key := range keys {
			replies[i] = core.Reply{Outcome: core.Absent}
			if row, exists := e.rows[key]; exists {
				replies[i] = core.Reply{Rev: row.Rev, Val: row.Val}
			}
		}
		return core.Reply{}
	})
	return replies, err
}

func (e *etcd) Scan(ctx context.Context, from, end string, limit int) (core.Reply, error) {
	return e.request(ctx, func() (r core.Reply) {
		for _, key := range slices.Sorted(maps.Keys(e.rows)) {
			if from <= key && key < end {
				r.Rows = append(r.Rows, e.rows[key])
			}
		}
		e.scans++
		r.Rev = e.rev
		r.Rows, r.More = r.Rows[:min(limit, len(r.Rows))], len(r.Rows) > limit
		return r
	})
}

func (e *etcd) Txn(ctx context.Context, writes []core.Write) (core.Reply, error) {
	return e.request(ctx, func() core.Reply {
		for _, w := range writes {
			if w.Verb == core.VIf && e.rows[w.Version.Key].Rev != w.Version.Rev {
				return core.Reply{Outcome: core.Conflict}
			}
		}
		e.rev++
		var wrote []core.Row
		for _, w := range writes {
			switch key := w.Version.Key; w.Verb {
			case core.VPut:
				e.rows[key] = core.Row{Version: core.Version{Key: key, Rev: e.rev}, Val: w.Val}
				wrote = append(wrote, e.rows[key])
			case core.VDel:
				delete(e.rows, key)
				wrote = append(wrote, core.Row{Version: core.Version{Key: key}})
			default:
			}
		}
		e.txns = append(e.txns, wrote)
		return core.Reply{Rev: e.rev}
	})
}

// snapshot returns a copy of the rows.
func (e *etcd) snapshot() map[string]core.Row {
	e.mu.Lock()
	defer e.mu.Unlock()
	return maps.Clone(e.rows)
}

func (e *etcd) replace(rows map[string]core.Row) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.rows = rows
}

// bucket is a memstores.Directory that can be slow or unavailable.
type bucket struct {
	driver.ObjectStore
	unavailable, refusesWrites atomic.Bool
	listings                   atomic.Int64
	listDelay                  atomic.Int64 // a time.Duration

	mu      sync.Mutex
	objects map[string]string
}

func (b *bucket) Do(ctx context.Context, op core.Op, body *driver.Body) (r core.Reply, err error) {
	if op.Kind == core.KList {
		b.listings.Add(1)
		if delay := time.Duration(b.listDelay.Load()); delay > 0 && retry.Sleep(ctx, delay) != nil {
			return unknown, ctx.Err()
		}
	}
	if b.unavailable.Load() || op.Kind == core.KCreate && b.refusesWrites.Load() {
		return unknown, errUnavailable
	}
	return b.directory().Do(ctx, op, body)
}

func (b *bucket) Delete(ctx context.Context, keys []string) ([]core.Reply, error) {
	return b.directory().Delete(ctx, keys)
}

func (b *bucket) directory() *memstores.Directory {
	return &memstores.Directory{Objects: b.objects, Call: func(_ context.Context, _ string, effect func() core.Reply) (core.Reply, error) {
		b.mu.Lock()
		defer b.mu.Unlock()
		return effect(), nil
	}}
}

func (b *bucket) put(key, text string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.objects[key] = text
}

// holds reports whether an object has a text.
func (b *bucket) holds(text string) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return slices.ContainsFunc(slices.Collect(maps.Values(b.objects)), func(o string) bool { return strings.Contains(o, text) })
}

func (e *etcd) ScanMany(ctx context.Context, scans []core.Op) ([]core.Reply, error) {
	return meta.ScanInTurn(ctx, e, scans)
}
