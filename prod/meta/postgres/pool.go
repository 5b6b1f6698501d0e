package postgres

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/jackc/pgx/v5/pgconn"
)

// idleFor is how long an unused connection is kept: less than load balancers allow.
const idleFor = 45 * time.Second

// fewestKept is the number of connections that a server needs under a light load.
const fewestKept = 3

// probeWithin is how long a suspect connection has to show that it works.
const probeWithin = 500 * time.Millisecond

// pool keeps idle connections to the primary. The lanes bound their number.
//
// A call that finds no idle connection logs in for itself, so that a login that hangs delays no other.
// Once a login is refused, only retry logs in, and the calls share the connections that are open.
type pool struct {
	config *Config
	life   context.Context
	login  func(context.Context) (*conn, error) // connect, except in simulated time

	mu      sync.Mutex
	idle    []*conn // the most recently used last
	aside   []*conn // were idle when a call timed out; the next login decides what becomes of them
	busy    int     // connections that calls have
	address string  // of the host that last gave a connection

	refused      error // the last refusal, while retry runs
	refusedSince time.Time
	refusals     int             // since then
	waiting      [2][]chan *conn // by priority; only while refused is set, nothing is idle, and something is busy
}

// priority orders the calls that wait for a connection.
type priority int

const (
	ordinary priority = iota
	urgent            // the renewal of a lease
)

// take returns a connection, which the caller must give back. ctx bounds a login. The wait for another
// call's connection is bounded by the timeouts of calls.
func (p *pool) take(ctx context.Context, rank priority) (*conn, error) {
	for p.life.Err() == nil {
		c, turn, err := p.request(rank)
		switch {
		case err != nil:
			return nil, err
		case turn != nil:
			select {
			case c = <-turn:
			case <-p.life.Done():
			}
		case c == nil:
			if c, err = p.add(ctx); !isRefusal(err) {
				return c, err
			}
		}
		if c == nil {
			continue
		}
		if c.suspect {
			_, _ = c.query("SELECT 1", nil, probeWithin) // A failure shows in c.broken.
			c.suspect = false
		}
		if !c.broken {
			return c, nil
		}
		p.give(c)
	}
	return nil, errClosed
}

// request returns an idle connection, or a turn for a busy one, or why there is none to wait for. If it
// returns nothing, the caller logs in. A turn that gets nil must be requested again.
func (p *pool) request(rank priority) (c *conn, turn chan *conn, err error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for !p.keepsAll() && len(p.idle) > 0 && time.Since(p.idle[0].used) > idleFor {
		p.idle[0].close()
		p.idle = p.idle[1:]
	}
	switch last := len(p.idle) - 1; {
	case last >= 0 && !p.keepsAll():
		c, p.idle = p.idle[last], p.idle[:last]
	case last >= 0: // None can be replaced, so all are kept in use.
		c, p.idle = p.idle[0], p.idle[1:]
		c.suspect = c.suspect || time.Since(c.used) > idleFor
	case p.refused != nil && p.busy > 0:
		turn = make(chan *conn, 1)
		p.waiting[rank] = append(p.waiting[rank], turn)
		return nil, turn, nil
	default:
		return nil, nil, p.refused
	}
	p.busy++
	return c, nil, nil
}

// keepsAll reports whether unused connections must stay open. During a temporary refusal only a few do,
// because the others may be its cause. The caller holds mu.
func (p *pool) keepsAll() bool {
	return p.refused != nil && (!isTemporary(p.refused) || len(p.idle)+p.busy <= fewestKept)
}

// give takes a connection back. If it is broken, the idle ones are probed before their next use, since
// the server may allow no new ones. After a timeout each probe might time out too, so they are set aside,
// unless new ones are known to be refused.
func (p *pool) give(c *conn) {
	if c.broken {
		c.close()
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, rank := range []priority{urgent, ordinary} {
		if turns := p.waiting[rank]; len(turns) > 0 && !c.broken {
			p.waiting[rank] = turns[1:]
			turns[0] <- c
			return
		}
	}
	p.busy--
	if !c.broken {
		p.idle = append(p.idle, c)
		return
	}
	for _, other := range p.idle {
		other.suspect = true
	}
	if c.silent && p.refused == nil {
		p.aside, p.idle = append(p.aside, p.idle...), nil
	}
	if p.busy == 0 {
		p.endTurns()
	}
}

// discard closes a connection instead of taking it back. Unlike a broken one, it says nothing of the others.
func (p *pool) discard(c *conn) {
	c.close()
	p.mu.Lock()
	defer p.mu.Unlock()
	p.busy--
	if p.busy == 0 {
		p.endTurns()
	}
}

// endTurns has all calls that wait ask again. The caller holds mu.
func (p *pool) endTurns() {
	for _, turn := range slices.Concat(p.waiting[:]...) {
		close(turn)
	}
	clear(p.waiting[:])
}

func (p *pool) closeIdle() {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, c := range slices.Concat(p.idle, p.aside) {
		c.close()
	}
	p.idle, p.aside = nil, nil
}

// resolveAside takes the result of a login. It closes the connections that were set aside, unless the server runs
// and would not replace them. The caller holds mu.
func (p *pool) resolveAside(loginErr error) {
	if r, refused := errors.AsType[refusal](loginErr); refused && r.kind != likelyOutage {
		p.idle, p.aside = slices.Concat(p.aside, p.idle), nil
	}
	for _, c := range p.aside {
		c.close()
	}
	p.aside = nil
}

func (p *pool) lastAddress() string {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.address
}

func (p *pool) setAddress(address string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.address = address
}

// connect tries the hosts in turn. It begins with the last primary, so that a former one neither
// delays new connections nor gets them when it comes back.
//
// A read-only primary is taken only if no host is writable, and no other was in use: it may be a former
// primary that an administrator has fenced.
func (p *pool) connect(ctx context.Context) (*conn, error) {
	hosts, err := p.config.hosts()
	if err != nil {
		return nil, refusal{error: err}
	}
	last := p.lastAddress()
	first := max(0, slices.IndexFunc(hosts, func(h *pgconn.Config) bool { return addressOf(h) == last }))
	var passing, lasting []error
	var readOnly *conn
	var readOnlyAt string
	for _, host := range slices.Concat(hosts[first:], hosts[:first]) {
		c, err := dial(ctx, p.life, host)
		switch {
		case err != nil:
		case c.readOnly.IsZero():
			if readOnly != nil {
				readOnly.close()
			}
			p.setAddress(addressOf(host))
			return c, nil
		case readOnly == nil && (last == "" || last == addressOf(host)):
			readOnly, readOnlyAt = c, addressOf(host)
			continue
		default:
			c.close()
			err = ErrStandby
		}
		err = p.config.explainLogin(err)
		if len(hosts) > 1 {
			err = fmt.Errorf("%s: %w", addressOf(host), err)
		}
		if errors.Is(err, ErrUnavailable) || errors.Is(err, ErrStandby) {
			passing = append(passing, err)
		} else {
			lasting = append(lasting, err)
		}
	}
	if readOnly != nil {
		p.setAddress(readOnlyAt)
		return readOnly, nil
	}
	if len(lasting) > 0 {
		return nil, refusal{error: lasting[0]}
	}
	return nil, errors.Join(passing...)
}
