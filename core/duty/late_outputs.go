package duty

import (
	"cmp"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/core/plan"
	"nova/core/protocol"
)

// lateOutputs checks the key of each row of late/. A row holds a condemned intent that the orphan
// duty has resolved. Where a dead object or an upload has appeared, the intent is put back, and
// that duty deletes by its own rules. Rows beyond the newest Dials.LateRows go after a last check.
type lateOutputs struct {
	task
	step   lateOutputStep
	from   string   // where the next row is looked for
	seen   int      // rows so far
	row    core.Row // being checked
	name   keys.Settled
	intent format.Intent
	probe  protocol.Probe
}

type lateOutputStep uint8

const (
	lateReadRow lateOutputStep = iota
	lateProbe
	lateListUploads
	lateRestoreIntent
	lateDropRow
)

// Step reports whether the walk is over.
func (d *lateOutputs) Step(t core.Turn, e *core.Env) bool {
	for {
		switch core.AtStep(&t, d.step) {
		case lateReadRow:
			page, v := d.scan(t, func() core.Op {
				from, end := keys.LateRange()
				return core.Scan(cmp.Or(d.from, from), end, 1)
			})
			if v != core.Done || len(page.Rows) == 0 {
				return v != core.Working
			}
			d.step = d.takeRow(page.Rows[0])
		case lateProbe:
			if !d.probe.Step(t, e, d.object(), &d.name, format.FooterWindow{}) {
				return false
			}
			switch d.probe.Found {
			case plan.Reapable, plan.Torn:
				d.step = lateRestoreIntent
			case plan.Failed:
				d.step = lateReadRow
			case plan.Corrupted: // Unless a ref names the object, a row does not decode, and nothing is known.
				if d.step = lateReadRow; d.probe.Unreadable {
					d.step = lateListUploads
				}
			default:
				d.step = lateListUploads
			}
			d.probe = protocol.Probe{}
		case lateListUploads:
			listing, v := d.scan(t, func() core.Op { return core.ListUploads(d.object()) })
			switch {
			case v == core.Working:
				return false
			case v == core.Done && len(listing.Items) > 0:
				d.step = lateRestoreIntent
			case v == core.Done && d.seen > e.Dials.LateRows:
				d.step = lateDropRow
			default:
				d.step = lateReadRow
			}
		case lateRestoreIntent:
			if d.do(t, func() core.Op { return d.restoreIntent(t.Now, e) }) == core.Working {
				return false
			}
			d.step = lateReadRow
		case lateDropRow:
			if d.do(t, func() core.Op { return core.Txn(core.If(d.row.Version), core.Del(d.row.Key)) }) == core.Working {
				return false
			}
			d.step = lateReadRow
		}
	}
}

// takeRow skips a row that does not decode, which nova verify reports.
func (d *lateOutputs) takeRow(row core.Row) lateOutputStep {
	name, foreign := keys.ParseLate(row.Key)
	intent, damaged := format.DecodeIntent(row.Val)
	if d.from = row.Key + "\x00"; foreign != nil || damaged != nil {
		return lateReadRow
	}
	d.row, d.name, d.intent, d.seen = row, name, intent, d.seen+1
	return lateProbe
}

func (d *lateOutputs) object() core.Obj { return core.Obj{Store: d.intent.Store, Key: d.name.Key()} }

// restoreIntent puts the intent back as it was before the orphan duty's first look.
func (d *lateOutputs) restoreIntent(now core.Ms, e *core.Env) core.Op {
	intent, shard := d.intent, keys.ShardOfObject(d.name.Derived().Key(), e.Dials.Shards)
	intent.Birth, intent.Look, intent.JudgedAt = 0, format.LookNone, now
	key := keys.DueOrphan(shard, d.name.Key())
	return core.Txn(
		core.IfMissing(key),
		core.Put(key, intent.Encode()),
		core.Put(keys.SchedOrphan(shard, plan.OrphanAt(&e.Dials, &intent), d.name.Key()), ""),
	)
}
