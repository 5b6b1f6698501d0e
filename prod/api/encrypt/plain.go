package encrypt

import (
	"math/bits"

	"nova/prod/s2"
)

// appendPlain appends what is encrypted of a record.
func appendPlain(b []byte, r *s2.Record) []byte {
	return append(s2.AppendHeaders(b, r.Headers), r.Body...)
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
