package s2

import (
	"bytes"
	"io"
	"net/http"
	"testing"
)

func headers(pairs ...string) http.Header {
	h := http.Header{}
	for i := 0; i < len(pairs); i += 2 {
		h.Add(pairs[i], pairs[i+1])
	}
	return h
}

func TestWhatHeadersSayOfBodies(t *testing.T) {
	for _, c := range []struct {
		h               http.Header
		request, answer Encoding
	}{
		{headers(), Encoding{}, Encoding{}},
		{headers("Content-Type", "Application/JSON; charset=utf-8", "Accept", "*/*"), Encoding{}, Encoding{}},
		{headers("Content-Type", "application/problem+json", "Accept", "text/html, application/protobuf"), Encoding{}, Encoding{}},
		{headers("Content-Type", "application/protobuf"), Encoding{Media: Protobuf}, Encoding{}},
		{headers("Accept", "application/x-protobuf;q=1, application/json"), Encoding{}, Encoding{Media: Protobuf}},
		{headers("Content-Type", "s2s/proto", "Accept", "application/json"), Encoding{Media: Session}, Encoding{Media: Session}},
		{headers("Accept", "text/plain;q=0, application/json"), Encoding{}, Encoding{}},
		{headers("Accept", "text/plain; charset=utf-8; Q=0"), Encoding{}, Encoding{}},
		{headers("Accept", "text/plain;q=0.5, application/protobuf;q=0.8, */*;q=0.1"), Encoding{}, Encoding{Media: Protobuf}},
		{http.Header{"Accept": {"application/json;q=0.1", "text/plain"}}, Encoding{}, Encoding{Media: Text}},
		{headers("Accept", "s2s/proto"), Encoding{}, Encoding{}},
		{headers("Accept", "text/event-stream", "S2-Format", "base64"), Encoding{Base64: true}, Encoding{Media: Events, Base64: true}},
		{headers("Content-Type", "text/plain;charset=UTF-8", "Accept", "application/x-ndjson", "S2-Format", " json "), Encoding{Media: Text}, Encoding{Media: Lines}},
		{headers("S2-Format", "json-binsafe"), Encoding{Base64: true}, Encoding{Base64: true}},
	} {
		if got, err := RequestEncoding(c.h); err != nil || got != c.request {
			t.Errorf("%v: the request is %+v, %v", c.h, got, err)
		}
		if got, err := AnswerEncoding(c.h); err != nil || got != c.answer {
			t.Errorf("%v: the answer is %+v, %v", c.h, got, err)
		}
	}
	for _, media := range []string{"application/x-www-form-urlencoded", "multipart/form-data; boundary=x", "image/png", "text/event-stream", ";"} {
		_, err := RequestEncoding(headers("Content-Type", media))
		wantCode(t, media, err, CodeMediaType)
	}
	_, err := AnswerEncoding(headers("S2-Format", "hex"))
	wantCode(t, "hex", err, CodeBadHeader)
	for accept, want := range map[string]Media{"text/event-stream": JSON, "text/plain": JSON, "application/protobuf": Protobuf} {
		if got, err := AckEncoding(headers("Accept", accept)); err != nil || got.Media != want {
			t.Errorf("an acknowledgement for %s is %v, %v", accept, got, err)
		}
	}
}

func TestWhichCompressionAClientAccepts(t *testing.T) {
	for accepted, want := range map[string]Compression{
		"": NoCompression, "identity, br": NoCompression, "gzip": Gzip, "gzip, ZSTD;q=0.5": Zstd,
		"zstd;q=0, gzip;q=1.0": Gzip, "gzip; q=0.000": NoCompression, "zstd;Q=0": NoCompression,
	} {
		if got := AnswerCompression(headers("Accept-Encoding", accepted)); got != want {
			t.Errorf("%q: %q, want %q", accepted, got, want)
		}
	}
}

func TestBodiesAreUnpackedWithinLimits(t *testing.T) {
	read := func(e Encoding, encoding string, body []byte) ([]byte, error) {
		return ReadBody(&http.Request{Header: headers("Content-Encoding", encoding), Body: io.NopCloser(bytes.NewReader(body))}, e, nil)
	}
	protobuf := Encoding{Media: Protobuf}
	for _, c := range []struct {
		e     Encoding
		limit int
	}{{protobuf, 2 << 20}, {Encoding{}, 8 << 20}} {
		for _, compression := range []Compression{NoCompression, Zstd, Gzip} {
			longest, _ := compression.Compress(make([]byte, c.limit))
			if got, err := read(c.e, compression.String(), longest); err != nil || len(got) != c.limit {
				t.Errorf("%q: the longest body has %d bytes: %v", compression, len(got), err)
			}
			longer, _ := compression.Compress(make([]byte, c.limit+1))
			_, err := read(c.e, compression.String(), longer)
			wantCode(t, "a longer body", err, CodeInvalid)
		}
	}
	if got, err := read(protobuf, "zstd", zerosZstd); err != nil || len(got) != 3000 {
		t.Errorf("a body that was streamed has %d bytes: %v", len(got), err)
	}
	_, err := read(protobuf, "br", nil)
	wantCode(t, "brotli", err, CodeMediaType)
	_, err = read(protobuf, "gzip", text("{}"))
	wantCode(t, "no gzip", err, CodeBadHeader)
	_, err = read(protobuf, "zstd", zerosZstd[:10])
	wantCode(t, "half of zstd", err, CodeBadHeader)
}
