package star

import (
	"context"
	"fmt"

	"nova/core"
	"nova/core/serve"
	"nova/prod/driver"
	"nova/prod/star/records"
)

// Unabsorbed is where those records of a stream may be that no ref names yet.
type Unabsorbed struct {
	Star    *Star
	Stream  uint64
	MaxAge  core.Ms        // the stream's policy
	Extents []serve.Extent // what TailWithoutLeader has returned, if anything
	Page    Page           // how much the reader expects to take
}

// ReadUnabsorbed is ReadRecent, or else ReadExtents. Like Read, it ends with Trimmed at expired records.
func (s *Session) ReadUnabsorbed(ctx context.Context, u Unabsorbed, from, end uint64, f func(*records.Record) error) (next uint64, err error) {
	if next, err = s.readRecent(ctx, u, from, end, f); err != nil || next > from {
		return next, err
	}
	return s.ReadExtents(ctx, u.Extents, from, end, s.unlessExpired(ctx, u.Stream, u.MaxAge, u.Extents, f))
}

// longestDelivery is more time than a client gets to take the records of one plan.
const longestDelivery core.Ms = 6 * 3_600_000

// unlessExpired wraps f, which takes the records of some extents in order. A slow client may reach
// a record only after it has expired. The policy may have changed by then, so maxAge only says when
// to read the descriptor again.
func (s *Session) unlessExpired(ctx context.Context, id uint64, maxAge core.Ms, extents []serve.Extent, f func(*records.Record) error) func(*records.Record) error {
	if maxAge == 0 || len(extents) == 0 || extents[0].Newest+maxAge > s.now()+longestDelivery {
		return f
	}
	var lead core.Ms
	return func(r *records.Record) error {
		for extents[0].End() <= r.SeqNum {
			extents = extents[1:]
		}
		now := s.now() // It is not later than the read of the policy.
		skip := func() uint64 { return serve.AgeLimit{MaxAge: maxAge, Now: now - lead}.Skip(extents) }
		if skip() == 0 {
			return f(r)
		}
		info, err := s.Info(ctx, id)
		if err != nil {
			return err
		}
		maxAge = info.Stream.MaxAge
		if skip() == 0 {
			return f(r)
		}
		if lead, err = s.clockLead(ctx, maxAge); err != nil {
			return err
		}
		if next := skip(); next > 0 {
			return &Trimmed{First: next}
		}
		return f(r)
	}
}

// clockLead returns how far this process's clock is certainly ahead of the store's, and what a directory cannot
// prove of a policy's time. It fails if the first is unknown or more than allowed: a reader must not pass over live records.
func (s *Session) clockLead(ctx context.Context, maxAge core.Ms) (core.Ms, error) {
	lead, err := s.clock.Lead(ctx)
	if err != nil {
		return 0, fmt.Errorf("records look expired, but %w: %w", err, records.ErrUndecided)
	}
	return lead + s.Cluster.Endpoint.Disk().Unproven.Within(s.now(), maxAge), nil
}

// confirmExpired makes a plan that has met expired records again, if the store's clock is behind.
// That run is not journaled, because its turns do not have the driver's time.
func (s *Session) confirmExpired(ctx context.Context, m *serve.ReadPlan, id, from, limit uint64) error {
	lead, err := s.clockLead(ctx, m.MaxAge)
	if err != nil || lead == 0 {
		return err
	}
	ctx, done, err := s.beginCall(ctx)
	if err != nil {
		return err
	}
	defer done()
	*m = serve.ReadPlan{}
	var verdict core.Verdict
	err = s.host.Driver.Run(ctx, driver.StepFunc(func(t core.Turn) bool {
		t.Now -= lead
		verdict = m.Step(t, &s.host.Env, id, from, limit)
		return verdict != core.Working
	}))
	if err == nil && verdict != core.Done {
		return records.ErrUndecided
	}
	m.Until += lead
	return err
}
