package upgrade

import (
	"context"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/core/plan"
	"nova/prod/daemon"
)

// armTrims brings the retention duty to every watermark. An older star armed no marker for a
// trim, and an older auditor resolved it without freeing anything.
func (r *run) armTrims(ctx context.Context) error {
	from, end := keys.TrimsRange()
	for {
		rows, more, err := r.session.Scan(ctx, from, end, core.TxnOps)
		if err != nil {
			return err
		}
		var markers []core.Write
		for _, row := range rows {
			from = row.Key + "\x00"
			if id, err := keys.ParseTrim(row.Key); err == nil {
				watermark, _ := format.DecodeNumber(row.Val) // The duty reads the row again, and reports damage.
				markers = append(markers, plan.ArmTrim(&r.cluster.Dials, id, watermark, daemon.WallClock()))
			}
		}
		if len(markers) > 0 {
			_, err = r.session.Commit(ctx, markers...)
		}
		if err != nil || !more {
			return err
		}
	}
}
