package api_test

import (
	"context"
	"io"
	"net/http"
	"testing"
	"testing/synctest"
	"time"

	"nova/prod/api"
)

// A session whose memory was recalled still acknowledges the batches that are on their way, however
// long the store takes between two of them.
func TestAFlowThatHasEndedLimitsEachWriteAndNotThePauses(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := overPipes(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			ended, end := context.WithCancel(r.Context())
			end()
			send := api.NewFlow(ended, w)
			_ = send([]byte("first, ")) // The client sees a failure.
			time.Sleep(2 * api.LastWords)
			_ = send([]byte("second"))
		}))
		answer := s.session(protocols["HTTP/2"], http.MethodGet, "x/records").answer
		if got, err := io.ReadAll(answer.Body); err != nil || string(got) != "first, second" {
			t.Errorf("the client got %q, and the error %v", got, err)
		}
	})
}
