package meta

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

// KeptRevisions decides which old revisions of the embedded metastore stay readable: only those that a reader has been
// told of. It does no I/O, so that seeds run it too. It is not safe for concurrent use.
type KeptRevisions struct {
	history time.Duration
	holds   map[int64]hold
}

// hold says for how long a revision is kept. The two deadlines are apart, so that no reader shortens a backup's.
type hold struct {
	forReaders time.Time
	forBackups time.Time // counts only while one is waiting
	waiting    int       // backups that have taken the revision, and have not begun to read it
}

func (h hold) hasEnded(now time.Time) bool {
	isAwaited := h.waiting > 0 && !now.After(h.forBackups)
	return now.After(h.forReaders) && !isAwaited
}

// NewKeptRevisions returns an empty set. A revision stays in it for history after its last use.
func NewKeptRevisions(history time.Duration) *KeptRevisions {
	return &KeptRevisions{history: history, holds: map[int64]hold{}}
}

// Name keeps the newest revision, which a page has named to its reader.
func (k *KeptRevisions) Name(revision int64, now time.Time) {
	h := k.holds[revision]
	if until := now.Add(k.history); until.After(h.forReaders) {
		h.forReaders = until
	}
	k.holds[revision] = h
}

// Backup keeps the revision that a backup has taken, until the backup begins to read it.
func (k *KeptRevisions) Backup(revision int64, now time.Time) {
	h := k.holds[revision]
	h.forBackups, h.waiting = now.Add(beforeFirstPage), h.waiting+1
	k.holds[revision] = h
}

// Read keeps a revision of which a reader has asked for the rows from a key on. It must be the newest, or kept already.
// Only a backup begins with backup.FirstKey at a given revision, and from then on it is a reader like any other.
func (k *KeptRevisions) Read(revision int64, from string, now time.Time) {
	h := k.holds[revision]
	h.forReaders = now.Add(max(k.history, betweenPages))
	if from == backup.FirstKey && h.waiting > 0 {
		h.waiting--
	}
	k.holds[revision] = h
}

// Has reports whether a revision is kept.
func (k *KeptRevisions) Has(revision int64) bool {
	_, ok := k.holds[revision]
	return ok
}

// Expire drops the revisions whose time has passed, and returns them in ascending order.
func (k *KeptRevisions) Expire(now time.Time) (dropped []int64) {
	for revision, h := range k.holds {
		if h.hasEnded(now) {
			delete(k.holds, revision)
			dropped = append(dropped, revision)
		}
	}
	slices.Sort(dropped)
	return dropped
}

// Oldest returns the oldest revision that is kept, or the newest one if there is none.
func (k *KeptRevisions) Oldest(newest int64) int64 {
	for revision := range k.holds {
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
