package star

import (
	"context"
	"errors"
	"slices"

	"nova/core"
	"nova/core/keys"
	"nova/core/serve"
	"nova/prod/cluster"
	"nova/prod/gate"
)

// UntilReconnection returns a context for work whose steps rely on its earlier commits. It ends when
// an older copy of the metastore may be answering, which can lack the commits that are not logged.
func (s *Session) UntilReconnection(ctx context.Context) (context.Context, context.CancelFunc) {
	return s.Cluster.ForMachine(ctx)
}

// AcrossReconnections runs the star's machine. Its successor is a new process to the cluster.
func (s *Star) acrossReconnections(run func() error) error {
	return s.host.AcrossReconnections(s.ctx, func() error {
		err := run()
		if errors.Is(err, gate.ErrReconnected) {
			s.abandonRequests()
			if s.closing.Load() { // Nobody would ask a successor to close.
				return nil
			}
		}
		return err
	})
}

// abandonRequests answers every request as undecided. Those in the queue go too: the bytes of an
// answered append are dropped.
func (s *Star) abandonRequests() {
	drained := make(chan struct{})
	go func() {
		defer close(drained)
		for s.host.Driver.Do(s.ctx, core.Take(serve.Queue)).Val != "" {
			continue
		}
	}()
	s.giving.Lock()
	defer s.giving.Unlock()
	_ = s.queue.Push(s.ctx, "") // It fails only with s.ctx, which ends the draining too.
	<-drained
	s.mu.Lock()
	defer s.mu.Unlock()
	for id, to := range s.waiting {
		to <- serve.Answer{ID: id, Outcome: serve.Failed, Reason: serve.Undecided}
	}
	clear(s.waiting)
	s.led = ledStreams{}
	s.host.Env.Process = cluster.ProcessName(s.id)
}

func lacksListed(rows []core.Row) bool {
	return slices.ContainsFunc(rows, func(r core.Row) bool { return r.Rev == 0 && cluster.IsListed(r.Key) })
}

// awaitLog returns once every change so far is in the change log. Whoever has deleted a row may have
// died before that, and a restore would bring the row back.
func (s *Session) awaitLog(ctx context.Context) error {
	reply := s.host.Driver.Do(ctx, core.Get(keys.StampKey))
	if _, definite := reply.Found(); !definite {
		return errors.New("the change log cannot be written: " + s.Cluster.WhoIsAway())
	}
	return nil
}
