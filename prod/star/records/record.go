package records

import (
	"encoding/binary"
	"errors"
	"fmt"

	"nova/core/serve"
	"nova/prod/s2"
)

// Record is one record of a stream, as it is read.
type Record = s2.RawRecord

// The first byte of a chunk says what follows.
const (
	// ChunkVersion is followed by the records.
	ChunkVersion = 2
	// taggedVersion is followed by the number of tags, the tags in the order of their records, and the records. A tag is
	// the index of its record, and 8 bytes, big-endian. The number and the indexes are varints. It needs format 4.
	taggedVersion = 3
)

// Tag is an s2.AppendInput.Tag in a chunk.
type Tag struct {
	Record uint32 // the index of its batch's first record
	Value  uint64 // not 0
}

const tagSize = 8

// TagRoom is the most bytes that a tag adds to a chunk.
const TagRoom = 2*binary.MaxVarintLen32 + tagSize

// AppendHead begins a chunk's bytes.
func AppendHead(b []byte, tags []Tag) []byte {
	if len(tags) == 0 {
		return append(b, ChunkVersion)
	}
	b = binary.AppendUvarint(append(b, taggedVersion), uint64(len(tags)))
	for _, tag := range tags {
		b = binary.BigEndian.AppendUint64(binary.AppendUvarint(b, uint64(tag.Record)), tag.Value)
	}
	return b
}

// ErrChunk is wrapped by every error of a chunk that does not decode. Its bytes
// matched their checksum, so a writer of another version made them.
var ErrChunk = errors.New("not a chunk of this version")

// Append appends a record to a chunk's bytes. Its timestamp is not below the one of the
// record before it, which is 0 for the first.
func Append(b []byte, r *s2.SequencedRecord, before uint64) []byte {
	b = s2.AppendHeaders(binary.AppendUvarint(b, r.Timestamp-before), r.Headers)
	return append(binary.AppendUvarint(b, uint64(len(r.Body))), r.Body...)
}

// AppendEmpty appends n records without headers and body, with the timestamp of the record before them.
func AppendEmpty(b []byte, n uint32) []byte { return append(b, make([]byte, int(n)*s2.SkippedSize)...) }

// Room is the most bytes that a record adds to a chunk.
func Room(r *s2.SequencedRecord) int {
	n := 3*binary.MaxVarintLen64 + len(r.Body)
	for _, h := range r.Headers {
		n += 2*binary.MaxVarintLen32 + len(h.Name) + len(h.Value)
	}
	return n
}

// chunkReader takes the fields of a chunk off the front of its bytes. The first that does not
// fit makes it bad.
type chunkReader struct {
	rest []byte
	bad  bool
}

func (r *chunkReader) number() uint64 {
	v, n := binary.Uvarint(r.rest)
	if n <= 0 {
		r.rest, r.bad = nil, true
		return 0
	}
	r.rest = r.rest[n:]
	return v
}

func (r *chunkReader) bytes() []byte {
	n := r.number()
	if n > uint64(len(r.rest)) {
		r.rest, r.bad = nil, true
		return nil
	}
	b := r.rest[:n:n]
	r.rest = r.rest[n:]
	return b
}

func (r *chunkReader) headers() s2.RawHeaders {
	headers, rest, ok := s2.CutHeaders(r.rest)
	r.rest, r.bad = rest, r.bad || !ok
	return headers
}

// tags takes the tags of a chunk with so many records.
func (r *chunkReader) tags(count uint32) (tags []Tag) {
	for n, least := r.number(), uint64(0); n > 0; n-- {
		record := r.number()
		if record < least || record >= uint64(count) || len(r.rest) < tagSize {
			r.rest, r.bad = nil, true
			return nil
		}
		tags = append(tags, Tag{Record: uint32(record), Value: binary.BigEndian.Uint64(r.rest)})
		r.rest, least = r.rest[tagSize:], record+1
	}
	return tags
}

// DecodeChunk calls f for each of a chunk's records in order, until f fails. No record has a
// timestamp below floor. The records share the chunk's bytes, and f must not keep the pointer. A chunk
// that does not hold exactly count records is ErrChunk.
func DecodeChunk(b []byte, first uint64, count uint32, floor uint64, f func(*Record) error) error {
	refuse := func(why string) error {
		return fmt.Errorf("decode chunk of %d records from %d: %s: %w", count, first, why, ErrChunk)
	}
	if len(b) == 0 || (b[0] != ChunkVersion && b[0] != taggedVersion) {
		return refuse("unknown version")
	}
	r, timestamp := chunkReader{rest: b[1:]}, uint64(0)
	var tags []Tag
	if b[0] == taggedVersion {
		tags = r.tags(count)
	}
	if r.bad {
		return refuse("its tags are cut short, out of order, or of no record")
	}
	var record Record
	for i := range count {
		record.Tag = 0
		if len(tags) > 0 && tags[0].Record == i {
			record.Tag, tags = tags[0].Value, tags[1:]
		}
		timestamp += r.number()
		record.Position = s2.Position{SeqNum: first + uint64(i), Timestamp: max(timestamp, floor)}
		record.Headers = r.headers()
		record.Body = r.bytes()
		if r.bad {
			return refuse("a record is cut short")
		}
		if err := f(&record); err != nil {
			return err
		}
	}
	if len(r.rest) != 0 {
		return refuse("it is longer than its records")
	}
	return nil
}

// ReadChunk calls f for the records of a chunk that lie in [*next, end), and moves next behind
// each.
func ReadChunk(x *serve.Extent, b []byte, next *uint64, end uint64, f func(*Record) error) error {
	if x.End() <= *next || x.First >= end {
		return nil
	}
	return DecodeChunk(b, x.First, uint32(x.Count), x.Timestamp, func(r *Record) error {
		if r.SeqNum < *next || r.SeqNum >= end {
			return nil
		}
		if err := f(r); err != nil {
			return err
		}
		*next = r.SeqNum + 1
		return nil
	})
}
