package connlimit

import (
	"context"
	"log/slog"
	"maps"
	"net"
	"net/http"
	"slices"
	"sync"
	"time"

	"nova/internal/retry"
)

const (
	// vanishedAfter is how long a client may leave packets unanswered.
	vanishedAfter = 2 * time.Minute
	checkEvery    = 10 * time.Second
)

// tcpState is what the kernel knows of a connection. The zero value is that of a healthy one.
type tcpState struct {
	retransmits         int // of the oldest unacknowledged data
	probes              int // in a row without an answer: keep-alives, or those of a closed window
	sinceAck, sinceData time.Duration
}

// hasVanished reports whether the peer has stopped answering. One that only stops reading still answers each
// probe, but the probes can be two minutes apart: so neither silence nor one lost probe proves anything.
// TCP_USER_TIMEOUT cannot tell the two apart.
func (s tcpState) hasVanished() bool {
	unansweredData := s.retransmits > 0 && s.sinceData < s.sinceAck
	return s.sinceAck >= vanishedAfter && (unansweredData || s.probes > 1)
}

// CloseVanished closes a server's connections whose clients have vanished, as when a phone changes networks, until
// stop is called. TCP's keep-alive is suspended while data is unacknowledged, so a follower would otherwise keep
// its place for a quarter of an hour. It adds to the server's ConnState, and acts only on Linux.
func CloseVanished(s *http.Server, log *slog.Logger) (stop func()) {
	return closeVanished(s, stateOf, log)
}

func closeVanished(s *http.Server, stateOf func(net.Conn) tcpState, log *slog.Logger) (stop func()) {
	var mu sync.Mutex
	open, before := map[net.Conn]bool{}, s.ConnState
	s.ConnState = func(c net.Conn, state http.ConnState) {
		if before != nil {
			before(c, state)
		}
		if state == http.StateActive || state == http.StateIdle {
			return
		}
		mu.Lock()
		defer mu.Unlock()
		if state == http.StateNew {
			open[c] = true
		} else {
			delete(open, c)
		}
	}
	ctx, stop := context.WithCancel(context.Background())
	go func() {
		for retry.Sleep(ctx, checkEvery) == nil {
			mu.Lock()
			all := slices.Collect(maps.Keys(open))
			mu.Unlock()
			for _, c := range all {
				if stateOf(plain(c)).hasVanished() {
					log.Debug("a client has stopped answering, so its connection is closed", "from", c.RemoteAddr().String())
					reset(plain(c))
				}
			}
		}
	}()
	return stop
}

// reset closes a connection, and has the kernel drop what it has not delivered.
func reset(c net.Conn) {
	if tcp, ok := c.(interface{ SetLinger(int) error }); ok {
		_ = tcp.SetLinger(0) // The server may have closed it.
	}
	hangUp(c)
}
