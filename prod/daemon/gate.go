package daemon

import (
	"context"
	"errors"
	"slices"
	"strings"

	"nova/core"
	"nova/core/keys"
	"nova/core/serve"
	"nova/internal/remedy"
	"nova/internal/retry"
	"nova/prod/gate"
)

// ErrRestoring says that a restore has not finished.
var ErrRestoring = remedy.RestoreAgain.After("wait for it, or").Errorf("the metastore holds an unfinished restore")

// MayAnswer reports whether the process may answer a request that has just come. One with a replaceable
// star waits for a confirmation, if the last is too old. Any other checks only its tails in that way.
func (c *Cluster) MayAnswer(ctx context.Context) bool {
	return c.Gate.MayAnswer(ctx)
}

// IsSuperseded reports whether the process has learned that a restore has begun a later generation.
func (c *Cluster) IsSuperseded() bool { return errors.Is(c.Gate.Err(), gate.ErrSuperseded) }

// openGate checks etcd against the buckets. Whoever only looks needs the gate for nothing more.
func (c *Cluster) openGate(ctx context.Context) (err error) {
	c.Gate, err = gate.Open(ctx, gate.Config{
		Env:       core.Env{Dials: c.Dials, Stores: c.Stores, Generation: c.Generation},
		ClusterID: c.identity.ID, Meta: c.Meta, Stores: c.objects, Retired: c.isRetired, Now: c.Now, Log: c.Log, Incidents: &c.incidents,
		Running: c.running.describe, Latency: c.s3.Latency, NoncePrefix: c.move.noncePrefix,
	})
	if err == nil && c.readOnly {
		err = c.Gate.AwaitFirstCheck(ctx)
		c.Gate.Close()
		c.Gate = nil
	} else if err == nil {
		c.checked, c.forMachine = c.Gate.Database(), c.Gate.ForMachine
	}
	return err
}

// awaitFirstCheck is for commands, which give up after a few writes that the gate has held back.
func (c *Cluster) awaitFirstCheck(ctx context.Context) error {
	if c.Gate == nil {
		return nil
	}
	return c.Gate.AwaitFirstCheck(ctx)
}

// UntilReconnection returns a context for work whose steps rely on its earlier commits. It ends when
// an older copy of the metastore may be answering, which can lack the commits that are not logged.
func (s *Session) UntilReconnection(ctx context.Context) (context.Context, context.CancelFunc) {
	return s.Cluster.forMachine(ctx)
}

// OnEachConnection calls do in the background once the metastore has passed the comparison with the buckets,
// and again after each reconnection, until Close. A call that fails is repeated.
func (c *Cluster) OnEachConnection(do func(context.Context) error) {
	c.background.Go(func() {
		for cause := gate.ErrReconnected; errors.Is(cause, gate.ErrReconnected); {
			connected, cancel := c.Gate.ForMachine(c.life)
			for connected.Err() == nil {
				if checked, err := c.Gate.Admit(connected); err == nil && do(checked) == nil {
					break
				}
				_ = retry.Sleep(connected, gate.CheckEvery(&c.Dials)) // The loop sees its end.
			}
			<-connected.Done()
			cause = context.Cause(connected)
			cancel()
		}
	})
}

// acrossReconnections runs the star's machine. Its successor is a new process to the cluster.
func (s *Star) acrossReconnections(run func() error) error {
	return s.host.acrossReconnections(s.ctx, func() error {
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
		for s.host.driver.Do(s.ctx, core.Take(serve.Queue)).Val != "" {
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
	s.host.env.Process = processName(s.id)
}

// isListed reports whether clients are told if a row is absent.
func isListed(key string) bool {
	kind, _, _ := strings.Cut(key, "/")
	return kind == "name" || kind == "basin" || kind == "token"
}

func lacksListed(rows []core.Row) bool {
	return slices.ContainsFunc(rows, func(r core.Row) bool { return r.Rev == 0 && isListed(r.Key) })
}

// awaitLog returns once every change so far is in the change log. Whoever has deleted a row may have
// died before that, and a restore would bring the row back.
func (s *Session) awaitLog(ctx context.Context) error {
	reply := s.host.driver.Do(ctx, core.Get(keys.StampKey))
	if _, definite := reply.Found(); !definite {
		return errors.New("the change log cannot be written: " + s.Cluster.whoIsAway())
	}
	return nil
}
