package daemon

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"nova/core"
	"nova/core/restore"
	"nova/internal/human"
	"nova/prod/daemon/internal/dryrun"
)

// Past is a cluster as it was at a time within its undo window. Its rows are temporary, and it sends
// nothing to the metastore and no write to a bucket.
type Past struct {
	Session *Session // reads as at that time, also by the retention policies
	Losses  []string // what the buckets lack, of any stream

	cluster *Cluster
	rows    dryrun.Host
}

// pastRetries is how many steps may go unanswered before OpenPast gives up. A real restore waits for ever.
const pastRetries = 30

// OpenPast restores the rows of the time o.Until. Like Restore it needs only one standard bucket.
func OpenPast(ctx context.Context, c Config, o RestoreOptions) (_ *Past, err error) {
	p, r := &Past{}, &Restored{}
	c.Meta, c.Looks, o.AcceptLoss = &p.rows, true, true
	if p.cluster, _, err = r.open(ctx, c, &o); err != nil {
		return nil, err
	}
	if err = p.restore(ctx, &o); err == nil {
		p.cluster.identity.Stores = p.cluster.Stores.ByClass[core.Standard] // CheckHome wants the home first.
		p.Session, err = p.cluster.newSession(nil, func() core.Ms { return o.Until })
	}
	if err != nil {
		p.Close()
		return nil, err
	}
	return p, nil
}

func (p *Past) restore(ctx context.Context, o *RestoreOptions) error {
	c := p.cluster
	if o.Until <= 0 || o.Until > c.now()+c.Dials.Skew {
		return fmt.Errorf("%s is not a time of the cluster's past: give an earlier one, or an age such as 5m", instant(o.Until))
	}
	h, err := c.newHost("recover", nil, c.Log, p.rows.Apply)
	if err != nil {
		return err
	}
	defer h.endAsCrash() // It holds no lease.
	ctx, stop := context.WithCancelCause(ctx)
	defer stop(nil)
	var m restore.Restore
	err = c.runUnrecorded(ctx, h, func(t core.Turn) bool {
		v := m.Step(t, &h.env, &o.Order)
		if m.Report.Retries > pastRetries {
			stop(errors.New(c.whoIsAway()))
		} else if o.Progress != nil {
			o.Progress(m.Report)
		}
		return v != core.Working
	})
	switch p.Losses = m.Report.Losses; {
	case err != nil:
		return fmt.Errorf("interrupted while %s: %w", m.Report.Phase, cmp.Or(p.rows.Err(), context.Cause(ctx), err))
	case m.Report.Why == restore.Outside:
		return fmt.Errorf("%s is outside the undo window of %v, or before the last restore: the possible times are from %s until now",
			instant(o.Until), time.Duration(c.Dials.ReadGrace)*time.Millisecond, instant(m.Report.Earliest))
	case m.Report.Why != "":
		return errors.New(m.Report.Why)
	}
	// A slot that was deleted meanwhile may have looked like the end of its chain.
	list, err := c.listBackups(ctx)
	if from := m.Report.Backup; err == nil && !slices.Contains(list.Kept(from.Generation, c.Dials.ReadGrace), from) {
		err = fmt.Errorf("%s has just left the undo window: give a later time", instant(o.Until))
	}
	return err
}

// Close drops the rows.
func (p *Past) Close() {
	if p.Session != nil {
		_ = p.Session.Close(context.Background()) // It holds no lease.
	}
	p.cluster.Close()
	p.rows.Close()
}

// UndoWindow returns for how long a change can be undone, or 0 in a cluster without backups.
func (c *Cluster) UndoWindow() core.Ms {
	if !keepsBackups(*cmp.Or(c.latest.Load(), &c.identity)) {
		return 0
	}
	return c.Dials.ReadGrace
}

// Now reads the clock by which the process dates records and changes.
func (c *Cluster) Now() core.Ms { return c.now() }

func instant(t core.Ms) string { return human.Instant(time.UnixMilli(int64(t))) }
