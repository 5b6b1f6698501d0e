package api

import (
	"net/http"

	"nova/prod/s2"
)

func (h *handler) serviceFor(r *http.Request) Service {
	if key := r.Header.Get(s2.RecoveryHeader); key != "" {
		return h.Service.ForRecovery(key)
	}
	return h.Service
}
