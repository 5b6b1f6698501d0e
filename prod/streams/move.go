package streams

import (
	"context"
	"errors"
	"log/slog"
	"maps"
	"slices"
	"sync/atomic"
	"time"

	"nova/core"
	"nova/core/serve"
	"nova/internal/inuse"
	"nova/prod/api"
	"nova/prod/api/resolve"
	"nova/prod/roster"
	"nova/prod/s2"
	"nova/prod/star"
)

const (
	// steadyFor is how long the same stars must have taken streams before any is moved, and the
	// least time between two moves.
	steadyFor = 30 * time.Second
	// Streams move if this server leads more, or another less, than these percentages of the mean.
	tooMany, tooFew = 120, 75
	// pinnedFor is how long a stop waits for the requests that cannot go on at another leader.
	pinnedFor = 500 * time.Millisecond
	// movePoll is the time between two looks at a move's progress.
	movePoll = 20 * time.Millisecond
)

var errMoved = s2.Errorf(s2.CodeHotServer, "the stream has just moved to another server: try again")

// moves keeps a process from claiming the streams back that it is giving away. During a move it
// claims none, and afterwards each open request looks for its stream's leader again.
type moves struct {
	count   atomic.Uint64
	running atomic.Pointer[chan struct{}] // closed at the end of the move; nil: none runs
	pinned  inuse.Streams                 // requests with resolve.Try.Pins
}

// begin starts a move. withdraw makes lead miss the streams. One move runs at a time.
func (m *moves) begin(withdraw func()) (end func()) {
	running := make(chan struct{})
	m.running.Store(&running)
	m.count.Add(1) // for the followers that withdraw wakes
	withdraw()
	m.count.Add(1) // for the requests that have looked in between
	return func() {
		m.running.Store(nil)
		close(running)
	}
}

// awaitMove returns once no move is running, or with an elsewhere if the move is not the stream's.
func (s *Service) awaitMove(ctx context.Context, k *known, try resolve.Try) error {
	running := s.moves.running.Load()
	if running == nil {
		return nil
	}
	_, _, err := s.route(ctx, k, try, true)
	self := s.Roster.View().Self.URL // "" in a solitary roster: any URL may be this server's.
	if to, ok := errors.AsType[elsewhere](err); ok && self != "" && to.URL != self {
		return err
	}
	select {
	case <-*running:
		return nil
	case <-ctx.Done():
		return errMoved
	}
}

func (s *stream) hasMissedAMove() bool { return s.moves != s.service.moves.count.Load() }

// checkLeader returns an error if the stream was moved away since the request last looked.
func (s *stream) checkLeader(ctx context.Context, k *known, try resolve.Try) error {
	count := s.service.moves.count.Load()
	if count == s.moves || s.try.Pins {
		return nil
	}
	if star, err := s.service.lead(ctx, k, try); err != nil || star != s.star {
		return errMoved // The next try reports any other cause.
	}
	s.moves = count
	return nil
}

// HandOver gives all streams to other servers. After withdraw, Star must return nil. end then ends
// the stars, while requests wait. It must not be called while Balance runs.
func (s *Service) HandOver(withdraw, end func()) {
	stars := []*star.Star{s.Star(core.Standard), s.Star(core.Express)}
	defer s.moves.begin(withdraw)()
	for began := time.Now(); len(s.moves.pinned.Sorted()) > 0 && time.Since(began) < pinnedFor; {
		time.Sleep(movePoll)
	}
	end()
	for _, star := range stars {
		if star != nil {
			star.LeaveAll()
		}
	}
}

// steadiness is since when the same processes have taken streams.
type steadiness struct {
	servers []string
	since   time.Time
}

// Balance gives away the streams whose preferred star is elsewhere, if the servers lead very unequal numbers.
// No stream leaves that star, so moves end once the servers stay the same. Call it every few seconds,
// from one goroutine.
func (s *Service) Balance(ctx context.Context, log *slog.Logger) {
	view := s.Roster.View()
	var servers []string
	for _, m := range view.Peers() {
		if view.TakesStreams(m.URL) && len(m.Failing) <= len(view.Self.Failing) {
			servers = append(servers, m.ID)
		}
	}
	unwell := !view.Current || len(view.Self.Failing) > 0 || s.admit(core.RefuseCreates) != nil
	if unwell || !slices.Equal(servers, s.steady.servers) {
		s.steady = steadiness{servers, time.Now()}
	}
	if s.Together || time.Since(s.steady.since) < steadyFor || !s.places(ctx, resolve.Try{}) {
		return
	}
	s.steady.since = time.Now()
	for class := range core.Class(core.Classes) {
		if star := s.Star(class); star != nil {
			if streams := s.misplaced(ctx, &view, star); len(streams) > 0 {
				log.Info("streams move to servers that lead fewer", "moved", len(streams), "led", star.Led())
				s.Roster.CountMoved(len(streams))
				s.release(ctx, star, streams)
			}
		}
	}
}

// misplaced returns the streams that a star should give away.
func (s *Service) misplaced(ctx context.Context, view *roster.View, star *star.Star) (streams []uint64) {
	ctx, cancel := context.WithTimeout(ctx, knownFor)
	defer cancel()
	stars, _ := s.stars(ctx) // Without them there is no candidate.
	var among [core.Classes][]candidate
	for class := range core.Class(core.Classes) {
		if all := s.candidates(view, stars, class); isUneven(all, view.Self.Leads) {
			among[class] = all
		}
	}
	if among[core.Standard] == nil && among[core.Express] == nil {
		return nil
	}
	s.mu.Lock()
	known := maps.Clone(s.known)
	s.mu.Unlock()
	led, pinned := star.LedStreams(), s.moves.pinned.Sorted()
	for at, k := range known {
		_, isLed := slices.BinarySearch(led, k.id)
		_, isPinned := slices.BinarySearch(pinned, k.id)
		if all := among[k.stream.Class]; isLed && !isPinned && all != nil && preferredStar(all, at).server.ID != view.Self.ID {
			streams = append(streams, k.id)
		}
	}
	slices.Sort(streams)
	return streams
}

// isUneven reports whether a server that leads so many streams should give some away.
func isUneven(among []candidate, own int) bool {
	all, least, n := 0, own, len(among)
	for _, c := range among {
		all, least = all+c.server.Leads, min(least, c.server.Leads)
	}
	return own*n > all && (100*own*n > tooMany*all || 100*least*n < tooFew*all)
}

// release ends a star's chain, which is the only way for streams to leave it. The star claims the
// others again at their next requests.
func (s *Service) release(ctx context.Context, star *star.Star, streams []uint64) {
	ctx, cancel := context.WithTimeout(ctx, s.openTimeout())
	defer cancel()
	defer s.moves.begin(func() {
		for _, id := range streams {
			star.Leave(id)
		}
	})()
	// An append that is still on its way at the roll keeps its stream here until the next move.
	time.Sleep(100*time.Millisecond + 3*s.Session.StoreLatency())
	old := star.Leader()
	star.Roll()
	for range roster.Ticks(ctx, movePoll) {
		if s.hasEnded(ctx, old) {
			return
		}
	}
}

// hasEnded reports whether requests are routed by a copy of the rows in which a chain has ended.
func (s *Service) hasEnded(ctx context.Context, of serve.Leader) bool {
	if _, err := s.stars(ctx); err != nil {
		return false
	}
	open, err := s.isOpen(ctx, chain{of.Star, of.Epoch})
	return err == nil && !open
}

func (k *known) address() api.Address {
	return api.Address{Basin: k.stream.Bucket, Stream: k.stream.Name}
}
