package s2

import (
	"encoding/base64"
	"encoding/binary"
	"fmt"
	"math/bits"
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
	plain := plainPrefix(value)
	b, value = append(b, value[:plain]...), value[plain:]
	for len(value) > 0 {
		b, value = appendPrintable(b, value)
		b, value = appendCharacters(b, value)
	}
	return append(b, '"')
}

// appendPrintable appends whole words of printable ASCII while b has room to spare, and returns the rest.
func appendPrintable(b, value []byte) (_, rest []byte) {
	for ; len(value) >= wordSize && cap(b)-len(b) >= 3*wordSize; value = value[wordSize:] {
		word := binary.LittleEndian.Uint64(value)
		if word&topBits|controlBytes(word) != 0 {
			break
		}
		out, added := b[len(b):len(b)+3*wordSize], 0
		binary.LittleEndian.PutUint64(out, word)
		for mask := quoteBytes(word); mask != 0; mask &= mask - 1 { // The rest of the word moves up for a backslash.
			at := firstByte(mask)
			out[at+added] = '\\'
			added++
			binary.LittleEndian.PutUint64(out[at+added:], word>>(8*at))
		}
		b = b[:len(b)+wordSize+added]
	}
	return b, value
}

// appendCharacters appends any characters, until a word's worth of them were ASCII. It returns the rest.
func appendCharacters(b, value []byte) (_, rest []byte) {
	copied, i := 0, 0
	for end := wordSize; i < len(value) && i < end; {
		escape, size := "", 1
		if c := value[i]; c < utf8.RuneSelf {
			escape = escapes[c]
		} else {
			escape, size = replacement(value[i:])
			end = i + size + wordSize
		}
		if escape != "" {
			b = append(append(b, value[copied:i]...), escape...)
			copied = i + size
		}
		i += size
	}
	return append(b, value[copied:i]...), value[i:]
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

// Strings are read and written a word at a time. A mask has the top bit of some of a word's bytes.
const (
	wordSize = 8
	eachByte = 0x0101010101010101
	topBits  = 0x80 * eachByte
)

// controlBytes returns the mask of the control characters in a word of ASCII: only their sums stay below 0x80.
func controlBytes(ascii uint64) (mask uint64) { return topBits &^ (ascii + (0x80-' ')*eachByte) }

// quoteBytes returns the mask of the quotes and backslashes in a word of ASCII.
func quoteBytes(ascii uint64) (mask uint64) {
	const lift = 0x7f * eachByte // It gives the top bit to every byte but 0.
	return topBits &^ (((ascii ^ '"'*eachByte) + lift) & ((ascii ^ '\\'*eachByte) + lift))
}

// firstByte returns the index of the first byte of a mask that is not empty.
func firstByte(mask uint64) int { return bits.TrailingZeros64(mask) / 8 % wordSize }

// plainPrefix returns the length of the words at the start of a value that are ASCII and need no escape.
func plainPrefix(value []byte) int {
	rest := value
	for ; len(rest) >= wordSize; rest = rest[wordSize:] {
		if word := binary.LittleEndian.Uint64(rest); word&topBits|controlBytes(word)|quoteBytes(word) != 0 {
			break
		}
	}
	return len(value) - len(rest)
}
