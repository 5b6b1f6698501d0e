package driver

import (
	"context"
	"time"

	"nova/core"
	"nova/internal/retry"
)

// Ensure is Do for the Create of a small object whose existence is all that matters. It repeats an undecided request.
// An object that exists by then counts as its own work. No slot or settled object may be written so.
func (d *Driver) Ensure(ctx context.Context, create core.Op) core.Reply {
	var reply core.Reply
	_ = retry.Policy{Tries: d.options.Tries, Backoff: d.options.Backoff}.Do(ctx, func(context.Context) (bool, error) {
		undecided, began := reply.Outcome == core.Unknown, time.Now()
		reply = d.Do(ctx, create)
		if undecided && reply.Outcome == core.Exists {
			reply = core.Reply{}
		}
		hangs := time.Since(began) >= d.serviceTime()
		return reply.Outcome != core.Unknown || hangs, nil
	})
	return reply
}
