package daemon

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/core/restore"
	"nova/internal/human"
	"nova/prod/daemon/internal/dryrun"
)

// Past is a cluster as it was at a time within its undo window. Its rows are temporary, and it sends
// nothing to the metastore. It writes nothing to the buckets but its hold.
type Past struct {
	Session *Session // reads as at that time, also by the retention policies
	Losses  []string // what the buckets lack, of any stream

	cluster *Cluster
	rows    dryrun.Host
	hold    *pastHold
}

// pastRetries is how many steps may go unanswered before OpenPast gives up. A real restore waits for ever.
const pastRetries = 30

// OpenPast restores the rows of the time o.Until. Like Restore it needs only one standard bucket. Their
// objects may be deleted once the time has left the undo window: HoldPast prevents that.
func OpenPast(ctx context.Context, c Config, o RestoreOptions) (*Past, error) {
	return HoldPast(ctx, c, o, Hold{})
}

// HoldPast is OpenPast, and keeps the time recoverable until Release, or for Hold.For after Close.
func HoldPast(ctx context.Context, c Config, o RestoreOptions, h Hold) (_ *Past, err error) {
	p, r := &Past{}, &Restored{}
	c.Meta, c.Looks, o.AcceptLoss = &p.rows, true, true
	if p.cluster, _, err = r.open(ctx, c, &o); err != nil {
		return nil, err
	}
	p.hold = startHold(p.cluster, h)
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
	p.hold.takeFor(ctx, o.Until)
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
		p.Release(ctx)
		return fmt.Errorf("%s is outside the undo window of %v: the possible times are from %s until now",
			instant(o.Until), time.Duration(c.Dials.ReadGrace)*time.Millisecond, instant(m.Report.Earliest))
	case m.Report.Why != "":
		return errors.New(m.Report.Why)
	}
	// A slot that was deleted meanwhile may have looked like the end of its chain.
	switch v, err := p.hold.take(ctx, m.Report.Backup); {
	case v == core.Broken:
		p.Release(ctx)
		return fmt.Errorf("%s has just left the undo window: give a later time", instant(o.Until))
	case v != core.Done:
		return cmp.Or(err, errors.New(c.whoIsAway()))
	}
	return nil
}

// Cluster says whose past this is.
func (p *Past) Cluster() format.Cluster { return p.cluster.identity.Cluster }

// LastDeletion returns when a stream of a name was last deleted before the time, or 0. The rows show
// that only until its teardown has ended.
func (p *Past) LastDeletion(ctx context.Context, basin, name string) (at core.Ms, err error) {
	_, err = p.cluster.Rows(ctx, 0, "stream/", keys.PrefixEnd("stream/"), func(r core.Row) error {
		if s, err := format.DecodeStream(r.Val); err == nil && s.Deleted && s.Bucket == basin && s.Name == name {
			at = max(at, s.DeletedAt)
		}
		return nil
	})
	return at, err
}

// IsHeld reports whether the buckets have taken the hold. They do not from a process that may only read.
func (p *Past) IsHeld() bool { return p.hold.held.Load() }

// Release ends the hold, and the earlier ones of its name.
func (p *Past) Release(ctx context.Context) { p.hold.release(ctx) }

// Close drops the rows.
func (p *Past) Close() {
	p.hold.stop()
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
