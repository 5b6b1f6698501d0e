package daemon

import (
	"context"
	"fmt"

	"nova/core"
	"nova/core/serve"
)

// Unabsorbed is where those records of a stream may be that no ref names yet.
type Unabsorbed struct {
	Star    *Star
	Stream  uint64
	MaxAge  core.Ms        // the stream's policy
	Extents []serve.Extent // what TailWithoutLeader has returned, if anything
}

// ReadUnabsorbed is ReadRecent, or else ReadExtents. Like Read, it ends with Trimmed at expired records.
func (s *Session) ReadUnabsorbed(ctx context.Context, u Unabsorbed, from, end uint64, f func(*Record) error) (next uint64, err error) {
	if next, err = s.readRecent(ctx, u, from, end, f); err != nil || next > from {
		return next, err
	}
	return s.ReadExtents(ctx, u.Extents, from, end, s.unlessExpired(ctx, u.MaxAge, u.Extents, f))
}

// longestDelivery is more time than a client gets to take the records of one plan.
const longestDelivery core.Ms = 6 * 3_600_000

// unlessExpired wraps f, which takes the records of some extents in order. A slow client may reach
// a record only after it has expired.
func (s *Session) unlessExpired(ctx context.Context, maxAge core.Ms, extents []serve.Extent, f func(*Record) error) func(*Record) error {
	if maxAge == 0 || len(extents) == 0 || extents[0].Newest+maxAge > s.c.now()+longestDelivery {
		return f
	}
	return func(r *Record) error {
		for extents[0].End() <= r.SeqNum {
			extents = extents[1:]
		}
		limit := serve.AgeLimit{MaxAge: maxAge, Now: s.c.now()}
		if next := limit.Skip(extents); next > 0 {
			return s.expiredBelow(ctx, next)
		}
		return f(r)
	}
}

// expiredBelow returns Trimmed, unless the clock is wrong: a reader must not pass over live records.
func (s *Session) expiredBelow(ctx context.Context, next uint64) error {
	isAhead := func() bool {
		storeAhead, known := s.c.s3.Skew()
		return known && -storeAhead > s.c.Dials.Skew+dateTolerance
	}
	if isAhead() { // The store's last answer may only have been slow.
		s.c.askClock(ctx)
	}
	if isAhead() {
		return fmt.Errorf("the records below %d look expired, but this process's clock is ahead of the store's: set the clocks: %w", next, ErrUndecided)
	}
	return &Trimmed{First: next}
}
