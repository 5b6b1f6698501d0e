package streams

import (
	"sync"
	"time"

	"nova/prod/access/tenant"
	"nova/prod/api"
	"nova/prod/api/resolve"
	"nova/prod/s2"
)

// overloaded returns the refusal of an append that would wait for too long.
func (s *Service) overloaded() error {
	return s2.Errorf(s2.CodeRateLimited, "the server has more appends than it can write, and has appended nothing of this one: "+
		"retry later, send larger batches, or %s", s.Session.Pressure().OverloadAdvice())
}

// admitFirst returns the refusal of a request's first batch, or nil.
func (s *stream) admitFirst() error {
	if s.star.Refuses(s.sender) {
		return s.service.overloaded()
	}
	return nil
}

// refusesAtOnce reports whether a single batch is for an overloaded star of this process. Its refusal
// must cost no reads, which would slow that star further.
func (s *Service) refusesAtOnce(q *resolve.Request, k *known) bool {
	star := s.Star(k.stream.Class)
	return q.OnlyBatch && star != nil && star.Refuses(q.Sender()) && star.Leads(k.id)
}

// lookups is the appends that wait for the notices, or for the rows of their streams. With a slow metastore, or
// more active streams than a process knows, appends queue here, where star.Star.Overloaded does not see them.
type lookups struct {
	mu      sync.Mutex
	waiting tenant.Shares
	took    time.Duration // the last one to end
}

// beginLookup counts an append among the lookups until end is called, or refuses it.
func (s *Service) beginLookup(sender tenant.ID) (end func(), err error) {
	l, limit, begun := &s.lookups, s.Limits.OverloadRequests(), time.Now()
	l.mu.Lock()
	defer l.mu.Unlock()
	isOverload := s.Limits.Overloaded(l.waiting.Total(), l.took) && l.took > changeRequests*s.Session.UnloadedStoreLatency()
	if isOverload && !l.waiting.Spares(sender, limit) {
		return nil, s.overloaded()
	}
	l.waiting.Add(sender, 1, limit)
	return func() {
		l.mu.Lock()
		defer l.mu.Unlock()
		l.waiting.Add(sender, -1, limit)
		l.took = time.Since(begun)
	}, nil
}

// unlessOverloaded runs what finds or creates a stream, and counts it among the lookups.
func (s *Service) unlessOverloaded(q *resolve.Request, find func() (*known, error)) (*known, error) {
	if q.Purpose == api.ToAppend {
		end, err := s.beginLookup(q.Sender())
		if err != nil {
			return nil, err
		}
		defer end()
	}
	return find()
}
