package connlimit

import (
	"io"
	"log/slog"
	"net"
	"net/http"
	"testing"
	"testing/synctest"
	"time"
)

// backoff returns the state that Linux reports some time after it has sent a packet, which it repeats after
// doubling pauses of at most two minutes: how many it has sent since, and how long ago the last.
func backoff(since time.Duration) (repeats int, last time.Duration) {
	for pause := 200 * time.Millisecond; since >= pause; pause = min(2*pause, 2*time.Minute+5*time.Second) { // Timers are late.
		since, repeats = since-pause, repeats+1
	}
	return repeats, since
}

func TestOnlyVanishedClientsAreClosed(t *testing.T) {
	const never, keepAlive = time.Hour, 15 * time.Second
	writtenAfter := func(quiet time.Duration) func(time.Duration) tcpState {
		return func(age time.Duration) tcpState {
			if age < quiet {
				return tcpState{probes: int(age / keepAlive), sinceAck: age, sinceData: age}
			}
			repeats, last := backoff(age - quiet)
			return tcpState{retransmits: repeats, probes: int(quiet / keepAlive), sinceAck: age, sinceData: last}
		}
	}
	for name, c := range map[string]struct {
		stateAt     func(age time.Duration) tcpState
		from, until time.Duration // when it is closed
	}{
		"vanishes before a heartbeat":   {writtenAfter(15 * time.Second), vanishedAfter, 150 * time.Second},
		"vanishes during a burst":       {writtenAfter(0), vanishedAfter, 150 * time.Second},
		"vanishes long before a record": {writtenAfter(119 * time.Second), vanishedAfter, 150 * time.Second},
		"vanishes from a quiet stream":  {writtenAfter(never), vanishedAfter, 150 * time.Second},
		"is back within two minutes": {func(age time.Duration) tcpState {
			return writtenAfter(0)(age % (110 * time.Second))
		}, never, never},
		"stops reading": {func(age time.Duration) tcpState {
			_, last := backoff(age)
			return tcpState{sinceAck: last, sinceData: age}
		}, never, never},
		"stops reading, and one probe is lost": {func(age time.Duration) tcpState {
			return tcpState{probes: int(age / (2 * time.Minute) % 2), sinceAck: age % (4 * time.Minute), sinceData: age}
		}, never, never},
		"stops reading, and answers the data that it drops": {func(age time.Duration) tcpState {
			repeats, last := backoff(age)
			return tcpState{retransmits: repeats, sinceAck: last, sinceData: last}
		}, never, never},
		"stops reading, and vanishes": {func(age time.Duration) tcpState {
			return tcpState{probes: int(age / (2 * time.Minute)), sinceAck: age, sinceData: age}
		}, 4 * time.Minute, 4*time.Minute + checkEvery},
	} {
		synctest.Test(t, func(t *testing.T) {
			s, door, began := &http.Server{}, make(pipes), time.Now()
			defer closeVanished(s, func(net.Conn) tcpState { return c.stateAt(time.Since(began)) }, slog.New(slog.DiscardHandler))()
			go func() { _ = s.Serve(door) }() // It ends only by Close,
			defer func() { _ = s.Close() }()  // which cannot fail in memory.
			client := door.dial()
			if err := client.SetReadDeadline(began.Add(never)); err != nil {
				t.Fatal(err)
			}
			_, err := io.ReadAll(client)
			if lived := time.Since(began); lived < c.from || lived > c.until {
				t.Errorf("a client that %s is closed after %v (%v), want %v to %v", name, lived, err, c.from, c.until)
			}
		})
	}
}
