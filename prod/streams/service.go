// Package streams serves the streams of a cluster to the front of a process, with the stars of
// this process: it is the Service that package front asks.
//
//	open.go     opens the stream of a request, or says which server has to
//	service.go  finds a stream; notices.go: without reading its rows
//	lead.go     finds the star that leads it; peers.go: what is known of other stars
//	place.go    chooses the server for a stream without a leader; move.go gives streams away
//	stream.go   appends to an open stream, and reads it; tail.go finds its tail
//	pressure.go the same while etcd is full, or nearly; overload.go: while the star is behind
//	life.go     lists, configures and deletes streams; create.go creates them
//	list_tails.go lists them with their ids and tails
//	firstuse.go creates a stream at its first append or read
//	basins.go   the same for basins; basins_deleted.go: appends to one that is being deleted
//	recovery.go keeps what is being recovered closed to other clients
//	tokens.go   issues, checks and revokes access tokens
//	config.go   configurations, as clients and as rows have them
//	errors.go   what clients are told
package streams

import (
	"context"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"nova/core"
	"nova/core/format"
	"nova/core/serve"
	"nova/prod/access"
	"nova/prod/api"
	"nova/prod/roster"
	"nova/prod/star"
	"nova/prod/star/ingest"
	"nova/prod/star/records"
)

// Service serves the streams of a cluster.
type Service struct {
	Session *star.Session
	// Star is the star of a class in this process, or nil if there is none. It may change.
	Star func(core.Class) *star.Star
	// Limits says when appends that wait for the rows of their streams are an overload.
	Limits ingest.BatchLimits

	// Roster has the servers over which streams are spread.
	Roster *roster.Roster
	// Together sends every stream without a leader to the oldest server instead.
	Together bool
	// RequiresTokens says that the server has a tokens file. Tokens that were issued without authentication are then dead.
	RequiresTokens bool

	moves   moves
	openers openers
	steady  steadiness
	crowded atomic.Int64 // when the cluster last had enough streams to spread them, in Unix seconds

	tokens *access.Cache

	peers     peers
	creating  creating
	firstUses firstUses
	notices   notices
	tails     atomic.Pointer[tailWait]
	lookups   lookups
	marks     basinMarks

	mu     sync.Mutex
	known  map[api.Address]*known
	marked chan struct{} // a basin was marked

}

var _ api.Service = (*Service)(nil)

// New makes a service.
func New(session *star.Session, star func(core.Class) *star.Star) *Service {
	s := &Service{Session: session, Star: star, Roster: roster.Solitary(), known: map[api.Address]*known{}, marked: make(chan struct{}, 1)}
	s.tokens = access.NewCache(tokenSource{s})
	s.peers = peers{reading: make(chan struct{}, 1), open: map[chain]bool{}, ended: map[string]ending{}, left: map[string]time.Time{}}
	s.notices.last.Store(&noticeCopy{})
	return s
}

// known is what was read of a stream.
type known struct {
	id      uint64
	stream  format.Stream
	first   uint64 // the first record that is not trimmed
	read    time.Time
	version int64                 // of the stream's notice before the read
	leader  atomic.Pointer[chain] // where another star was last found to lead it
}

const (
	// knownFor is how long an append goes by what is known of its stream. That a stream is
	// deleted shows at each append anyway: only a change of its configuration may go unseen.
	knownFor = time.Second
	// knownAtMost bounds how many streams are known. Each takes about 350 bytes. An append to any other
	// begins with two requests to the metastore.
	knownAtMost = 1 << 18
)

// find reads a stream's rows. The id is looked up only if it is not known: ids are never given
// out again, and the stream's own row says whether it stands.
func (s *Service) find(ctx context.Context, at api.Address) (*known, error) {
	if old := s.cached(at); old != nil {
		if k, err := s.read(ctx, at, old.id); err == nil || (records.Reason(err) != serve.Deleted && records.Reason(err) != serve.NoStream) {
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
func (s *Service) read(ctx context.Context, at api.Address, id uint64) (*known, error) {
	version, now := s.recentNotices(ctx).Version(id), time.Now()
	in, err := s.Session.Info(ctx, id)
	if err != nil {
		return nil, err
	}
	if in.Stream.Deleted {
		return nil, records.ReasonError(serve.Deleted)
	}
	k := &known{id: id, stream: in.Stream, first: in.First, read: now, version: version}
	s.remember(at, k)
	return k, nil
}

func (s *Service) remember(at api.Address, k *known) {
	at.Basin, at.Stream = strings.Clone(at.Basin), strings.Clone(at.Stream) // They are parts of a whole request's head.
	s.mu.Lock()
	defer s.mu.Unlock()
	old := s.known[at]
	if old != nil && old.id == k.id {
		k.leader.Store(old.leader.Load())
	}
	if old == nil && len(s.known) >= knownAtMost {
		for victim := range s.known { // Map order is random.
			delete(s.known, victim)
			break
		}
	}
	s.known[at] = k
}

func (s *Service) cached(at api.Address) *known {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.known[at]
}

func (s *Service) forget(at api.Address) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.known, at)
}
