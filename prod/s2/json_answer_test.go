package s2

import (
	"bytes"
	"encoding/json/jsontext"
	"errors"
	"slices"
	"strings"
	"testing"
	"unicode/utf8"
)

// answerAsJSON is what encoding/json makes of a batch.
func answerAsJSON[T jsonBytes](b *ReadBatch) []byte {
	type record struct {
		Position
		Headers [][]T `json:"headers,omitempty"`
		Body    T     `json:"body,omitempty"`
	}
	out := struct {
		Records []record  `json:"records"`
		Tail    *Position `json:"tail,omitempty"`
	}{[]record{}, b.Tail}
	for _, r := range b.Records {
		out.Records = append(out.Records, record{r.Position, encodeHeaders[T](r.Headers), T(r.Body)})
	}
	return encodeJSON(out)
}

func FuzzAnswersEqualThoseOfEncodingJSON(f *testing.F) {
	for i, text := range []string{"", "plain <&>", `"`, `\`, "\n\x00", "\x7f", "é\u2028", "\u2029", "\u0085", "\xff"} {
		f.Add([]byte(text), []byte("x"), uint64(i), uint8(i))
		f.Add([]byte(nil), []byte(text), ^uint64(i), uint8(i+2))
	}
	f.Fuzz(func(t *testing.T, name, body []byte, n uint64, shape uint8) {
		at, batch := Position{SeqNum: n, Timestamp: n / 3}, ReadBatch{}
		var headers []Header
		for range shape % 4 {
			batch.Records = append(batch.Records, SequencedRecord{Position: at, Record: Record{Headers: headers, Body: body}})
			headers = append(headers, Header{Name: name, Value: body})
		}
		if shape%3 == 0 {
			batch.Tail = &at
		}
		valid := ReadBatch{Tail: batch.Tail} // encoding/json replaces each byte of a sequence that breaks off.
		for _, r := range batch.Records {
			r.Body, r.Headers = toUTF8(r.Body), slices.Repeat([]Header{{Name: toUTF8(name), Value: toUTF8(body)}}, len(r.Headers))
			valid.Records = append(valid.Records, r)
		}
		for _, n := range []notation{asText, asBase64} {
			if written := n.append(nil, body); len(written) > n.room(body)+len(`""`) {
				t.Errorf("%s has room for %d bytes", written, n.room(body))
			}
		}
		ack := AppendAck{Start: at, End: Position{SeqNum: 1}, Tail: Position{Timestamp: 2}}
		for _, pair := range [][2][]byte{
			{batch.Encode(Encoding{Media: JSON}), answerAsJSON[string](&valid)},
			{batch.Encode(Encoding{Media: JSON, Base64: true}), answerAsJSON[[]byte](&batch)},
			{ack.Encode(Encoding{Media: JSON}), encodeJSON(ack)},
			{Tail{at}.Encode(), encodeJSON(Tail{at})},
		} {
			if bytes.ContainsAny(pair[0], "\n\r\u0085\u2028\u2029") {
				t.Errorf("%q has a line end", pair[0])
			}
			got, want := jsontext.Value(pair[0]), jsontext.Value(pair[1])
			if err := errors.Join(got.Format(), want.Format()); err != nil || !bytes.Equal(got, want) { // Format drops needless escapes.
				t.Errorf("got  %s\nwant %s, error %v", got, want, err)
			}
		}
	})
}

func TestEveryByteIsEscapedAtEveryPlace(t *testing.T) {
	for c := range 256 {
		for _, text := range []string{"0123456789 abcdefg~", `{"a":"#]","b\":"\"\"\"\"\"\"\"\"!["}`} {
			for at := range len(text) {
				value := []byte(text)
				value[at] = byte(c)
				want, _ := jsontext.AppendQuote([]byte(":"), value) // It reports a byte that it has replaced.
				for _, room := range []int{1, len(want), 2 * len(want)} {
					if got := asText.append(append(make([]byte, 0, room), ':'), value); string(got) != string(want) {
						t.Fatalf("with room for %d bytes, %q is written as %s, want %s", room, value, got, want)
					}
				}
			}
		}
	}
}

func TestASequenceThatBreaksOffIsReplacedOnce(t *testing.T) {
	for value, want := range map[string]string{
		"\xe2\x82": "?", "a\xe2\x82b": "a?b", "\xf0\x9f\x98\xe2\x82\xac": "?€", "\xff\xff": "??", "\x80\x80": "??",
		"\xed\xa0\x80": "???", "\xc0\xaf": "??", "\xe2\xe2\x82": "??", "\ufffd\x82": "??", "\xe2\x82\u2028": `?\u2028`,
	} {
		if got := strings.ReplaceAll(string(asText.append(nil, []byte(value))), "\ufffd", "?"); got != `"`+want+`"` {
			t.Errorf("%q is written as %s, want %s", value, got, want)
		}
	}
}

func encodeHeaders[T jsonBytes](headers []Header) [][]T {
	value := func(b []byte) T {
		if b == nil {
			b = []byte{} // A nil []byte would be null in JSON.
		}
		return T(b)
	}
	var pairs [][]T
	for _, h := range headers {
		pairs = append(pairs, []T{value(h.Name), value(h.Value)})
	}
	return pairs
}

// toUTF8 puts one U+FFFD in place of each sequence that breaks off, and of each byte that begins none.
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
