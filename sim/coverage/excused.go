package coverage

import (
	"fmt"
	"slices"
	"strings"

	"nova/core"
	"nova/faults/boundaries"
	"nova/sim"
)

// KindExcuses lists the kinds of things that runs need not count, each with the reason. A test
// fails if a kind that is not rare is counted all the same.
var KindExcuses = map[string]string{
	"note publish-mid-row":   "an output that ends inside a row is corruption, which no fault of an honest store makes; core/protocol tests hold it",
	"note foreign":           "a key that no maker makes is an operator's doing; core/duty and core/admin tests hold it",
	"note stray-sched":       "schedule rows are moved with what they lead to: a stray one would violate invariant 1; core/duty tests hold it",
	"note reap-gc-armed":     "rare: an object must die in part within one run; scenarios/golden/duty-gc holds it",
	"note gc-moved":          "rare, as reap-gc-armed",
	"situation full-txn":     "rare: it needs many tiny chunks and dials at their ends; core/protocol tests hold it",
	"note gc-abandoned":      "rare: a GC must lose its entry to another job; core/duty tests hold it",
	"note probe-gc-worthy":   "rare, as reap-gc-armed",
	"note publish-truncated": "rare: a lost race against a shorter window; scenarios/golden/crash-03 holds it",
}

const (
	rareDamage  = "rare: this role must be the first to find a damaged object intact again; cmd/nova.TestObjectLost"
	rareGiveUp  = "rare: the rewrite of a partly damaged object must fail or lose a race; core/protocol.TestRewriteLife"
	rareOrphan  = "rare: the orphan duty must be the first to find the successor of its object damaged; core/duty.TestDamageIsFoundBeforeTheSourcesGo"
	settledOnly = NeverPassed + "this role checks settled objects, and a settled record never returns to a span"
	tailOnly    = NeverPassed + "the check of a slot's copies reads tails"

	onlyOnHosts  = "only a recovery takes a hold, which host seeds draw under their faults; scenarios/host.TestTheHostKeepsItsWord"
	besideRuns   = "the scrub runs beside a run, and sim/internal/scrubs crashes it at moments of its own"
	onlyInTrials = "the machine ends at a failed request as it would at a crash, and trials fail each of its requests"
)

