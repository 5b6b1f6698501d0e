package front

import (
	"context"
	"io"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"nova/prod/s2"
)

// A session whose memory was recalled still acknowledges the batches that are on their way, however
// long the store takes between two of them.
func TestAFlowThatHasEndedLimitsEachWriteAndNotThePauses(t *testing.T) {
	server := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		ended, end := context.WithCancel(r.Context())
		end()
		out := newFlow(ended, w, s2.Session)
		_ = out.send([]byte("first, ")) // The client sees a failure.
		time.Sleep(2 * lastWords)
		_ = out.send([]byte("second"))
	}))
	server.EnableHTTP2 = true
	server.StartTLS()
	defer server.Close()
	q, err := http.NewRequestWithContext(t.Context(), http.MethodGet, server.URL, nil)
	if err != nil {
		t.Fatal(err)
	}
	answer, err := server.Client().Do(q)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = answer.Body.Close() }()
	if got, err := io.ReadAll(answer.Body); err != nil || string(got) != "first, second" {
		t.Errorf("the client got %q, and the error %v", got, err)
	}
}
