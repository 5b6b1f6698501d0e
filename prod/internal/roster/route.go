package roster

import "context"

// Route is what the front and the service of streams tell each other about one try of a request.
type Route struct {
	// Assigned says that another server has found the stream without a leader, and has chosen this one.
	// The choice stands even if this one would choose otherwise, so no request goes back and forth.
	Assigned bool
	// Repeated says that an earlier try was refused, perhaps by the stream's last leader.
	Repeated bool
	// Pins says that the request cannot go on at another leader, so its stream should not be moved.
	Pins bool

	// Assigns is set by the service: the request is forwarded to a server that should become the leader.
	Assigns bool
}

type routeKey struct{}

// WithRoute returns the context of a try.
func WithRoute(ctx context.Context, r *Route) context.Context {
	return context.WithValue(ctx, routeKey{}, r)
}

// HasRoute reports whether a context is that of a try.
func HasRoute(ctx context.Context) bool { return ctx.Value(routeKey{}) != nil }

// RouteOf returns the Route of a context, or a new one.
func RouteOf(ctx context.Context) *Route {
	if r, ok := ctx.Value(routeKey{}).(*Route); ok {
		return r
	}
	return &Route{}
}
