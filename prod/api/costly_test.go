package api_test

import (
	"bytes"
	"context"
	"fmt"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"runtime"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"nova/internal/testkit/memory"
	"nova/internal/testkit/tier"
	"nova/prod/api"
	"nova/prod/budget"
	"nova/prod/s2"
)

// costlyBatches returns the batches that take most memory for their metered size, which is at most size.
func costlyBatches(size int) map[string]*s2.AppendInput {
	of := func(n int, r s2.Record) *s2.AppendInput {
		return &s2.AppendInput{Records: slices.Repeat([]s2.AppendRecord{{Record: r}}, n)}
	}
	filled := func(text string, size int) s2.Record {
		return s2.Record{Body: bytes.Repeat([]byte(text), (size-8)/len(text))}
	}
	random := make([]byte, size-8)
	_, _ = rand.NewChaCha8([32]byte{}).Read(random) // It never fails.
	return map[string]*s2.AppendInput{
		"empty headers":                 of(1, s2.Record{Headers: slices.Repeat([]s2.Header{{Name: []byte("a")}}, (size-8)/3)}),
		"control characters":            of(1, filled("\x01", size)),
		"invalid UTF-8":                 of(1, filled("\xff", size)),
		"line ends":                     of(1, filled("\u0085", size)),
		"random bytes":                  of(1, s2.Record{Body: random}),
		"tiny records":                  of(s2.MaxBatchRecords, s2.Record{}),
		"records of control characters": of(s2.MaxBatchRecords, filled("\x01", size/s2.MaxBatchRecords)),
	}
}

// answerFormats has the headers that ask for each form of an answer.
var answerFormats = map[string][]string{
	"JSON":            {"Accept", "application/json"},
	"JSON in zstd":    {"Accept-Encoding", "zstd"},
	"base64":          {"S2-Format", "base64"},
	"protobuf":        {"Accept", "application/protobuf"},
	"session":         {"Content-Type", "s2s/proto"},
	"session in gzip": {"Content-Type", "s2s/proto", "Accept-Encoding", "gzip"},
	"events":          {"Accept", "text/event-stream"},
	"text":            {"Accept", "text/plain"},
	"lines":           {"Accept", "application/x-ndjson"},
}

// meteredFront is a front without a network, so that all of a request's allocations are the front's.
type meteredFront struct {
	api.Service
	t       testing.TB
	handler http.Handler
	memory  api.Memory
	charged int64 // the most that the pools have lent during the last request
}

// newMeteredFront returns a front with the streams "plain" and "encrypted".
func newMeteredFront(t testing.TB) *meteredFront {
	f := &meteredFront{t: t, Service: memory.New(basin)}
	f.memory = api.Memory{Answers: budget.NewPool(poolSize), Requests: budget.NewPool(poolSize)}
	f.handler = api.New(api.Config{Service: f, Memory: f.memory})
	f.must(http.StatusCreated, "POST", "/streams", []byte(`{"stream":"plain"}`))
	f.must(http.StatusOK, "PATCH", "/basins/"+basin, []byte(`{"stream_cipher":"aes-256-gcm"}`))
	f.must(http.StatusCreated, "POST", "/streams", []byte(`{"stream":"encrypted"}`))
	return f
}

// discarded is an answer that keeps only its status.
type discarded struct{ *httptest.ResponseRecorder }

func (discarded) Write(b []byte) (int, error) { return len(b), nil }

// must serves a request, and returns how many bytes that has allocated.
func (f *meteredFront) must(status int, method, path string, body []byte, fields ...string) (allocated int64) {
	f.t.Helper()
	r := httptest.NewRequest(method, "/v1"+path, bytes.NewReader(body))
	r.Header.Set("S2-Basin", basin)
	if strings.HasPrefix(path, "/streams/encrypted/") {
		r.Header.Set(ownKey[0], ownKey[1])
	}
	for pair := range slices.Chunk(fields, 2) {
		r.Header.Set(pair[0], pair[1])
	}
	w := discarded{httptest.NewRecorder()}
	var before, after runtime.MemStats
	f.charged = 0
	runtime.ReadMemStats(&before)
	f.handler.ServeHTTP(w, r)
	runtime.ReadMemStats(&after)
	if w.Code != status {
		f.t.Fatalf("%s %s %v: status %d, want %d", method, path, fields, w.Code, status)
	}
	return int64(after.TotalAlloc - before.TotalAlloc)
}

// fill appends a batch to a stream, and returns the path that reads it.
func (f *meteredFront) fill(stream string, in *s2.AppendInput) string {
	path := "/streams/" + stream + "/records"
	f.must(http.StatusOK, "POST", path, in.EncodeProto(), "Content-Type", "application/protobuf")
	return fmt.Sprintf("%s?tail_offset=%d&count=%[2]d", path, len(in.Records))
}

func (f *meteredFront) Resolve(ctx context.Context, q api.Request) (api.Stream, *api.Destination, error) {
	s, to, err := f.Service.Resolve(ctx, q)
	return meteredStream{s, f}, to, err
}

type meteredStream struct {
	api.Stream
	front *meteredFront
}

