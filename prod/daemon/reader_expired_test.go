package daemon

import (
	"context"
	"errors"
	"testing"

	"nova/core"
)

func TestAnUnknownClockHidesNothing(t *testing.T) {
	asked := false
	s := Session{clock: &clockGuard{
		skew: func() (core.Ms, bool) { return 0, false },
		ask:  func(context.Context) { asked = true },
	}}
	if _, err := s.clockLead(t.Context(), 1000); !errors.Is(err, ErrUndecided) || !asked {
		t.Errorf("asked the store: %v: %v", asked, err)
	}
}
