package api

import (
	"net/http"

	"nova/prod/s2"
)

// Recoveries is what a Service may implement to keep the result of a recovery closed: see s2.RecoveryHeader.
type Recoveries interface {
	// ForRecovery returns the service by which the recovery with a key creates and configures.
	ForRecovery(key string) Service
}

func (h *handler) serviceFor(r *http.Request) Service {
	recoveries, ok := h.Service.(Recoveries)
	if key := r.Header.Get(s2.RecoveryHeader); ok && key != "" {
		return recoveries.ForRecovery(key)
	}
	return h.Service
}
