package connlimit

import (
	"cmp"
	"net"
	"net/http"
	"slices"
	"testing"
	"time"

	"pgregory.net/rapid"

	"nova/internal/testkit/steptest"
)

// backoff returns the state that Linux reports some time after it has sent a packet, which it repeats after
// doubling pauses of at most two minutes: how many it has sent since, and how long ago the last.
func backoff(since time.Duration) (repeats int, last time.Duration) {
	for pause := 200 * time.Millisecond; since >= pause; pause = min(2*pause, 2*time.Minute+5*time.Second) { // Timers are late.
		since, repeats = since-pause, repeats+1
	}
	return repeats, since
}

// Clients come, send requests, stop reading, vanish, come back and leave. Only those that have vanished are closed, and
// within seconds of the time at which the kernel can know it.
func TestSeedsOfVanishingClients(t *testing.T) {
	rapid.Check(t, steptest.Property(func(c *steptest.Case) {
		server := &http.Server{ConnState: func(conn net.Conn, state http.ConnState) { conn.(*peer).reported = state }}
		defer closeVanished(server, func(conn net.Conn) tcpState { return conn.(*peer).state() }, c.Logger())()
		var open []*peer
		connect := func() {
			open = append(open, &peer{c: c, server: server})
			open[len(open)-1].report(http.StateNew)
			open[len(open)-1].drawHabit()
		}
		c.Steps = 30
		c.Step("connect", 1, connect)
		c.Step("answer", 2, func() {
			if len(open) == 0 {
				connect()
			}
			p := open[c.Below("client", len(open))]
			p.report(steptest.Pick(c, "state", http.StateActive, http.StateIdle, http.StateClosed, http.StateHijacked))
			p.drawHabit()
		})
		c.Pauses(3, 110*time.Second, 15*time.Second, 5*time.Minute)
		c.Run(func() {
			open = slices.DeleteFunc(open, (*peer).hasEnded)
			for _, p := range open {
				if time.Since(p.since) > p.closedAfter+10*time.Second {
					c.Errorf("a client that has vanished must be closed: it is open after %v", time.Since(p.since))
				}
			}
		})
	}))
}

// peer is a connection. The case's mutex guards it.
type peer struct {
	net.Conn
	c        *steptest.Case
	server   *http.Server
	reported http.ConnState // to the server's earlier ConnState

	since       time.Time // of its habit
	stateAt     func(age time.Duration) tcpState
	closedAfter time.Duration
}

func (p *peer) report(state http.ConnState) {
	p.c.Trace(state.String())
	if p.server.ConnState(p, state); p.reported != state {
		p.c.Errorf("the limit on connections must learn of each change: it has missed %v", state)
	}
}

func (p *peer) hasEnded() bool {
	return p.reported == http.StateClosed || p.reported == http.StateHijacked
}

func (p *peer) drawHabit() {
	const never, keepAlive, probeEvery = 1000 * time.Hour, 15 * time.Second, 2 * time.Minute
	habit := steptest.Pick(p.c, "habit", "vanishes", "stops reading", "loses every other probe", "drops data", "stops reading and vanishes")
	quiet := steptest.Pick(p.c, "written to after", 0, keepAlive, 119*time.Second, never)
	p.since = time.Now()
	p.closedAfter = cmp.Or(map[string]time.Duration{"vanishes": 2 * time.Minute, "stops reading and vanishes": 2 * probeEvery}[habit], never)
	p.stateAt = func(age time.Duration) tcpState {
		switch repeats, last := backoff(age); {
		case habit == "stops reading":
			return tcpState{sinceAck: last, sinceData: age}
		case habit == "loses every other probe":
			return tcpState{probes: int(age / probeEvery % 2), sinceAck: age % (2 * probeEvery), sinceData: age}
		case habit == "drops data":
			return tcpState{retransmits: repeats, sinceAck: last, sinceData: last}
		case habit == "stops reading and vanishes":
			return tcpState{probes: int(age / probeEvery), sinceAck: age, sinceData: age}
		case age < quiet:
			return tcpState{probes: int(age / keepAlive), sinceAck: age, sinceData: age}
		}
		repeats, last := backoff(age - quiet)
		return tcpState{retransmits: repeats, probes: int(quiet / keepAlive), sinceAck: age, sinceData: last}
	}
}

func (p *peer) state() tcpState {
	p.c.Lock()
	defer p.c.Unlock()
	if p.hasEnded() {
		p.c.Error("a connection that has ended must be forgotten")
	}
	return p.stateAt(time.Since(p.since))
}

func (p *peer) RemoteAddr() net.Addr { return &net.TCPAddr{} }

func (p *peer) Close() error {
	p.c.Lock()
	defer p.c.Unlock()
	if time.Since(p.since) < p.closedAfter {
		p.c.Errorf("only a client that has vanished may be closed: it has %+v", p.stateAt(time.Since(p.since)))
	}
	p.report(http.StateClosed)
	return nil
}
