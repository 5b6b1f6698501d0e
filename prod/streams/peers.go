package streams

import (
	"context"
	"maps"
	"sync"
	"time"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/prod/api"
)

const (
	// peersFor is how long requests are routed by what was read of stars and chains.
	peersFor = 100 * time.Millisecond
	// rollEvery bounds how often this process makes one living star roll.
	rollEvery = time.Minute
	// starsAtMost is how many registrations are read.
	starsAtMost = 1000
)

// chain is where a stream is led.
type chain struct {
	star  string
	epoch uint64
}

// peers is a short-lived copy of the rows by which requests are routed. No safety rests on it.
type peers struct {
	reading chan struct{} // holds a token while somebody reads the registrations

	mu    sync.Mutex
	read  time.Time
	stars map[string]format.Star // by name; replaced, never changed
	open  map[chain]bool         // the heads that were read since
	ended map[string]ending      // by process
	left  map[string]time.Time   // when URLs were found to have no star any more
}

// ending is this process's decision to end the epoch of a registered star.
type ending struct {
	at    time.Time
	epoch uint64 // 0: whichever is met next
}

var _ api.Peers = (*Service)(nil)

// stars returns the registered stars.
func (s *Service) stars(ctx context.Context) (map[string]format.Star, error) {
	p := &s.peers
	select {
	case p.reading <- struct{}{}:
		defer func() { <-p.reading }()
	case <-ctx.Done():
		return nil, context.Cause(ctx)
	}
	if time.Since(p.read) < peersFor {
		return p.stars, nil
	}
	from, end := keys.StarsRange()
	rows, _, err := s.Session.Scan(ctx, from, end, starsAtMost)
	if err != nil {
		return nil, err
	}
	stars := map[string]format.Star{}
	for _, row := range rows {
		name, badKey := keys.ParseStar(row.Key)
		if star, err := format.DecodeStar(row.Val); err == nil && badKey == nil {
			stars[name] = star
		}
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, star := range p.stars {
		p.left[star.URL] = time.Now()
	}
	for _, star := range stars {
		delete(p.left, star.URL)
	}
	maps.DeleteFunc(p.left, func(_ string, at time.Time) bool { return time.Since(at) > time.Minute })
	p.read, p.stars = time.Now(), stars
	clear(p.open)
	maps.DeleteFunc(p.ended, func(_ string, e ending) bool { return time.Since(e.at) > rollEvery })
	return stars, nil
}

// isOpen reports whether a chain still takes appends.
func (s *Service) isOpen(ctx context.Context, c chain) (bool, error) {
	p := &s.peers
	p.mu.Lock()
	open, known := p.open[c]
	p.mu.Unlock()
	if known {
		return open, nil
	}
	rows, err := s.Session.Get(ctx, keys.ChainHead(c.star, c.epoch))
	if err != nil {
		return false, err
	}
	head, _ := format.DecodeChainHead(rows[0].Val) // The open reports a damaged head.
	p.mu.Lock()
	defer p.mu.Unlock()
	p.open[c] = head.State == format.ChainOpen
	return p.open[c], nil
}

// end decides to end the epoch of a process, unless that was done a short while ago. It reports
// whether the decision is new.
func (p *peers) end(process string) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	_, decided := p.ended[process]
	if !decided {
		p.ended[process] = ending{at: time.Now()}
	}
	return !decided
}

// isEnding reports whether an epoch is the one to end. A process that goes on to another is alive.
func (p *peers) isEnding(process string, epoch uint64) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	e, decided := p.ended[process]
	if decided && e.epoch == 0 {
		e.epoch = epoch
		p.ended[process] = e
	}
	return epoch != 0 && e.epoch == epoch
}

// Refused notes that the star at a URL refuses connections: its streams are taken over without
// waiting for its session to end.
func (s *Service) Refused(url string) {
	s.peers.mu.Lock()
	stars := s.peers.stars
	s.peers.mu.Unlock()
	for _, star := range stars {
		if star.URL == url {
			s.peers.end(star.Process)
		}
	}
}

func (p *peers) hasRefused(process string) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	_, refused := p.ended[process]
	return refused
}

// Gone reports whether the star that had a URL was seen to lose its registration, or has stopped
// answering. A server that stops in good order still answers what it has taken.
func (s *Service) Gone(ctx context.Context, url string) bool {
	if s.isUnreached(url) {
		return true
	}
	_, err := s.stars(ctx)
	s.peers.mu.Lock()
	left := err == nil && !s.peers.left[url].IsZero()
	s.peers.mu.Unlock()
	if !left || s.Roster.Refresh(ctx) != nil {
		return left
	}
	view := s.Roster.View()
	server := view.At(url)
	return server == nil || !server.Stopping
}

func (s *Service) isUnreached(url string) bool {
	view := s.Roster.View()
	server := view.At(url)
	return server != nil && !view.Reaches(server)
}

// urlOfClass is where some star of a class serves clients, or "". It prefers one that has not
// refused a connection.
func (p *peers) urlOfClass(stars map[string]format.Star, class core.Class) (url string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	best := ""
	for name, star := range stars {
		rank := "0" + name // All processes choose the same star.
		if _, refused := p.ended[star.Process]; refused {
			rank = "1" + name
		}
		if star.URL != "" && star.Class == class && (best == "" || rank < best) {
			best, url = rank, star.URL
		}
	}
	return url
}
