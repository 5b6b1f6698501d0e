package api

import (
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"nova/prod/api/forward"
	"nova/prod/s2"
)

type streamOne struct{ Stream }

func (streamOne) ID() string { return "1" }

// A batch is dropped if the token cannot be checked just before it is sent.
func TestAReadIsNotResumedBeyondUnsentRecords(t *testing.T) {
	for unsent, wantResumed := range map[int]bool{0: true, 5: false} {
		w, r := httptest.NewRecorder(), httptest.NewRequestWithContext(t.Context(), http.MethodGet, "/", nil)
		d := reading{
			h: &handler{}, stream: streamOne{},
			out: &frameOutput{flow: newFlow(t.Context(), w, s2.Session)}, positioned: true, next: 14, gathered: unsent,
		}
		d.bounds = d.ask.Gather()
		if rest := d.handOn(r, s2.Session, time.Now(), forward.ErrMoved); (rest != "") != wantResumed {
			t.Errorf("with %d unsent records, the rest is %q", unsent, rest)
		}
	}
}
