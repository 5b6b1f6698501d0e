package streams

import (
	"context"

	"nova/core/serve"
	"nova/prod/daemon"
	"nova/prod/front"
)

// earlyTail is a read's question for the tail, which is asked while the stream's rows are read. Each
// takes a request to the metastore.
type earlyTail struct {
	star *daemon.Star
	id   uint64
	done chan struct{} // closed when the following are set
	tail serve.Tail
	err  error
}

// askTailEarly returns nil unless the request needs the tail, and this process leads the stream.
func (s *Service) askTailEarly(ctx context.Context, k *known) *earlyTail {
	star := s.Star(k.stream.Class)
	if !front.TailFirst(ctx) || star == nil || !star.Leads(k.id) || s.Session.Pressure().Full() {
		return nil
	}
	e := &earlyTail{star: star, id: k.id, done: make(chan struct{})}
	go func() {
		defer close(e.done)
		e.tail, e.err = star.Tail(s.tailContext(), k.id)
	}()
	return e
}

// askStar asks the stream's star for the tail, unless Open has got it from that star.
func (s *stream) askStar(ctx context.Context) (serve.Tail, error) {
	if e := s.early; e != nil && e.star == s.star && e.id == s.known.id {
		if <-e.done; e.err == nil {
			return e.tail, nil
		}
	}
	return s.star.Tail(ctx, s.known.id)
}
