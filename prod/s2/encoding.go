package s2

import (
	"net/http"
	"slices"
	"strconv"
	"strings"
)

// Media is a kind of body.
type Media uint8

const (
	JSON     Media = iota
	Protobuf       // a protobuf message
	Session        // frames of protobuf messages, while both sides go on
	Events         // server-sent events, with JSON inside
	Text           // a line is a record's body
	Lines          // a line is a record as JSON
)

var contentTypes = [...]string{
	JSON:     "application/json",
	Protobuf: "application/protobuf",
	Session:  "s2s/proto",
	Events:   "text/event-stream",
	Text:     "text/plain; charset=utf-8",
	Lines:    "application/x-ndjson",
}

// ContentType is the header that goes with a body.
func (m Media) ContentType() string { return contentTypes[m] }

// parseMedia finds the media of the first type that a header names.
func parseMedia(header string) (m Media, known bool) {
	first, _, _ := strings.Cut(header, ",")
	first, _, _ = strings.Cut(first, ";")
	switch t := strings.ToLower(strings.TrimSpace(first)); t {
	case "application/json":
		return JSON, true
	case "application/protobuf", "application/x-protobuf":
		return Protobuf, true
	case "s2s/proto":
		return Session, true
	case "text/event-stream":
		return Events, true
	case "text/plain":
		return Text, true
	case "application/x-ndjson":
		return Lines, true
	default:
		return JSON, strings.HasPrefix(t, "application/") && strings.HasSuffix(t, "+json")
	}
}

// preferred returns the first of the types with the highest weight, or "" if all have the weight 0.
func preferred(accept []string) (best string) {
	most := 0.0
	for item := range strings.SplitSeq(strings.Join(accept, ","), ",") {
		if name, weight := weigh(item); name != "" && weight > most {
			best, most = name, weight
		}
	}
	return best
}

// weigh splits an item of Accept or Accept-Encoding into its name, in lower case, and its weight.
func weigh(item string) (name string, weight float64) {
	name, parameters, _ := strings.Cut(strings.ToLower(item), ";")
	for p := range strings.SplitSeq(parameters, ";") {
		if text, ok := strings.CutPrefix(strings.TrimSpace(p), "q="); ok {
			if q, err := strconv.ParseFloat(text, 64); err == nil {
				return strings.TrimSpace(name), q
			}
		}
	}
	return strings.TrimSpace(name), 1
}

// Encoding is how a body is written. The zero value is JSON with bytes as text.
type Encoding struct {
	Media  Media
	Base64 bool // in JSON, headers and bodies of records are base64
}

// isProto reports whether a body, or that of each frame, is a protobuf message.
func (e Encoding) isProto() bool { return e.Media == Protobuf || e.Media == Session }

// RequestEncoding says how a request's body is written. Without a Content-Type it
// is JSON.
func RequestEncoding(h http.Header) (Encoding, error) {
	header := h.Get("Content-Type")
	m, known := parseMedia(header)
	if header != "" && (!known || m == Events) {
		return Encoding{}, Errorf(CodeMediaType, "Content-Type %.100q is not understood: send application/json or application/protobuf, or lines as application/x-ndjson or text/plain (with curl: -H 'Content-Type: text/plain')", header)
	}
	return withFormat(m, h)
}

// AnswerEncoding says how a read's answer is to be written. A session is asked for by
// its Content-Type, also with GET. What Accept says beside the known types means
// JSON.
func AnswerEncoding(h http.Header) (Encoding, error) {
	m, _ := parseMedia(preferred(h.Values("Accept")))
	if m == Session {
		m = JSON
	}
	if asked, _ := parseMedia(h.Get("Content-Type")); asked == Session {
		m = Session
	}
	return withFormat(m, h)
}

// AckEncoding says how an append's answer is to be written: as one message.
func AckEncoding(h http.Header) (Encoding, error) {
	e, err := AnswerEncoding(h)
	if !e.isProto() {
		e.Media = JSON
	}
	return e, err
}

func withFormat(m Media, h http.Header) (Encoding, error) {
	switch format := strings.TrimSpace(h.Get("S2-Format")); format {
	case "", "raw", "json":
		return Encoding{Media: m}, nil
	case "base64", "json-binsafe":
		return Encoding{Media: m, Base64: true}, nil
	default:
		return Encoding{}, Errorf(CodeBadHeader, "S2-Format is %.40q: it must be raw or base64", format)
	}
}

// DecodeAppendInput decodes a batch and checks it. The records may share the
// body's memory.
func DecodeAppendInput(body []byte, e Encoding) (AppendInput, error) {
	var in AppendInput
	var err error
	switch {
	case e.isProto():
		err = protoError("a batch to append", in.decodeProto(body))
	case e.Base64:
		in, err = decodeAppendInput[[]byte](body)
	default:
		in, err = decodeAppendInput[string](body)
	}
	if err == nil {
		err = in.Check()
	}
	return in, err
}

// Encode returns the acknowledgement as a body, or as that of a frame.
func (a *AppendAck) Encode(e Encoding) []byte {
	if e.isProto() {
		return a.encodeProto()
	}
	return a.encodeJSON()
}

// Encode returns the batch as a body, or as that of a frame. Bytes that are no
// UTF-8 are told as U+FFFD, unless the encoding is base64 or protobuf.
func (b *ReadBatch) Encode(e Encoding) []byte { return b.Raw().AppendEncoded(nil, e) }

// AppendEncoded appends what ReadBatch.Encode returns.
func (b *RawBatch) AppendEncoded(dst []byte, e Encoding) []byte {
	switch {
	case e.isProto():
		return b.appendProto(slices.Grow(dst, b.protoSize()))
	case e.Base64:
		return b.appendJSON(dst, asBase64)
	default:
		return b.appendJSON(dst, asText)
	}
}

// EncodeCompressed is AppendEncoded to an empty room, followed by Compress.
func (b *RawBatch) EncodeCompressed(room []byte, e Encoding, c Compression) ([]byte, Compression) {
	body := b.AppendEncoded(room, e)
	if c == NoCompression {
		return body, c
	}
	return c.compress(body, b.jsonRoom()) // What escapes have added compresses well.
}
