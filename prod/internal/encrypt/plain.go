package encrypt

import (
	"encoding/binary"
	"math/bits"

	"nova/prod/s2"
)

// appendPlain appends what is encrypted of a record.
func appendPlain(b []byte, r *s2.Record) []byte {
	b = binary.AppendUvarint(b, uint64(len(r.Headers)))
	for _, h := range r.Headers {
		b = append(binary.AppendUvarint(b, uint64(len(h.Name))), h.Name...)
		b = append(binary.AppendUvarint(b, uint64(len(h.Value))), h.Value...)
	}
	return append(b, r.Body...)
}

// plainSize is how much appendPlain appends.
func plainSize(r *s2.Record) int {
	size := varintSize(len(r.Headers)) + len(r.Body)
	for _, h := range r.Headers {
		size += varintSize(len(h.Name)) + len(h.Name) + varintSize(len(h.Value)) + len(h.Value)
	}
	return size
}

func varintSize(n int) int { return (bits.Len(uint(n)|1) + 6) / 7 }

// parsePlain is the reverse of appendPlain. The record shares b's memory.
func parsePlain(b []byte) (r s2.Record, err error) {
	// length reads a number that cannot exceed the bytes after it.
	length := func() int {
		n, size := binary.Uvarint(b)
		if size <= 0 || n > uint64(len(b)-size) {
			err = ErrMalformed
			return 0
		}
		b = b[size:]
		return int(n)
	}
	field := func() (text []byte) {
		n := length()
		text, b = b[:n:n], b[n:]
		return text
	}
	for n := length(); n > 0 && err == nil; n-- {
		r.Headers = append(r.Headers, s2.Header{Name: field(), Value: field()})
	}
	r.Body = b
	return r, err
}
