package api

import (
	"context"
	"net/http"
	"time"

	"nova/prod/api/duplex"
	"nova/prod/s2"
)

// LastWords is how long a write may take once its flow has ended.
const LastWords = duplex.LastWords

// NewFlow begins the answer of a session.
func NewFlow(ctx context.Context, w http.ResponseWriter) (send func([]byte) error) {
	return newFlow(ctx, w, s2.Session).send
}

// NewWithHeartbeat is New for tests that cannot wait for seconds.
func NewWithHeartbeat(c Config, every time.Duration) http.Handler {
	routes, _ := NewWithState(c, every)
	return routes
}

// State is all that a front keeps between requests.
type State = handler

// NewWithState is NewWithHeartbeat for tests that judge the state.
func NewWithState(c Config, every time.Duration) (http.Handler, *State) {
	h := newHandler(c)
	h.heartbeat = func() time.Duration { return every }
	return h.routes(), h
}
