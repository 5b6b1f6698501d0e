package plan

import (
	"nova/core"
	"nova/core/keys"
)

// FarthestAhead is how far in the future a marker of a queue can be dated by a right
// clock: twice the longest wait by these dials, since another process may run with
// longer ones; the longest backoff; and the skew of two clocks. A marker beyond was
// dated by a wrong clock. FarAhead bounds the queues without a wait of their own:
// GC's markers have no time, and retention follows a stream's policy.
func FarthestAhead(d *core.Dials, q keys.Queue) core.Ms {
	var wait core.Ms
	switch q {
	case keys.Teardown:
		wait = max(d.GateRetry, d.Quiesce, BetweenRounds(d)/2) // A gated walk may wait for a whole round.
	case keys.Settle:
		wait = max(d.LiveHeadProbe, d.RequestLife)
	case keys.Reap, keys.TrimCheck:
		wait = d.ReadGrace + d.ReapBucket
	case keys.Denorm:
		wait = max(d.AgeCap[core.Standard], d.AgeCap[core.Express], d.Linger[core.Standard], d.Linger[core.Express])
	case keys.Orphan:
		wait = max(d.OrphanGrace, d.ReadGrace)
	default:
		return d.FarAhead
	}
	return min(2*wait+d.BackoffMax+2*d.Skew, d.FarAhead)
}
