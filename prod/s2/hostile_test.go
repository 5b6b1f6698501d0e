package s2

import (
	"bytes"
	"io"
	"net/http"
	"runtime"
	"strings"
	"testing"

	"nova/internal/testkit/tier"
)

// decodeUnpacked decodes a compressed batch. took is how much memory that needed.
func decodeUnpacked(body string, e Encoding) (size int, took uint64, err error) {
	packed, compression := Zstd.Compress([]byte(body))
	r := &http.Request{Header: headers("Content-Encoding", compression.String()), Body: io.NopCloser(bytes.NewReader(packed))}
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	unpacked, err := ReadBody(r, e, nil)
	if err == nil {
		_, err = DecodeAppendInput(unpacked, e)
	}
	runtime.ReadMemStats(&after)
	return len(packed), after.TotalAlloc - before.TotalAlloc, err
}

// A body of a few bytes that unpacks to very many things is refused, and takes no
// more memory than a batch that is allowed.
func TestSmallBodiesTakeLittleMemory(t *testing.T) {
	tier.Long(t)
	headers := func(n int, one string) string {
		return `{"records":[{"headers":[` + strings.TrimSuffix(strings.Repeat(one+",", n), ",") + `]}]}`
	}
	_, most, err := decodeUnpacked(headers((MaxBatchSize-8)/3, `["a",""]`), Encoding{})
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		name string
		e    Encoding
		body string
	}{
		{"empty records", Encoding{}, `{"records":[` + strings.Repeat(`{},`, 2_700_000) + `{}]}`},
		{"empty headers", Encoding{}, headers(500_000, `[]`)},
		{"arrays in arrays", Encoding{}, strings.Repeat(`[`, 8_000_000)},
		{"strings", Encoding{}, `{"records":[` + strings.Repeat(`"",`, 2_700_000) + `""]}`},
		{"escapes", Encoding{}, `{"records":[{"body":"` + strings.Repeat(`\"`, 4_000_000) + `"}]}`},
		{"records of two bytes", Encoding{Media: Protobuf}, strings.Repeat("\x0a\x00", 1_000_000)},
		{"headers of two bytes", Encoding{Media: Protobuf}, "\x0a\x80\x89\x7a" + strings.Repeat("\x12\x00", 1_000_000)},
		{"16 MiB of nothing", Encoding{Media: Protobuf}, strings.Repeat("\x00", 16<<20)},
	} {
		size, took, err := decodeUnpacked(c.body, c.e)
		t.Logf("%s: %d bytes took %d KiB, %d are usual: %.100v", c.name, size, took>>10, most>>10, err)
		if err == nil || took > most {
			t.Errorf("%s: %d bytes took %d MiB, a large batch takes %d: %.200v", c.name, size, took>>20, most>>20, err)
		}
	}
}
