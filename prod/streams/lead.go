package streams

import (
	"context"
	"fmt"
	"time"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/core/serve"
	"nova/prod/api/resolve"
	"nova/prod/star"
	"nova/prod/star/records"
)

const (
	// openWithin bounds how long a request waits for a star to lead its stream. Clients give up
	// after some five seconds.
	openWithin = 4 * time.Second
	// Between two tries to open a stream the pause doubles from the first to the longest.
	firstPause, longestPause = 20 * time.Millisecond, 320 * time.Millisecond
)

// lead has a star of this process lead a stream. If another one does, the error says where it is.
func (s *Service) lead(ctx context.Context, k *known, try resolve.Try) (*star.Star, error) {
	own := s.Star(k.stream.Class)
	if own != nil && own.Leads(k.id) {
		return own, nil
	}
	ctx, cancel := context.WithTimeout(ctx, s.openTimeout())
	defer cancel()
	if own != nil {
		var done func()
		ctx, done = s.Session.Pressure().UnlessFull(ctx)
		defer done()
	}
	held, ended := false, make(chan struct{})
	defer s.openers.leave(k.id, ended)
	for pause := time.Duration(0); ; pause = min(max(2*pause, firstPause), longestPause) {
		if err := s.awaitMove(ctx, k, try); err != nil {
			return nil, err
		}
		star, takeOver, err := s.route(ctx, k, try, held)
		if err == nil && !star.Leads(k.id) && s.openers.enter(k.id, ended) != nil {
			err = fmt.Errorf("another request is opening the stream: %w", records.ReasonError(serve.Held))
		} else if err == nil {
			err = s.openOn(ctx, star, k.id, takeOver)
		}
		switch records.Reason(err) {
		case serve.Held:
			held = true
		case serve.Undecided, serve.Busy:
		default:
			return star, err
		}
		s.openers.await(ctx, k.id, ended, pause)
		if ctx.Err() != nil {
			return nil, err
		}
		if own != nil && own.Leads(k.id) {
			return own, nil
		}
	}
}

func (s *Service) openOn(ctx context.Context, star *star.Star, id, takeOver uint64) error {
	if star.Leads(id) {
		return nil
	}
	err := s.admit(core.RefuseTrims) // An open writes a row.
	switch {
	case err != nil:
	case takeOver != 0:
		_, err = star.TakeOver(ctx, id, takeOver)
	default:
		_, err = star.TryOpen(ctx, id)
	}
	return err
}

// route chooses the star of this process that opens a stream, and an epoch that it takes over. Or it
// returns an elsewhere. A stream stays with its leader. One that has none goes where place
// says, or to a star of its class, and from format 2 on to any star if there is none.
func (s *Service) route(ctx context.Context, k *known, try resolve.Try, held bool) (star *star.Star, takeOver uint64, err error) {
	own := s.Star(k.stream.Class)
	if own != nil && !held && k.leader.Load() == nil && !s.places(ctx, try) {
		return own, 0, nil
	}
	stars, err := s.stars(ctx)
	if err != nil {
		return nil, 0, err
	}
	at, last, err := s.leaderOf(ctx, k, stars)
	if err != nil {
		return nil, 0, err
	}
	ofClass := s.peers.urlOfClass(stars, k.stream.Class)
	leader, led := stars[at.star]
	switch local := s.Star(leader.Class); {
	case !led:
		if err := s.place(ctx, try, k.address(), k.stream.Class, last); err != nil {
			return nil, 0, err
		}
	case local != nil && local.Process() == leader.Process:
		if local != own && (own != nil || ofClass != "") && s.handsOver(local, at.epoch) {
			return nil, 0, fmt.Errorf("the stream is moving to a server of class %s: %w", k.stream.Class, records.ReasonError(serve.Held))
		}
		return local, 0, nil
	case s.peers.isEnding(leader.Process, at.epoch):
		takeOver = at.epoch
	case s.isUnreached(leader.URL):
		return nil, 0, fmt.Errorf("server %s leads the stream, and does not answer: %w", at.star, records.ReasonError(serve.Held))
	case leader.URL != "":
		return nil, 0, elsewhere{URL: leader.URL}
	default:
		return nil, 0, fmt.Errorf("server %s leads the stream, and has published no address for clients: %w", at.star, records.ReasonError(serve.Held))
	}
	switch other := s.Star((k.stream.Class + 1) % core.Classes); {
	case own != nil:
		return own, takeOver, nil
	case ofClass != "":
		return nil, 0, elsewhere{URL: ofClass, Assigns: true}
	case other != nil && s.recentNotices(ctx).Rev != 0:
		return other, takeOver, nil
	}
	return nil, 0, fmt.Errorf("no server of class %s serves clients: start one: %w", k.stream.Class, records.ReasonError(serve.NotOpen))
}

// handsOver has a star that leads streams of another class roll, so that these can leave its chain.
// It reports whether the epoch is ending.
func (s *Service) handsOver(star *star.Star, epoch uint64) bool {
	if epoch != 0 && s.peers.end(star.Process()) {
		star.Roll()
	}
	return s.peers.isEnding(star.Process(), epoch)
}

// leaderOf returns the open chain of a registered star that has a stream; zero: there is none. A stream
// stays on a chain while that is open, so its rows are read only once. If it has no leader, former
// is the star that has led it last.
func (s *Service) leaderOf(ctx context.Context, k *known, stars map[string]format.Star) (_ chain, former string, _ error) {
	serves := func(c chain) (bool, error) {
		if _, registered := stars[c.star]; !registered {
			return false, nil
		}
		return s.isOpen(ctx, c)
	}
	if last := k.leader.Load(); last != nil {
		if ok, err := serves(*last); ok || err != nil {
			return *last, "", err
		}
		k.leader.Store(nil)
	}
	rows, err := s.Session.Get(ctx, keys.Writer(k.id))
	if err != nil {
		return chain{}, "", err
	}
	writer, _ := format.DecodeWriter(rows[0].Val) // The open reports a damaged record.
	c := chain{writer.Star, writer.Epoch}
	if ok, err := serves(c); !ok {
		return chain{}, c.star, err
	}
	k.leader.Store(&c)
	return c, "", nil
}
