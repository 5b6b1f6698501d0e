package streams

import (
	"context"
	"time"

	"nova/core/keys"
	"nova/core/plan"
)

// noticeCopy is the notice rows as this process has read them last.
type noticeCopy struct {
	plan.Notices
	read time.Time // before the read was sent
}

// recentNotices returns the last copy of the notices. One caller at a time renews it before it is too
// old to count, and the others do not wait for that.
func (s *Service) recentNotices(ctx context.Context) *noticeCopy {
	last := s.notices.Load()
	if time.Since(last.read) < knownFor/2 || !s.renewing.TryLock() {
		return last
	}
	defer s.renewing.Unlock()
	ctx, cancel := context.WithTimeout(ctx, knownFor)
	defer cancel()
	now := time.Now()
	from, end := keys.NoticesRange()
	rows, more, err := s.Session.Scan(ctx, from, end, keys.NoticeGroups+1)
	if err != nil { // Then descriptors are read, and report the error.
		return last
	}
	next := &noticeCopy{plan.NoticesOf(rows, more), now}
	s.notices.Store(next)
	return next
}

// unchanged reports whether the notices showed, at most knownFor ago, that a descriptor is as it is known.
func (s *Service) unchanged(ctx context.Context, k *known) bool {
	n := s.recentNotices(ctx)
	return time.Since(n.read) <= knownFor && n.Unchanged(k.id, k.version)
}

// current reports whether an append may go by what is known of its stream.
func (s *Service) current(ctx context.Context, k *known) bool {
	return time.Since(k.read) <= knownFor || s.unchanged(ctx, k)
}
