package daemon

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"

	"nova/core"
	"nova/core/keys"
	"nova/core/serve"
	"nova/core/transcript"
)

// createsAbreast bounds the transactions that create streams at the same time.
const createsAbreast = 16

// creates gathers the streams that callers create at the same time into few transactions.
type creates struct {
	mu      sync.Mutex
	waiting []pendingCreate
	running int
	counter uint64 // of the last batch; the next takes the next counter
}

type pendingCreate struct {
	ctx    context.Context
	spec   serve.Spec
	result chan serve.Created
}

// CreateStream is Create, and also returns when the stream was created; 0 if only its descriptor can
// tell. A create that is alone goes at once, and takes the lowest free id.
func (s *Session) CreateStream(ctx context.Context, spec serve.Spec) (id uint64, birth core.Ms, err error) {
	c, p := &s.creates, pendingCreate{ctx, spec, make(chan serve.Created, 1)}
	c.mu.Lock()
	if c.running == 0 {
		c.running, c.counter = 1, rand.Uint64N(keys.StreamCounters) // Other processes begin elsewhere.
		c.mu.Unlock()
		defer s.createsEnded()
		id, err = s.createAlone(ctx, spec)
		return id, 0, err
	}
	c.waiting = append(c.waiting, p)
	s.beginCreates()
	c.mu.Unlock()
	select {
	case <-ctx.Done():
		return 0, 0, fmt.Errorf("create stream %s/%s: %w: %w", spec.Bucket, spec.Name, ErrUndecided, context.Cause(ctx))
	case r := <-p.result:
		if r.Verdict == core.Done {
			return r.ID, r.Birth, ReasonError(r.Reason)
		}
	}
	id, err = s.createAlone(ctx, spec)
	return id, 0, err
}

// beginCreates lets batches grow with the load: the more are running, the more creates must wait.
// The lock is held.
func (s *Session) beginCreates() {
	c := &s.creates
	c.waiting = slices.DeleteFunc(c.waiting, func(p pendingCreate) bool { return p.ctx.Err() != nil })
	for c.running < createsAbreast && len(c.waiting) > 0 && len(c.waiting) >= min(c.running*c.running/4, serve.MaxCreates) {
		n := min(len(c.waiting), serve.MaxCreates)
		c.running, c.counter = c.running+1, c.counter+1
		go s.createBatch(slices.Clone(c.waiting[:n]), c.counter)
		c.waiting = slices.Delete(c.waiting, 0, n)
	}
}

func (s *Session) createsEnded() {
	s.creates.mu.Lock()
	defer s.creates.mu.Unlock()
	s.creates.running--
	s.beginCreates()
}

func (s *Session) createBatch(batch []pendingCreate, counter uint64) {
	defer s.createsEnded()
	specs := make([]serve.Spec, len(batch))
	for i, p := range batch {
		specs[i] = p.spec
	}
	var m serve.CreateMany
	err := s.driveMachine(s.life, transcript.Begin{Role: transcript.CreateMany, Specs: specs, From: counter}, &m, func(t core.Turn) bool {
		return m.Step(t, &s.host.env, specs, counter)
	})
	for i, p := range batch {
		if err == nil {
			p.result <- *m.Results.At(i)
		}
		close(p.result) // Without a result the caller tries alone, and meets the error itself.
	}
}
