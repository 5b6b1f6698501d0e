package s2

import "bytes"

const (
	// HeaderSize is the memory that a decoded header takes beside its bytes.
	HeaderSize = 48
	// elementSize is the most memory that an element of an array or object takes while JSON is decoded.
	// A header is three elements.
	elementSize = 64
	// fewElements times its length is as much as the elements of ordinary JSON take.
	fewElements = 4
)

// DecodingSize returns how much memory the records and headers of a batch or line can take while it is
// decoded, beside copies of its bytes. It allocates nothing, so a server can reserve that memory first.
func DecodingSize(body []byte, e Encoding) int {
	if !e.isProto() {
		return elementSize * min(countUpTo(body, elementMarks, fewElements*len(body)/elementSize), maxBatchElements) // More are refused undecoded.
	}
	headers := 0
	_ = decodeFields(body, appendInputFields, func(field int, _ uint64, record []byte) error { // Decoding stops at the same error.
		if field == 1 {
			headers += countFields(record, 2)
		}
		return nil
	})
	return HeaderSize * headers
}

// elementMarks are the characters of which one precedes each element of an array or an object.
const elementMarks = "[{,"

// countUpTo counts some characters outside the strings of JSON. A result of at most few may be too high.
func countUpTo(text []byte, marks string, few int) (n int) {
	if len(text) <= few {
		return len(text)
	}
	var isMark [256]bool
	for i := range len(marks) {
		isMark[marks[i]] = true
		n += bytes.Count(text, []byte{marks[i]})
	}
	if n <= few { // It is not worth finding the strings.
		return n
	}
	n = 0
	for i, inString := 0, false; i < len(text); i++ {
		switch c := text[i]; {
		case c == '"':
			inString = !inString
		case inString && c == '\\':
			i++
		case !inString && isMark[c]:
			n++
		}
	}
	return n
}
