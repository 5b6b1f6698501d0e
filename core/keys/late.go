package keys

const latePrefix = "late/"

// Late is the row that watches the key of a settled object for a write that lands after its intent
// was resolved. The rows sort by incarnation, the newest first.
func Late(object Settled) string {
	b := appendHex([]byte(latePrefix), uint64(^object.Inc.Generation), hexWidth32)
	b = appendHex(b, ^uint64(object.Inc.CreatedRev), hexWidth64)
	return string(b) + "/" + object.Key()
}

// ParseLate is the inverse of Late.
func ParseLate(key string) (Settled, error) {
	object, err := ParseSettled(key[min(len(key), len(latePrefix)+hexWidth32+hexWidth64+1):])
	c := keyReader{bad: err != nil || !object.HasInc || Late(object) != key}
	if err := c.finish("late", key); err != nil {
		return Settled{}, err
	}
	return object, nil
}

// LateRange holds every Late row.
func LateRange() (from, end string) { return prefixRange(latePrefix) }

// SlotsPrefix is the prefix of all slots and fences in a store.
const SlotsPrefix = "chain/"
