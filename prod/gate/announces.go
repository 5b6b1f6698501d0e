package gate

import (
	"context"
	"time"

	"nova/core"
	"nova/internal/sizes"
)

const (
	// enoughAnnounces is how many share a flush without waiting for more: three quarters of the quiet
	// streams that a rewrite takes at a time.
	enoughAnnounces = 48
	// The first announce waits for a second at most, and each for a tenth of that for the next. So the few large
	// outputs of busy streams are hardly delayed. Dials.PollEvery shortens both times.
	announcesLinger, gapsInLinger = 1000, 10
)

// announces is those that will share a flush. Gate.mu guards it.
type announces struct {
	count    int
	deadline time.Time
	timer    *time.Timer
	gathered chan struct{}
}

// gatherAnnounces returns once the announces of a round of rewrites are worth a PUT of the change log. No client waits for them.
func (g *Gate) gatherAnnounces(ctx context.Context) {
	linger := duration(min(g.Env.Dials.PollEvery/5, core.Ms(announcesLinger)))
	g.mu.Lock()
	a := g.announces
	if a == nil {
		a = &announces{deadline: time.Now().Add(linger), gathered: make(chan struct{})}
		a.timer = time.AfterFunc(linger, func() {
			g.mu.Lock()
			defer g.mu.Unlock()
			g.releaseAnnounces(a)
		})
		g.announces = a
	}
	a.count++
	if a.count < sizes.Limit(enoughAnnounces, 3) {
		a.timer.Reset(min(linger/gapsInLinger, time.Until(a.deadline)))
	} else {
		g.releaseAnnounces(a)
	}
	g.mu.Unlock()
	select {
	case <-a.gathered:
	case <-ctx.Done():
	}
}

// releaseAnnounces ends their wait, unless it has ended. g.mu is held.
func (g *Gate) releaseAnnounces(a *announces) {
	if g.announces == a {
		a.timer.Stop()
		close(a.gathered)
		g.announces = nil
	}
}
