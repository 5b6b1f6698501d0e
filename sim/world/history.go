package world

import (
	"slices"

	"nova/core"
)

// revision is the rows as a transaction left them.
type revision struct {
	rev  int64
	rows []*row
}

// KeepHistory makes the metastore remember its last n revisions, for core.ScanAt and At. Older ones
// are compacted.
func (m *Meta) KeepHistory(n int) { m.keep = n }

// remember keeps the current revision, which is about to be replaced.
func (m *Meta) remember() {
	if m.keep > 0 {
		m.history = append(m.history[max(0, len(m.history)-m.keep):], revision{m.rev, slices.Clone(m.rows)})
	}
}

func (m *Meta) rowsAt(rev int64) ([]*row, bool) {
	if i := slices.IndexFunc(m.history, func(r revision) bool { return r.rev == rev }); i >= 0 {
		return m.history[i].rows, true
	}
	return m.rows, rev == m.rev
}

// At returns the metastore as a snapshot of a revision restores it, once the sessions have
// expired. It reports false if the revision is compacted.
func (m *Meta) At(rev int64) (Meta, bool) {
	rows, ok := m.rowsAt(rev)
	return Meta{rows: slices.DeleteFunc(slices.Clone(rows), func(r *row) bool { return r.lease != "" }), rev: rev, keep: m.keep}, ok
}

func (m *Meta) scanAt(op *core.Op) core.Reply {
	rows, ok := m.rowsAt(op.Off)
	if !ok {
		return refused("revision %d is compacted", op.Off)
	}
	then := Meta{rows: rows}
	return then.scan(op.Key, op.End, int(op.Num))
}
