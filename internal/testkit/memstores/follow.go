package memstores

import (
	"context"
	"slices"
	"time"

	"nova/core"
)

// followEvery is how far reports of changes lag, at most.
const followEvery = 40 * time.Millisecond

// Follow reports the changes of a range; see meta.Database. Like etcd's client, it goes on with
// whatever metastore answers at the address.
func (d *Database) Follow(ctx context.Context, after int64, from, end string, changed func([]core.Row)) {
	first, err := d.Rows(ctx, after, from, end, 1<<30)
	for before := first.Rows; err == nil && ctx.Err() == nil; sleep(ctx, followEvery) {
		d.Faults.Thaw()
		var rows, changes []core.Row
		d.Model.Locked(func() {
			d.Endpoint.World().Meta.Range(from, end, func(r core.Row) bool { rows = append(rows, r); return true })
		})
		for _, row := range before {
			if !slices.Contains(rows, row) {
				changes = append(changes, core.Row{Version: core.Version{Key: row.Key}})
			}
		}
		for _, row := range rows {
			if !slices.Contains(before, row) {
				changes = append(changes, row)
			}
		}
		if before = rows; changes != nil {
			changed(changes)
		}
	}
}
