package s2

import (
	"bytes"
	"cmp"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	"nova/internal/linefile"
)

// encodeJSON is v as JSON on one line, with <, > and & as they are.
func encodeJSON(v any) []byte {
	var b bytes.Buffer
	e := json.NewEncoder(&b)
	e.SetEscapeHTML(false)
	if err := e.Encode(v); err != nil {
		panic(fmt.Sprintf("a %T cannot be JSON: %v", v, err)) // Only types of this package come here.
	}
	return bytes.TrimSuffix(b.Bytes(), []byte("\n"))
}

// checkJSON refuses text that encoding/json would quietly change: what is no UTF-8,
// and half a surrogate pair. It also refuses more than so many objects, and more than
// so many brackets and commas: a few bytes of them become many in memory.
func checkJSON(body []byte, objects, elements int) error {
	if !utf8.Valid(body) {
		return errors.New("it is not UTF-8: send such bytes as base64, or as protobuf")
	}
	for i := 0; i < len(body); i++ {
		switch body[i] {
		case '"':
			size, err := checkString(body[i+1:])
			if err != nil {
				return err
			}
			i += size
		case '{', '[', ',':
			if body[i] == '{' {
				objects--
			}
			if elements--; elements < 0 || objects < 0 {
				return Errorf(CodeInvalid, "the JSON has more elements than any allowed request: a batch has at most %d records, whose bodies and headers are strings", MaxBatchRecords)
			}
		}
	}
	return nil
}

// checkString checks the escapes of the string that s begins with, after its first
// quote. size includes the last quote.
func checkString(s []byte) (size int, err error) {
	quote := bytes.IndexByte(s, '"')
	for i := 0; quote >= 0; {
		escape := bytes.IndexByte(s[i:quote], '\\')
		if escape < 0 {
			return quote + 1, nil
		}
		i += escape
		n, ok := escapeSize(s[i:])
		if !ok {
			return 0, fmt.Errorf("it has %.6q, half a character: a surrogate pair is two such escapes", s[i:])
		}
		if i += n; i > quote { // The quote was escaped.
			next := bytes.IndexByte(s[min(i, len(s)):], '"')
			if next < 0 {
				break
			}
			quote = i + next
		}
	}
	return len(s), nil // The decoder says that the string does not end.
}

// escapeSize is the length of the escape that s begins with. It is not ok if that
// is half a surrogate pair. What else may be wrong the decoder finds.
func escapeSize(s []byte) (size int, ok bool) {
	first, isUnicode := unicodeEscape(s)
	if !isUnicode {
		return 2, true
	}
	if first < 0xd800 || first >= 0xe000 {
		return 6, true
	}
	second, isUnicode := unicodeEscape(s[6:])
	return 12, isUnicode && first < 0xdc00 && second >= 0xdc00 && second < 0xe000
}

func unicodeEscape(s []byte) (unit uint64, ok bool) {
	if len(s) < 6 || s[0] != '\\' || s[1] != 'u' {
		return 0, false
	}
	unit, err := strconv.ParseUint(string(s[2:6]), 16, 16)
	return unit, err == nil
}

// jsonError is the error of a body that does not decode. An error that has a code
// already keeps it.
func jsonError(err error) error {
	var coded *Error
	var notBase64 base64.CorruptInputError
	switch {
	case err == nil || errors.As(err, &coded):
		return err
	case errors.Is(err, errTrailing):
		return Errorf(CodeBadJSON, "the body must be one JSON object, and %v: send a record a line as application/x-ndjson", err)
	case errors.As(err, &notBase64):
		return Errorf(CodeInvalid, "a record's header or body is not base64, as S2-Format says it is: %v", err)
	}
	return Errorf(CodeBadJSON, "the body is not the JSON that is expected here: %v", err)
}

var errTrailing = errors.New("something follows the value")

func withoutBOM(body []byte) []byte { return bytes.TrimPrefix(body, []byte(linefile.BOM)) }

// ExplainType words a value of the wrong type in the terms of the API, not those of Go.
func ExplainType(err error) error {
	if _, ok := errors.AsType[*time.ParseError](err); ok || strings.HasPrefix(err.Error(), "Time.UnmarshalJSON") {
		return errors.New(`a time must be a string like "2030-01-31T12:00:00Z", with its zone`)
	}
	wrong, ok := errors.AsType[*json.UnmarshalTypeError](err)
	if !ok {
		return err
	}
	field, want := wrong.Field[strings.LastIndexByte(wrong.Field, '.')+1:], "a whole number, 0 or more"
	switch kind := wrong.Type.Kind(); {
	case field == "timestamp":
		want = "a whole number of milliseconds since 1970"
	case field == "age" || strings.HasSuffix(field, "_secs"):
		want = "a whole number of seconds"
	case strings.HasSuffix(field, "headers"):
		want = `pairs of strings, like [["name", "value"]]`
	case field == "may" || field == "ops":
		want = `an array of strings, like ["read"]`
	case kind == reflect.String || wrong.Type == reflect.TypeFor[[]byte]():
		want = "a string"
	case kind == reflect.Bool:
		want = "true or false"
	case kind == reflect.Slice:
		want = "an array"
	case kind == reflect.Struct || kind == reflect.Map:
		want = "an object"
	}
	return fmt.Errorf("%s must be %s (found: %.40s)", cmp.Or(field, "the value"), want, wrong.Value)
}

// decodeOne decodes the one JSON value that body holds.
func decodeOne(body []byte, v any, strict bool) error {
	d := json.NewDecoder(bytes.NewReader(withoutBOM(body)))
	if strict {
		d.DisallowUnknownFields()
	}
	if err := d.Decode(v); err != nil {
		if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
			return errors.New("it ends too early")
		}
		return ExplainType(err)
	}
	if _, err := d.Token(); err != io.EOF {
		return errTrailing
	}
	return nil
}

// maxElements is how many objects, and how many brackets and commas, a body may have
// that configures something.
const maxElements = 1000

// DecodeJSON decodes the body of a request about basins or streams, and checks what
// it asks for. A field that is not known is refused, since nobody would do what it
// asks. If it is null it asks for nothing: newer clients send such fields.
func DecodeJSON(body []byte, request interface{ Check() error }) error {
	if err := decodeKnown(body, request); err != nil {
		return jsonError(err)
	}
	return request.Check()
}

// decodeKnown decodes a request, and refuses unknown fields. Its errors suit a body or a header.
func decodeKnown(text []byte, request interface{ Check() error }) error {
	if err := checkJSON(text, maxElements, maxElements); err != nil {
		return err
	}
	if err := decodeOne(text, request, false); err != nil {
		return err
	}
	var sent, kept any
	if err := errors.Join(json.Unmarshal(withoutBOM(text), &sent), json.Unmarshal(encodeJSON(request), &kept)); err != nil {
		return err
	}
	if field := lostField(sent, kept); field != "" {
		return Errorf(CodeBadJSON, "the field %.100q is not known here", field)
	}
	return nil
}

// lostField names a field that was sent with a value, and is not in what was kept.
func lostField(sent, kept any) string {
	object, _ := sent.(map[string]any)
	known, _ := kept.(map[string]any)
	for _, field := range slices.Sorted(maps.Keys(object)) {
		if object[field] == nil {
			continue
		}
		if known[field] == nil {
			return field
		}
		if inner := lostField(object[field], known[field]); inner != "" {
			return field + "." + inner
		}
	}
	return ""
}
