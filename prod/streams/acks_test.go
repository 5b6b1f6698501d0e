package streams

import (
	"bytes"
	"net/http"
	"net/http/httptest"
	"testing"
	"testing/synctest"

	"nova/prod/api"
	"nova/prod/s2"
)

// flushCounter is an answer that counts its frames, and the flushes that have sent some.
type flushCounter struct {
	*httptest.ResponseRecorder
	before          func() // runs before the first such flush returns
	frames, flushes int
}

func (w *flushCounter) Flush() {
	if w.Body.Len() == 0 {
		return
	}
	if w.flushes++; w.flushes == 1 {
		w.before()
	}
	for w.Body.Len() > 0 {
		if f, err := s2.ReadFrame(w.Body, nil); err == nil && f.Status == 0 {
			w.frames++
		}
	}
}

func TestAcknowledgementsThatAreReadyShareAWrite(t *testing.T) {
	synctest.Test(t, testAcknowledgementsThatAreReadyShareAWrite)
}

func testAcknowledgementsThatAreReadyShareAWrite(t *testing.T) {
	const batches = 300
	f := newFleet(t)
	s, star := f.service("one")
	f.create(s, "x", s2.StreamConfig{})
	id := f.open(s, "x", api.ToAppend).(*stream).known.id
	frame, err := s2.EncodeFrame((&s2.AppendInput{Records: []s2.AppendRecord{text("a")}}).EncodeProto(), s2.NoCompression, false)
	must(t, err)
	r := httptest.NewRequestWithContext(t.Context(), http.MethodPost, "/v1/streams/x/records", bytes.NewReader(bytes.Repeat(frame, batches)))
	r.Header = http.Header{"S2-Basin": {basinName}, "Content-Type": {s2.Session.ContentType()}}
	w := &flushCounter{ResponseRecorder: httptest.NewRecorder(), before: func() {
		f.eventually("all are stored", func() bool { return star.Acknowledged(id).Next == batches })
		f.mustAppend(f.open(s, "x", api.ToAppend), text("answered after them"))
	}}
	api.New(api.Config{Service: s}).ServeHTTP(w, r)
	if w.frames != batches || w.flushes > 6 {
		t.Errorf("%d acknowledgements in %d writes, want %d in at most 6", w.frames, w.flushes, batches)
	}
}
