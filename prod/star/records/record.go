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
	// compressedVersion is followed by the number of tags, the tags, and blocks of whole records. It needs format 4.
	// A block begins with four varints: the number of its records, the timestamp of the record before it, its plain
	// length, and its stored length. Its bytes are a zstd frame, or the plain ones if both lengths are equal.
	compressedVersion = 4
)

// Tag is an s2.AppendInput.Tag in a chunk.
type Tag struct {
	Record uint32 // the index of its batch's first record
	Value  uint64 // not 0
}

const tagSize = 8

// TagRoom is the most bytes that a tag adds to a chunk.
const TagRoom = 2*binary.MaxVarintLen32 + tagSize

// AppendHead begins a plain chunk's bytes.
func AppendHead(b []byte, tags []Tag) []byte {
	if len(tags) == 0 {
		return append(b, ChunkVersion)
	}
	return appendTags(append(b, taggedVersion), tags)
}

func appendTags(b []byte, tags []Tag) []byte {
	b = binary.AppendUvarint(b, uint64(len(tags)))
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
// timestamp below floor. The records share the chunk's bytes, or those of a block. f may keep the bytes, but not the
// pointer. A chunk that does not hold exactly count records is ErrChunk.
func DecodeChunk(b []byte, first uint64, count uint32, floor uint64, f func(*Record) error) error {
	d := chunkDecoder{first: first, count: count, floor: floor, from: first, f: f}
	return d.decode(b)
}

// chunkDecoder decodes one chunk.
type chunkDecoder struct {
	first uint64
	count uint32
	floor uint64
	from  uint64 // f gets no earlier record
	f     func(*Record) error

	next uint64 // the sequence number of the next record
	tags []Tag
}

func (d *chunkDecoder) refuse(why string) error {
	return fmt.Errorf("decode chunk of %d records from %d: %s: %w", d.count, d.first, why, ErrChunk)
}

func (d *chunkDecoder) decode(b []byte) error {
	if len(b) == 0 || b[0] < ChunkVersion || b[0] > compressedVersion {
		return d.refuse("unknown version")
	}
	r := chunkReader{rest: b[1:]}
	d.next = d.first
	if b[0] != ChunkVersion {
		d.tags = r.tags(d.count)
	}
	switch {
	case r.bad:
		return d.refuse("its tags are cut short, out of order, or of no record")
	case b[0] == compressedVersion:
		return d.blocks(&r, d.count)
	}
	return d.records(&r, d.count, 0)
}

// records decodes all of r, which has so many records that follow one with a timestamp.
func (d *chunkDecoder) records(r *chunkReader, count uint32, timestamp uint64) error {
	for record := new(Record); count > 0; count, d.next = count-1, d.next+1 {
		timestamp += r.number()
		*record = Record{Position: s2.Position{SeqNum: d.next, Timestamp: max(timestamp, d.floor)}, Headers: r.headers(), Body: r.bytes()}
		if r.bad {
			return d.refuse("a record is cut short, or its block does not decompress")
		}
		for index := d.next - d.first; len(d.tags) > 0 && uint64(d.tags[0].Record) <= index; d.tags = d.tags[1:] {
			if uint64(d.tags[0].Record) == index {
				record.Tag = d.tags[0].Value
			}
		}
		if d.next < d.from {
			continue
		}
		if err := d.f(record); err != nil {
			return err
		}
	}
	if len(r.rest) != 0 {
		return d.refuse("it is longer than its records")
	}
	return nil
}

// errEnough ends a read within a chunk.
var errEnough = errors.New("the read has all its records")

// ReadChunk calls f for the records of a chunk that lie in [*next, end), and moves next behind
// each.
func ReadChunk(x *serve.Extent, b []byte, next *uint64, end uint64, f func(*Record) error) error {
	if x.End() <= *next || x.First >= end || *next >= end {
		return nil
	}
	d := chunkDecoder{first: x.First, count: uint32(x.Count), floor: x.Timestamp, from: *next, f: func(r *Record) error {
		if err := f(r); err != nil {
			return err
		}
		if *next = r.SeqNum + 1; *next == end && end < x.End() {
			return errEnough
		}
		return nil
	}}
	if err := d.decode(b); !errors.Is(err, errEnough) {
		return err
	}
	return nil
}
