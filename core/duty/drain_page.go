package duty

import (
	"slices"

	"nova/core"
	"nova/core/keys"
)

// batchesPerShard is how many batch markers a page takes of one shard. Those of a chain run in turn, so
// a page of one shard alone would have few lanes. It is several scans, because a round ripens a
// scan's worth of each chain in turn, and several chains may be in the same shard.
const batchesPerShard = 512

// shardPlace is where the scan of a shard goes on.
type shardPlace struct {
	shard int
	after string // the last key that was taken of the shard, so that no marker is taken twice in a pass
}

// shardCursor leads a pass through the shards in order, and then back to those that had more markers
// than their share of a page. Its shard is Dials.Shards when none is left for the page.
type shardCursor struct {
	shardPlace
	taken      int          // rows of the shard's share
	unfinished []shardPlace // in the order in which they were left; immutable
	returned   bool         // the pass has been at every shard
}

// count notes rows of a shard that has more, and leaves the shard once it has had its share.
func (c *shardCursor) count(e *core.Env, rows int) {
	c.taken += rows
	if c.taken >= e.Dials.Limit(batchesPerShard) {
		c.unfinished = append(slices.Clip(c.unfinished), c.shardPlace)
		c.nextShard(e)
	}
}

func (c *shardCursor) nextShard(e *core.Env) {
	c.taken = 0
	switch {
	case !c.returned:
		c.shardPlace = shardPlace{shard: c.shard + 1}
	case len(c.unfinished) > 0 && c.unfinished[0].shard > c.shard:
		c.shardPlace, c.unfinished = c.unfinished[0], c.unfinished[1:]
	default:
		c.shardPlace = shardPlace{shard: e.Dials.Shards}
	}
}

// nextPage returns to the first unfinished shard, if the page has reached the last one.
func (c *shardCursor) nextPage(e *core.Env) {
	if c.shard >= e.Dials.Shards && len(c.unfinished) > 0 {
		c.shardPlace, c.unfinished, c.returned = c.unfinished[0], c.unfinished[1:], true
	}
}

// end leaves no shard for the pass.
func (c *shardCursor) end(e *core.Env) {
	*c = shardCursor{shardPlace: shardPlace{shard: e.Dials.Shards}}
}

// crowdAbreast times DrainWidth markers of a crowded pass run abreast, so that a host can join
// their requests.
const crowdAbreast = 16

func isPerStream(q keys.Queue) bool { return q == keys.Retention || q == keys.Teardown }

// IsPerStream reports whether an auditor's effect is of a duty that does a little for each of many streams.
func IsPerStream(p core.Path) bool { return isPerStream(keys.Queue(p.Branch(0))) }

func (d *Drain[M]) width(e *core.Env, q keys.Queue) int {
	if d.crowded {
		return e.Dials.DrainWidth * crowdAbreast
	}
	return width(e, q)
}

func (d *Drain[M]) pageSize(e *core.Env, q keys.Queue) int {
	if d.crowded {
		return e.Dials.ScanPage * crowdAbreast
	}
	if q == keys.Denorm {
		return e.Dials.DrainWidth * e.Dials.Limit(batchesPerShard)
	}
	return pageSize(e, q)
}

// reapAbreast times DrainWidth reap-checks run abreast: a reap-check spends most of its time
// on the read of a footer, and deletes leave in requests of up to DeleteBatch.
const reapAbreast = 8

func width(e *core.Env, q keys.Queue) int {
	switch q {
	case keys.Teardown:
		return e.Dials.TeardownWidth
	case keys.Reap:
		return e.Dials.DrainWidth * reapAbreast
	default:
		return e.Dials.DrainWidth
	}
}

func pageSize(e *core.Env, q keys.Queue) int {
	switch q {
	case keys.Teardown:
		return e.Dials.TeardownGroup
	case keys.Reap:
		return max(e.Dials.DeleteBatch, e.Dials.ScanPage)
	default:
		return e.Dials.ScanPage
	}
}
