package admin

import (
	"context"
	"fmt"

	"nova/core"
	coreadmin "nova/core/admin"
	"nova/core/transcript"
	"nova/prod/cluster"
)

// Decommission takes a star out of use for good, as far as it goes: done says
// that it has; otherwise the report says what is in the way. It can be run again
// at any time. progress, if not nil, is told the report now and then.
//
// It is a host of its own: it holds settlement claims under its session, and like
// an auditor it neither deletes nor writes while its clock and the stores' disagree.
func Decommission(ctx context.Context, c *cluster.Cluster, o coreadmin.Order, progress func(coreadmin.Report)) (done bool, r coreadmin.Report, err error) {
	if c.Gate != nil { // A restore may undo the record, and a star of that name then writes new slots.
		c.Gate.ShortenLease()
	}
	h, err := c.OperatorHost("operator", nil, c.Log)
	if err != nil {
		return false, r, fmt.Errorf("decommission server %s: %w", o.Star, err)
	}
	var m coreadmin.Decommission
	v := core.Working
	err = c.RunMachine(ctx, h, transcript.Begin{Role: transcript.Decommission, Order: o}, &m, func(t core.Turn) bool {
		v = m.Step(t, &h.Env, &o)
		if progress != nil {
			progress(m.Report)
		}
		return v != core.Working
	})
	if err != nil {
		h.EndAsCrash()
		return false, m.Report, fmt.Errorf("decommission server %s (run the command again to continue): %w", o.Star, err)
	}
	if m.Report.Phase != 0 {
		backUpOrder(ctx, c)
	}
	return v == core.Done, m.Report, h.ReleaseLeases(ctx)
}
