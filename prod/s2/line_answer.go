package s2

import (
	"slices"
	"unicode/utf8"
)

// AppendLine appends the record as a line of Text, which is its body, or of Lines.
func (r *SequencedRecord) AppendLine(dst []byte, m Media) []byte {
	if m == Text {
		return append(append(dst, r.Body...), '\n')
	}
	return new(r.Raw()).appendJSONLine(dst)
}

// AppendLines appends a line of Text or Lines for each record.
func (b *RawBatch) AppendLines(dst []byte, m Media) []byte {
	if m == Text {
		return b.appendBodies(dst)
	}
	dst = slices.Grow(dst, b.jsonRoom())
	measured := false
	for i := range b.Records {
		r := &b.Records[i]
		if !measured && r.mayOutgrow(dst) {
			dst, measured = growFor(dst, b.Records[i:], (*RawRecord).lineNotations), true
		}
		dst = r.appendJSONLine(dst)
	}
	return dst
}

func (b *RawBatch) appendBodies(dst []byte) []byte {
	size := 0
	for i := range b.Records {
		size += 1 + len(b.Records[i].Body)
	}
	dst = slices.Grow(dst, size)
	for i := range b.Records {
		dst = append(append(dst, b.Records[i].Body...), '\n')
	}
	return dst
}

// lineNotations returns base64 for what is not UTF-8.
func (r *RawRecord) lineNotations() (headers, body notation) {
	if !utf8.Valid(r.Body) {
		body = asBase64
	}
	for h := range r.Headers.all() {
		if !utf8.Valid(h.Name) || !utf8.Valid(h.Value) {
			return asBase64, body
		}
	}
	return asText, body
}

// appendJSONLine appends the record as a jsonLine.
func (r *RawRecord) appendJSONLine(dst []byte) []byte {
	headers, body := r.lineNotations()
	headersField, bodyField := `,"headers":`, `,"body":`
	if headers == asBase64 {
		headersField = `,"base64_headers":`
	}
	if body == asBase64 {
		bodyField = `,"base64":`
	}
	dst = r.Headers.appendJSON(r.appendFields(append(dst, '{')), headersField, headers)
	return append(body.append(append(dst, bodyField...), r.Body), "}\n"...)
}
