package auditor

import (
	"context"
	"fmt"
	"log/slog"
	"time"

	"nova/core"
	"nova/core/admin"
	"nova/core/format"
	"nova/core/keys"
	"nova/prod/cluster"
	"nova/prod/meta"
	"nova/prod/star/records"
)

// Pause is one queue that auditors leave alone for a while.
type Pause struct {
	Duty   string  `json:"duty"`
	Since  core.Ms `json:"since_ms"`
	Until  core.Ms `json:"until_ms"` // by the clock of whoever paused it
	Reason string  `json:"reason"`
	By     string  `json:"by"`
}

// MostPause is the longest that a pause lasts.
const MostPause = 7 * 24 * time.Hour

// PauseDuties keeps all auditors from new work on some queues for a time. What they have begun
// they finish. etcd ends the pause, whatever the clocks say. Where etcd elects another leader
// meanwhile, the time begins anew.
func PauseDuties(ctx context.Context, c *cluster.Metadata, lasts time.Duration, reason string, queues ...keys.Queue) (until core.Ms, err error) {
	now := cluster.WallClock()
	p := format.Pause{Since: now, Until: now + core.Ms(lasts.Milliseconds()), Reason: reason, By: cluster.Operator()}
	return p.Until, putPause(ctx, c, p.Until-now, admin.Pause(p, queues...))
}

func putPause(ctx context.Context, c *cluster.Metadata, lasts core.Ms, txn []core.Write) error {
	s, err := c.Meta.Session(lasts, slog.New(slog.DiscardHandler))
	if err != nil {
		return fmt.Errorf("pause: %w", err)
	}
	defer meta.Abandon(s) // The lease is to run out by itself.
	return writePause(ctx, c, "pause", s.Txn, txn)
}

// ResumeDuties ends the pauses of some queues.
func ResumeDuties(ctx context.Context, c *cluster.Metadata, queues ...keys.Queue) error {
	s, err := c.BeginSession()
	if err != nil {
		return fmt.Errorf("resume: %w", err)
	}
	defer func() { _ = s.Close(ctx) }()
	return writePause(ctx, c, "resume", s.Txn, admin.Resume(queues...))
}

// writePause sends a transaction that may be sent again, until its answer is definite.
func writePause(ctx context.Context, c *cluster.Metadata, what string, send func(context.Context, []core.Write) (core.Reply, error), ws []core.Write) error {
	for range meta.ScanTries {
		within, cancel := context.WithTimeout(ctx, meta.ScanTimeout)
		r, err := send(within, ws)
		cancel()
		switch {
		case r.Outcome == core.OK:
			return nil
		case r.Outcome == core.Conflict:
			return fmt.Errorf("%s: another process has changed the metastore meanwhile", what)
		case r.Outcome == core.NoSpace:
			return fmt.Errorf("%s: the metastore has no space: %s says how much it has: %w", what, c.Spell.Command("nova status"), err)
		case r.Outcome != core.Unknown || ctx.Err() != nil:
			return fmt.Errorf("%s: %s: %w", what, r.Outcome, err)
		}
	}
	return fmt.Errorf("%s: %w: %w", what, records.ErrUndecided, meta.ErrScanTimeout)
}

// Pauses lists the queues that are paused.
func Pauses(ctx context.Context, c *cluster.Metadata) (all []Pause, err error) {
	all = []Pause{}
	from, end := keys.PausesRange()
	_, err = c.Rows(ctx, 0, from, end, func(r core.Row) error {
		q, err := keys.ParsePause(r.Key)
		if err != nil {
			return nil // nova verify reports it
		}
		p, _ := format.DecodePause(r.Val) // the row alone counts
		all = append(all, Pause{Duty: q.String(), Since: p.Since, Until: p.Until, Reason: p.Reason, By: p.By})
		return nil
	})
	return all, err
}
