package keys

import "strings"

const (
	damagePrefix         = "damage/"
	damagedRecordsPrefix = damagePrefix + "records/"
	damagedCopiesPrefix  = damagePrefix + "copies/"
	repairedPrefix       = damagePrefix + "repaired/"
)

// DamagedRecords is the row that says which records of a span or a catalog entry have no intact
// copy. First is the first record of the span or entry.
func DamagedRecords(stream, first uint64) string {
	return damagedRecordsPrefix + hex(stream) + "/" + hex(first)
}

// ParseDamagedRecords is the inverse of DamagedRecords.
func ParseDamagedRecords(key string) (stream, first uint64, err error) {
	return parseRecords(damagedRecordsPrefix, key)
}

// Repaired is the row that takes the place of DamagedRecords when an auditor has rebuilt the object.
func Repaired(stream, first uint64) string { return repairedPrefix + hex(stream) + "/" + hex(first) }

// ParseRepaired is the inverse of Repaired.
func ParseRepaired(key string) (stream, first uint64, err error) {
	return parseRecords(repairedPrefix, key)
}

// ParseHolding parses a key of HoldingRange.
func ParseHolding(key string) (stream, first uint64, err error) {
	if strings.HasPrefix(key, repairedPrefix) {
		return ParseRepaired(key)
	}
	return ParseDamagedRecords(key)
}

func parseRecords(prefix, key string) (stream, first uint64, err error) {
	c := keyReader{rest: key}
	c.literal(prefix)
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

// DamageRange holds every DamagedCopies row, and then HoldingRange.
func DamageRange() (from, end string) { return prefixRange(damagePrefix) }

// DamagedRecordsRange holds every DamagedRecords row.
func DamagedRecordsRange() (from, end string) { return prefixRange(damagedRecordsPrefix) }

// StreamDamageRange holds the DamagedRecords rows of one stream.
func StreamDamageRange(stream uint64) (from, end string) {
	return prefixRange(damagedRecordsPrefix + hex(stream) + "/")
}

// StreamRepairedRange holds the Repaired rows of one stream.
func StreamRepairedRange(stream uint64) (from, end string) {
	return prefixRange(repairedPrefix + hex(stream) + "/")
}

// HoldingRange holds the rows that can keep sources from being deleted: every DamagedRecords row, and
// then every Repaired row.
func HoldingRange() (from, end string) { return damagedRecordsPrefix, PrefixEnd(repairedPrefix) }

// DamagedCopiesRange holds every DamagedCopies row.
func DamagedCopiesRange() (from, end string) { return prefixRange(damagedCopiesPrefix) }
