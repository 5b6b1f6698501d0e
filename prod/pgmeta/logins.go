package pgmeta

import (
	"context"
	"errors"
	"math/rand/v2"
	"time"

	"nova/internal/wait"
)

// The pause after a refused login doubles from firstPause to longestPause. Some poolers block an address
// that keeps trying, and a server should resume within seconds of the remedy.
const firstPause, longestPause = 500 * time.Millisecond, 3 * time.Second

// refusal is a login that has failed for another cause than a server that is down, starting or a standby.
// Another login at once would fail too.
type refusal struct {
	error
	temporary bool // it may end by itself, as when no connection is free
}

func (r refusal) Unwrap() error        { return r.error }
func (r refusal) Is(target error) bool { return r.temporary && target == ErrUnavailable }

func isRefusal(err error) bool { return errors.As(err, new(refusal)) }

// refusal returns the last refusal and the time of the first, if logins are refused.
func (p *pool) refusal() (since time.Time, last error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.refusedSince, p.refused
}

// add logs in. The caller must give the connection to the pool. The first refusal starts retry.
func (p *pool) add(ctx context.Context) (*conn, error) {
	c, err := p.login(ctx)
	p.mu.Lock()
	defer p.mu.Unlock()
	switch {
	case err == nil:
		p.busy++
	case isRefusal(err):
		if p.refused == nil {
			p.refusedSince = time.Now()
			go p.retry()
		}
		p.refused = err
	}
	return c, err
}

// retry logs in with backoff until that is no longer refused. It goes on while no call needs a connection,
// so that the report of the refusal ends with its cause.
func (p *pool) retry() {
	for pause := firstPause; wait.Sleep(p.life, pause*9/10+rand.N(pause/5)) == nil; pause = min(2*pause, longestPause) {
		err := p.grow()
		if isRefusal(err) {
			if pause == firstPause {
				p.config.Log.Error("PostgreSQL refuses new connections: requests share those that are open", "err", err)
			}
			continue
		}
		if err == nil && pause > firstPause {
			p.config.Log.Info("PostgreSQL accepts new connections again")
		}
		p.mu.Lock()
		p.refused = nil
		p.endTurns()
		p.mu.Unlock()
		return
	}
}

// grow adds connections one at a time, until one is spare or a login fails.
func (p *pool) grow() error {
	for {
		c, err := p.add(p.life)
		if err != nil {
			return err
		}
		p.mu.Lock()
		spare := len(p.waiting[ordinary])+len(p.waiting[urgent]) == 0
		p.mu.Unlock()
		p.give(c)
		if spare {
			return nil
		}
	}
}
