package scrubs

import (
	"fmt"
	"slices"
	"strings"

	"nova/core"
	"nova/core/backup"
	"nova/core/format"
	"nova/core/keys"
	"nova/core/law"
	"nova/sim"
	"nova/sim/world"
)

func (all *Scrubs) wrong(what string) { all.sim.BreakLaw(law.Acked, "the scrub %s", what) }

// judgeRow judges a row that the scrub has written.
func (all *Scrubs) judgeRow(key, val string) {
	if object, err := keys.ParseDamagedCopies(key); err == nil {
		all.judgeReport(object, "lacking a copy")
		return
	}
	if damage, err := format.DecodeDamagedRecords(val); err == nil {
		all.judgeReport(damage.Object, "missing or damaged")
		return
	}
	part, badKey := keys.ParseScrub(key)
	progress, badValue := format.DecodeScrubProgress(val)
	if badKey != nil || badValue != nil {
		all.wrong("writes " + key + ", which does not decode")
		return
	}
	for _, f := range progress.Findings {
		all.judgeReport(f.Object, f.Kind.String())
	}
	if !progress.Running() {
		all.judgePass(part, &progress)
	}
}

// judgeReport holds that the scrub reports only an object to which something has happened.
func (all *Scrubs) judgeReport(key, as string) {
	if !all.reported[key] && !all.hasHarmed(key) && !all.justified[key] && !all.isOnlyInRetiredStores(key) {
		all.wrong(fmt.Sprintf("reports %s as %s, and nothing has happened to it", key, as))
	}
	all.reported[key] = true
}

func (all *Scrubs) isOnlyInRetiredStores(key string) bool {
	has := func(retired bool) bool {
		return slices.ContainsFunc(all.sim.World.Buckets(), func(b *world.Bucket) bool { return b.Retired == retired && b.Lookup(key) != nil })
	}
	isNeededLog := slices.ContainsFunc(all.newestBackups(), func(b keys.Backup) bool { return backup.IsLogAfter(key, b) })
	hasRetired := slices.ContainsFunc(all.sim.World.Buckets(), func(b *world.Bucket) bool { return b.Retired })
	return (has(true) || (isNeededLog && hasRetired)) && !has(false) // A retired store may have been emptied.
}

// judgePass holds that a pass that has ended has reported each object that was harmed before it began.
func (all *Scrubs) judgePass(part keys.ScrubPart, progress *format.ScrubProgress) {
	all.sim.CountSituation(sim.ScrubPassed)
	for _, h := range all.harmed {
		if h.judged || h.part != part || progress.Last.Began <= h.since {
			continue
		}
		h.judged = true
		switch {
		case all.reported[h.key]:
			all.sim.CountSituation(sim.ScrubFound)
		case h.matters() && progress.Unlisted == 0:
			all.wrong(fmt.Sprintf("has made a whole pass of its part %s, and has not reported %s, which is %s in %v", part, h.key, h.kind, h.stores))
		}
	}
}

// requestFailed gives the backups another pass. Their part goes on without a store that does not answer.
func (all *Scrubs) requestFailed(op *core.Op) {
	for _, h := range all.harmed {
		ofBackups := h.part == keys.ScrubBackups && strings.HasPrefix(op.Key, keys.OwnPrefix)
		if ofBackups || (h.part == keys.ScrubSlots && op.Key == h.key) { // So does the check of a slot.
			h.since = all.now
		}
	}
}

// judgePause holds that a part asks no store after it has seen a pause.
func (all *Scrubs) judgePause(a *auditor, e *core.Effect, reply *core.Reply) {
	sawPause := &a.sawPause[e.Path.Branch(0)]
	if from, _ := keys.AuditorsRange(); e.Op.Key == from && reply.Outcome == core.OK {
		*sawPause = slices.ContainsFunc(reply.Rows, func(r core.Row) bool { return r.Key == keys.Pause(keys.Reap) })
	}
	if *sawPause && e.Op.IsStore() {
		all.wrong("goes on during a pause: " + e.Op.String())
	}
}

// mostMoves bounds the moves for what the scrub must do in a cluster at rest.
const mostMoves = 200_000

// Finish holds that the scrub finds every harm in a cluster at rest. Then the objects are put right, and the
// findings must go.
func (all *Scrubs) Finish() {
	if all == nil || all.own == nil {
		return
	}
	all.calm = true
	all.write(core.Del(keys.Pause(keys.Reap)))
	if all.harms {
		all.harmSomething()
	}
	all.moveUntil("does not finish a pass", func() bool {
		return !slices.ContainsFunc(all.harmed, func(h *harm) bool { return !h.judged })
	})
	for _, h := range all.harmed {
		h.healed = true
	}
	all.moveUntil("keeps the finding of an object that is put right", func() bool {
		for part := range keys.ScrubPart(keys.ScrubParts) {
			row, _ := all.own.Meta.Lookup(keys.Scrub(part))
			progress, _ := format.DecodeScrubProgress(row.Val)
			if slices.ContainsFunc(progress.Findings, func(f format.Finding) bool { return all.hasHarmed(f.Object) && !all.justified[f.Object] }) {
				return false
			}
		}
		return true
	})
}

func (all *Scrubs) moveUntil(failure string, holds func() bool) {
	const atOnce = 16
	for moves := 0; !holds() && all.sim.FoundBreach() == nil; moves += atOnce {
		if moves >= mostMoves {
			all.wrong(failure)
		}
		for range atOnce {
			all.move()
		}
	}
}
