// Package streams serves the streams of a cluster to the front of a process, with the stars of
// this process: it is the Service that package front asks.
//
//	service.go  finds a stream, and the star that leads it
//	stream.go   appends to an open stream, and reads it
//	pressure.go the same while etcd is full, or nearly
//	life.go     creates, configures and deletes streams
//	basins.go   the same for basins
//	tokens.go   issues, checks and revokes access tokens
//	config.go   configurations, as clients and as rows have them
//	errors.go   what clients are told
package streams

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"time"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/core/serve"
	"nova/prod/daemon"
	"nova/prod/front"
	"nova/prod/internal/access"
	"nova/prod/s2"
)

// Service serves the streams of a cluster.
type Service struct {
	Session *daemon.Session
	// Star is the star of a class in this process, or nil if there is none. It may change.
	Star func(core.Class) *daemon.Star

	tokens *access.Cache

	mu     sync.Mutex
	known  map[front.Address]*known
	marked chan struct{} // a basin was marked
}

var _ front.Service = (*Service)(nil)

// New makes a service.
func New(session *daemon.Session, star func(core.Class) *daemon.Star) *Service {
	s := &Service{Session: session, Star: star, known: map[front.Address]*known{}, marked: make(chan struct{}, 1)}
	s.tokens = access.NewCache(tokenSource{s})
	return s
}

// known is what was read of a stream a moment ago.
type known struct {
	id     uint64
	stream format.Stream
	first  uint64 // the first record that is not trimmed
	read   time.Time
}

const (
	// openWithin bounds how long a request waits for a star to lead its stream. Clients give up
	// after some five seconds.
	openWithin = 4 * time.Second
	// knownFor is how long an append goes by what is known of its stream. That a stream is
	// deleted shows at each append anyway: only a change of its configuration may go unseen.
	knownFor = time.Second
	// knownAtMost bounds how many streams are known.
	knownAtMost = 100_000
)

// find reads a stream's rows. The id is looked up only if it is not known: ids are never given
// out again, and the stream's own row says whether it stands.
func (s *Service) find(ctx context.Context, at front.Address) (*known, error) {
	s.mu.Lock()
	old := s.known[at]
	s.mu.Unlock()
	if old != nil {
		if k, err := s.read(ctx, at, old.id); err == nil || daemon.Reason(err) != serve.Deleted && daemon.Reason(err) != serve.NoStream {
			return k, err
		}
		s.forget(at) // Another stream may have the name by now.
	}
	id, err := s.Session.Lookup(ctx, at.Basin, at.Stream)
	if err != nil {
		return nil, err
	}
	return s.read(ctx, at, id)
}

// read reads the rows of a stream with an id.
func (s *Service) read(ctx context.Context, at front.Address, id uint64) (*known, error) {
	now := time.Now()
	in, err := s.Session.Info(ctx, id)
	if err != nil {
		return nil, err
	}
	if in.Stream.Deleted {
		return nil, daemon.ReasonError(serve.Deleted)
	}
	k := &known{id: id, stream: in.Stream, first: in.First, read: now}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.known[at] == nil && len(s.known) >= knownAtMost {
		for victim := range s.known { // Map order is random.
			delete(s.known, victim)
			break
		}
	}
	s.known[at] = k
	return k, nil
}

func (s *Service) forget(at front.Address) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.known, at)
}

// Open finds a stream, and has a star of this process lead it.
func (s *Service) Open(ctx context.Context, at front.Address, purpose front.Purpose) (front.Stream, error) {
	s.mu.Lock()
	k := s.known[at]
	s.mu.Unlock()
	if purpose == front.ToRead || k == nil || time.Since(k.read) > knownFor {
		var err error
		if k, err = s.find(ctx, at); daemon.Reason(err) == serve.NoStream {
			k, err = s.createOn(ctx, at, purpose)
		}
		if err != nil {
			return nil, tell(err, purpose, "open stream %s/%s", at.Basin, at.Stream)
		}
	}
	star, err := s.lead(ctx, k)
	if own := s.Star(k.stream.Class); err != nil && own != nil && s.admit(core.RefuseTrims) != nil {
		star, err = own, nil // Reads need no leader now, and appends are refused.
	}
	if err != nil {
		return nil, tell(unopened(err, purpose), purpose, "open stream %s/%s", at.Basin, at.Stream)
	}
	return &stream{service: s, star: star, at: at, known: k}, nil
}

// lead has a star of this process lead a stream. If another one does, the error says where it is.
func (s *Service) lead(ctx context.Context, k *known) (*daemon.Star, error) {
	star := s.Star(k.stream.Class)
	if star == nil {
		return nil, s.elsewhere(ctx, k)
	}
	if star.Leads(k.id) {
		return star, nil
	}
	ctx, cancel := context.WithTimeout(ctx, openWithin)
	defer cancel()
	ctx, done := s.Session.Pressure().UnlessFull(ctx)
	defer done()
	for {
		if err := s.admit(core.RefuseTrims); err != nil { // An open writes two rows.
			return nil, err
		}
		_, err := star.TryOpen(ctx, k.id)
		if err == nil {
			return star, nil
		}
		switch daemon.Reason(err) {
		case serve.Held: // Its star may have died: then its lease runs out.
			var elsewhere *front.Elsewhere
			if at := s.elsewhere(ctx, k); errors.As(at, &elsewhere) {
				return nil, at
			}
		case serve.Undecided, serve.Busy:
		default:
			return nil, err
		}
		if s.Session.Pause(ctx); ctx.Err() != nil {
			return nil, err
		}
	}
}

// elsewhere is the error that says which star serves a stream that no star of this process does:
// the one that leads it, or any of its class. If there is none, the error says so.
func (s *Service) elsewhere(ctx context.Context, k *known) error {
	rows, err := s.Session.Get(ctx, keys.StreamLease(k.id))
	if err != nil {
		return err
	}
	leader, _, _ := strings.Cut(rows[0].Val, "\n")
	from, end := keys.StarsRange()
	if leader != "" {
		from, end = keys.Star(leader), keys.Star(leader)+"\x00"
	}
	stars, _, err := s.Session.Scan(ctx, from, end, starsAtMost)
	if err != nil {
		return err
	}
	own := s.Star(k.stream.Class) != nil
	for _, row := range stars {
		star, err := format.DecodeStar(row.Val)
		if err == nil && star.URL != "" && star.Class == k.stream.Class && (leader != "" || !own) {
			return &front.Elsewhere{URL: star.URL}
		}
	}
	if leader != "" {
		return fmt.Errorf("star %s leads the stream, and says nowhere that it serves clients: %w", leader, daemon.ReasonError(serve.Held))
	}
	return fmt.Errorf("no star of class %s serves clients: start one: %w", k.stream.Class, daemon.ReasonError(serve.NotOpen))
}

// starsAtMost is how many stars are looked at for one of a class.
const starsAtMost = 1000

// createOn creates a stream that is read or appended to for the first time, if its basin wants
// that.
func (s *Service) createOn(ctx context.Context, at front.Address, purpose front.Purpose) (*known, error) {
	b, err := s.basin(ctx, at.Basin)
	if err != nil {
		return nil, err
	}
	if purpose == front.ToAppend && b.config.CreateStreamOnAppend || purpose == front.ToRead && b.config.CreateStreamOnRead {
		if _, err := s.create(ctx, b, at.Stream, s2.StreamConfig{}, ""); err != nil && daemon.Reason(err) != serve.NameTaken {
			return nil, err
		}
		return s.find(ctx, at)
	}
	return nil, daemon.ReasonError(serve.NoStream)
}
