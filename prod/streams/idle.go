package streams

import (
	"context"

	"nova/prod/api/resolve"
	"nova/prod/s2"
	"nova/prod/star"
)

// leavesIdle reports whether a request has s2.LeaveIdleHeader, and can do without a leader: only that wakes a follower.
func leavesIdle(q *resolve.Request) bool {
	return q.Read != nil && !q.Read.Follows() && q.Header.Get(s2.LeaveIdleHeader) == "true"
}

// readIdle returns a stream that is read by its refs, without the write that gives it a leader. It returns nil unless
// the stream is known to be idle: no star leads it, and all its records are absorbed, since one of them may be a trim.
// The caller then opens it as usual, which also reports a failure.
func (s *Service) readIdle(ctx context.Context, q *resolve.Request, k *known) *stream {
	own := s.Star(k.stream.Class)
	if own == nil || own.Leads(k.id) || s.mayBeLedElsewhere(ctx, k, own) {
		return nil
	}
	end, unabsorbed, err := s.Session.TailWithoutLeader(ctx, k.id)
	if err != nil || len(unabsorbed) > 0 {
		return nil
	}
	tail := requestTail{opened: new(positionOf(end)), leavesIdle: true}
	return &stream{service: s, star: own, at: q.At, known: k, purpose: q.Purpose, tail: tail}
}

// mayBeLedElsewhere reports whether a stream is on the open chain of another star, which may have it in memory.
func (s *Service) mayBeLedElsewhere(ctx context.Context, k *known, own *star.Star) bool {
	stars, err := s.stars(ctx)
	if err != nil {
		return true
	}
	at, _, err := s.leaderOf(ctx, k, stars)
	leader, isLed := stars[at.star]
	return err != nil || (isLed && leader.Process != own.Process())
}
