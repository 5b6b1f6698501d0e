package plan

import (
	"nova/core"
	"nova/core/keys"
)

// Notice is what a transaction adds that changes the descriptor of stream id. Whoever has cached
// the descriptor sees by these rows that it must be read again.
func Notice(id uint64) []core.Write {
	return []core.Write{core.Put(keys.Notices, ""), core.Put(keys.Notice(id), "")}
}

// EnableNotices is what a star adds to its registration. Without the row, no descriptor counts as unchanged.
func EnableNotices() core.Write { return core.Put(keys.Notices, "") }

// Notices is the notice rows at one revision.
type Notices struct {
	Rev    int64   // of keys.Notices; 0: there is no such row
	groups []int64 // revisions of the groups up to the last that has a row; immutable
}

// ScanNotices reads what NoticesOf takes.
func ScanNotices() core.Op {
	from, end := keys.NoticesRange()
	return core.Scan(from, end, keys.NoticeGroups+1)
}

// NoticesOf decodes the reply to ScanNotices. If foreign rows have filled the page, no
// descriptor counts as unchanged.
func NoticesOf(rows []core.Row, more bool) (n Notices) {
	if more {
		return n
	}
	for i := range rows {
		if group, err := keys.ParseNotice(rows[i].Key); err == nil {
			n.groups = append(n.groups, make([]int64, int(group)+1-len(n.groups))...)
			n.groups[group] = rows[i].Rev
		} else if rows[i].Key == keys.Notices {
			n.Rev = rows[i].Rev
		}
	}
	return n
}

// Version is what to keep with a descriptor that is read after these notices. It is 0 if nothing
// would show a change.
func (n *Notices) Version(id uint64) int64 {
	switch group := int(id % keys.NoticeGroups); {
	case n.Rev == 0:
		return 0
	case group < len(n.groups):
		return 1 + n.groups[group]
	}
	return 1
}

// Unchanged reports whether a descriptor that was kept with a version was still the same when these
// notices were read.
func (n *Notices) Unchanged(id uint64, version int64) bool {
	return version != 0 && version == n.Version(id)
}
