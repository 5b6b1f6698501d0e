package pgmeta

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

// probeWithin is how long a suspect connection has to show that it works.
const probeWithin = 500 * time.Millisecond

// pool keeps idle connections to the primary. The lanes bound their number.
type pool struct {
	config *Config
	life   context.Context

	mu      sync.Mutex
	idle    []*conn // the most recently used last
	address string  // of the host that last gave a connection
}

func (p *pool) take(ctx context.Context) (*conn, error) {
	if p.life.Err() != nil {
		return nil, errClosed
	}
	for c := p.takeIdle(); c != nil; c = p.takeIdle() {
		if c.suspect {
			_, _ = c.query("SELECT 1", nil, probeWithin) // A failure shows in c.broken.
			c.suspect = false
		}
		if !c.broken {
			return c, nil
		}
		p.give(c)
	}
	return p.connect(ctx)
}

func (p *pool) takeIdle() *conn {
	p.mu.Lock()
	defer p.mu.Unlock()
	for len(p.idle) > 0 && time.Since(p.idle[0].used) > idleFor {
		p.idle[0].close()
		p.idle = p.idle[1:]
	}
	if len(p.idle) == 0 {
		return nil
	}
	c := p.idle[len(p.idle)-1]
	p.idle = p.idle[:len(p.idle)-1]
	return c
}

// give takes a connection back. If it is broken, the idle ones are probed before their next use, since
// the server may allow no new ones. After a timeout they are closed: each probe would time out too.
func (p *pool) give(c *conn) {
	if c.silent {
		p.closeIdle()
	}
	if c.broken {
		c.close()
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if !c.broken {
		p.idle = append(p.idle, c)
		return
	}
	for _, other := range p.idle {
		other.suspect = true
	}
}

func (p *pool) closeIdle() {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, c := range p.idle {
		c.close()
	}
	p.idle = nil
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
		return nil, err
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
		return nil, lasting[0]
	}
	return nil, errors.Join(passing...)
}
