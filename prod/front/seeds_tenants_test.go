package front_test

import (
	"errors"
	"fmt"
	"net/http"
	"strconv"
	"strings"
	"time"

	"nova/internal/testkit/steptest"
	"nova/prod/front"
	"nova/prod/internal/tenant"
	"nova/prod/s2"
)

func (s *seed) drawLimits() front.TenantLimits {
	if s.Below("a limited tenant", 5) < 3 {
		return front.TenantLimits{}
	}
	return front.TenantLimits{
		OpenRequests: steptest.Pick[int64](s.Case, "open requests", 1, 2, 0), BytesPerSecond: steptest.Pick[int64](s.Case, "rate", 50, 8, 2000),
	}
}

func (c *call) isRefusedBy(limit tenant.Limit) bool {
	return s2.HasCode(c.err, s2.CodeRateLimited) && strings.Contains(c.err.Error(), string(limit)+"=")
}

// checkPlaces requires that a refusal by open-requests has as many requests of its own kind beside it.
func (s *seed) checkPlaces(c *call) error {
	if !c.isRefusedBy(tenant.OpenRequests) || c.disturbed || c.moves > 0 { // An earlier try may still be open.
		return nil
	}
	var beside int64
	for _, other := range s.calls {
		sameKind := other != c && other.limited && (other.Method == http.MethodPost) == (c.Method == http.MethodPost)
		unanswered := other.err != nil && !errors.As(other.err, new(*s2.Error)) // The server may not know that it has left.
		mayBeOpen := unanswered || other.disturbed || other.ended.Add(7*time.Second).After(c.began)
		if sameKind && mayBeOpen && !other.began.After(c.ended) {
			beside += int64(1 + other.moves)
		}
	}
	if beside < s.limits.OpenRequests {
		return fmt.Errorf("it is refused beside %d requests of its kind", beside)
	}
	return nil
}

// checkRate judges how the rate has treated a writer. Lines are refused whole or not at all. A refusal is held until
// the next try can pass, or for two seconds, and an accepted batch is never held.
func (w *writer) checkRate(stored int) error {
	refused, lines := w.isRefusedBy(tenant.BytesPerSecond), w.media == s2.Text || w.media == s2.Lines
	if refused && lines && stored > 0 {
		return fmt.Errorf("it is refused after %d lines", stored)
	}
	if !w.limited || w.disturbed || w.moves > 0 || w.left {
		return nil
	}
	waited := w.ended.Sub(w.began) - w.sending
	switch {
	case lines && !w.revoked.IsZero() && w.ended.Sub(w.revoked) > w.sending+3*time.Second:
		return errors.New("it outlives its token")
	case lines && !refused:
	case waited > 2500*time.Millisecond || (w.err == nil && waited > 400*time.Millisecond):
		return fmt.Errorf("it has waited for %v", waited)
	}
	if ms, _ := strconv.Atoi(w.retryAfterMs); refused && ms > 1 && w.ended.Sub(w.began) < 2*time.Second {
		return fmt.Errorf("its refusal is not held, although it must wait for %d ms more", ms)
	}
	return nil
}
