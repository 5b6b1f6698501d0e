package server

import (
	"context"
	"io"
	"log/slog"
	"testing"
	"testing/synctest"
	"time"
)

// watchedDoor is a Door and a listener that calls functions.
type watchedDoor struct{ shutdown, close func() }

func (d watchedDoor) Shutdown(context.Context) error { d.shutdown(); return nil }
func (d watchedDoor) Close() error                   { d.close(); return nil }

// A client that is told to connect again does so at once. It must not reach the closing process,
// whose GOAWAY would refuse its request.
func TestAShutdownStopsListeningFirstAndSendsGoAwayLast(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, began := NewShutdown(slog.New(slog.DiscardHandler)), time.Now()
		var closedFirst, goAwayLast bool
		s.Listeners = []io.Closer{watchedDoor{close: func() { closedFirst = s.Begun().Err() == nil }}}
		s.Doors = []Door{watchedDoor{shutdown: func() { goAwayLast = s.Begun().Err() != nil && time.Since(began) >= beforeGoAway }}}
		if err := s.Stop(); err != nil || !closedFirst || !goAwayLast {
			t.Errorf("%v; the listener closed first: %v; GOAWAY came last: %v", err, closedFirst, goAwayLast)
		}
	})
}
