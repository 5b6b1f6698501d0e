package s2

import (
	"bytes"
	"encoding/base64"
	"encoding/binary"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/go-json-experiment/json/jsontext"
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

// jsonRoom is about the length of the batch in JSON, if its records are plain text.
func (r *ReadBatch) jsonRoom() int {
	room := positionRoom
	for i := range r.Records {
		room += positionRoom + r.Records[i].MeteredSize()
	}
	return room
}

// appendJSON writes each header and body with appendBytes.
func (r *ReadBatch) appendJSON(b []byte, appendBytes func(b, value []byte) []byte) []byte {
	b = append(slices.Grow(b, r.jsonRoom()), `{"records":[`...)
	for i := range r.Records {
		if i > 0 {
			b = append(b, ',')
		}
		b = r.Records[i].appendJSON(b, appendBytes)
	}
	if b = append(b, ']'); r.Tail != nil {
		b = append(r.Tail.appendFields(append(b, `,"tail":{`...)), '}')
	}
	return append(b, '}')
}

func (r *SequencedRecord) appendJSON(b []byte, appendBytes func(b, value []byte) []byte) []byte {
	b = r.appendFields(append(b, '{'))
	before := `,"headers":[[`
	for _, h := range r.Headers {
		b = appendBytes(append(appendBytes(append(b, before...), h.Name), ','), h.Value)
		before = "],["
	}
	if len(r.Headers) > 0 {
		b = append(b, "]]"...)
	}
	if len(r.Body) > 0 {
		b = appendBytes(append(b, `,"body":`...), r.Body)
	}
	return append(b, '}')
}

func appendBase64(b, value []byte) []byte {
	return append(base64.StdEncoding.AppendEncode(append(b, '"'), value), '"')
}

// JSON allows Unicode's further line ends in a string, but some clients would split an event there.
var lineEnds = strings.NewReplacer("\u0085", `\u0085`, "\u2028", `\u2028`, "\u2029", `\u2029`)

// plainPrefix returns how many bytes at the start of a value are ASCII that needs no escape. It
// tests eight bytes at a time.
func plainPrefix(value []byte) (n int) {
	const each = 0x0101010101010101
	for ; n+8 <= len(value); n += 8 {
		w := binary.LittleEndian.Uint64(value[n:])
		// A byte gets its top bit from a subtraction if it is a control character, or equals the other.
		if (w|(w-' '*each)|((w^'"'*each)-each)|((w^'\\'*each)-each))&(0x80*each) != 0 {
			break
		}
	}
	for n < len(value) && value[n] >= ' ' && value[n] < utf8.RuneSelf && value[n] != '"' && value[n] != '\\' {
		n++
	}
	return n
}

// appendText appends a JSON string. The library gets only what follows the plain prefix.
func appendText(b, value []byte) []byte {
	n := plainPrefix(value)
	b = append(append(b, '"'), value[:n]...)
	if n == len(value) {
		return append(b, '"')
	}
	end := len(b) - 1
	last := b[end]
	b = appendEscaped(b[:end], value[n:])
	b[end] = last // in place of the rest's opening quote
	return b
}

func appendEscaped(b, value []byte) []byte {
	quoted, err := jsontext.AppendQuote(b, value)
	if err != nil { // The value is no UTF-8, and the library has replaced each single byte.
		quoted, _ = jsontext.AppendQuote(b, toUTF8(value))
	}
	if bytes.Contains(value, []byte("\u0085")) || bytes.Contains(value, []byte("\u2028")) || bytes.Contains(value, []byte("\u2029")) {
		return append(b, lineEnds.Replace(string(quoted[len(b):]))...)
	}
	return quoted
}

// toUTF8 puts one U+FFFD in place of each sequence that breaks off, and of each byte that begins none.
// Unicode recommends that, and browsers and S2 do it.
func toUTF8(value []byte) (valid []byte) {
	for len(value) > 0 {
		r, n := utf8.DecodeRune(value)
		for r == utf8.RuneError && n < len(value) && !utf8.FullRune(value[:n+1]) {
			n++
		}
		valid, value = utf8.AppendRune(valid, r), value[n:]
	}
	return valid
}
