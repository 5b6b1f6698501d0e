package memstores

import (
	"fmt"
	"time"

	"nova/core"
	"nova/prod/meta"
)

// namedHistory is the default of --etcd-history.
const namedHistory = 5 * time.Minute

// NamedRevisions makes a metastore refuse the old revisions that prod/meta/pebble would not keep: it keeps
// those that Rows has named, and those of backups. The lock of the Model guards it.
type NamedRevisions struct {
	// OldPages and OldBackupPages count the pages that were read at a revision before the newest.
	OldPages, OldBackupPages int

	violated func(string)
	kept     *meta.KeptRevisions
	named    map[int64]bool // at any time
	ofBackup map[int64]bool
}

// NewNamedRevisions returns a set for all clients of one metastore. It calls violated, under the lock of the Model,
// for a read at a revision that was never kept. A refusal alone would not show that bug, since callers retry.
func NewNamedRevisions(violated func(what string)) *NamedRevisions {
	return &NamedRevisions{violated: violated, kept: meta.NewKeptRevisions(namedHistory), named: map[int64]bool{}, ofBackup: map[int64]bool{}}
}

// name keeps the revision of a first page.
func (n *NamedRevisions) name(revision int64) {
	if n != nil {
		n.kept.Name(revision, time.Now())
		n.named[revision] = true
	}
}

// noteWrite keeps the revision of a transaction that has begun a backup.
func (n *NamedRevisions) noteWrite(txn []core.Write, r core.Reply) {
	if n != nil && r.Outcome == core.OK && meta.BeginsBackup(txn) {
		n.kept.Backup(r.Rev, time.Now())
		n.ofBackup[r.Rev] = true
	}
}

// admit reports whether a page may be read at a revision. A read at a newest one that was never kept succeeds only
// while nobody writes, so it is a violation too.
func (n *NamedRevisions) admit(revision, newest int64, from string) bool {
	if n == nil || revision > newest { // The model refuses the latter.
		return true
	}
	if !n.named[revision] && !n.ofBackup[revision] {
		n.violated(fmt.Sprintf("the rows from %q are read at revision %d, which neither Rows nor a backup has named: Pebble does not keep it", from, revision))
	}
	n.kept.Expire(time.Now())
	switch {
	case revision == newest:
	case !n.kept.Has(revision):
		return false
	case n.ofBackup[revision]:
		n.OldBackupPages++
	default:
		n.OldPages++
	}
	n.kept.Read(revision, from, time.Now())
	return true
}
