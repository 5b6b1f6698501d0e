package core

// NoteKind names something worth counting: for the specification's metrics, and for
// coverage, which knows by notes what a run has reached.
type NoteKind uint16

// Note is one thing that happened: N times, or with N bytes or ms.
type Note struct {
	Kind NoteKind
	N    int64
	Key  string
}

const (
	NoteNone NoteKind = iota
	// Verdicts of the probe: nova.auditor.probe.verdicts.
	NoteProbeStand
	NoteProbeGCWorthy
	NoteProbeReapable
	NoteProbeGone
	NoteProbeFailed
	// Reap-check.
	NoteReapConfirmArmed // an unconfirmed all-dead probe armed the confirmed marker
	NoteReapDeleted      // a confirmed all-dead probe deleted
	NoteReapGCArmed
	// Trim-check: nova.auditor.slots.trimmed.
	NoteSlotsTrimmed
	NoteTrimAdvanced
	// Settle rewrite: nova.auditor.settle.bytes, nova.auditor.settle.spans.
	NoteSettleBytes
	NoteSettleSpans
	NoteSettleOutput
	NoteTailFill
	NoteResidue       // a stream's rows wait for the age cap
	NoteEraSkipped    // the chain was leased elsewhere
	NoteEraNotBelow   // a marker not wholly below the checkpoint was skipped
	NoteMemberCovered // a stream of the batch had been rewritten already
	NoteMemberTombstoned
	NoteMemberTrimmed // a window wholly below the watermark was retired
	NoteEmptyPlan     // no stream of a plan was left to rewrite
	// Publish and commit.
	NoteAnnounced
	NoteAdopted // the intent already stood
	NotePublishPut
	NotePublishMultipart
	NotePublishLostRace
	NotePublishTruncated // the object that stands covers only the first rows
	NotePublishMidRow
	NoteCommit
	NoteCommitConflict
	NoteIntentResolved
	NoteIntentLeft // the orphan duty will resolve the intent
	// Orphan.
	NoteOrphanCondemned
	NoteOrphanReclaimed // reclaim: orphan reclaimed
	NoteOrphanVisible
	NoteOrphanNothing
	NoteOrphanUploadAborted
	// Settlement.
	NoteClaimed
	NoteClaimLost
	NoteFenced
	NoteCutPublished
	NoteCutAdopted
	NoteGarbageSwept
	NoteChainSettled
	NoteSettleDeferred   // a live star writes to the epoch
	NoteSettleSuperseded // the star has minted a newer epoch
	NoteSettleDeadStar
	// Serving side.
	NoteMinted
	NoteSlotCommitted
	NoteAcked
	NoteAbsorbed
	NoteAbsorbDropped // a span of a stream that no longer exists, or below its end
	NoteChainClosed
	NoteOpened
	// Drain.
	NoteDutyRun
	NoteDutyBackoff
	NoteDutyParked
	NoteForeign    // a queue has a key that Nova does not make; it is left alone
	NoteFarAhead   // a marker was dated by a wrong clock, too far ahead
	NoteStraySched // a schedule row without a marker was removed
	NoteBacklog    // ripe markers in the drain's last pass: a level, not a count; Key is the queue
	NoteOldest     // ms by which the oldest of them was overdue, backoffs included; Key is the queue
	// Teardown, retention, GC.
	NoteTeardownGated // nova.auditor.teardown.gated
	NoteTeardownWalked
	NoteTeardownFinal
	NoteRetentionTrimmed
	NoteRetentionRearmed
	NoteGCMoved
	NoteGCAbandoned
	NoteMissing // no store has objects that refs name; nothing is written off; Key is the first
	NoteHeld    // work waits for missing slots; Key says which
	NoteLost    // records were written off, because a person accepted that they are lost
	// Decommission.
	NoteStarGone      // the irrevocable record was written; Key is the star
	NoteStarRefused   // a star that was decommissioned tried to register; Key is the star
	NoteDenormRipened // batch markers ripened by the force-drain or the survey, or as the first of a round; then Key is a plan.Cause
	NoteMarkerMoot    // markers of chains that are settled and trimmed were resolved
	NoteChainReaped   // chain records went
	NotePrefixSwept   // objects that the sweep of a dead star's prefix deleted
	NoteDecommissioned
	// Damage.
	NoteRebuilt // a damaged settled object was replaced by a whole one; Key says which

	NoteKinds
)

var noteNames = [NoteKinds]string{
	"none", "probe-stand", "probe-gc-worthy", "probe-reapable", "probe-gone", "probe-failed",
	"reap-confirm-armed", "reap-deleted", "reap-gc-armed", "slots-trimmed", "trim-advanced",
	"settle-bytes", "settle-spans", "settle-output", "tail-fill", "residue", "era-skipped", "era-not-below",
	"member-covered", "member-tombstoned", "member-trimmed", "empty-plan",
	"announced", "adopted", "publish-put", "publish-multipart", "publish-lost-race", "publish-truncated",
	"publish-mid-row", "commit", "commit-conflict", "intent-resolved", "intent-left",
	"orphan-condemned", "orphan-reclaimed", "orphan-visible", "orphan-nothing", "orphan-upload-aborted",
	"claimed", "claim-lost", "fenced", "cut-published", "cut-adopted", "garbage-swept", "chain-settled",
	"settle-deferred", "settle-superseded", "settle-dead-star",
	"minted", "slot-committed", "acked", "absorbed", "absorb-dropped", "chain-closed", "opened",
	"duty-run", "duty-backoff", "duty-parked",
	"foreign", "far-ahead", "stray-sched", "backlog", "oldest",
	"teardown-gated", "teardown-walked", "teardown-final", "retention-trimmed", "retention-rearmed",
	"gc-moved", "gc-abandoned", "missing", "held", "lost",
	"star-gone", "star-refused", "denorm-ripened", "marker-moot", "chain-reaped", "prefix-swept", "decommissioned",
	"rebuilt",
}

func (k NoteKind) String() string {
	if int(k) < len(noteNames) {
		return noteNames[k]
	}
	return "note?"
}
