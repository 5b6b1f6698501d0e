package star

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"nova/core"
	"nova/core/keys"
	"nova/core/serve"
	"nova/core/transcript"
	"nova/internal/sizes"
	"nova/prod/star/records"
)

const (
	// concurrentCreates bounds the transactions that create streams at the same time.
	concurrentCreates = 16
	// createSpacing is the least time between two transactions that are not full.
	createSpacing = 4 * time.Millisecond
	// ledSpacing is the same while all waiting streams have a leader. Such streams are created by
	// their first use, one by one, and each transaction leads to several more requests.
	ledSpacing = 40 * time.Millisecond
	// quietAfter is how long after the last create one with a leader counts as alone.
	quietAfter = time.Second
)

// creates gathers the streams that callers create at the same time into few transactions.
type creates struct {
	mu      sync.Mutex
	waiting []pendingCreate
	running int
	counter uint64      // of the last batch; the next takes the next counter
	began   time.Time   // the last batch
	asked   time.Time   // the last create
	timer   *time.Timer // begins the next batch; or nil
}

type pendingCreate struct {
	ctx    context.Context
	spec   serve.Spec
	result chan serve.Created
}

// CreateStream is Create, and also returns when the stream was created; 0 if only its descriptor can
// tell. A create that is alone goes at once, and takes the lowest free id. If the basin is not at
// spec.Basin any more, the error has the reason serve.Undecided.
func (s *Session) CreateStream(ctx context.Context, spec serve.Spec) (id uint64, birth core.Ms, err error) {
	r, err := s.tryCreate(ctx, spec)
	switch {
	case err != nil:
		return 0, 0, fmt.Errorf("create stream %s/%s: %w: %w", spec.Bucket, spec.Name, records.ErrUndecided, err)
	case r.Verdict == core.Done:
		return r.ID, r.Birth, records.ReasonError(r.Reason)
	case spec.Basin.Key != "":
		if rows, err := s.Get(ctx, spec.Basin.Key); err == nil && rows[0].Version != spec.Basin {
			return 0, 0, records.ReasonError(serve.Undecided)
		}
	}
	id, err = s.createAlone(ctx, spec)
	return id, 0, err
}

// tryCreate runs a machine once: for this stream, or for a batch if others are being created.
func (s *Session) tryCreate(ctx context.Context, spec serve.Spec) (r serve.Created, err error) {
	c := &s.creates
	c.mu.Lock()
	quiet := spec.Leader.Epoch == 0 || time.Since(c.asked) >= quietAfter
	c.asked = time.Now()
	if quiet && c.running == 0 && len(c.waiting) == 0 {
		c.running, c.counter = 1, rand.Uint64N(keys.StreamCounters) // Other processes begin elsewhere.
		c.mu.Unlock()
		defer s.createsEnded()
		var m serve.Create
		err = s.driveMachine(ctx, transcript.Begin{Role: transcript.Create, Spec: spec}, &m, func(t core.Turn) bool {
			r.Verdict = m.Step(t, &s.host.Env, spec)
			return r.Verdict != core.Working
		})
		r.ID, r.Reason = m.ID, m.Reason
		return r, err
	}
	p := pendingCreate{ctx, spec, make(chan serve.Created, 1)}
	c.waiting = append(c.waiting, p)
	s.beginCreates()
	c.mu.Unlock()
	select {
	case r = <-p.result:
		return r, nil
	case <-ctx.Done():
		return r, context.Cause(ctx)
	}
}

// beginCreates begins the batches that are full or due. The lock is held.
func (s *Session) beginCreates() {
	c := &s.creates
	c.waiting = slices.DeleteFunc(c.waiting, func(p pendingCreate) bool { return p.ctx.Err() != nil })
	for c.running < sizes.Limit(concurrentCreates, 2) && len(c.waiting) > 0 {
		full, spacing := c.limits()
		n := min(len(c.waiting), full)
		if wait := spacing - time.Since(c.began); wait > 0 && n < full {
			s.delayCreates(wait)
			return
		}
		c.running, c.counter, c.began = c.running+1, c.counter+1, time.Now()
		go s.createBatch(slices.Clone(c.waiting[:n]), c.counter)
		c.waiting = slices.Delete(c.waiting, 0, n)
	}
}

// limits returns the size of the next batch, and its distance from the last one if it is smaller.
func (c *creates) limits() (full int, spacing time.Duration) {
	full, spacing = serve.MaxCreates, ledSpacing
	for i := range min(len(c.waiting), serve.MaxCreates) {
		if c.waiting[i].spec.Leader.Epoch != 0 {
			full = serve.MaxLedCreates
		} else {
			spacing = createSpacing
		}
	}
	return full, spacing
}

// delayCreates calls beginCreates later. The lock is held.
func (s *Session) delayCreates(wait time.Duration) {
	c := &s.creates
	if c.timer != nil {
		c.timer.Reset(wait)
		return
	}
	c.timer = time.AfterFunc(wait, func() {
		c.mu.Lock()
		defer c.mu.Unlock()
		s.beginCreates()
	})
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
		return m.Step(t, &s.host.Env, specs, counter)
	})
	for i, p := range batch {
		if err == nil {
			p.result <- *m.Results.At(i)
		}
		close(p.result) // Without a result the caller tries alone, and meets the error itself.
	}
}
