package keys

// EmptyOf stands in place of a stream's id in the retention marker of delete-on-empty.
func EmptyOf(stream uint64) uint64 { return stream | uint64(OnEmpty) }

// Emptied returns the stream of a retention marker, and whether the marker is one of
// delete-on-empty.
func (d Due) Emptied() (stream uint64, onEmpty bool) { return d.is(OnEmpty) }

// EmptyHint is the row that asks a stream's leader to delete the stream if it is empty. Its
// value is the leader's epoch.
func EmptyHint(id uint64) string { return perStreamKey("empty/", id) }

// ParseEmptyHint is the inverse of EmptyHint.
func ParseEmptyHint(key string) (id uint64, err error) { return parsePerStreamKey("empty/", key) }

// EmptyHintsRange holds every EmptyHint row, by id.
func EmptyHintsRange() (from, end string) { return prefixRange("empty/") }

// WakeOf stands in place of a stream's id in the retention marker that wakes the marker of its
// policy. A release without such markers finds no stream of that id, and resolves it.
func WakeOf(stream uint64) uint64 { return stream | uint64(OnWake) }
