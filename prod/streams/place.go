package streams

import (
	"context"
	"crypto/sha256"
	"encoding/binary"
	"hash/fnv"
	"math/bits"
	"slices"
	"strings"
	"time"

	"nova/core"
	"nova/core/format"
	"nova/prod/api"
	"nova/prod/api/resolve"
	"nova/prod/roster"
)

const (
	// fewStreams is the number of active streams below which a cluster does not spread them: each stays
	// with the server that gets its first request, which spares the forwarding.
	fewStreams = 24
	// spreadsFor is how long a process goes on spreading after there were more.
	spreadsFor = 10 * time.Minute
)

// candidate is a star that may be given streams.
type candidate struct {
	name   string
	seed   uint64 // of its name, which outlasts a restart
	server *roster.Process
}

// candidates returns the stars that take streams of a class, by name. If no star of the class does,
// they are those of the other.
func (s *Service) candidates(view *roster.View, stars map[string]format.Star, class core.Class) []candidate {
	var ofClass, others []candidate
	for name, star := range stars {
		if !view.TakesStreams(star.URL) || star.URL != view.Self.URL && s.peers.hasRefused(star.Process) {
			continue
		}
		sum := sha256.Sum256([]byte(name))
		c := candidate{name, binary.BigEndian.Uint64(sum[:]), view.At(star.URL)}
		if star.Class == class {
			ofClass = append(ofClass, c)
		} else {
			others = append(others, c)
		}
	}
	if ofClass == nil {
		ofClass = others
	}
	slices.SortFunc(ofClass, func(a, b candidate) int { return strings.Compare(a.name, b.name) })
	return ofClass
}

// preferredStar chooses a stream's star by rendezvous hashing: all servers choose the same, and a star that
// comes or goes changes the choice for its own share only.
func preferredStar(among []candidate, at api.Address) (preferred candidate) {
	name := fnv.New64a()
	_, _ = name.Write([]byte(at.Basin + "/" + at.Stream)) // A hash takes everything.
	var best uint64
	for _, c := range among {
		high, low := bits.Mul64(name.Sum64()^c.seed, bits.RotateLeft64(name.Sum64(), 32)+c.seed)
		if score := high ^ low; score >= best {
			preferred, best = c, score
		}
	}
	return preferred
}

// Led is the number of streams that the stars of this process lead, and that were used lately.
func (s *Service) Led() (n int) {
	for class := range core.Class(core.Classes) {
		if star := s.Star(class); star != nil {
			n += star.Led()
		}
	}
	return n
}

// spreads reports whether the cluster has enough active streams to spread them.
func (s *Service) spreads(view *roster.View) bool {
	active := s.Led()
	for i := range view.Others {
		active += view.Others[i].Leads
	}
	if active >= fewStreams {
		s.crowded.Store(time.Now().Unix())
	}
	return time.Since(time.Unix(s.crowded.Load(), 0)) < spreadsFor
}

// places reports whether a stream without a leader may be sent to another server.
func (s *Service) places(ctx context.Context, try resolve.Try) bool {
	if try.Assigned {
		return false
	}
	view := s.Roster.View()
	return view.HasOtherServer() && (s.Together || !view.Self.Works() || s.spreads(&view)) && s.recentNotices(ctx).Rev != 0
}

// place returns an elsewhere if another server should lead a stream that has no leader. last
// names the star that has led it. That one is asked first, since it may only have begun a new chain.
func (s *Service) place(ctx context.Context, try resolve.Try, at api.Address, class core.Class, last string) error {
	if !s.places(ctx, try) {
		return nil
	}
	stars, err := s.stars(ctx)
	view := s.Roster.View()
	among := s.candidates(&view, stars, class)
	if len(among) == 0 {
		return err
	}
	if url := stars[last].URL; !try.Repeated && url != view.Self.URL && slices.ContainsFunc(among, func(c candidate) bool { return c.name == last }) {
		return elsewhere{URL: url}
	}
	preferred := preferredStar(among, at)
	if s.Together {
		preferred = slices.MinFunc(among, func(a, b candidate) int { return int(a.server.Started - b.server.Started) })
	}
	if preferred.server.ID == view.Self.ID {
		return nil
	}
	return elsewhere{URL: preferred.server.URL, Assigns: true}
}
