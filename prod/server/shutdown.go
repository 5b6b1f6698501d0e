package server

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"sync"
	"time"

	"nova/internal/parallel"
	"nova/prod/auditor"
	"nova/prod/star"
)

// Door is where clients come in; *http.Server is one.
type Door interface {
	// Shutdown takes nobody in any more, and returns when all who are in have been
	// served, or ctx ends.
	Shutdown(ctx context.Context) error
	// Close breaks off whoever is still in.
	Close() error
}

// Shutdown ends the parts of a process in good order, phase by phase: clients first, then
// what serves them. Each phase has a time of its own, so that whatever hangs in one of
// them, a silent client or a store that is away, takes no time from the next.
type Shutdown struct {
	// Listeners are those of the Doors. They close before any client is told to connect again.
	Listeners []io.Closer

	Doors    []Door
	Stars    []*star.Star
	Auditors []*auditor.Auditor
	Session  *star.Session // or nil

	log   *slog.Logger
	begun context.Context
	begin context.CancelFunc
}

// NewShutdown prepares the end of a process. What is to end goes into the fields.
func NewShutdown(log *slog.Logger) *Shutdown {
	s := &Shutdown{log: log}
	s.begun, s.begin = context.WithCancel(context.Background())
	return s
}

// Begun ends when the shutdown begins. Whoever serves a client for long should come to an
// end then: a little later the client is cut off.
func (s *Shutdown) Begun() context.Context { return s.begun }

// phase is one part of a shutdown.
type phase struct {
	name   string
	within time.Duration
	end    func(ctx context.Context) error
}

// Stop ends everything. Its error says what did not end in good order; no record that was
// acknowledged is lost by that.
func (s *Shutdown) Stop() error {
	for _, l := range s.Listeners {
		_ = l.Close() // Its server may have closed it.
	}
	s.begin()
	var failed error
	for _, p := range []phase{
		{"clients are served", 4 * time.Second, s.endClients},
		{"the server indexes its last appends, and releases its streams", 15 * time.Second, s.endStars},
		{"auditors and sessions give their leases back", 2 * time.Second, s.endLeases},
	} {
		ctx, cancel := context.WithTimeout(context.Background(), p.within)
		err := p.end(ctx)
		if ctx.Err() != nil {
			s.log.Warn("a phase of the shutdown has run out of time: the next one begins", "phase", p.name, "time", p.within)
		}
		cancel()
		failed = errors.Join(failed, err)
	}
	return failed
}

// beforeGoAway is the time that clients have to hear of the shutdown from their sessions, and to stop
// using the connection. An HTTP/2 request that crosses the GOAWAY is refused, and S2's client for
// TypeScript does not repeat it.
const beforeGoAway = 100 * time.Millisecond

// endClients lets clients finish. Whoever has not done so in time is cut off.
func (s *Shutdown) endClients(ctx context.Context) error {
	if len(s.Listeners) > 0 {
		time.Sleep(beforeGoAway)
	}
	var all sync.WaitGroup
	for _, d := range s.Doors {
		all.Go(func() {
			if d.Shutdown(ctx) != nil {
				_ = d.Close() // its connections are gone, whatever it says
			}
		})
	}
	all.Wait()
	return nil
}

func (s *Shutdown) endStars(ctx context.Context) error {
	return parallel.Each(s.Stars, func(star *star.Star) error {
		select {
		case <-star.Done():
			star.Kill() // its machine has ended by itself: what is left is its host
			return nil
		default:
			return star.Close(ctx)
		}
	})
}

func (s *Shutdown) endLeases(ctx context.Context) error {
	err := parallel.Each(s.Auditors, func(a *auditor.Auditor) error { return a.Close(ctx) })
	if s.Session != nil {
		err = errors.Join(err, s.Session.Close(ctx))
	}
	return err
}
