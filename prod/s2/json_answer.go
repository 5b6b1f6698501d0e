package s2

import (
	"slices"
	"strconv"
)

// The answers to appends, tails and reads are written by hand: they are most of a star's JSON.

// appendFields appends the fields of a position, without braces.
func (p Position) appendFields(b []byte) []byte {
	b = strconv.AppendUint(append(b, `"seq_num":`...), p.SeqNum, 10)
	return strconv.AppendUint(append(b, `,"timestamp":`...), p.Timestamp, 10)
}

// positionRoom is the usual length of a position in JSON, with its name and what surrounds it.
const positionRoom = 64

func (a *AppendAck) encodeJSON() []byte {
	b := a.Start.appendFields(append(make([]byte, 0, 3*positionRoom), `{"start":{`...))
	b = a.End.appendFields(append(b, `},"end":{`...))
	return append(a.Tail.appendFields(append(b, `},"tail":{`...)), "}}"...)
}

// Encode returns the answer as JSON.
func (t Tail) Encode() []byte {
	return append(t.Tail.appendFields(append(make([]byte, 0, positionRoom), `{"tail":{`...)), "}}"...)
}

const (
	// recordRoom is the most JSON that surrounds a record's headers and body, or that ends a batch.
	recordRoom = 100
	// headerRoom is the JSON that surrounds a header's name and value.
	headerRoom = len(`["",""],`)
	// fewHeaders is the most headers of a record for which an encoder makes room before it has measured them.
	fewHeaders = 32
)

// jsonRoom is the length of the batch in JSON at most, if its records have few headers, and grow by no more than
// a third. That covers base64, and the quotes of records that are JSON themselves.
func (b *RawBatch) jsonRoom() int {
	room := 2 * recordRoom
	for i := range b.Records {
		r := &b.Records[i]
		room += recordRoom + headerRoom*min(r.Headers.Len(), fewHeaders) + r.MeteredSize()*4/3
	}
	return room
}

// jsonRoom is the length of the record in JSON at most.
func (r *RawRecord) jsonRoom(headers, body notation) int {
	room := recordRoom + body.room(r.Body)
	for h := range r.Headers.all() {
		room += headerRoom + headers.room(h.Name) + headers.room(h.Value)
	}
	return room
}

// mayOutgrow reports whether the record's JSON and the end of its batch could exceed the room of dst. Only then
// does an encoder measure the remaining records. So ordinary text is read once, and dst grows once.
func (r *RawRecord) mayOutgrow(dst []byte) bool {
	return cap(dst)-len(dst) < maxExpansion*r.MeteredSize()+2*recordRoom
}

// growFor makes room for some records, and for the end of their batch.
func growFor(dst []byte, records []RawRecord, notations func(*RawRecord) (headers, body notation)) []byte {
	room := recordRoom
	for i := range records {
		room += records[i].jsonRoom(notations(&records[i]))
	}
	return slices.Grow(dst, room)
}

func (b *RawBatch) appendJSON(dst []byte, n notation) []byte {
	dst = append(slices.Grow(dst, b.jsonRoom()), `{"records":[`...)
	measured := false
	for i := range b.Records {
		r := &b.Records[i]
		if !measured && r.mayOutgrow(dst) {
			dst, measured = growFor(dst, b.Records[i:], func(*RawRecord) (_, _ notation) { return n, n }), true
		}
		if i > 0 {
			dst = append(dst, ',')
		}
		dst = r.Headers.appendJSON(r.appendFields(append(dst, '{')), `,"headers":`, n)
		if len(r.Body) > 0 {
			dst = n.append(append(dst, `,"body":`...), r.Body)
		}
		dst = append(dst, '}')
	}
	if dst = append(dst, ']'); b.Tail != nil {
		dst = append(b.Tail.appendFields(append(dst, `,"tail":{`...)), '}')
	}
	return append(dst, '}')
}

// appendJSON appends the headers after the name of their field, unless there are none.
func (h RawHeaders) appendJSON(dst []byte, field string, n notation) []byte {
	if h.count == 0 {
		return dst
	}
	dst = append(append(dst, field...), '[')
	for header := range h.all() {
		dst = n.append(append(dst, '['), header.Name)
		dst = n.append(append(dst, ','), header.Value)
		dst = append(dst, "],"...)
	}
	return append(dst[:len(dst)-1], ']')
}
