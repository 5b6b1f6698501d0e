package keys

import (
	"strings"

	"nova/core"
)

// Prefixes of the objects from which a metastore is restored (docs/backup.md). Within each, keys
// sort by generation and then by revision.
const (
	OwnPrefix         = "nova/" // every object that holds no records
	GenerationsPrefix = OwnPrefix + "gen/"
	ManifestsPrefix   = OwnPrefix + "backup/"
	PartsPrefix       = OwnPrefix + "part/"
	LogsPrefix        = OwnPrefix + "log/"
)

// GenerationObject is the object that says that a generation has begun, which ends all before it.
func GenerationObject(generation uint32) string {
	return string(appendHex([]byte(GenerationsPrefix), uint64(generation), hexWidth32))
}

// ParseGenerationObject is the inverse of GenerationObject.
func ParseGenerationObject(key string) (generation uint32, err error) {
	c := keyReader{rest: key}
	c.literal(GenerationsPrefix)
	generation = uint32(c.hex(hexWidth32))
	return generation, c.finish("generation", key)
}

func appendRevision(prefix string, generation uint32, rev int64) []byte {
	return appendHex(append(appendHex([]byte(prefix), uint64(generation), hexWidth32), '-'), uint64(rev), hexWidth64)
}

func (c *keyReader) revision(prefix string) (generation uint32, rev int64) {
	c.literal(prefix)
	generation = uint32(c.hex(hexWidth32))
	c.literal("-")
	return generation, int64(c.hex(hexWidth64))
}

// Log is an object of the change log, which completes it up to a revision of the stamp. A flush
// may find fewer rows than another of the same stamp, so a count of them is part of the key.
func Log(generation uint32, stamp int64, rows int) string {
	return string(appendHex(append(appendRevision(LogsPrefix, generation, stamp), '-'), uint64(rows), hexWidth32))
}

// LogEnd sorts after every Log of a stamp, and before those of later stamps.
func LogEnd(generation uint32, stamp int64) string {
	return PrefixEnd(string(appendRevision(LogsPrefix, generation, stamp)) + "-")
}

// ParseLog returns the generation and the stamp of a Log.
func ParseLog(key string) (generation uint32, stamp int64, err error) {
	c := keyReader{rest: key}
	generation, stamp = c.revision(LogsPrefix)
	c.literal("-")
	c.hex(hexWidth32)
	return generation, stamp, c.finish("change log", key)
}

// Backup names one attempt to back the metastore up.
type Backup struct {
	Generation uint32
	Rev        int64 // the revision whose rows it holds
	Began      core.Ms
	Writer     uint32 // tells apart attempts that began at the same time
}

func (b Backup) key(prefix string) []byte {
	key := appendHex(append(appendRevision(prefix, b.Generation, b.Rev), '-'), uint64(b.Began), hexWidth64)
	return appendHex(append(key, '-'), uint64(b.Writer), hexWidth32)
}

func (c *keyReader) backup(prefix string) (b Backup) {
	b.Generation, b.Rev = c.revision(prefix)
	c.literal("-")
	b.Began = core.Ms(c.hex(hexWidth64))
	c.literal("-")
	b.Writer = uint32(c.hex(hexWidth32))
	return b
}

// Manifest is the object that is written last, and makes the backup whole.
func (b Backup) Manifest() string { return string(b.key(ManifestsPrefix)) }

// ParseManifest is the inverse of Backup.Manifest.
func ParseManifest(key string) (Backup, error) {
	c := keyReader{rest: key}
	b := c.backup(ManifestsPrefix)
	return b, c.finish("manifest", key)
}

// Part is the object with the n-th range of the backup's rows, from 0.
func (b Backup) Part(n uint32) string {
	return string(appendHex(append(b.key(PartsPrefix), '-'), uint64(n), hexWidth32))
}

// ParsePart is the inverse of Backup.Part.
func ParsePart(key string) (b Backup, n uint32, err error) {
	c := keyReader{rest: key}
	b = c.backup(PartsPrefix)
	c.literal("-")
	n = uint32(c.hex(hexWidth32))
	return b, n, c.finish("backup part", key)
}

// HoldsPrefix is within ManifestsPrefix and sorts after every manifest. So a listing that has a
// manifest also has each hold that was written before it.
const HoldsPrefix = ManifestsPrefix + "hold-"

// Hold keeps a backup and all later ones, until a backup begins at Until or later.
type Hold struct {
	Until  core.Ms
	Owner  uint32
	Backup Backup
	// Confirmed says that the backup was still kept after the unconfirmed hold had been written.
	Confirmed bool
}

// Key is the hold's object. One that replaces another sorts after it, so that no listing misses both.
func (h Hold) Key() string {
	key := appendHex(append(appendHex([]byte(HoldsPrefix), uint64(h.Until), hexWidth64), '-'), uint64(h.Owner), hexWidth32)
	key = h.Backup.key(string(key) + "-")
	if h.Confirmed {
		key = append(key, confirmedHold...)
	}
	return string(key)
}

const confirmedHold = "-confirmed"

// ParseHold is the inverse of Hold.Key.
func ParseHold(key string) (h Hold, err error) {
	var c keyReader
	c.rest, h.Confirmed = strings.CutSuffix(key, confirmedHold)
	c.literal(HoldsPrefix)
	h.Until = core.Ms(c.hex(hexWidth64))
	c.literal("-")
	h.Owner = uint32(c.hex(hexWidth32))
	h.Backup = c.backup("-")
	return h, c.finish("hold", key)
}
