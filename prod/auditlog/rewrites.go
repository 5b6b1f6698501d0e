package auditlog

import (
	"context"
	"maps"
	"slices"

	"nova/core"
	"nova/core/keys"
	"nova/core/plan"
	"nova/prod/meta/leases"
)

const hour, day = core.Ms(3_600_000), 24 * core.Ms(3_600_000)

// Rewrites counts the settle rewrites of some time.
type Rewrites struct {
	Rounds  map[plan.Cause]int64 `json:"rounds,omitempty"`
	Objects int64                `json:"objects"` // that were written, in rounds or not
}

func (r *Rewrites) add(other Rewrites) {
	r.Objects += other.Objects
	r.Rounds = maps.Clone(r.Rounds) // A page that is being written may share the map.
	for cause, n := range other.Rounds {
		if r.Rounds == nil {
			r.Rounds = map[plan.Cause]int64{}
		}
		r.Rounds[cause] += n
	}
}

// RewritesOfHour is the rewrites of one auditor in one hour of the clock.
type RewritesOfHour struct {
	Began core.Ms `json:"began_ms"`
	Rewrites
}

// isOfLastDay reports whether it is one of the last 24 hours, the current one included.
func (h *RewritesOfHour) isOfLastDay(now core.Ms) bool {
	return h.Began > now-day && h.Began <= now+hour
}

// RewritesOfLastDay sums the rewrites of all auditors, also of those that have ended.
func RewritesOfLastDay(works []Work, now core.Ms) (sum Rewrites) {
	for i := range works {
		for _, h := range works[i].Rewrites {
			if h.isOfLastDay(now) {
				sum.add(h.Rewrites)
			}
		}
	}
	return sum
}

// noteRewrite counts a note, if it is of a new object or of the beginning of a round.
func (d *Log) noteRewrite(n core.Note) {
	var r Rewrites
	switch {
	case n.Kind == core.NoteSettleOutput:
		r.Objects = n.N
	case n.Kind == core.NoteDenormRipened && n.Key != "":
		r.Rounds = map[plan.Cause]int64{plan.Cause(n.Key): 1}
	default:
		return
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	d.addRewrites(RewritesOfHour{d.now() / hour * hour, r})
	d.changed = true
}

// addRewrites also forgets the hours that are too old. d.mu is held.
func (d *Log) addRewrites(of RewritesOfHour) {
	if i := slices.IndexFunc(d.rewrites, func(h RewritesOfHour) bool { return h.Began == of.Began }); i >= 0 {
		d.rewrites[i].add(of.Rewrites)
		return
	}
	now := d.now()
	d.rewrites = slices.DeleteFunc(append(d.rewrites, of), func(h RewritesOfHour) bool { return !h.isOfLastDay(now) })
}

// inheritRewrites takes over the counts of the auditor's previous process, whose page this one replaces. If the
// page cannot be read before it is replaced, those counts are lost.
func (d *Log) inheritRewrites(ctx context.Context) {
	if d.inherited {
		return
	}
	key := keys.Diary(d.auditor, 0)
	page, err := d.meta.Scan(ctx, key, key+"\x00", 1)
	d.inherited = err == nil
	if err != nil || len(page.Rows) == 0 {
		return
	}
	earlier, err := leases.DecodePage[Work](page.Rows[0].Val)
	if err != nil || earlier.Process == d.Process {
		return
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, h := range earlier.Rewrites {
		d.addRewrites(h)
	}
}

// lastDay returns the counts for the first page.
func (d *Log) lastDay(ctx context.Context) []RewritesOfHour {
	d.inheritRewrites(ctx)
	d.mu.Lock()
	defer d.mu.Unlock()
	return slices.Clone(d.rewrites)
}
