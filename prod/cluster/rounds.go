package cluster

import (
	"slices"
	"sync/atomic"

	"nova/core"
	"nova/core/plan"
)

var causes = [...]plan.Cause{plan.CauseQuota, plan.CauseMemory, plan.CauseStaging, plan.CauseSlots, plan.CauseRestart, plan.CauseDeletion}

// roundCounters counts the rounds of rewrites for each of causes.
type roundCounters [len(causes)]atomic.Int64

func (r *roundCounters) add(n core.Note) {
	if n.Kind != core.NoteDenormRipened {
		return
	}
	if i := slices.Index(causes[:], plan.Cause(n.Key)); i >= 0 {
		r[i].Add(1)
	}
}

// Rounds returns how many rounds of rewrites have begun early, for each cause.
func (t *Counters) Rounds() map[plan.Cause]int64 {
	all := map[plan.Cause]int64{}
	for i, cause := range causes {
		all[cause] = t.rounds[i].Load()
	}
	return all
}
