package postgres

import (
	"context"
	"errors"
	"math/rand/v2"
	"time"

	"nova/internal/retry"
)

// The pause after a refused login doubles from firstPause to longestPause. Some poolers block an address
// that keeps trying, and a server should resume within seconds of the remedy.
const firstPause, longestPause = 500 * time.Millisecond, 3 * time.Second

// A pooler also refuses logins while its server is down. So that a failover is soon noticed, the pause then
// grows only to outagePause, as long as the logins in any loginWindow stay fewer than mostLogins.
const (
	outagePause = 1100 * time.Millisecond
	loginWindow = 30 * time.Second
	mostLogins  = 30
)

// refusalKind says what ends a refusal.
type refusalKind int

const (
	needsRemedy  refusalKind = iota // as a stale password does
	noneFree                        // another connection must close
	likelyOutage                    // any other answer, as that of a pooler without a server
)

// refusal is a login that has failed for another cause than a server that is down, starting or a standby.
// Another login at once would fail too.
type refusal struct {
	error
	kind refusalKind
}

func (r refusal) Unwrap() error        { return r.error }
func (r refusal) Is(target error) bool { return r.kind != needsRemedy && target == ErrUnavailable }

func isRefusal(err error) bool { return errors.As(err, new(refusal)) }

// isTemporary reports whether a refusal may end by itself.
func isTemporary(refused error) bool { return errors.Is(refused, ErrUnavailable) }

// refusal returns the last refusal and the time of the first, if logins are refused.
func (p *pool) refusal() (since time.Time, last error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.refusedSince, p.refused
}

// add logs in. The caller must give the connection to the pool, or discard it. The first refusal starts retry.
func (p *pool) add(ctx context.Context) (*conn, error) {
	c, err := p.login(ctx)
	p.mu.Lock()
	defer p.mu.Unlock()
	p.resolveAside(err)
	switch {
	case err == nil:
		p.busy++
	case isRefusal(err):
		if p.refused == nil {
			p.refusedSince, p.refusals = time.Now(), 0
			go p.retry()
		}
		p.refused = err
		p.refusals++
	}
	return c, err
}

// retry logs in with backoff until that is no longer refused. It goes on while no call needs a connection,
// so that the report of the refusal ends with its cause.
func (p *pool) retry() {
	for pause := firstPause; retry.Sleep(p.life, pause*9/10+rand.N(pause/5)) == nil; pause = min(2*pause, p.pauseLimit()) {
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

// pauseLimit returns the longest pause after the last refusal. Many calls may have been refused at once,
// so the logins that they have left are spread over the rest of the first loginWindow.
func (p *pool) pauseLimit() time.Duration {
	p.mu.Lock()
	defer p.mu.Unlock()
	if last, _ := errors.AsType[refusal](p.refused); last.kind != likelyOutage {
		return longestPause
	}
	spread := (loginWindow - time.Since(p.refusedSince)) / time.Duration(max(1, mostLogins-1-p.refusals))
	return min(max(outagePause, spread), longestPause)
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
