package transfer

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"nova/prod/client"
	"nova/prod/daemon"
	"nova/prod/s2"
)

// ErrLeftClosed is wrapped by the error of a recovery whose time is no longer kept, if Recovery.AcceptLoss
// would open what an earlier run has copied.
var ErrLeftClosed = errors.New("an earlier run has left its result unfinished, and closed")

// partial is a closed stream whose source is gone.
type partial struct {
	name   Name
	server *client.Client // has a key that the stream admits
}

// keepPartial ends a recovery whose time is no longer kept. With AcceptLoss it opens what was copied.
func (r *Recovery) keepPartial(ctx context.Context, gone *daemon.OutsideError) error {
	var found []partial
	s, err := r.begin(ctx, gone.Cluster)
	if err == nil && s.closes() {
		found, err = s.findPartial(ctx, gone)
	}
	switch {
	case err != nil && r.AcceptLoss:
		return unchanged(errors.Join(gone, err))
	case len(found) == 0:
		return unchanged(gone)
	case !r.AcceptLoss:
		return unchanged(fmt.Errorf("%w; %w", gone, ErrLeftClosed))
	}
	if s.order.Stream == "" { // First, because a repeat finds the basin only by a closed stream.
		if err := unlessClosed(openBasin(ctx, found[0].server, s.order.ToBasin)); err != nil {
			return err
		}
	}
	for _, p := range found {
		if err := s.openPartial(ctx, p); err != nil {
			return atTarget(err)
		}
	}
	r.Result, r.Partial = s.sent(targetOf(s.order)), true
	return nil
}

// findPartial returns the closed results of this order, and those that were created before the earliest
// time that is kept. Whichever recovery created these had a still earlier time, which its user may not know.
func (s *session) findPartial(ctx context.Context, gone *daemon.OutsideError) (found []partial, _ error) {
	own, errOwn := s.connect(s.keyOf(s.order))
	every, errEvery := s.connect(s2.AnyRecovery)
	other, errOther := s.connect(ofNoRecovery)
	if err := cmp.Or(errOwn, errEvery, errOther); err != nil {
		return nil, err
	}
	for info, err := range s.results(ctx, own, s.order) {
		p, closed := partial{Name{s.order.ToBasin, info.Name}, own}, false
		if s.order.Stream != "" {
			info, _ = describe(ctx, own, p.name) // Without its age, only this order's key counts.
		}
		if !info.CreatedAt.IsZero() && info.CreatedAt.Before(timeOf(gone.Earliest-2*s.Config.Dials.Skew)) {
			p.server = every
		}
		if err == nil {
			closed, err = isClosedFor(ctx, p.server.Stream(p.name.Basin, p.name.Stream), other.Stream(p.name.Basin, p.name.Stream))
		}
		if closed {
			found = append(found, p)
		} else if err != nil && !isAbsent(err) {
			return nil, atTarget(err)
		}
	}
	return found, nil
}

// openPartial gives a stream the default timestamps, since the settings of its source are gone too.
func (s *session) openPartial(ctx context.Context, p partial) error {
	stream, defaults := p.server.Stream(p.name.Basin, p.name.Stream), s2.DefaultStreamConfig()
	tail, err := stream.Tail(ctx)
	if err != nil {
		return err
	}
	s.OnWarning(fmt.Sprintf("%s keeps its records below number %d. Any later ones are given up, and their sequence numbers will be reused",
		p.name, tail.SeqNum))
	if _, err := stream.Configure(ctx, patchTo(s2.StreamConfig{Timestamping: defaults.Timestamping, DeleteOnEmpty: &s2.DeleteOnEmpty{}})); err != nil {
		return err
	}
	s.Progress().Streams.Add(1)
	return nil
}
