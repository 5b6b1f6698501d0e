package admin

import (
	"nova/core"
	"nova/core/duty"
	"nova/core/format"
	"nova/core/keys"
)

// batchWalk reads the batch markers of a star, shard by shard.
type batchWalk struct {
	pages
	shard      int
	ripens     core.Group[core.Call]
	moved      bool   // a marker of the page has changed since it was read
	tries      uint8  // reads of the page because of that
	unanswered string // a marker that gave no definite answer
}

// ripen makes every batch marker of the star ripe, but for those that have failed: they come
// back by their backoff. Again: Report says why.
func (w *batchWalk) ripen(t core.Turn, e *core.Env, star string, report *Report) core.Verdict {
	for w.shard < e.Dials.Shards {
		from, end := keys.StarBatchesRange(w.shard, star)
		if v := report.checkRead(w.read(t, e, from, end), from); v != core.Done {
			return v
		}
		if !w.ripens.Run(t, len(w.rows), e.Dials.DrainWidth, func(i int, c *core.Call, t core.Turn) bool {
			return w.ripenMarker(t, c, w.rows[i], report)
		}) {
			return core.Working
		}
		w.ripens = core.Group[core.Call]{}
		switch {
		case w.unanswered != "":
			return report.stop(Unanswered, w.unanswered)
		case w.moved && w.tries < markerTries: // Look at the page again.
			w.moved, w.loaded, w.tries = false, false, w.tries+1
		default:
			w.moved, w.tries = false, 0
			if !w.turn() {
				w.shard++
			}
		}
	}
	*w = batchWalk{}
	return core.Done
}

func (w *batchWalk) ripenMarker(t core.Turn, c *core.Call, row core.Row, report *Report) bool {
	m, err := format.DecodeBatchMarker(row.Val)
	_, foreign := keys.ParseDue(row.Key)
	// A crossing marker may be due already, but its rewrite would leave the small streams to the age cap.
	waits := duty.Unripe(t.Now, row) || (foreign == nil && m.Crossing && !m.Parked && m.Missing == 0)
	if !c.Sent() && (err != nil || m.Attempts > 0 || !waits) {
		return true
	}
	r, answered := c.AwaitFunc(t, func() core.Op { return duty.Ripen(t.Now, row) })
	switch {
	case !answered:
		return false
	case r.Outcome == core.OK:
		report.Ripened++
		t.Note(core.NoteDenormRipened, 1)
	case r.Outcome == core.Conflict:
		w.moved = true
	default:
		w.unanswered = row.Key
	}
	return true
}

// reportOwed reports the batch markers of the star: of every shard the first page. Done: all
// shards were looked at. Again: Report says why not.
func (w *batchWalk) reportOwed(t core.Turn, e *core.Env, star string, report *Report) core.Verdict {
	for ; w.shard < e.Dials.Shards; w.shard++ {
		from, end := keys.StarBatchesRange(w.shard, star)
		if v := report.checkRead(w.read(t, e, from, end), from); v != core.Done {
			return v
		}
		for _, row := range w.rows {
			report.block(owed(row))
		}
		w.pages = pages{}
	}
	*w = batchWalk{}
	return core.Done
}

// owed is what a batch marker says about the slots that it stands for.
func owed(marker core.Row) Blocker {
	b := Blocker{Reason: Owes, Key: marker.Key}
	switch m, err := format.DecodeBatchMarker(marker.Val); {
	case err != nil:
		b.Reason = Damaged
	case m.Parked:
		b.Reason = Parked
	case m.Missing != 0:
		b.Reason, b.Until = Missing, m.Ready
	default:
		b.Until = m.Ready
	}
	return b
}
