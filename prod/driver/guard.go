package driver

import (
	"sync"

	"nova/core"
)

// Guard decides which effects of one machine are sent. The goroutine that runs the machine calls it,
// so it must not block.
type Guard interface {
	// Replied sees each reply before the machine does.
	Replied(at core.Path, r *core.Reply)
	// Sent sees each effect. If it withholds the effect, the machine gets its reply instead.
	Sent(now core.Ms, e *core.Effect) (instead core.Reply, withheld bool)
}

// withhold reports whether the guard keeps an effect from being sent. Its answer comes after a pause,
// so that a machine which tries again at once does not spin.
func (r *machineRun) withhold(e *core.Effect, effects *sync.WaitGroup) bool {
	if r.guard == nil {
		return false
	}
	reply, withheld := r.guard.Sent(r.exchange.Now, e)
	if withheld {
		event := core.Event{Path: e.Path, Reply: reply}
		effects.Go(func() {
			if sleepAbout(r.ctx, r.driver.options.Backoff) == nil {
				r.deliver(event)
			}
		})
	}
	return withheld
}
