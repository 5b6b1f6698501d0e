package s2

import (
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"strings"
)

// A stream of server-sent events tells of a read: batches, pings while there is
// nothing new, and at the end either an error or EventDone.

// EventDone ends a stream of events that had no error.
const EventDone = "data: [DONE]\n\n"

// EventID says how far a read has come. A client that was cut off sends the last
// one back, beside the same query.
type EventID struct {
	SeqNum uint64 // of the last record
	Count  uint64 // records since the read began
	Bytes  uint64 // their metered bytes
	Stream string // the id of their stream, so that no read resumes in a successor; "": any
}

func (id EventID) String() string { return string(id.appendTo(nil)) }

func (id EventID) appendTo(b []byte) []byte {
	b = append(strconv.AppendUint(b, id.SeqNum, 10), ',')
	b = append(strconv.AppendUint(b, id.Count, 10), ',')
	if b = strconv.AppendUint(b, id.Bytes, 10); id.Stream != "" {
		b = append(append(b, ','), id.Stream...)
	}
	return b
}

// LastEventID returns what a client sends back; nil: it sends nothing.
func LastEventID(h http.Header) (*EventID, error) {
	header := h.Get("Last-Event-ID")
	if header == "" {
		return nil, nil
	}
	var id EventID
	fields := strings.Split(header, ",")
	if len(fields) == 4 {
		id.Stream = fields[3]
	} else if len(fields) != 3 {
		return nil, Errorf(CodeBadHeader, "Last-Event-ID is %.80q: it must be the id of an event", header)
	}
	for i, n := range []*uint64{&id.SeqNum, &id.Count, &id.Bytes} {
		var err error
		if *n, err = strconv.ParseUint(fields[i], 10, 64); err != nil {
			return nil, Errorf(CodeBadHeader, "Last-Event-ID is %.80q: %.40q is not a number of 64 bits", header, fields[i])
		}
	}
	return &id, nil
}

// EncodeBatchEvent returns the event of a batch with at least one record.
func EncodeBatchEvent(b *ReadBatch, e Encoding, id EventID) []byte {
	return AppendBatchEvent(nil, b.Raw(), e, id)
}

// AppendBatchEvent appends what EncodeBatchEvent returns.
func AppendBatchEvent(dst []byte, b *RawBatch, e Encoding, id EventID) []byte {
	const head = 96
	dst = append(id.appendTo(append(slices.Grow(dst, head+b.jsonRoom()), "event: batch\nid: "...)), "\ndata: "...)
	return append(b.AppendEncoded(dst, Encoding{Base64: e.Base64}), "\n\n"...)
}

// EncodePingEvent returns the event that shows a client that the read goes on. now
// is in milliseconds since 1970.
func EncodePingEvent(now uint64, tail Position) []byte {
	return fmt.Appendf(nil, "event: ping\ndata: %s\n\n", encodeJSON(struct {
		Timestamp uint64   `json:"timestamp"`
		Tail      Position `json:"tail"`
	}{now, tail}))
}

// EncodeErrorEvent returns the event that ends the stream and tells of err.
func EncodeErrorEvent(err error) []byte {
	_, body := EncodeError(err)
	return fmt.Appendf(nil, "event: error\ndata: %s\n\n", body)
}
