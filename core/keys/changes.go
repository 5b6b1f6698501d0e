package keys

// Rows of the change log and of restores (docs/backup.md).
const (
	// StampKey is rewritten by every transaction that the change log must know of. Its revision
	// names the log's objects, and survives any snapshot of the metastore.
	StampKey = "stamp"
	// ChangePrefix begins the copy of a row that is not known to be in the change log yet. No row has
	// the prefix alone as its key: a transaction compares that key to have its watermark logged.
	// Followed by the key of a log object, it is a row that asks the next flush to name that object.
	ChangePrefix = "change/"
	// RestoringKey exists while a restore fills the metastore, and names the attempt.
	RestoringKey = "restoring"
)

// Restored is the row that watches the objects which a restore has left without any other row.
func Restored(generation uint32) string { return perStreamKey("restore/", uint64(generation)) }

// ParseRestored is the inverse of Restored.
func ParseRestored(key string) (generation uint32, err error) {
	n, err := parsePerStreamKey("restore/", key)
	if err == nil && n != uint64(uint32(n)) {
		err = notAKey("restore/", key)
	}
	return uint32(n), err
}

// RestoredRange holds every Restored row.
func RestoredRange() (from, end string) { return prefixRange("restore/") }
