package host

import (
	"bytes"
	"compress/gzip"
	"encoding/json"
	"io"
	"slices"
	"unicode/utf8"

	"github.com/klauspost/compress/zstd"

	"nova/prod/s2"
)

// compressions gains zstd in a seeded build. Elsewhere its pooled decoders would carry channels from one
// bubble into the next.
var compressions = []s2.Compression{s2.Gzip}

// drawCompression is mostly none: each encoder takes a megabyte.
func (u *user) drawCompression() s2.Compression {
	if u.oneIn(8) && u.r.shape.process == 0 {
		return pick(u.rng, compressions...)
	}
	return s2.NoCompression
}

func decompress(body io.Reader, encoding string) (io.Reader, error) {
	packed, err := io.ReadAll(body)
	if err != nil {
		return nil, err
	}
	if encoding == "gzip" {
		body, err = gzip.NewReader(bytes.NewReader(packed))
	} else {
		body, err = zstd.NewReader(bytes.NewReader(packed), zstd.WithDecoderConcurrency(1))
	}
	if err == nil {
		packed, err = io.ReadAll(body)
	}
	return bytes.NewReader(packed), malformed(err)
}

func meteredSize(r s2.Record) int {
	size := 8 + len(r.Body)
	for _, h := range r.Headers {
		size += 2 + len(h.Name) + len(h.Value)
	}
	return size
}

func isBinary(r s2.AppendRecord) bool {
	return !utf8.Valid(r.Body) || slices.ContainsFunc(r.Headers, func(h s2.Header) bool { return !utf8.Valid(h.Name) || !utf8.Valid(h.Value) })
}

// jsonRecord is a record in JSON, with text or with base64.
type jsonRecord[T string | []byte] struct {
	SeqNum    uint64  `json:"seq_num,omitempty"`
	Timestamp *uint64 `json:"timestamp,omitempty"`
	Headers   [][2]T  `json:"headers,omitempty"`
	Body      T       `json:"body,omitempty"`

	// Only lines have these.
	Base64        []byte      `json:"base64,omitempty"`
	Base64Headers [][2][]byte `json:"base64_headers,omitempty"`
}

func jsonRecordOf[T string | []byte](r s2.AppendRecord) jsonRecord[T] {
	j := jsonRecord[T]{Timestamp: r.Timestamp, Body: T(r.Body)}
	for _, h := range r.Headers {
		j.Headers = append(j.Headers, [2]T{T(string(h.Name)), T(string(h.Value))})
	}
	return j
}

func (j jsonRecord[T]) decoded() (r s2.SequencedRecord) {
	r.SeqNum, r.Body = j.SeqNum, append(j.Base64, j.Body...)
	if j.Timestamp != nil {
		r.Timestamp = *j.Timestamp
	}
	for _, h := range j.Headers {
		r.Headers = append(r.Headers, s2.Header{Name: []byte(h[0]), Value: []byte(h[1])})
	}
	for _, h := range j.Base64Headers {
		r.Headers = append(r.Headers, s2.Header{Name: h[0], Value: h[1]})
	}
	return r
}

func encodeJSON[T any](v T) []byte {
	text, err := json.Marshal(v)
	if err != nil {
		panic(err)
	}
	return text
}

func encodeBatch[T string | []byte](b *sentBatch) []byte {
	in := struct {
		Records []jsonRecord[T] `json:"records"`
		Match   *uint64         `json:"match_seq_num"`
		Token   *string         `json:"fencing_token"`
	}{Match: b.MatchSeqNum, Token: b.FencingToken}
	for _, r := range b.Records {
		in.Records = append(in.Records, jsonRecordOf[T](r))
	}
	return encodeJSON(in)
}

// encodeLine encodes a record as NDJSON under a value of S2-Format.
func encodeLine(r s2.AppendRecord, format string) []byte {
	switch j := jsonRecordOf[[]byte](r); {
	case format == "base64":
		return encodeJSON(j)
	case isBinary(r):
		return encodeJSON(jsonRecord[string]{Timestamp: r.Timestamp, Base64: j.Body, Base64Headers: j.Headers})
	}
	return encodeJSON(jsonRecordOf[string](r))
}

func (u *user) frameOf(b *sentBatch) []byte {
	frame, err := s2.EncodeFrame(b.EncodeProto(), u.drawCompression(), false)
	if err != nil {
		panic(err)
	}
	return frame
}
