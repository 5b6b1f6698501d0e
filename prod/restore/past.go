package restore

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	corerestore "nova/core/restore"
	"nova/internal/human"
	"nova/prod/cluster"
	"nova/prod/restore/dryrun"
	"nova/prod/star"
)

// Past is a cluster as it was at a time within its undo window. Its rows are temporary, and it sends
// nothing to the metastore. It writes nothing to the buckets but its hold.
type Past struct {
	Session *star.Session // reads as at that time, also by the retention policies
	Losses  []string      // what the buckets lack, of any stream
	// OfStreams has those of Losses that concern a single stream.
	OfStreams []corerestore.StreamLoss
	// OfSlots has those of Losses that are slots.
	OfSlots []corerestore.SlotLoss

	cluster *cluster.Cluster
	rows    dryrun.Host
	hold    *pastHold

	isUnusedCopy bool // the bucket is a copy by nova backup copy
}

// pastRetries is how many steps may go unanswered before OpenPast gives up. A real restore waits for ever.
const pastRetries = 30

// OpenPast restores the rows of the time o.Until. Like Restore it needs only one standard bucket. It keeps that time
// recoverable until Release, or for Hold.For after Close.
func OpenPast(ctx context.Context, c cluster.Config, o Options, h Hold) (*Past, error) {
	p, err := openPast(ctx, c, &o)
	if err != nil {
		return nil, err
	}
	p.hold = startHold(p.cluster.Buckets, h)
	err = p.restore(ctx, &o)
	for try := 1; try < pastTries && errors.Is(err, errBackupLeft); try++ {
		p.rows.Close()
		err = p.restore(ctx, &o)
	}
	if err == nil {
		// CheckHome wants the home first. A renewal of the hold reads the identity too.
		p.hold.turn <- struct{}{}
		p.cluster.TakeStoresAsGiven()
		<-p.hold.turn
		p.Session, err = star.NewSessionAt(p.cluster, nil, func() core.Ms { return o.Until })
	}
	if err != nil {
		p.Close()
		return nil, err
	}
	return p, nil
}

func openPast(ctx context.Context, c cluster.Config, o *Options) (p *Past, err error) {
	p = &Past{}
	c.Meta, c.ReadOnly, o.AcceptLoss = &p.rows, true, true
	var r Restored
	p.cluster, _, err = r.open(ctx, c, o)
	p.isUnusedCopy = r.source.unused
	return p, err
}

// OutsideError is the error of a time that no backup reaches any more. It is definite: every standard bucket
// has listed its backups and holds.
type OutsideError struct {
	Cluster              format.Cluster
	At, Earliest, Window core.Ms
	IsWithinWindow       bool // the backups are younger than the undo window
}

func (e *OutsideError) Error() string {
	if e.IsWithinWindow {
		return fmt.Sprintf("%s is before the cluster began, or before its oldest backup of the metastore: the possible times are from %s until now",
			instant(e.At), instant(e.Earliest))
	}
	return fmt.Sprintf("%s is outside the undo window of %v: the possible times are from %s until now",
		instant(e.At), time.Duration(e.Window)*time.Millisecond, instant(e.Earliest))
}

// errBackupLeft says nothing about the time: a later backup may reach it too, and be held.
var errBackupLeft = errors.New("the backup that was read is no longer kept: try again")

// pastTries is how often a restore begins while it ends with errBackupLeft.
const pastTries = 3

func (p *Past) restore(ctx context.Context, o *Options) error {
	c := p.cluster
	if o.Until <= 0 || o.Until > c.Now()+c.Dials.Skew {
		return fmt.Errorf("%s is not a time of the cluster's past: give an earlier one, or an age such as 5m", instant(o.Until))
	}
	p.hold.takeFor(ctx, o.Until)
	h, err := c.TrialHost("recover", &p.rows, &p.rows, p.rows.Begin(c.Now))
	if err != nil {
		return err
	}
	defer h.EndAsCrash() // It holds no lease.
	ctx, stop := context.WithCancelCause(ctx)
	defer stop(nil)
	var m corerestore.Restore
	err = h.Run(ctx, func(t core.Turn) bool {
		v := m.Step(t, &h.Env, &o.Order)
		if m.Report.Retries > pastRetries {
			stop(errors.New(c.WhoIsAway()))
		} else if o.Progress != nil {
			o.Progress(m.Report)
		}
		return v != core.Working
	})
	switch {
	case err != nil:
		return fmt.Errorf("interrupted while %s: %w", m.Report.Phase, cmp.Or(p.rows.Err(), context.Cause(ctx), err))
	case m.Report.Why == corerestore.Outside:
		p.Release(ctx)
		window := c.Dials.ReadGrace
		return &OutsideError{Cluster: p.Cluster(), At: o.Until, Earliest: m.Report.Earliest, Window: window, IsWithinWindow: o.Until >= c.Now()-window}
	case m.Report.Why != "" && m.Report.Damaged == nil:
		return errors.New(m.Report.Why)
	}
	ends, unchecked := p.lostEnds(ctx, h, m.Report.Backup, &o.Order)
	// Only while the backup is kept are the later ones kept too.
	switch v, err := p.hold.take(ctx, m.Report.Backup); {
	case v == core.Broken:
		return errBackupLeft
	case v != core.Done:
		return cmp.Or(err, errors.New(c.WhoIsAway()))
	case m.Report.Why != "":
		return errors.New(m.Report.Why)
	}
	for _, end := range ends {
		p.Losses = append(p.Losses, end.What)
	}
	p.Losses, p.OfStreams, p.OfSlots = append(p.Losses, m.Report.Losses...), m.Report.OfStreams, append(ends, m.Report.OfSlots...)
	if n := m.Report.MoreLosses; n > 0 {
		p.Losses = append(p.Losses, fmt.Sprintf("the buckets lack more: %d further losses are not listed", n))
	}
	return cmp.Or(unchecked, p.judgeDates(ctx, m.Report.Late, o.Until))
}

// Buckets returns the cluster by which the past reaches its buckets.
func (p *Past) Buckets() *cluster.Buckets { return p.cluster.Buckets }

// Describe replaces the hold with one of another name and description, unless it has that name.
func (p *Past) Describe(ctx context.Context, name string, about Recovery) {
	if name != p.hold.Name {
		p.hold.rename(ctx, name, about)
	}
}

// Cluster says whose past this is.
func (p *Past) Cluster() format.Cluster { return p.cluster.Identity().Cluster }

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

func instant(t core.Ms) string { return human.Instant(time.UnixMilli(int64(t))) }
