package core

// FloorQueue is the queue from which a machine takes the floor, in decimal: the highest revision
// that all kept backups of the metastore cover. A host that sets Dials.BackupEvery answers at once.
// Anything but a number counts as 0.
const FloorQueue = "floor"

// ScanAt is Scan of the rows as they were at a revision. A page may be short or empty although
// More is set; Reply.Val, unless it is empty, is then the key at which to go on. The outcome is
// Refused once the revision is compacted.
func ScanAt(from, end string, limit int, rev int64) Op {
	return Op{Kind: KScan, Key: from, End: end, Num: int32(limit), Off: rev}
}

// ReadRevision is a transaction that changes nothing. Its reply has the metastore's current
// revision, also while the metastore is out of space.
func ReadRevision() Op { return Txn(Del("revision")) }

// ListUploadsUnder lists the unfinished uploads whose keys begin with prefix. More is set if the
// store has listed only some of them.
func ListUploadsUnder(s Store, prefix string) Op {
	return Op{Kind: KListUploads, Store: s, Key: prefix, Num: 1}
}