func (s meteredStream) Read(ctx context.Context, from uint64, take func(s2.RawRecord) bool) (uint64, *s2.Position, error) {
	defer func() { s.front.charged = max(s.front.charged, s.front.memory.Answers.UsedBytes()) }()
	return s.Stream.Read(ctx, from, take)
}

// crowd takes all of a pool but some bytes.
func (f *meteredFront) crowd(pool *budget.Pool, left int64) {
	n := pool.FreeBytes() - left
	if pool.TryBorrow(f.t.Context(), n, n) == nil {
		f.t.Fatal("the pool is in use")
	}
}

// perRequest is what any request may allocate: it counts as memory of its connection.
const perRequest = 64 << 10

func TestAnAnswerTakesNoMoreThanItIsCharged(t *testing.T) { // alone: it counts the allocations of the process
	tier.Long(t) // Under the race detector, which runs the quick tests, pools drop their buffers.
	f := newMeteredFront(t)
	for name, in := range costlyBatches(64 << 10) {
		for _, stream := range []string{"plain", "encrypted"} {
			path := f.fill(stream, in)
			for format, fields := range answerFormats {
				allocated := f.leastAllocated(path, fields)
				if allocated > f.charged+perRequest {
					t.Errorf("%s, %s, as %s: %d bytes are allocated, and %d charged", name, stream, format, allocated, f.charged)
				}
			}
		}
	}
}

// leastAllocated repeats a read, because only some reads make the compressors that all share.
func (f *meteredFront) leastAllocated(path string, fields []string) int64 {
	least := f.must(http.StatusOK, "GET", path, nil, fields...)
	for try := 0; least > f.charged && try < runtime.GOMAXPROCS(0)+4; try++ {
		least = min(least, f.must(http.StatusOK, "GET", path, nil, fields...))
	}
	return least
}

func TestAReadWithoutMemoryAllocatesNothing(t *testing.T) { // alone, for the same reason
	for _, stream := range []string{"plain", "encrypted"} {
		synctest.Test(t, func(t *testing.T) {
			f := newMeteredFront(t)
			path := f.fill(stream, costlyBatches(s2.MaxBatchSize)["empty headers"])
			f.crowd(f.memory.Answers, s2.MaxBatchSize)
			for format, fields := range answerFormats {
				if allocated := f.must(http.StatusTooManyRequests, "GET", path, nil, fields...); allocated > perRequest {
					t.Errorf("%s, as %s: a refused read has allocated %d bytes", stream, format, allocated)
				}
			}
		})
	}
}

// The pool has room for three times each body, but not for its headers.
func TestAnAppendWithoutMemoryDecodesNoHeaders(t *testing.T) { // alone, for the same reason
	tier.Long(t)
	const headers = 50_000
	proto := costlyBatches(3*headers + 8)["empty headers"].EncodeProto()
	line := `{"headers":[` + strings.Repeat(`["a",""],`, headers-1) + `["a",""]]}`
	frame, err := s2.EncodeFrame(proto, s2.NoCompression, false)
	if err != nil {
		t.Fatal(err)
	}
	for media, body := range map[s2.Media][]byte{
		s2.Protobuf: proto, s2.Session: frame, s2.JSON: []byte(`{"records":[` + line + `]}`), s2.Lines: []byte(line),
	} {
		synctest.Test(t, func(t *testing.T) {
			f := newMeteredFront(t)
			f.crowd(f.memory.Requests, 4*int64(len(body)))
			status := http.StatusTooManyRequests
			if media == s2.Session { // Its refusal is a frame.
				status = http.StatusOK
			}
			allocated := f.must(status, "POST", "/streams/plain/records", body, "Content-Type", media.ContentType())
			if allocated >= int64(max(s2.HeaderSize*headers, 7*len(body))) { // A long line is copied as it grows.
				t.Errorf("%s: a refused append of %d bytes has allocated %d", media.ContentType(), len(body), allocated)
			}
			f.must(http.StatusRequestedRangeNotSatisfiable, "GET", "/streams/plain/records?seq_num=0", nil)
		})
	}
}

// BenchmarkOrdinaryReads answers a full batch of lines of a log, of small records, and a single record.
func BenchmarkOrdinaryReads(b *testing.B) {
	f := newMeteredFront(b)
	for name, in := range map[string]*s2.AppendInput{
		"log":    batch(slices.Repeat([]string{strings.Repeat(`{"level":"info","msg":"a request is answered"}`, 20)}, 1000)...),
		"small":  batch(slices.Repeat([]string{strings.Repeat("x", 100)}, 1000)...),
		"single": batch(strings.Repeat("x", 100)),
	} {
		for i := range in.Records {
			in.Records[i].Headers = []s2.Header{{Name: []byte("trace"), Value: []byte("0123456789abcdef")}}
		}
		path := f.fill("plain", in)
		for _, format := range []string{"JSON", "protobuf", "lines"} {
			b.Run(name+"/"+format, func(b *testing.B) {
				r := httptest.NewRequest("GET", "/v1"+path, nil)
				r.Header.Set("S2-Basin", basin)
				r.Header.Set("Accept", answerFormats[format][1])
				b.ReportAllocs()
				for b.Loop() {
					f.handler.ServeHTTP(discarded{httptest.NewRecorder()}, r)
				}
			})
		}
	}
}
