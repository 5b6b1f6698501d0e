package api_test

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"nova/prod/api"
	"nova/prod/s2"
)

// The read that completes such a line also fills the buffer for the first batch.
func TestALongRefusedFirstLineCreatesNoStream(t *testing.T) {
	t.Parallel()
	s := creatingOnUse(t, api.Config{})
	for _, length := range []int{65 << 10, 128<<10 - 1} {
		lines := strings.Repeat(strings.Repeat("x", length)+"\n", 3)
		for media, status := range map[s2.Media]int{s2.Lines: 400, s2.Text: 422} {
			r := httptest.NewRequest("POST", "/v1/streams/x/records", strings.NewReader(lines))
			r.Header = http.Header{"S2-Basin": {basin}, "Content-Type": {media.ContentType()}}
			r.Header.Set(s2.StreamConfigHeader, `{"timestamping":{"mode":"client-require"}}`)
			answer := httptest.NewRecorder()
			s.Config.Handler.ServeHTTP(answer, r)
			if answer.Code != status {
				t.Errorf("lines of %d bytes get %d, want %d: %s", length, answer.Code, status, answer.Body)
			}
			s.does("GET", "/streams/x", "", 404, "stream_not_found")
		}
	}
}

func TestATailWithAnIDIsNotThatOfASuccessor(t *testing.T) {
	t.Parallel()
	s := creatingOnUse(t, api.Config{})
	const tail = "/streams/x/records/tail"
	id := s.send("GET", tail, "").Header.Get("Nova-Stream-Id")
	s.does("GET", tail, "", 200, "", "If-Match", id)
	s.does("DELETE", "/streams/x", "", 202, "")
	s.does("GET", tail, "", 200, "", "If-Match", "*")
	s.does("GET", tail, "", 404, "another has its name", "If-Match", id)
	s.does("POST", "/streams/x/records", `{"records":[{}]}`, 400, "bad_header", "If-Match", id)
}
