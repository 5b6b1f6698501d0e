package auditor

import (
	"context"
	"fmt"
	"slices"
	"time"

	"nova/core"
	"nova/core/duty"
	"nova/core/keys"
	"nova/prod/cluster"
	"nova/prod/usage"
)

// Backlog is the markers of one queue that are past due.
type Backlog struct {
	Due    int64   // how many there are. GC's markers have no time: all of them count. So do retention's hints for stars
	Oldest core.Ms // how far past due the oldest is; of GC 0
	Next   core.Ms // when the next marker is ripe, where none is due; 0: there is none, or among very many none soon
	Parked int64   // markers that failed for good
}

// BacklogOf reads the backlog of a queue.
func BacklogOf(ctx context.Context, c *cluster.Metadata, q keys.Queue) (Backlog, error) {
	all := make([]int, c.Dials.Shards)
	for shard := range all {
		all[shard] = shard
	}
	if q != keys.Retention {
		return backlogIn(ctx, c, q, all, anyTime)
	}
	census, err := usage.TakeCensus(ctx, c)
	if err != nil {
		return Backlog{}, fmt.Errorf("count the streams: %w", err)
	}
	if census.Large() { // Each stream may have a marker, and etcd would visit all to find the first.
		return backlogIn(ctx, c, q, all, nextMinute)
	}
	return backlogIn(ctx, c, q, all, anyTime)
}

// How far ahead backlogIn looks for the next marker.
const (
	onlyDue    core.Ms = 0
	nextMinute core.Ms = 60_000
	anyTime    core.Ms = 1 << 62
)

// backlogIn reads the backlog of some shards of a queue.
func backlogIn(ctx context.Context, c *cluster.Metadata, q keys.Queue, shards []int, ahead core.Ms) (b Backlog, err error) {
	now := cluster.WallClock()
	grace := core.Ms(0)
	if q == keys.Orphan {
		grace = c.Dials.OrphanGrace
	}
	for _, shard := range shards {
		parked, err := c.Meta.Count(ctx, rangeStart(keys.ParkedRange(q, shard)), rangeEnd(keys.ParkedRange(q, shard)))
		if err != nil {
			return b, fmt.Errorf("count the parked tasks of queue %s: %w", q, err)
		}
		b.Parked += parked
		_, end := keys.DrainRange(q, shard, now-grace+ahead)
		from, ripe := keys.DrainRange(q, shard, now-grace)
		first, err := c.Meta.Rows(ctx, 0, from, end, 1)
		if err != nil {
			return b, fmt.Errorf("find the oldest task of queue %s: %w", q, err)
		}
		if len(first.Rows) == 0 {
			continue
		}
		if first.Rows[0].Key >= ripe {
			if d, err := keys.ParseDue(first.Rows[0].Key); err == nil && (b.Next == 0 || d.At+grace < b.Next) {
				b.Next = d.At + grace
			}
			continue
		}
		n, err := c.Meta.Count(ctx, from, ripe)
		if err != nil {
			return b, fmt.Errorf("count the tasks of queue %s: %w", q, err)
		}
		b.Due += n
		if d, err := keys.ParseDue(first.Rows[0].Key); err == nil && q != keys.GC {
			b.Oldest = max(b.Oldest, now-grace-d.At)
		}
	}
	if q == keys.Retention && slices.Contains(shards, hintsShard) {
		from, end := keys.EmptyHintsRange()
		hints, err := c.Meta.Count(ctx, from, end)
		if err != nil {
			return b, fmt.Errorf("count the empty streams that servers are to delete: %w", err)
		}
		b.Due += hints
	}
	if b.Due > 0 {
		b.Next = 0
	}
	return b, nil
}

func rangeStart(from, _ string) string { return from }
func rangeEnd(_, end string) string    { return end }

// heldShards is the shards that some auditors of this process hold. Each process tells the
// backlog of its own shards, so that the sum over all processes is the cluster's.
func heldShards(ctx context.Context, c *cluster.Metadata, here []string) (held []int, err error) {
	var registered []string
	from, end := keys.AuditorsRange()
	if _, err := c.Rows(ctx, 0, from, end, func(r core.Row) error {
		if name, err := keys.ParseAuditor(r.Key); err == nil {
			registered = append(registered, name)
		}
		return nil
	}); err != nil {
		return nil, err
	}
	for _, process := range here {
		for _, shard := range duty.Shards(registered, process, c.Dials.Shards) {
			if !slices.Contains(held, shard) { // one that is not registered yet may hold it too
				held = append(held, shard)
			}
		}
	}
	return held, nil
}

// dueCounter returns a function that counts the due markers in the shards of one auditor.
func dueCounter(c *cluster.Cluster, process string) func(context.Context, keys.Queue) (int64, error) {
	return func(ctx context.Context, q keys.Queue) (int64, error) {
		ctx, cancel := context.WithTimeout(ctx, countWithin)
		defer cancel()
		held, err := heldShards(ctx, c.Metadata, []string{process})
		if err != nil {
			return 0, err
		}
		b, err := backlogIn(ctx, c.Metadata, q, held, onlyDue)
		return b.Due, err
	}
}

// countWithin bounds one count of markers.
const countWithin = 30 * time.Second

// HeldBacklogs counts the due markers of every queue, in the shards that some auditors hold.
func HeldBacklogs(ctx context.Context, c *cluster.Metadata, processes []string) (queues [keys.Queues]Backlog, err error) {
	ctx, cancel := context.WithTimeout(ctx, countWithin)
	defer cancel()
	held, err := heldShards(ctx, c, processes)
	for q := range queues {
		if err == nil {
			queues[q], err = backlogIn(ctx, c, keys.Queue(q), held, onlyDue)
		}
	}
	return queues, err
}

const (
	// lateHints is how many hints may wait: those of a star that has stopped stay for some minutes.
	lateHints = 1000
	// hintsShard is the shard of retention in whose backlog all hints count.
	hintsShard = 0
)

// starsLate returns a function that reports whether more hints than that wait, the last of them since
// its previous call. Only the auditor that counts the hints is told. A failed read reports nothing:
// the duties fail then too.
func starsLate(c *cluster.Cluster, process string) func(context.Context) bool {
	var before int64
	return func(ctx context.Context) bool {
		ctx, cancel := context.WithTimeout(ctx, countWithin)
		defer cancel()
		from, end := keys.EmptyHintsRange()
		page, err := c.Meta.Rows(ctx, 0, from, end, lateHints)
		if err != nil {
			return false
		}
		late := page.More && page.Rows[len(page.Rows)-1].Rev <= before
		before = page.Rev
		if !late {
			return false
		}
		held, err := heldShards(ctx, c.Metadata, []string{process})
		return err == nil && slices.Contains(held, hintsShard)
	}
}
