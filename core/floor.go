package core

import (
	"strconv"
	"strings"
)

// FloorQueue is the queue from which a machine takes the encoded Floor. A host that sets
// Dials.BackupEvery answers at once.
const FloorQueue = "floor"

// Floor says which rows all kept backups of the metastore cover.
type Floor struct {
	Rev int64 // the highest revision that the backups of this generation cover
	// Before is set while backups of an earlier generation are kept. Their revisions say nothing about
	// restored rows, so they cover only what happened before this time.
	Before Ms
}

// Encode returns the revision in decimal, followed by a space and Before if that is set.
func (f Floor) Encode() string {
	if f.Before == 0 {
		return strconv.FormatInt(f.Rev, 10)
	}
	return strconv.FormatInt(f.Rev, 10) + " " + strconv.FormatInt(int64(f.Before), 10)
}

// DecodeFloor is the inverse of Encode. Any other text is a floor that covers nothing.
func DecodeFloor(text string) (_ Floor, ok bool) {
	revision, time, hasTime := strings.Cut(text, " ")
	rev, badRev := strconv.ParseInt(revision, 10, 64)
	before, badTime := strconv.ParseInt(time, 10, 64)
	if badRev != nil || hasTime && badTime != nil {
		return Floor{}, false
	}
	return Floor{rev, Ms(before)}, true
}

// ScanAt is Scan of the rows as they were at a revision. A page may be short or empty although
// More is set; Reply.Val, unless it is empty, is then the key at which to go on. The outcome is
// Refused once the revision is compacted.
func ScanAt(from, end string, limit int, rev int64) Op {
	return Op{Kind: KScan, Key: from, End: end, Num: int32(limit), Off: rev}
}

// NewestRevision lets ScanAt read the newest rows. Reply.Rev is then their revision, which the metastore keeps for
// further scans. The embedded metastore does not keep the revision that ReadRevision has returned.
const NewestRevision = -1

// ReadRevision is a transaction that changes nothing. Its reply has the metastore's current
// revision, also while the metastore is out of space.
func ReadRevision() Op { return Txn(Del("revision")) }

// ListUploadsUnder lists the unfinished uploads whose keys begin with prefix. More is set if the
// store has listed only some of them.
func ListUploadsUnder(s Store, prefix string) Op {
	return Op{Kind: KListUploads, Store: s, Key: prefix, Num: 1}
}
