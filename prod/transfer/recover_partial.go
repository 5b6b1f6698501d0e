package transfer

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"nova/prod/client"
	"nova/prod/restore"
	"nova/prod/s2"
)

// ErrLeftClosed is wrapped by the error of a recovery whose time is no longer kept, if Recovery.AcceptLoss
// would open what an earlier run has copied.
var ErrLeftClosed = errors.New("an earlier run has left its result unfinished, and closed")

// mostSearched bounds the streams that are asked only to explain an error, which is usually a mistyped time.
const mostSearched = 100

// partial is a closed stream whose source is gone.
type partial struct {
	name   Name
	server *client.Client // has a key that the stream admits
}

// search looks for the closed results of an order, and for those that were created before the earliest time
// that is kept. Whichever recovery created these had a still earlier time, which its user may not know.
type search struct {
	*session
	own, every, other *client.Client // with the key of this order, of every one, and of none
	keptFrom          time.Time
}

// keepPartial ends a recovery whose time is no longer kept. With AcceptLoss it opens what was copied.
func (r *Recovery) keepPartial(ctx context.Context, gone *restore.OutsideError) error {
	var found []partial
	var opener *client.Client
	s, err := r.beginSearch(ctx, gone)
	if err == nil {
		found, err = s.findPartial(ctx)
		if err == nil && s.order.Stream == "" {
			opener, err = s.findOpener(ctx, found)
		}
	}
	switch {
	case err != nil && r.AcceptLoss:
		return unchanged(errors.Join(gone, err))
	case !r.AcceptLoss && (len(found) > 0 || (opener != nil && opener == s.every)):
		return unchanged(fmt.Errorf("%w; %w", gone, ErrLeftClosed))
	case !r.AcceptLoss: // Only opening a newer basin would tell it from that of a recovery which can be resumed.
		return unchanged(gone)
	}
	opened := false
	if opener != nil {
		err := openBasin(ctx, opener, s.order.ToBasin)
		if opened = err == nil; opened {
			s.OnWarning(s.order.ToBasin + " keeps the streams that it has. Any that were not copied yet are given up")
		} else if !isClosed(err) {
			return err
		}
	}
	if !opened && len(found) == 0 {
		return unchanged(gone)
	}
	for _, p := range found {
		if err := s.openPartial(ctx, p); err != nil {
			return atTarget(err)
		}
	}
	r.Result, r.Partial = s.sent(targetOf(s.order)), true
	return nil
}

func (r *Recovery) beginSearch(ctx context.Context, gone *restore.OutsideError) (*search, error) {
	s, err := r.begin(ctx, gone.Cluster)
	if err != nil {
		return nil, err
	}
	own, errOwn := s.connect(s.keyOf(s.order))
	every, errEvery := s.connect(s2.AnyRecovery)
	other, errOther := s.connect(ofNoRecovery)
	return &search{s, own, every, other, timeOf(gone.Earliest - 2*s.Config.Dials.Skew)}, cmp.Or(errOwn, errEvery, errOther)
}

// clientFor returns the client that may open what was created at a time, which is zero if unknown.
func (s *search) clientFor(created time.Time) *client.Client {
	if !created.IsZero() && created.Before(s.keptFrom) {
		return s.every
	}
	return s.own
}

// findPartial returns the closed streams. Without AcceptLoss it returns the first, and may miss that.
func (s *search) findPartial(ctx context.Context) (found []partial, _ error) {
	searched := 0
	for info, err := range s.results(ctx, s.own, s.order) {
		name, closed := Name{s.order.ToBasin, info.Name}, false
		if s.order.Stream != "" {
			info, _ = describe(ctx, s.own, name) // Without its age, only this order's key counts.
		}
		server := s.clientFor(info.CreatedAt)
		if err == nil {
			closed, err = isClosedFor(ctx, server.Stream(name.Basin, name.Stream), s.other.Stream(name.Basin, name.Stream))
		}
		if closed {
			found = append(found, partial{name, server})
		} else if err != nil && !isAbsent(err) {
			return nil, atTarget(err)
		}
		if searched++; !s.AcceptLoss && (closed || searched == mostSearched) {
			break
		}
	}
	return found, nil
}

// findOpener returns the client with which to open the target's basin, or nil unless that is closed.
func (s *search) findOpener(ctx context.Context, found []partial) (*client.Client, error) {
	if err := openBasin(ctx, s.other, s.order.ToBasin); err == nil || isAbsent(err) { // That key opens nothing.
		return nil, nil
	} else if !isClosed(err) {
		return nil, err
	}
	for info, err := range s.own.Basins(ctx, s.order.ToBasin) {
		if err == nil && info.Name == s.order.ToBasin {
			return s.clientFor(info.CreatedAt), nil
		} else if err != nil && !s2.HasCode(err, s2.CodePermissionDenied) {
			return nil, atTarget(err)
		}
	}
	if len(found) > 0 { // The token cannot list the basin, which is older than its streams.
		return found[0].server, nil
	}
	return s.own, nil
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
	return nil
}
