// Package dryrun lets a machine read the real buckets while it changes nothing. Its metastore is
// temporary and begins empty, and its writes to buckets are answered without being sent.
package dryrun

import (
	"context"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"

	"nova/core"
	"nova/prod/meta"
)

// Host replaces the parts of a driver through which a machine could change something.
type Host struct {
	meta.Unmeasured
	SkipWaits atomic.Bool // while set, a wait moves the machine's clock instead
	skipped   atomic.Int64
	now       func() core.Ms

	mu    sync.Mutex
	table table
	rev   int64
	err   error
}

// Begin starts with no rows. It returns the clock for the driver, which is ahead of another by the skipped waits.
func (h *Host) Begin(clock func() core.Ms) func() core.Ms {
	h.now = func() core.Ms { return clock() + core.Ms(h.skipped.Load()) }
	h.table, h.rev = newTable(), 1
	return h.now
}

// Perform answers an operation; see driver.Interceptor.
func (h *Host) Perform(_ context.Context, op core.Op, send func(core.Op) core.Reply) core.Reply {
	switch {
	case op.Kind == core.KWait && h.SkipWaits.Load():
		h.skipped.Add(int64(max(op.Until-h.now(), 0)))
	case !op.IsStore() || !op.Mutates():
		return send(op)
	}
	return core.Reply{Outcome: core.OK}
}

// Passes lets every reply pass; see driver.Interceptor.
func (*Host) Passes(*core.Op, *core.Reply) bool { return true }

// Hold holds nothing; see driver.Interceptor.
func (*Host) Hold(_ context.Context, _ *core.Op, r core.Reply) core.Reply { return r }

// Err returns why the metastore has failed for good, or nil.
func (h *Host) Err() error {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.err
}

// Close drops the rows.
func (h *Host) Close() { _ = h.table.file.Close() } // There may be no file.

// finish ends a request, and frees the memory that it has filled. It returns the reply, or Unknown from the
// first error on.
func (h *Host) finish(r core.Reply, err error) (core.Reply, error) {
	if h.err == nil && err == nil {
		err = h.table.spillIfFull()
	}
	if h.err == nil && err != nil {
		h.err = fmt.Errorf("this command keeps the rows of a large cluster in a file: set TMPDIR to a directory with room: %w", err)
	}
	if h.err != nil {
		return core.Reply{Outcome: core.Unknown}, h.err
	}
	return r, nil
}

// Get reads rows; see meta.Metastore.
func (h *Host) Get(_ context.Context, keys []string) ([]core.Reply, error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	replies := make([]core.Reply, len(keys))
	for i, key := range keys {
		row, err := h.table.get(key)
		reply := core.Reply{Outcome: core.OK, Rev: row.Rev, Val: row.Val}
		if row.Rev == 0 {
			reply.Outcome = core.Absent
		}
		replies[i], _ = h.finish(reply, err)
	}
	return replies, h.err
}

// Scan reads a range; see meta.Metastore.
func (h *Host) Scan(_ context.Context, from, end string, limit int) (core.Reply, error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	rows, err := h.table.scan(from, end, limit)
	return h.finish(core.Reply{Outcome: core.OK, Rev: h.rev, Rows: rows[:min(limit, len(rows))], More: len(rows) > limit}, err)
}

// Txn applies a transaction; see meta.Metastore.
func (h *Host) Txn(_ context.Context, writes []core.Write) (core.Reply, error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.finish(h.commit(writes))
}

func (h *Host) commit(writes []core.Write) (_ core.Reply, err error) {
	for _, w := range writes {
		if w.Verb != core.VIf {
			continue
		}
		if row, err := h.table.get(w.Version.Key); err != nil || row.Rev != w.Version.Rev {
			return core.Reply{Outcome: core.Conflict}, err
		}
	}
	h.rev++
	for _, w := range writes {
		switch key := w.Version.Key; w.Verb {
		case core.VPut, core.VPutLeased:
			h.table.rows.ReplaceOrInsert(core.Row{Version: core.Version{Key: key, Rev: h.rev}, Val: w.Val})
		case core.VDel:
			err = h.table.delete(key)
		case core.VDelRange:
			err = h.table.deleteRange(key, w.Val)
		case core.VIf:
		}
		if err != nil {
			return core.Reply{}, err
		}
	}
	return core.Reply{Outcome: core.OK, Rev: h.rev}, nil
}

// Session makes the rows an meta.Database, without leases or history.
func (h *Host) Session(core.Ms, *slog.Logger) (meta.Session, error) { return session{h}, nil }

// Rows reads the newest rows; see meta.Database.
func (h *Host) Rows(ctx context.Context, _ int64, from, end string, limit int) (core.Reply, error) {
	return h.Scan(ctx, from, end, limit)
}

// ScanMany implements meta.Metastore.
func (h *Host) ScanMany(ctx context.Context, scans []core.Op) ([]core.Reply, error) {
	return meta.ScanInTurn(ctx, h, scans)
}

// Count counts rows; see meta.Database.
func (h *Host) Count(ctx context.Context, from, end string) (n int64, _ error) {
	_, err := meta.ScanRows(ctx, h, 0, from, end, func(core.Row) error { n++; return nil })
	return n, err
}

type session struct{ *Host }

func (session) Watch(ctx context.Context, _, _ string, _ func(string)) { <-ctx.Done() }
func (session) Close(context.Context) error                            { return nil }
