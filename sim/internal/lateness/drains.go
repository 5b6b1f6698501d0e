package lateness

import (
	"strings"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/sim"
)

// jobLevel is where the path of an effect names its lane of the drain.
const jobLevel = 1

// drain has the rules for every queue.
type drain struct {
	*loop
	queue        keys.Queue
	rev          int64           // of the metastore as the pass began
	named        map[string]bool // the keys that the pass's jobs have read or compared; never ranged over
	asksForHolds bool            // a job of the pass has read the rows of damage/
}

// marker is a row that a drain scans: a marker, or its schedule row.
type marker struct {
	keys.Due // of the marker itself
	row      core.Row
}

func (d *drain) begin() {
	d.rev, d.named, d.asksForHolds = d.World.Meta.Rev(), map[string]bool{}, false
}

func (d *drain) replied(*sim.Effect, *core.Reply) {}

func (d *drain) sent(e *sim.Effect) {
	if e.Path.Len() <= jobLevel {
		return
	}
	d.requireWidth(e, jobLevel, d.width(), "jobs")
	d.named[e.Op.Key] = true
	d.asksForHolds = d.asksForHolds || (e.Op.Kind == core.KScan && strings.HasPrefix(e.Op.Key, "damage/"))
	for i := range e.Op.Txn {
		d.named[e.Op.Txn[i].Version.Key] = true
	}
}

// width is for how many jobs the drain has room at least.
func (d *drain) width() int {
	switch d.queue {
	case keys.Teardown:
		return min(d.Dials.TeardownWidth, 16*d.Dials.DrainWidth)
	case keys.Reap:
		return 8 * d.Dials.DrainWidth
	default:
		return d.Dials.DrainWidth
	}
}

func (d *drain) end() (missed []finding) {
	for shard := range d.Dials.Shards {
		for _, m := range d.ripe(shard) {
			if !d.hasRun(&m) {
				missed = append(missed, finding{m.row.Version, "it is ripe, and each auditor has made a whole pass without running it"})
			}
		}
	}
	return missed
}

// ripe returns the markers of a shard that were ripe as the pass began, and have not changed, in order.
func (d *drain) ripe(shard int) (ripe []marker) {
	for _, row := range d.rows(keys.DrainRange(d.queue, shard, d.began)) {
		due, err := keys.ParseDue(row.Key)
		at := due.At
		switch d.queue {
		case keys.Orphan:
			at += d.Dials.OrphanGrace
		case keys.GC:
			value, _ := format.DecodeReapMarker(row.Val) // A damaged marker is ripe.
			at = value.NotBefore
		default:
		}
		if err == nil && at <= d.began && row.Rev <= d.rev {
			due.Sched = false
			ripe = append(ripe, marker{due, row})
		}
	}
	return ripe
}

// hasRun reports whether the pass has had a job for a marker. One that waits for a backup or a rebuild never names
// its marker.
func (d *drain) hasRun(m *marker) bool {
	switch {
	case d.named[m.Key()]:
		return true
	case !d.named[core.FloorQueue] && !d.asksForHolds:
		return false
	case d.queue == keys.Reap:
		value, _ := format.DecodeReapMarker(m.row.Val) // A damaged marker is not confirmed.
		return value.Confirmed
	}
	return d.queue == keys.TrimCheck && d.named[keys.ChainConst(m.Star, m.Epoch)]
}
