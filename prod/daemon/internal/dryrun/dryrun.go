// Package dryrun lets a machine read the real buckets while it changes nothing. Its metastore is in
// memory and begins empty, and its writes to buckets are answered without being sent.
package dryrun

import (
	"context"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"nova/core"
	"nova/prod/exec"
)

// Host replaces the parts of a driver through which a machine could change something.
type Host struct {
	SkipWaits atomic.Bool // while set, a wait moves the machine's clock instead
	skipped   atomic.Int64
	now       func() core.Ms

	mu   sync.Mutex
	rows map[string]core.Row
	rev  int64
}

// Apply changes the options of a driver, which must have a clock.
func (h *Host) Apply(o *exec.Options) {
	clock := o.Now
	h.now = func() core.Ms { return clock() + core.Ms(h.skipped.Load()) }
	h.rows, h.rev = map[string]core.Row{}, 1
	o.Meta, o.Interceptor, o.Now = h, h, h.now
}

// Perform answers an operation; see exec.Interceptor.
func (h *Host) Perform(_ context.Context, op core.Op, send func(core.Op) core.Reply) core.Reply {
	switch {
	case op.Kind == core.KWait && h.SkipWaits.Load():
		h.skipped.Add(int64(max(op.Until-h.now(), 0)))
	case !op.IsStore() || !op.Mutates():
		return send(op)
	}
	return core.Reply{Outcome: core.OK}
}

// Passes lets every reply pass; see exec.Interceptor.
func (*Host) Passes(*core.Op, *core.Reply) bool { return true }

// Hold holds nothing; see exec.Interceptor.
func (*Host) Hold(_ context.Context, _ *core.Op, r core.Reply) core.Reply { return r }

// Get reads rows; see exec.Metastore.
func (h *Host) Get(_ context.Context, keys []string) ([]core.Reply, error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	replies := make([]core.Reply, len(keys))
	for i, key := range keys {
		replies[i].Outcome = core.Absent
		if row, exists := h.rows[key]; exists {
			replies[i] = core.Reply{Outcome: core.OK, Rev: row.Rev, Val: row.Val}
		}
	}
	return replies, nil
}

// Scan reads a range; see exec.Metastore. It walks all rows: a restore scans only a few times for each open chain.
func (h *Host) Scan(_ context.Context, from, end string, limit int) (core.Reply, error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	var rows []core.Row
	for key, row := range h.rows {
		if from <= key && key < end {
			rows = append(rows, row)
		}
	}
	slices.SortFunc(rows, func(a, b core.Row) int { return strings.Compare(a.Key, b.Key) })
	return core.Reply{Outcome: core.OK, Rev: h.rev, Rows: rows[:min(limit, len(rows))], More: len(rows) > limit}, nil
}

// Txn applies a transaction; see exec.Metastore.
func (h *Host) Txn(_ context.Context, writes []core.Write) (core.Reply, error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, w := range writes {
		if w.Verb == core.VIf && h.rows[w.Version.Key].Rev != w.Version.Rev {
			return core.Reply{Outcome: core.Conflict}, nil
		}
	}
	h.rev++
	for _, w := range writes {
		switch key := w.Version.Key; w.Verb {
		case core.VPut, core.VPutLeased:
			h.rows[key] = core.Row{Version: core.Version{Key: key, Rev: h.rev}, Val: w.Val}
		case core.VDel:
			delete(h.rows, key)
		case core.VDelRange:
			maps.DeleteFunc(h.rows, func(k string, _ core.Row) bool { return key <= k && k < w.Val })
		case core.VIf:
		}
	}
	return core.Reply{Outcome: core.OK, Rev: h.rev}, nil
}
