package daemon

import (
	"context"
	"fmt"
	"slices"
	"sync/atomic"

	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/metric"

	"nova/core"
	"nova/core/plan"
	"nova/prod/auditlog"
)

// RewritesOfLastDay sums the rewrites of all auditors, also of those that have ended.
func RewritesOfLastDay(works []Work, now core.Ms) Rewrites {
	return auditlog.RewritesOfLastDay(works, now)
}

var causes = [...]plan.Cause{plan.CauseQuota, plan.CauseMemory, plan.CauseStaging, plan.CauseBulk, plan.CauseRestart, plan.CauseDeletion}

// roundTally counts the rounds of rewrites for each of causes.
type roundTally [len(causes)]atomic.Int64

func (r *roundTally) add(n core.Note) {
	if n.Kind != core.NoteDenormRipened {
		return
	}
	if i := slices.Index(causes[:], plan.Cause(n.Key)); i >= 0 {
		r[i].Add(1)
	}
}

func roundMetrics(m metric.Meter, t *Tally) error {
	observe := func(_ context.Context, o metric.Int64Observer) error {
		for i, cause := range causes {
			o.Observe(t.rounds[i].Load(), metric.WithAttributes(attribute.String("cause", string(cause))))
		}
		return nil
	}
	const name, what = "nova.auditor.rounds", "rounds of rewrites that began before the age cap, for the metastore's quota, its memory (also the rows that --take-over lets wait), the staging file, bulk slots, a restart or a deletion"
	if _, err := m.Int64ObservableCounter(name, metric.WithDescription(what), metric.WithInt64Callback(observe)); err != nil {
		return fmt.Errorf("make metric %s: %w", name, err)
	}
	return nil
}
