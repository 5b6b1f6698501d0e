// Package revisions decides which old revisions of the embedded metastore stay readable. That store keeps only
// those that a reader has been told of. The package is pure, so that seeds run it too.
package revisions

import (
	"slices"
	"time"

	"nova/core"
	"nova/core/backup"
)

const (
	// betweenPages is how long a reader that has asked for a revision may pause, even with a shorter history.
	// A backup writes a part to the buckets between two pages.
	betweenPages = 2 * time.Minute
	// beforeFirstPage is how long a backup may take to flush the change log. No store accepts a slower backup.
	beforeFirstPage = time.Hour
)

// Kept is the set of the revisions that are kept. It is not safe for concurrent use.
type Kept struct {
	history time.Duration
	until   map[int64]time.Time
}

// NewKept returns an empty set. A revision stays in it for history after its last use.
func NewKept(history time.Duration) *Kept {
	return &Kept{history: history, until: map[int64]time.Time{}}
}

// Name keeps the newest revision, which a page has named to its reader.
func (k *Kept) Name(revision int64, now time.Time) { k.extend(revision, now.Add(k.history)) }

// Backup keeps the revision that a backup has taken, until the backup begins to read it.
func (k *Kept) Backup(revision int64, now time.Time) { k.extend(revision, now.Add(beforeFirstPage)) }

// Read keeps a revision that a reader has asked for. It must be the newest, or kept already.
func (k *Kept) Read(revision int64, now time.Time) {
	k.until[revision] = now.Add(max(k.history, betweenPages))
}

func (k *Kept) extend(revision int64, until time.Time) {
	if until.After(k.until[revision]) {
		k.until[revision] = until
	}
}

// Has reports whether a revision is kept.
func (k *Kept) Has(revision int64) bool {
	_, ok := k.until[revision]
	return ok
}

// Expire drops the revisions whose time has passed, and returns them in ascending order.
func (k *Kept) Expire(now time.Time) (dropped []int64) {
	for revision, until := range k.until {
		if now.After(until) {
			delete(k.until, revision)
			dropped = append(dropped, revision)
		}
	}
	slices.Sort(dropped)
	return dropped
}

// Oldest returns the oldest revision that is kept, or the newest one if there is none.
func (k *Kept) Oldest(newest int64) int64 {
	for revision := range k.until {
		newest = min(newest, revision)
	}
	return newest
}

// BeginsBackup recognises the transaction whose revision a backup will read. It has a compare, and either the two
// writes of a stamp without a change, or core.ReadRevision. Duties send the latter without a compare.
func BeginsBackup(txn []core.Write) bool {
	writes := 0
	for i := range txn {
		if txn[i].Verb != core.VIf {
			writes++
		}
	}
	switch writes {
	case len(txn):
		return false
	case 1:
		return slices.Contains(txn, core.ReadRevision().Txn[0])
	default:
		return writes == 2 && backup.Stamps(txn) && !slices.ContainsFunc(txn, hasValue)
	}
}

func hasValue(w core.Write) bool { return w.Val != "" }
