package client

import (
	"fmt"

	"nova/internal/human"
)

// Notice is something that a Worker has skipped, repeats or waits for.
type Notice struct {
	Kind       NoticeKind
	Stream, ID string // empty for ListFailed and NoStreams
	From, To   uint64 // the records from From up to, but not including, To
	Err        error  // of ReadFailed and ListFailed, and of Unchecked if the record cannot be read
	// Restored says of a Deleted stream that it has vanished across a restore or a takeover: a restored copy may lack it.
	Restored bool
	// Missed says that the worker's results lack records, or that a restore may have lost some. It is false for
	// a trimmed beginning that is older than the file of positions, and for a deletion without known unread records.
	Missed bool
}

// NoticeKind says what has happened.
type NoticeKind int

// The kinds of Notice.
const (
	// Trimmed says that records were trimmed, or had expired, before they were read.
	Trimmed NoticeKind = iota + 1
	// Lost says that records are permanently lost.
	Lost
	// Deleted says that a stream is gone. It has the records that are known to be unread, which may be none.
	// The stream may have had later ones.
	Deleted
	// Unlisted says that a stream is missing since the basin, the prefix or the token's scope has changed.
	// Its position is kept.
	Unlisted
	// Diverged says that a stream no longer has the records that were delivered, as after the restore of a
	// copy. It is delivered again from its start.
	Diverged
	// Unchecked says that a stream may have diverged, and that the last delivered record is too old to be
	// compared, or cannot be read although later ones can. The worker goes on from its position.
	Unchecked
	// ReadFailed says that a stream cannot be read. The worker tries again.
	ReadFailed
	// ListFailed says that the streams cannot be listed. The worker tries again.
	ListFailed
	// NoStreams says that the first list is empty, as it is with a wrong basin or prefix.
	NoStreams
)

// String returns a text that is safe for a terminal.
func (n Notice) String() string {
	name, records := human.Quote(n.Stream), fmt.Sprintf("records %d to %d", n.From, n.To-1)
	switch n.Kind {
	case Trimmed:
		return fmt.Sprintf("%s: %s were trimmed or have expired", name, records)
	case Lost:
		return fmt.Sprintf("%s: %s are permanently lost", name, records)
	case Deleted:
		if n.Restored {
			return fmt.Sprintf("%s is gone after a restore or a takeover, and may be lost: it was deleted, or a restored copy lacks it. Records from %d on were not read", name, n.From)
		}
		if n.From < n.To {
			return fmt.Sprintf("%s was deleted before %s were read", name, records)
		}
		return fmt.Sprintf("%s was deleted: if it had records from %d on, they were not read", name, n.From)
	case Unlisted:
		return fmt.Sprintf("%s is deleted, or outside the new prefix or the token's scope: records from %d on are not read", name, n.From)
	case Diverged:
		return fmt.Sprintf("%s no longer has %s as they were delivered, as after the restore of a copy: it is read again from its start", name, records)
	case Unchecked:
		if n.Err != nil {
			return fmt.Sprintf("%s: record %d was delivered, but cannot be read again to check the position: if a copy was restored, records up to there may be skipped. The cause: %s",
				name, n.To-1, human.Escape(n.Err.Error()))
		}
		return fmt.Sprintf("%s: record %d is gone, and cannot be compared after the restore: if a copy was restored, records up to there may be skipped", name, n.To-1)
	case ReadFailed:
		return fmt.Sprintf("%s cannot be read, and is tried again later: %s", name, human.Escape(fmt.Sprint(n.Err)))
	case NoStreams:
		return "no stream of the basin has the prefix"
	default:
		return "trying again: " + human.Escape(fmt.Sprint(n.Err))
	}
}
