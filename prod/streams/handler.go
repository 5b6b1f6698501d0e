package streams

import (
	"net/http"

	"nova/prod/daemon"
	"nova/prod/front"
	"nova/prod/streams/internal/routes"
)

// NewHandler returns front.New(config), with the routes of the first release added.
func NewHandler(config front.Config, session *daemon.Session) http.Handler {
	if s, ok := config.Service.(*Service); ok { // A type that embeds one may have its own Open.
		config.Resolver = resolver{s}
	}
	return routes.New(config, session)
}
