package s2

import (
	"math"
	"net/url"
	"strconv"
	"time"
)

// From says what a read's start counts.
type From uint8

const (
	FromTail      From = iota // records back from the tail
	FromSeqNum                // the sequence number of the first record
	FromTimestamp             // the first record of this time or later
)

// Read is what a client asks for with a read. The zero value is a read of what is
// appended from now on.
type Read struct {
	From  From
	Start uint64
	Clamp bool // a start beyond the tail means the tail
	Tags  bool // the answer has ReadBatch.Tags and EpochHeader

	Count *uint64        // records; nil: no bound, as with the next three
	Bytes *uint64        // metered bytes
	Until *uint64        // the first timestamp that is too late
	Wait  *time.Duration // the longest time without a new record at the tail

	had EventID // what came before the client was cut off
}

var startFields = []struct {
	name string
	from From
}{{"seq_num", FromSeqNum}, {"timestamp", FromTimestamp}, {"tail_offset", FromTail}}

// ParseRead reads the query of a read.
func ParseRead(query url.Values) (Read, error) {
	q := queryReader{query: query}
	r := Read{Clamp: q.truth("clamp"), Tags: q.truth("tags"), Count: q.number("count", 64), Bytes: q.number("bytes", 64), Until: q.number("until", 64)}
	if seconds := q.number("wait", 32); seconds != nil {
		r.Wait = new(time.Duration(*seconds) * time.Second)
	}
	starts := 0
	for _, field := range startFields {
		if n := q.number(field.name, 64); n != nil {
			r.From, r.Start = field.from, *n
			starts++
		}
	}
	switch {
	case q.err != nil:
		return Read{}, q.err
	case starts > 1:
		return Read{}, Errorf(CodeInvalid, "a read has one start: send only one of seq_num, timestamp and tail_offset")
	case r.From == FromTimestamp && r.Until != nil && r.Start >= *r.Until:
		return Read{}, Errorf(CodeInvalid, "the read ends before it begins: timestamp=%d must be less than until=%d", r.Start, *r.Until)
	}
	return r, nil
}

// Query is the read as ParseRead reads it.
func (r Read) Query() url.Values {
	q := url.Values{}
	for _, field := range startFields {
		if field.from == r.From {
			q.Set(field.name, strconv.FormatUint(r.Start, 10))
		}
	}
	for name, n := range map[string]*uint64{"count": r.Count, "bytes": r.Bytes, "until": r.Until} {
		if n != nil {
			q.Set(name, strconv.FormatUint(*n, 10))
		}
	}
	if r.Wait != nil {
		q.Set("wait", strconv.FormatInt(int64(*r.Wait/time.Second), 10))
	}
	if r.Clamp {
		q.Set("clamp", "true")
	}
	if r.Tags {
		q.Set("tags", "true")
	}
	return q
}

// maxUnaryWait is how long a read may wait that is answered by one batch.
const maxUnaryWait = time.Minute

// Unary is the read as one batch can answer it.
func (r Read) Unary() Read {
	atMost := func(n *uint64, most uint64) *uint64 {
		if n == nil || *n > most {
			return &most
		}
		return n
	}
	r.Count, r.Bytes = atMost(r.Count, MaxBatchRecords), atMost(r.Bytes, MaxBatchSize)
	if r.Wait != nil {
		r.Wait = new(min(*r.Wait, maxUnaryWait))
	}
	return r
}

// Resume is the read as it goes on after the last event that a client saw. What
// came before counts for the bounds.
func (r Read) Resume(last EventID) Read {
	r.From, r.Start = FromSeqNum, next(last.SeqNum)
	r.had = EventID{SeqNum: last.SeqNum, Count: last.Count, Bytes: last.Bytes}
	return r
}

// next is the sequence number after n. There is none after the greatest.
func next(n uint64) uint64 {
	if n == math.MaxUint64 {
		return n
	}
	return n + 1
}

// Follows reports whether the read may stay at the tail for new records. A read
// without any bound and with Wait 0 may, but leaves at once: clients ask so for
// everything that there is now.
func (r Read) Follows() bool {
	return r.Count == nil && r.Bytes == nil && r.Until == nil || r.Wait != nil && *r.Wait > 0
}

// Begin returns the sequence number from which on the read gives records, in a
// stream that ends at tail. Where that is the tail or beyond, and the read does not
// wait there, the error is *OutOfRange. seek returns the sequence number of the first
// record at or after a timestamp, and the tail's if there is no such record.
func (r Read) Begin(tail Position, seek func(timestamp uint64) (uint64, error)) (uint64, error) {
	start, beyond := r.Start, false
	switch r.From {
	case FromTail:
		start = tail.SeqNum - min(r.Start, tail.SeqNum)
	case FromSeqNum:
		beyond = r.Start > tail.SeqNum
	case FromTimestamp:
		if beyond = r.Start > tail.Timestamp; !beyond {
			var err error
			if start, err = seek(r.Start); err != nil {
				return 0, err
			}
		}
	}
	if beyond && r.Clamp {
		start, beyond = tail.SeqNum, false
	}
	// A client that was cut off at the tail did not hear that this was the end.
	ends := start == tail.SeqNum && !r.Follows() && r.had == (EventID{})
	if beyond || ends {
		return 0, &OutOfRange{Tail: tail}
	}
	return start, nil
}

// queryReader reads the fields of a query. It keeps the first error.
type queryReader struct {
	query url.Values
	err   error
}

// text returns a field's value; nil: the query does not have it.
func (q *queryReader) text(field string) *string {
	switch values := q.query[field]; len(values) {
	case 0:
		return nil
	case 1:
		return &values[0]
	default:
		q.refuse("%s is given %d times", field, len(values))
		return nil
	}
}

func (q *queryReader) number(field string, bits int) *uint64 {
	text := q.text(field)
	if text == nil {
		return nil
	}
	n, err := strconv.ParseUint(*text, 10, bits)
	if err != nil {
		q.refuse("%s=%.40q: it must be a whole number of %d bits, not negative", field, *text, bits)
	}
	return &n
}

func (q *queryReader) truth(field string) bool {
	text := q.text(field)
	if text != nil && *text != "true" && *text != "false" {
		q.refuse("%s=%.40q: it must be true or false", field, *text)
	}
	return text != nil && *text == "true"
}

func (q *queryReader) refuse(format string, args ...any) {
	if q.err == nil {
		q.err = Errorf(CodeBadQuery, format, args...)
	}
}
