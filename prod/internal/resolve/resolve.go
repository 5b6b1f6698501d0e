// Package resolve has what the front and the service of streams pass each other to find a request's
// stream. A Request goes in, and an open stream or a Destination comes out.
package resolve

import "nova/prod/s2"

// Address is where a stream stands.
type Address struct{ Basin, Stream string }

// Purpose is what a stream is opened for.
type Purpose uint8

// Request is one try to open a stream.
type Request struct {
	At      Address
	Purpose Purpose
	Intent
	Try
}

// Try is the facts by which one try of a request is routed.
type Try struct {
	// Assigned says that this server was chosen to lead the stream. The choice holds even if this one
	// would choose otherwise, so no request goes back and forth.
	Assigned bool
	// Repeated says that an earlier try was refused, perhaps by the stream's last leader.
	Repeated bool
	// Pins says that the request cannot go on at another leader, so its stream should not be moved.
	Pins bool
}

// Destination is another server, to which a request is forwarded.
type Destination struct {
	URL     string
	Assigns bool // the stream has no leader, and that server should become it
}

// Details is what the front uses of an open stream beyond front.Stream.
type Details interface {
	Expect(records, bytes uint64) // see front.Pager
	Cipher() string               // see front.Encryptable
	// Keep spares the stream from delete-on-empty until it is closed, so that a quiet producer or
	// follower does not lose it.
	Keep()
	// Config returns the stream's complete configuration, or the zero value if that is not known.
	Config() s2.StreamConfig
}
