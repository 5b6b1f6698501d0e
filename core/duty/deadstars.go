package duty

import (
	"slices"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
)

// deadStarWatch brings a chain's settle marker forward once its star has been unregistered for two
// polls. Otherwise a dead star's last records would have no refs until a client used one of its
// streams, or for Dials.LiveHeadProbe, and lists of tails would not show them.
//
// The marker is moved, not copied: a star that comes back still has one, and the settle duty asks
// again whether it lives. Every auditor watches, because the one that holds the marker's shard may
// have died with the star. Whatever fails is left to the next poll.
type deadStarWatch struct {
	task
	step    deadStarStep
	from    string       // where the next page of markers begins; "": the poll has no more
	markers []Due        // what is left of the page; immutable
	head    core.Version // of the first marker's chain
	before  []absence    // that the last poll found; immutable
	found   []absence    // by this poll so far; immutable
}

// absence says since when every poll has found the star of an epoch unregistered.
type absence struct {
	epoch uint64
	since core.Ms
}

type deadStarStep uint8

const (
	deadStarWait deadStarStep = iota
	deadStarReadMarkers
	deadStarReadStars
	deadStarReadHead
	deadStarMoveMarker
)

const (
	// deadAfterPolls times Dials.PollEvery is how long a star has to register again.
	deadAfterPolls = 2
	// maxStars is how many registrations a poll reads.
	maxStars = 256
)

// watchesDeadStars reports whether the watch can be sooner than the settle marker itself.
func watchesDeadStars(d *core.Dials) bool { return d.LiveHeadProbe > (deadAfterPolls+1)*d.PollEvery }

// Step never finishes.
func (d *deadStarWatch) Step(t core.Turn, e *core.Env) {
	for {
		switch core.AtStep(&t, d.step) {
		case deadStarWait:
			if _, answered := d.call.Await(t, core.Wait(t.Now+e.Dials.PollEvery)); !answered {
				return
			}
			*d = deadStarWatch{step: deadStarReadMarkers, before: d.found}
			d.from, _ = keys.MarkersRange(keys.Settle, 0)
		case deadStarReadMarkers:
			page, v := d.scan(t, func() core.Op {
				_, end := keys.MarkersRange(keys.Settle, e.Dials.Shards-1)
				return core.Scan(d.from, end, surveyPages*e.Dials.ScanPage)
			})
			if v == core.Working {
				return
			}
			d.step = deadStarWait
			if v == core.Done {
				d.from = nextPage(page)
				d.continueWith(deferredMarkers(page.Rows, t.Now+e.Dials.PollEvery), deadStarReadStars)
			}
		case deadStarReadStars: // A star beyond the limit seems absent, until the transaction compares it.
			page, v := d.scan(t, func() core.Op {
				from, end := keys.StarsRange()
				return core.Scan(from, end, maxStars)
			})
			if v == core.Working {
				return
			}
			d.step = deadStarWait
			if v == core.Done {
				d.continueWith(d.ofDeadStars(t.Now, e, page.Rows), deadStarReadHead)
			}
		case deadStarReadHead: // The marker of a swept chain only waits to delete garbage.
			head, v := read(&d.task, t, keys.ChainHead(d.markers[0].Star, d.markers[0].Epoch), format.DecodeChainHead)
			if v == core.Working {
				return
			}
			d.head, d.step = head.Version, deadStarMoveMarker
			if v != core.Done || head.Val.State >= format.ChainSwept {
				d.continueWith(d.markers[1:], deadStarReadHead)
			}
		case deadStarMoveMarker:
			if d.do(t, func() core.Op {
				m := &d.markers[0]
				ripe := keys.DueSettle(m.Shard, t.Now, m.Star, m.Epoch)
				return m.Resolve(core.If(d.head), core.IfMissing(keys.Star(m.Star)), core.Put(ripe, m.Row.Val))
			}) == core.Working {
				return
			}
			d.continueWith(d.markers[1:], deadStarReadHead)
		}
	}
}

// continueWith takes these markers to a step. If there are none, it goes on to the next page or poll.
func (d *deadStarWatch) continueWith(markers []Due, step deadStarStep) {
	switch {
	case len(markers) > 0:
		d.markers, d.step = markers, step
	case d.from != "":
		d.markers, d.step = nil, deadStarReadMarkers
	default:
		d.markers, d.step = nil, deadStarWait
	}
}

// deferredMarkers returns the settle markers that are due after a time. One that has failed keeps its back-off.
func deferredMarkers(rows []core.Row, after core.Ms) (deferred []Due) {
	for _, row := range rows {
		key, foreign := keys.ParseDue(row.Key)
		marker, damaged := format.DecodeSettleMarker(row.Val)
		if foreign == nil && damaged == nil && marker.Attempts == 0 && key.At > after {
			deferred = append(deferred, Due{Due: key, Row: row})
		}
	}
	return deferred
}

// ofDeadStars notes which of the page's stars are not registered, and returns the markers of those that
// have not been for long enough.
func (d *deadStarWatch) ofDeadStars(now core.Ms, e *core.Env, stars []core.Row) (dead []Due) {
	for _, m := range d.markers {
		registration := keys.Star(m.Star)
		if slices.ContainsFunc(stars, func(r core.Row) bool { return r.Key == registration }) {
			continue
		}
		since := now
		if i := slices.IndexFunc(d.before, func(a absence) bool { return a.epoch == m.Epoch }); i >= 0 {
			since = min(d.before[i].since, now)
		}
		d.found = append(slices.Clip(d.found), absence{m.Epoch, since})
		if now-since >= deadAfterPolls*e.Dials.PollEvery {
			dead = append(dead, m)
		}
	}
	return dead
}
