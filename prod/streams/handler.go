package streams

import (
	"net/http"

	"nova/prod/daemon"
	"nova/prod/front"
	"nova/prod/streams/internal/routes"
)

// NewHandler returns front.New(config), with the routes of the first release added.
func NewHandler(config front.Config, session *daemon.Session) http.Handler {
	return routes.New(config, session)
}
