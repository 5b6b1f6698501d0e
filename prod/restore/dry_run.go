package restore

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"nova/core"
	corerestore "nova/core/restore"
	"nova/prod/cluster"
	"nova/prod/restore/dryrun"
)

// inMemory runs the restore itself on temporary rows, up to its first backup. So it reports the losses
// that the restore would. No process may be running: what that writes meanwhile would look like a loss.
func (r *Restored) inMemory(ctx context.Context, cl *cluster.Buckets, o *Options, losses []string) error {
	var dry dryrun.Host
	defer dry.Close()
	h, err := cl.TrialHost("restore", &dry, &dry, dry.Begin(cl.Now))
	if err != nil {
		return err
	}
	defer h.EndAsCrash() // It holds no lease.
	before, err := readLastWrites(ctx, cl)
	if err != nil {
		return fmt.Errorf("restore: nothing was changed: %w", err)
	}
	trial, stop := context.WithCancel(ctx)
	defer stop()
	m, order := corerestore.Restore{Report: corerestore.Report{Losses: losses}}, o.Order
	order.CheckOnly = false
	err = h.Run(trial, func(t core.Turn) bool {
		v := m.Step(t, &h.Env, &order)
		dry.SkipWaits.Store(m.Report.Phase == corerestore.Waiting)
		if m.Report.Phase == corerestore.BackingUp || dry.Err() != nil {
			stop()
		} else if o.Progress != nil && m.Report.Phase > corerestore.Waiting {
			o.Progress(m.Report)
		}
		return v != core.Working
	})
	r.Report = m.Report
	r.Generation = 0 // None has begun.
	if len(r.Losses) > len(losses) {
		if err := checkUnwritten(ctx, cl, before); err != nil {
			r.Losses, r.MoreLosses = nil, 0
			return err
		}
	}
	switch {
	case r.Phase == corerestore.BackingUp:
		r.Phase = corerestore.Finished
		return nil
	case r.Why == corerestore.TakenOver:
		return errOvertaken
	case err != nil:
		return fmt.Errorf("restore: nothing was changed: %w", cmp.Or(dry.Err(), err))
	}
	return errors.New("restore: nothing was changed, and a restore would fail: " + r.Why)
}