// CrashPointExcuses lists the crash points at which no run need be cut, each with the reason. A
// name without a role ("…@gc") is a boundary, and stands for all of its crash points. A test
// fails if a run passes one of them all the same, or if a reason names a test that does not
// exist. A crash point that is rare is excused for fewer than RunsForRarePoints runs.
var CrashPointExcuses = map[string]string{
	"duty.gcArmTrimCheck:txn":                          "no duty arms a GC of a chain slot; core/duty.TestGCOfAChainSlot",
	"protocol.publishReadStandingFooter:read-range@gc": "rare: a GC must lose a race for its key, and read too little of the winner; core/protocol.TestRewriteLargeFooter",

	"protocol.probeReadWindow:read-range@auditor": NeverPassed + "a row of late/ has no footer window: the sweep reads the tail",

	"backup.holdWrite:create":   onlyOnHosts,
	"backup.holdCheck:list":     onlyOnHosts,
	"backup.holdConfirm:create": onlyOnHosts,

	"serve.walkScanTokens:scan":  "runs have no access tokens; the bounded model token-again, and core/serve.TestSweepTokens",
	"serve.walkReadIssuers:get":  "runs have no access tokens; core/serve.TestSweepDeletesTokensThatHaveDiedWithAnIssuer",
	"serve.walkDeleteTokens:txn": "runs have no access tokens; the bounded model token-again, and core/serve.TestSweepTokens",

	"protocol.probeReadWindow:read-range@repair": NeverPassed + "a listing gives no footer window: the repair reads the tail",

	"duty.recordCheckDropRow:txn@denorm":                    rareDamage,
	"duty.recordCheckDropRow:txn@gc":                        rareDamage,
	"duty.recordCheckDropRow:txn@orphan":                    rareDamage,
	"duty.recordCheckDropRow:txn@reap":                      rareDamage,
	"duty.recordCheckDropRow:txn@scrub":                     rareDamage,
	"protocol.inspectCheckSpan:fetch@gc":                    settledOnly,
	"protocol.inspectCheckSpan:fetch@orphan":                settledOnly,
	"protocol.inspectCheckSpan:fetch@reap":                  settledOnly,
	"protocol.inspectCheckSpan:fetch@trimcheck":             settledOnly,
	"duty.outputCheckReadSource:get@orphan":                 rareOrphan,
	"protocol.announceReadIntent:get@auditor":               rareGiveUp,
	"protocol.announceShareIntent:txn@auditor":              rareGiveUp,
	"protocol.commitFindEntry:scan@auditor":                 rareGiveUp,
	"protocol.commitReadIntent:get@auditor":                 rareGiveUp,
	"protocol.partConfirmRight:get@auditor":                 rareGiveUp,
	"protocol.publishAbortUpload:abort@auditor":             rareGiveUp,
	"protocol.publishCondemnOutput:txn@auditor":             rareGiveUp,
	"protocol.publishConfirmRight:get@auditor":              rareGiveUp,
	"protocol.publishFindSchedule:get@auditor":              rareGiveUp,
	"protocol.publishReadStanding:read-tail@auditor":        rareGiveUp,
	"protocol.publishReadStandingFooter:read-range@auditor": rareGiveUp,
	"protocol.partSendBytes:copy-part@auditor":              NeverPassed + "the store copies nothing of a damaged object",
	"protocol.publishReadSources:read-range@auditor":        NeverPassed + "the check has read the footer of a damaged object",
	"protocol.slotReadWindow:read-range@auditor":            tailOnly,
	"protocol.slotReadWindow:read-range@scrub":              tailOnly,
	"protocol.slotReadWindow:read-range@end":                NeverPassed + "no ref names the slots that it reads: it reads tails",

	// Machines that a duty has, and steps of them that it cannot come to.
	"duty.farDateAnew:txn@gc":                         ordered + "nothing is dated again",
	"protocol.probeReadFooter:read-range@reap":        windowed,
	"duty.farReadMarker:get@gc":                       scanned,
	"duty.farReadMarker:get@reap":                     scanned,
	"duty.farReadMarker:get@retention":                scanned,
	"duty.farReadMarker:get@settle":                   scanned,
	"duty.farReadMarker:get@teardown":                 scanned,
	"duty.farReadMarker:get@trimcheck":                scanned,
	"duty.farScanShard:scan@gc":                       ordered + "no look goes beyond its far end",
	"duty.jobReadMarker:get@gc":                       scanned,
	"duty.jobReadMarker:get@reap":                     scanned,
	"duty.jobReadMarker:get@retention":                scanned,
	"duty.jobReadMarker:get@settle":                   scanned,
	"duty.jobReadMarker:get@teardown":                 scanned,
	"duty.jobReadMarker:get@trimcheck":                scanned,
	"duty.jobStraighten:txn@gc":                       scanned,
	"duty.jobStraighten:txn@reap":                     scanned,
	"duty.jobStraighten:txn@retention":                scanned,
	"duty.jobStraighten:txn@settle":                   scanned,
	"duty.jobStraighten:txn@teardown":                 scanned,
	"duty.jobStraighten:txn@trimcheck":                scanned,
	"protocol.probeReadTail:read-tail@reap":           windowed,
	"protocol.probeReadWindow:read-range@orphan":      NeverPassed + "an intent knows no footer window: the judge reads the tail",
	"protocol.settlementPurgeGarbage:delete@star":     halfway,
	"protocol.settlementMarkSettled:txn@star":         halfway,
	"protocol.slotReadWindow:read-range@decommission": unwindowed,
	"protocol.slotReadWindow:read-range@restore":      unwindowed,
	"backup.backupReadCluster:get@restore":            NeverPassed + "a restore writes the cluster's row last",
	"backup.confirmReadTerm:get@restore":              NeverPassed + "a generation has no term until its restore has ended",
	"backup.confirmReadNonce:read-tail@restore":       NeverPassed + "a generation has no term until its restore has ended",
	"backup.flushReadChanges:scan@restore":            unlogged,
	"backup.flushWriteLog:create@restore":             unlogged,
	"backup.flushWriteLog:txn@restore":                unlogged,
	"protocol.slotReadWindow:read-range@settle":       unwindowed,
	"protocol.slotReadWindow:read-range@star":         unwindowed,
	"protocol.slotReadWindow:read-range@orphan":       unnamed,
	"protocol.slotReadWindow:read-range@sweep":        unnamed,
	"protocol.absorbPause:wait@decommission":          unpaced,
	"protocol.absorbPause:wait@restore":               unpaced,
	"protocol.absorbPause:wait@settle":                unpaced,
}

