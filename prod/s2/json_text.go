package s2

import (
	"encoding/base64"
	"encoding/binary"
	"fmt"
	"unicode/utf8"
)

// A notation says how a name, a value or a body becomes a JSON string.
type notation bool

const asText, asBase64 notation = false, true

// maxExpansion is how many bytes of JSON one byte can become.
const maxExpansion = len(`\u0000`)

// escapes has what stands in a string for each character of ASCII that needs an escape.
var escapes = func() (table [utf8.RuneSelf]string) {
	for c := range ' ' {
		table[c] = fmt.Sprintf(`\u%04x`, c)
	}
	table['"'], table['\\'] = `\"`, `\\`
	table['\b'], table['\f'], table['\n'], table['\r'], table['\t'] = `\b`, `\f`, `\n`, `\r`, `\t`
	return table
}()

// growth has the most that each byte of valid UTF-8 adds to the length of its string.
var growth = func() (table [256]uint8) {
	for c, escape := range escapes {
		table[c] = uint8(max(len(escape)-1, 0))
	}
	table[0x85], table[0xa8], table[0xa9] = 4, 3, 3 // The line ends of replacement end with these.
	return table
}()

// room returns at least the length of a value's string, without its quotes.
func (n notation) room(value []byte) int {
	if n == asBase64 {
		return base64.StdEncoding.EncodedLen(len(value))
	}
	size, rest := len(value), value[plainPrefix(value):]
	for _, c := range rest {
		size += int(growth[c])
	}
	if !utf8.Valid(rest) {
		size += 2 * len(rest) // One byte can become the three of U+FFFD.
	}
	return min(size, maxExpansion*len(value))
}

// append appends a value's string. It allocates nothing if b has room for that.
func (n notation) append(b, value []byte) []byte {
	if b = append(b, '"'); n == asBase64 {
		return append(base64.StdEncoding.AppendEncode(b, value), '"')
	}
	copied := 0
	for i := plainPrefix(value); i < len(value); {
		escape, size := "", 1
		if c := value[i]; c < utf8.RuneSelf {
			escape = escapes[c]
		} else {
			escape, size = replacement(value[i:])
		}
		if escape != "" {
			b = append(append(b, value[copied:i]...), escape...)
			copied = i + size
		}
		i += size
	}
	return append(append(b, value[copied:]...), '"')
}

// replacement returns the size of the character beyond ASCII with which a value begins, and what
// stands for it in a string. That is empty if the character stays as it is.
//
// One U+FFFD stands for each sequence that breaks off, and for each byte that begins none. Unicode
// recommends that, and browsers and S2 do it, but the libraries for JSON replace each single byte.
func replacement(value []byte) (_ string, size int) {
	r, size := utf8.DecodeRune(value)
	switch r {
	case utf8.RuneError:
		for size < len(value) && !utf8.FullRune(value[:size+1]) {
			size++
		}
		return "\ufffd", size
	// JSON allows Unicode's further line ends in a string, but some clients would split an event there.
	case '\u0085':
		return `\u0085`, size
	case '\u2028':
		return `\u2028`, size
	case '\u2029':
		return `\u2029`, size
	}
	return "", size
}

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
