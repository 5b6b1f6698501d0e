package keys

import "strings"

const (
	sourcePrefix    = "source/"
	uncheckedPrefix = "unchecked/"
	checkedPrefix   = "checked/"
)

// Source names what a rewrite has copied records from: a settled object that it has replaced, or
// the slots of its window.
type Source struct {
	Stream uint64
	First  uint64 // the first record that the source had
	Object string // the key of the settled object, or of the first slot
}

// SourceOf names a settled object as a source.
func SourceOf(object Settled) Source { return Source{object.Stream, object.First, object.Key()} }

// Key is the row that exists for as long as the source does.
func (s Source) Key() string { return sourcePrefix + s.records() + "/" + s.Object }

// Unchecked is the row that exists until the object which was copied from the source is checked.
func (s Source) Unchecked() string { return uncheckedPrefix + s.Object + "/" + s.records() }

// Checked is the row by which the trim-check of a source's last slot finds the source's row.
func (s Source) Checked(lastSlot string) string { return checkedPrefix + lastSlot + "/" + s.records() }

func (s Source) records() string { return hex(s.Stream) + "/" + hex(s.First) }

// ParseSource is the inverse of Source.Key.
func ParseSource(key string) (Source, error) {
	c := keyReader{rest: key}
	c.literal(sourcePrefix)
	s := c.records()
	c.literal("/")
	s.Object = c.remainder()
	if err := c.finish("source", key); err != nil {
		return Source{}, err
	}
	return s, nil
}

// ParseUnchecked is the inverse of Source.Unchecked.
func ParseUnchecked(key string) (Source, error) { return parseByObject(uncheckedPrefix, key) }

// ParseChecked is the inverse of Source.Checked. The result has the last slot as its Object.
func ParseChecked(key string) (Source, error) { return parseByObject(checkedPrefix, key) }

func parseByObject(prefix, key string) (Source, error) {
	c := keyReader{rest: key}
	c.literal(prefix)
	object := c.take(len(c.rest) - 2*(1+hexWidth64))
	c.literal("/")
	s := c.records()
	if err := c.finish(strings.TrimSuffix(prefix, "/"), key); err != nil {
		return Source{}, err
	}
	s.Object = object
	return s, nil
}

func (c *keyReader) records() (s Source) {
	s.Stream = c.hex(hexWidth64)
	c.literal("/")
	s.First = c.hex(hexWidth64)
	return s
}

// SourcesRange holds the rows of a stream's sources that begin with one of the records [first, end).
func SourcesRange(stream, first, end uint64) (from, to string) {
	return sourcePrefix + Source{Stream: stream, First: first}.records(), sourcePrefix + Source{Stream: stream, First: end}.records()
}

// UncheckedRange holds the Unchecked rows of a chain's sources whose first slot is below a slot.
func UncheckedRange(star string, epoch, below uint64) (from, end string) {
	return uncheckedPrefix + ChainPrefix(star, epoch), uncheckedPrefix + Slot(star, epoch, below)
}

// CheckedRange holds the Checked rows of a chain's sources whose last slot is below a slot.
func CheckedRange(star string, epoch, below uint64) (from, end string) {
	return checkedPrefix + ChainPrefix(star, epoch), checkedPrefix + Slot(star, epoch, below)
}
