package front

import (
	"context"
	"errors"
	"time"
)

// Peers is what a Service may implement so that requests do not wait for a star that is dead.
type Peers interface {
	// Refused tells that the star at a URL has refused a connection. The stream is opened once more.
	Refused(url string)
	// Gone reports whether the star at a URL has left the cluster. Requests forwarded to it end then.
	Gone(ctx context.Context, url string) bool
}

// goneEvery is how often a forwarded request checks that its star is still there.
const goneEvery = 500 * time.Millisecond

var errStarGone = errors.New("it has lost its registration")

// whileThere returns a context that ends once the star at a URL is gone. A frozen star keeps its
// connections open, and never answers.
func (h *handler) whileThere(ctx context.Context, url string) (_ context.Context, stop func()) {
	peers, ok := h.Service.(Peers)
	if !ok {
		return ctx, func() {}
	}
	ctx, cancel := context.WithCancelCause(ctx)
	var check func()
	check = func() {
		switch {
		case ctx.Err() != nil:
		case peers.Gone(ctx, url):
			cancel(errStarGone)
		default:
			time.AfterFunc(goneEvery, check)
		}
	}
	first := time.AfterFunc(goneEvery, check)
	return ctx, func() { first.Stop(); cancel(nil) }
}

// refusedError is the error of a request that was not forwarded, because the star refuses connections.
type refusedError struct{ error }

func (e refusedError) Unwrap() error { return e.error }
