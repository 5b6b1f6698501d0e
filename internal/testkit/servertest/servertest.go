// Package servertest runs a server in the background of a test.
package servertest

import (
	"context"
	"sync"

	"nova/prod/cluster"
	"nova/prod/server"
)

// Server is a call of server.Serve.
type Server struct {
	end     context.CancelCauseFunc
	serving sync.WaitGroup
	err     error // valid once it has returned
}

// Start returns once the roles run, or with the reason why they do not.
func Start(ctx context.Context, on *cluster.Cluster, r server.Roles) (*Server, error) {
	s, started := &Server{}, make(chan error, 2)
	ctx, s.end = context.WithCancelCause(ctx)
	r.Started = func(string) error { started <- nil; return nil }
	s.serving.Go(func() {
		s.err = server.Serve(ctx, on, r)
		started <- s.err
	})
	return s, <-started
}

// Wait returns the error of the server once it has ended.
func (s *Server) Wait() error {
	s.serving.Wait()
	return s.err
}

// Kill ends the server as a crash would.
func (s *Server) Kill() {
	s.end(server.ErrKilled)
	s.serving.Wait()
}
