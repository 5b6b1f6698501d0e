package auditor

import (
	"context"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"sync"

	"nova/core"
	"nova/core/admin"
	"nova/core/duty"
	"nova/core/format"
	"nova/core/keys"
	"nova/prod/cluster"
	"nova/prod/driver"
)

// pauseCopies keeps a copy of each pause in the first standard bucket, from where a restore brings it
// back. Pauses are leased rows, which no backup has. It learns of them from an auditor's own scans, and
// sends requests only at its start and when they change.
type pauseCopies struct {
	scan core.Op
	due  chan struct{}

	mu     sync.Mutex
	seen   map[string]string // the values of the rows, by the keys of their copies; immutable
	copied map[string]string // likewise
}

func newPauseCopies() *pauseCopies {
	return &pauseCopies{scan: duty.ScanAuditors(), due: make(chan struct{}, 1)}
}

// answered is told of each reply to the auditor.
func (p *pauseCopies) answered(op *core.Op, r *core.Reply) {
	if op.Kind != core.KScan || op.Key != p.scan.Key || r.Outcome != core.OK {
		return
	}
	seen := copiesOfPauses(r.Rows)
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.seen = seen; p.isStale() {
		select {
		case p.due <- struct{}{}:
		default:
		}
	}
}

// copiesOfPauses returns the values of the pauses among some rows, by the keys of their copies.
func copiesOfPauses(rows []core.Row) map[string]string {
	copies := map[string]string{}
	for _, row := range rows {
		if q, err := keys.ParsePause(row.Key); err == nil {
			pause, _ := format.DecodePause(row.Val) // A damaged row has no end, and is not restored.
			copies[keys.PauseObject(q, pause.Until)] = row.Val
		}
	}
	return copies
}

// isStale is true at first: a pause may have been resumed while no auditor ran. p.mu is held.
func (p *pauseCopies) isStale() bool { return p.copied == nil || !maps.Equal(p.seen, p.copied) }

// keep runs until ctx ends. What fails is tried again after the next scan.
func (p *pauseCopies) keep(ctx context.Context, c *cluster.Cluster, log *slog.Logger) {
	h, err := c.HelperHost("pauses", log, c.Routes)
	if err != nil {
		log.Error("pauses will not survive a restore", "err", err)
		return
	}
	defer h.EndAsCrash() // It holds no lease.
	for {
		select {
		case <-p.due:
		case <-ctx.Done():
			return
		}
		p.mu.Lock()
		seen, stale := p.seen, p.isStale()
		p.mu.Unlock()
		if stale && copyPauses(ctx, c.Buckets, h.Driver, seen) {
			p.mu.Lock()
			p.copied = seen
			p.mu.Unlock()
		}
	}
}

// CopyPauses brings the copies of the pauses up to date, which auditors do only at their next scan.
// It is the one write that a cluster with Config.ReadOnly allows, since it needs no term.
func CopyPauses(ctx context.Context, c *cluster.Cluster) error {
	if err := c.CheckHome(); err != nil {
		return err
	}
	from, end := keys.PausesRange()
	page, err := c.Meta.Rows(ctx, 0, from, end, mostPauseCopies)
	if err != nil {
		return err
	}
	h, err := c.HelperHost("pauses", c.Log, c.Routes)
	if err != nil {
		return err
	}
	defer h.EndAsCrash() // It holds no lease.
	if !copyPauses(ctx, c.Buckets, h.Driver, copiesOfPauses(page.Rows)) {
		return h.Driver.Explain(fmt.Errorf("%s takes no writes", c.NameStore(c.Identity().Home())))
	}
	return nil
}

// mostPauseCopies is far more than there are queues.
const mostPauseCopies = 1000

// copyPauses reports whether the bucket now has these copies, and no others.
func copyPauses(ctx context.Context, c *cluster.Buckets, d *driver.Driver, wanted map[string]string) bool {
	home := c.Stores.Home(core.Standard)
	for key, val := range wanted {
		create := core.Create(core.Obj{Store: home, Key: key}, core.LiteralBody(format.Seal(key, val)), c.Dials.NotAfter(c.Now()))
		if outcome := d.Do(ctx, create).Outcome; outcome != core.OK && outcome != core.Exists {
			return false
		}
	}
	page := d.Do(ctx, core.List(home, keys.PausesPrefix, "", mostPauseCopies))
	for _, item := range page.Items {
		if _, keep := wanted[item.Key]; !keep && d.Do(ctx, core.Delete(core.Obj{Store: home, Key: item.Key})).Outcome == core.Unknown {
			return false
		}
	}
	return page.Outcome == core.OK
}

// RestorePauses puts back the pauses that have a copy and are not over. Each write compares the restore's claim,
// because a late one would undo what the operator has paused or resumed since.
func RestorePauses(ctx context.Context, c *cluster.Cluster, d *driver.Driver, claim []core.Write) error {
	home := c.Stores.Home(core.Standard)
	page := d.Do(ctx, core.List(home, keys.PausesPrefix, "", mostPauseCopies))
	if page.Outcome != core.OK {
		return d.Explain(fmt.Errorf("list the pauses in %s: %s", c.NameStore(home), page.Outcome))
	}
	for _, item := range page.Items {
		q, until, err := keys.ParsePauseObject(item.Key)
		if left := until - cluster.WallClock(); err == nil && left > 0 {
			val, _ := format.Unseal(item.Key, d.Do(ctx, core.ReadTail(core.Obj{Store: home, Key: item.Key}, format.MaxSealed)).Val)
			pause, _ := format.DecodePause(val) // The key alone counts: without the rest, the pause lacks its reason.
			pause.Until = until
			if err := putPause(ctx, c.Metadata, min(left, core.Ms(MostPause.Milliseconds())), slices.Concat(claim, admin.Pause(pause, q))); err != nil {
				return err
			}
		}
	}
	return nil
}
