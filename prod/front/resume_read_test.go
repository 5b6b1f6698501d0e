package front

import (
	"errors"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"nova/prod/front/internal/forward"
	"nova/prod/s2"
)

type streamOne struct{ openStream }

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
		err := d.handOn(r, s2.Session, time.Now(), forward.ErrMoved)
		if _, resumed := errors.AsType[*forward.Rest](err); resumed != wantResumed || !forward.DidNothing(err) {
			t.Errorf("with %d unsent records: resumed %v, %v", unsent, resumed, err)
		}
	}
}
