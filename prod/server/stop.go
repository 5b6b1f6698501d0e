package server

import (
	"context"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"nova/prod/roster"
	"nova/prod/star"
)

// Stop ends the process in good order. If another server can take its streams, it first
//
//  1. fails /readyz, and tells the others to give it no stream,
//  2. closes its stars, which acknowledge what they have taken, and
//  3. forwards its clients' requests until Roles.ShutdownDelay is over.
//
// Only then do its listeners close; see Shutdown. The last server ends with a backup instead, if it
// has an auditor.
func (p *Process) Stop() (err error) {
	if p.roster == nil {
		return p.Shutdown.Stop()
	}
	p.supervisor.end()
	view, serves := p.roster.View(), p.started.Load() && !p.broken.Load() && p.service != nil
	if serves && view.Current && view.HasOtherServer() {
		delay := time.After(p.roles.ShutdownDelay)
		p.roster.Announce(context.Background(), func(m *roster.Process) { m.Stopping = true })
		p.handOver(func(stars []*star.Star) {
			only := NewShutdown(p.Log)
			only.Stars = stars
			err = only.Stop()
		})
		time.Sleep(min(p.roles.ShutdownDelay, time.Second)) // for the requests that have waited
		<-delay
	}
	err = errors.Join(err, p.Shutdown.Stop())
	if serves && err == nil && len(p.roles.Auditors) > 0 && !view.HasOtherServer() {
		if err := p.cluster.LastBackup(context.Background(), lastBackupWithin); err != nil {
			p.Log.Warn("the server stops without a last backup: nothing is lost, but a restore would take longer", "err", err)
		}
	}
	p.reporter.end()
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	_ = p.roster.Close(ctx) // If this fails, the lease runs out.
	return err
}

// lastBackupWithin keeps a stop within the 30 seconds that supervisors usually allow.
const lastBackupWithin = 5 * time.Second

// kill ends the process as a crash would.
func (p *Process) kill() {
	for _, d := range p.Doors {
		_ = d.Close() // Its connections are gone, whatever it says.
	}
	p.supervisor.end()
	for _, s := range p.Stars {
		s.Kill()
	}
	for _, a := range p.Auditors {
		a.Kill()
	}
	p.reporter.end()
	dead, cancel := context.WithCancel(context.Background())
	cancel()
	if p.Session != nil {
		_ = p.Session.Close(dead) // It reports that the lease stays.
	}
	if p.roster != nil {
		_ = p.roster.Close(dead)
	}
}

// quietFor is how long no request must have run before the connections are closed.
const quietFor = 50 * time.Millisecond

// door is a server that sends GOAWAY only after the last answer of the API. S2's client for Python
// handles no frame after a GOAWAY, and would repeat appends whose acknowledgements follow it.
type door struct {
	*http.Server
	requests *requests
}

type requests struct{ begun, ended atomic.Int64 }

// closeIdleConnections empties the clients' pools of a server that cannot work. Each connection in them
// would otherwise fail one request, long after the balancer has noticed.
func (p *Process) closeIdleConnections() {
	p.parts.Lock()
	doors := p.Doors
	p.parts.Unlock()
	for _, d := range doors {
		if server, ok := d.(door); ok {
			server.SetKeepAlivesEnabled(false)
			server.SetKeepAlivesEnabled(true) // Otherwise HTTP/2 sends GOAWAY after any answer.
		}
	}
	p.idle.close()
}

// idleConnections knows since when each connection is idle. net/http itself closes none of HTTP/2.
type idleConnections struct {
	mu    sync.Mutex
	since map[net.Conn]idle
}

type idle struct {
	at     time.Time
	warned bool // by a GOAWAY at that time
}

// flushedWithin is how long the last answer may stay in the buffer of a connection that HTTP/2 calls idle.
const flushedWithin = time.Second

func (i *idleConnections) track(c net.Conn, state http.ConnState) {
	i.mu.Lock()
	defer i.mu.Unlock()
	if i.since == nil {
		i.since = map[net.Conn]idle{}
	}
	if delete(i.since, c); state == http.StateIdle {
		i.since[c] = idle{at: time.Now()}
	}
}

// goAway is the frame that ends an HTTP/2 connection without an error, and refuses no stream (RFC 9113, 6.8).
const goAway = "\x00\x00\x08\x07\x00\x00\x00\x00\x00" + "\x7f\xff\xff\xff\x00\x00\x00\x00"

// close sends GOAWAY, and closes a connection in a later call, if it has stayed idle. A request that crosses the
// frame is answered. The server writes no answer meanwhile, since it calls track first. It must have closed those
// of HTTP/1.
func (i *idleConnections) close() {
	i.mu.Lock()
	defer i.mu.Unlock()
	writeBy := time.Now().Add(flushedWithin)
	for c, since := range i.since {
		if time.Since(since.at) < flushedWithin {
			continue
		}
		if !since.warned {
			_ = c.SetWriteDeadline(writeBy) // The write fails if this does.
			if _, err := io.WriteString(c, goAway); err == nil && c.SetWriteDeadline(time.Time{}) == nil {
				i.since[c] = idle{time.Now(), true}
				continue
			}
		}
		closeAtOnce(c)
	}
}

func closeAtOnce(c net.Conn) {
	if secure, ok := c.(*tls.Conn); ok { // The write of its closing alert may block.
		c = secure.NetConn()
	}
	_ = c.Close() // The server notices, and reports the connection as closed.
}

// Shutdown implements Door.
func (d door) Shutdown(ctx context.Context) error {
	ended := d.requests.ended.Load()
	for range roster.Ticks(ctx, quietFor) {
		if d.requests.begun.Load() == ended {
			break
		}
		ended = d.requests.ended.Load()
	}
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	return d.Server.Shutdown(ctx)
}
