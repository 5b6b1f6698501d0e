package s2

import (
	"bytes"
	"cmp"
	"encoding/base64"
	"encoding/json"
	"encoding/json/jsontext"
	jsonv2 "encoding/json/v2"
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

// checkElements refuses more than so many objects, and more than so many brackets and commas: a few bytes of them
// become many in memory.
func checkElements(body []byte, objects, elements int) error {
	if countUpTo(body, "{", objects) > objects || countUpTo(body, elementMarks, elements) > elements {
		return Errorf(CodeInvalid, "the JSON has more elements than any allowed request: a batch has at most %d records, whose bodies and headers are strings", MaxBatchRecords)
	}
	return nil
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

// JSONOptions are those with which Nova reads JSON. A field's name may be in any case, and base64 may have line
// ends. A repeated field, invalid UTF-8 and half a surrogate pair are errors.
var JSONOptions = jsonv2.JoinOptions(jsonv2.MatchCaseInsensitiveNames(true), json.MatchCaseSensitiveDelimiter(true), json.ParseBytesWithLooseRFC4648(true))

var onlyKnownFields = jsonv2.JoinOptions(JSONOptions, jsonv2.RejectUnknownMembers(true))

// unknownField is the error of a field that a strict decoder does not know.
type unknownField string

func (name unknownField) Error() string { return fmt.Sprintf("unknown field %.100q", string(name)) }

// ExplainJSON words an error of the decoder in the terms of the API, not those of Go.
func ExplainJSON(err error) error {
	if malformed, ok := errors.AsType[*jsontext.SyntacticError](err); ok {
		switch {
		case errors.Is(err, jsontext.ErrDuplicateName):
			return fmt.Errorf("the field %.100q is there twice: give it once", malformed.JSONPointer.LastToken())
		case errors.Is(err, io.ErrUnexpectedEOF):
			return fmt.Errorf("it ends too early: %w", io.ErrUnexpectedEOF)
		}
		return fmt.Errorf("at byte %d: %w", malformed.ByteOffset, malformed.Err)
	}
	wrong, ok := errors.AsType[*jsonv2.SemanticError](err)
	switch {
	case !ok:
		return err
	case errors.Is(err, jsonv2.ErrUnknownName):
		return unknownField(wrong.JSONPointer.LastToken())
	case wrong.GoType == reflect.TypeFor[time.Time]():
		return errors.New(`a time must be a string like "2030-01-31T12:00:00Z", with its zone`)
	case errors.As(err, new(*Error)), errors.As(err, new(base64.CorruptInputError)):
		return wrong.Err
	}
	field := ""
	for token := range wrong.JSONPointer.Tokens() {
		if _, err := strconv.Atoi(token); err != nil { // An index has no name.
			field = token
		}
	}
	found := map[jsontext.Kind]string{'"': "string", '0': "number", 't': "bool", 'f': "bool", '[': "array", '{': "object"}[wrong.JSONKind]
	return fmt.Errorf("%s must be %s (found: %.40s)", cmp.Or(field, "the value"), wanted(field, wrong.GoType), strings.TrimSpace(found+" "+string(wrong.JSONValue)))
}

// wanted says how the value of a field is written.
func wanted(field string, t reflect.Type) string {
	switch kind := t.Kind(); {
	case field == "timestamp":
		return "a whole number of milliseconds since 1970"
	case field == "age" || strings.HasSuffix(field, "_secs"):
		return "a whole number of seconds"
	case strings.HasSuffix(field, "headers"):
		return `pairs of strings, like [["name", "value"]]`
	case field == "may" || field == "ops":
		return `an array of strings, like ["read"]`
	case kind == reflect.String || t == reflect.TypeFor[[]byte]():
		return "a string"
	case kind == reflect.Bool:
		return "true or false"
	case kind == reflect.Slice:
		return "an array"
	case kind == reflect.Struct || kind == reflect.Map:
		return "an object"
	}
	return "a whole number, 0 or more"
}

// decodeOne decodes the one JSON value that body holds.
func decodeOne(body []byte, v any, options jsonv2.Options) error {
	body = withoutBOM(body)
	err := jsonv2.Unmarshal(body, v, options)
	malformed, ok := errors.AsType[*jsontext.SyntacticError](err)
	switch {
	case ok && !utf8.Valid(body):
		return errors.New("it is not UTF-8: send such bytes as base64, or as protobuf")
	case ok && jsontext.Value(body[:min(int(malformed.ByteOffset), len(body))]).IsValid():
		return errTrailing
	}
	return ExplainJSON(err)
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
	if err := checkElements(text, maxElements, maxElements); err != nil {
		return err
	}
	if err := decodeOne(text, request, JSONOptions); err != nil {
		return err
	}
	encoded := encodeJSON(request)
	if members, ok := bytes.CutSuffix(text, []byte("}")); ok && bytes.HasPrefix(encoded, members) {
		return nil // All that was sent is kept, as with a create that has only a name.
	}
	var sent, kept any
	if err := errors.Join(json.Unmarshal(withoutBOM(text), &sent), json.Unmarshal(encoded, &kept)); err != nil {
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
