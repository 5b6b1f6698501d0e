package s2

import (
	"encoding/binary"
	"iter"
)

// RawRecord is a SequencedRecord whose headers are still encoded. A server reads records in this form,
// because a record can have 349,000 headers, which would take 16 MiB as a slice.
type RawRecord struct {
	Position
	Headers RawHeaders
	Body    []byte
	Tag     uint64 // of the batch that begins with this record; 0: none
}

// RawBatch is a ReadBatch of raw records.
type RawBatch struct {
	Records []RawRecord
	Tail    *Position
}

// RawHeaders is headers as AppendHeaders has written them. The zero value has none.
type RawHeaders struct {
	pairs          []byte // what follows their number
	count          uint32
	metered, proto uint32 // their size by the limits, and in a protobuf message
}

// AppendHeaders appends the number of headers, and then each name and value after its length. The numbers
// are varints. Chunks and encrypted records store this form, so it must not change.
func AppendHeaders(b []byte, headers []Header) []byte {
	b = binary.AppendUvarint(b, uint64(len(headers)))
	for _, h := range headers {
		b = append(binary.AppendUvarint(b, uint64(len(h.Name))), h.Name...)
		b = append(binary.AppendUvarint(b, uint64(len(h.Value))), h.Value...)
	}
	return b
}

// CutHeaders returns the headers with which b begins, and the rest of b. It reports whether they are
// whole. The headers share b's memory.
func CutHeaders(b []byte) (h RawHeaders, rest []byte, ok bool) {
	count, size := binary.Uvarint(b)
	if size <= 0 {
		return RawHeaders{}, nil, false
	}
	rest = b[size:]
	for range count {
		var header Header
		if header, rest, ok = cutHeader(rest); !ok {
			return RawHeaders{}, nil, false
		}
		h.metered += uint32(header.meteredSize())
		h.proto += uint32(bytesSize(header.protoSize()))
	}
	if count > 0 {
		h.pairs, h.count = b[size:len(b)-len(rest)], uint32(count)
	}
	return h, rest, true
}

func cutHeader(b []byte) (h Header, rest []byte, ok bool) {
	h.Name, rest, _ = cutField(b) // After a failure there is no rest, so the value fails too.
	h.Value, rest, ok = cutField(rest)
	return h, rest, ok
}

func cutField(b []byte) (field, rest []byte, ok bool) {
	n, size := binary.Uvarint(b)
	if size <= 0 || n > uint64(len(b)-size) {
		return nil, nil, false
	}
	end := size + int(n)
	return b[size:end:end], b[end:], true
}

// Len is the number of headers.
func (h RawHeaders) Len() int { return int(h.count) }

func (h RawHeaders) all() iter.Seq[Header] {
	return func(yield func(Header) bool) {
		for rest := h.pairs; len(rest) > 0; {
			var header Header
			header, rest, _ = cutHeader(rest) // CutHeaders has checked them.
			if !yield(header) {
				return
			}
		}
	}
}

// MeteredSize is Record.MeteredSize.
func (r *RawRecord) MeteredSize() int { return recordMetered + int(r.Headers.metered) + len(r.Body) }

// Command is Record.Command.
func (r *RawRecord) Command() (c Command, ok bool) {
	if r.Headers.count != 1 {
		return Command{}, false
	}
	header, _, _ := cutHeader(r.Headers.pairs)
	return (&Record{Headers: []Header{header}, Body: r.Body}).Command()
}

// Decode returns the record with a slice of its headers, which no pool of memory covers.
func (r *RawRecord) Decode() SequencedRecord {
	decoded := SequencedRecord{Position: r.Position, Record: Record{Body: r.Body}}
	for h := range r.Headers.all() {
		decoded.Headers = append(decoded.Headers, h)
	}
	return decoded
}

// Raw is the reverse of Decode.
func (r *SequencedRecord) Raw() RawRecord {
	raw := RawRecord{Position: r.Position, Body: r.Body}
	if len(r.Headers) > 0 {
		raw.Headers, _, _ = CutHeaders(AppendHeaders(nil, r.Headers))
	}
	return raw
}

// Raw returns the batch in the form from which answers are encoded.
func (b *ReadBatch) Raw() *RawBatch {
	raw := &RawBatch{Records: make([]RawRecord, len(b.Records)), Tail: b.Tail}
	for i := range b.Records {
		raw.Records[i] = b.Records[i].Raw()
		raw.Records[i].Tag = b.Tags[b.Records[i].SeqNum]
	}
	return raw
}