// NeverPassed begins the reason of a crash point that no process can pass: the machine has the
// step, but never comes to it in processes with this role.
const NeverPassed = "never: "

const (
	ordered    = NeverPassed + "the queue is ordered by size, and not by time: "
	scanned    = NeverPassed + "the queue has no schedule: its scan brings the markers themselves"
	windowed   = NeverPassed + "a reap-check carries the footer's window: no tail is read"
	unlogged   = NeverPassed + "nothing is logged before a restore has finished"
	halfway    = NeverPassed + "a star settles until the chain is swept, and no further"
	unwindowed = NeverPassed + "a settlement has no inventory yet: it reads tails"
	unnamed    = NeverPassed + "the judgement of an object from before a restore reads tails"
	unpaced    = NeverPassed + "only a star spreads the absorb of its own chain over time"
)

// RunsForRarePoints is how many runs must have been cut even at rare crash points.
const RunsForRarePoints = 5000

// RunsForRareKinds is how many runs must have counted even rare kinds of things.
const RunsForRareKinds = 1000

// Uncovered lists the kinds of things that these runs should have counted, and did not.
func Uncovered(c *sim.Count) []string {
	return slices.DeleteFunc(neverCounted(c), func(what string) bool { _, ok := excuseFor(c, what); return ok })
}

// neverCounted lists the kinds of things that no run has counted, with an excuse or without.
func neverCounted(c *sim.Count) []string {
	if c.Restores.Runs > 0 {
		return neverRestored(c)
	}
	out := c.Missing()
	for o := range core.Outcome(core.Outcomes) {
		n := int64(0)
		for k := range c.Outcomes {
			n += c.Outcomes[k][o]
		}
		if n == 0 {
			out = append(out, "outcome "+o.String())
		}
	}
	return out
}

// excuseFor returns why this many runs need not have counted a kind of thing, and false if they
// should have.
func excuseFor(c *sim.Count, what string) (why string, ok bool) {
	why, ok = KindExcuses[what]
	return why, ok && !(c.Runs >= RunsForRareKinds && strings.HasPrefix(why, "rare"))
}

// ExcuseLines returns a line with the reason for each kind of thing that was not counted, and for
// each crash point at which these runs need not have been cut.
func ExcuseLines(c *sim.Count) (lines []string) {
	for _, what := range neverCounted(c) {
		if why, ok := excuseFor(c, what); ok {
			lines = append(lines, "exempt: "+what+": "+why)
		}
	}
	for _, i := range ExcusedCrashPoints(c) {
		p := boundaries.CrashPoints()[i]
		why, _ := excuseForPoint(p)
		lines = append(lines, "exempt: crash point "+p.String()+": "+why)
	}
	return lines
}

// Spread says how long runs were: the fewest effects, the median and the most.
func Spread(effects []int64) string {
	if len(effects) == 0 {
		return "no runs"
	}
	s := slices.Sorted(slices.Values(effects))
	return fmt.Sprintf("effects a seed: %d at least, %d in the median, %d at most", s[0], s[len(s)/2], s[len(s)-1])
}
