package keys

import "strings"

const (
	damagePrefix         = "damage/"
	damagedRecordsPrefix = damagePrefix + "records/"
	damagedCopiesPrefix  = damagePrefix + "copies/"
)

// DamagedRecords is the row that says which records of a span or a catalog entry have no intact
// copy. First is the first record of the span or entry.
func DamagedRecords(stream, first uint64) string {
	return damagedRecordsPrefix + hex(stream) + "/" + hex(first)
}

// ParseDamagedRecords is the inverse of DamagedRecords.
func ParseDamagedRecords(key string) (stream, first uint64, err error) {
	c := keyReader{rest: key}
	c.literal(damagedRecordsPrefix)
	stream = c.hex(hexWidth64)
	c.literal("/")
	first = c.hex(hexWidth64)
	if err = c.finish("damage", key); err != nil {
		return 0, 0, err
	}
	return stream, first, nil
}

// DamagedCopies is the row that says which stores lack an intact copy of an object.
func DamagedCopies(object string) string { return damagedCopiesPrefix + object }

// ParseDamagedCopies is the inverse of DamagedCopies.
func ParseDamagedCopies(key string) (object string, err error) {
	object, ok := strings.CutPrefix(key, damagedCopiesPrefix)
	if !ok || object == "" {
		return "", notAKey("damage", key)
	}
	return object, nil
}

// DamageRange holds every DamagedCopies row, and then every DamagedRecords row.
func DamageRange() (from, end string) { return prefixRange(damagePrefix) }

// DamagedRecordsRange holds every DamagedRecords row.
func DamagedRecordsRange() (from, end string) { return prefixRange(damagedRecordsPrefix) }

// StreamDamageRange holds the DamagedRecords rows of one stream.
func StreamDamageRange(stream uint64) (from, end string) {
	return prefixRange(damagedRecordsPrefix + hex(stream) + "/")
}

// DamagedCopiesRange holds every DamagedCopies row.
func DamagedCopiesRange() (from, end string) { return prefixRange(damagedCopiesPrefix) }
