package oracle

import (
	"slices"
	"strings"

	"nova/core"
	"nova/core/law"
	"nova/sim"
)

// reportedWrites lists the events that report a write to operators, each with the prefix of a key
// that the write changes. A machine may count one only as it hears that the write succeeded.
var reportedWrites = [core.NoteKinds]string{
	core.NoteReapConfirmArmed: "due/reap/", core.NoteReapDeleted: "data/", core.NoteReapGCArmed: "due/gc/",
	core.NoteSlotsTrimmed: "chain/", core.NoteTrimAdvanced: "chain/", core.NoteMemberTrimmed: "ref/",
	core.NoteAnnounced: "due/orphan/", core.NotePublishPut: "data/", core.NotePublishMultipart: "data/", core.NoteIntentResolved: "due/orphan/",
	core.NoteOrphanCondemned: "due/orphan/", core.NoteOrphanReclaimed: "data/",
	core.NoteFenced: "chain/", core.NoteCutPublished: "chain/", core.NoteGarbageSwept: "chain/", core.NoteChainSettled: "chain/",
	core.NoteMinted: "mint/", core.NoteAbsorbed: "chain/", core.NoteChainClosed: "star/", core.NoteOpened: "writer/",
	core.NoteDutyParked: "park/", core.NoteStraySched: "sched/", core.NoteTeardownGated: "due/teardown/", core.NoteTeardownFinal: "stream/",
	core.NoteRetentionTrimmed: "trim/", core.NoteRetentionRearmed: "due/retention/",
	core.NoteStarGone: "gone/", core.NoteDenormRipened: "due/denorm/", core.NoteChainReaped: "chain/", core.NotePrefixSwept: "chain/", core.NoteDecommissioned: "mint/",
}

// writes reports whether an operation changes a key with a prefix.
func writes(op *core.Op, prefix string) bool {
	return op.Mutates() && strings.HasPrefix(op.Key, prefix) ||
		slices.ContainsFunc(op.Txn, func(w core.Write) bool { return w.Verb != core.VIf && strings.HasPrefix(w.Version.Key, prefix) })
}

// compares reports whether a transaction compares a key with a prefix.
func compares(op *core.Op, prefix string) bool {
	return slices.ContainsFunc(op.Txn, func(w core.Write) bool { return w.Verb == core.VIf && strings.HasPrefix(w.Version.Key, prefix) })
}

// noted judges an event that a machine counts.
func (o *Oracle) noted(p *sim.Proc, n *core.Note) {
	e, ok := o.turn.effect, true
	switch prefix := reportedWrites[n.Kind]; {
	case n.Kind == core.NoteGarbageSwept && n.Key != "": // It names a slot that the cut has dropped.
		ok = o.turn.reply.Outcome == core.OK && strings.HasPrefix(n.Key, e.Op.Key)
	case prefix != "":
		ok = e != nil && e.Proc == p && o.turn.reply.Outcome == core.OK && writes(&e.Op, prefix) && n.N > 0
	case n.Kind == core.NoteTailFill:
		ok = p.Role(e.Path) == "denorm"
	case n.Kind == core.NoteAbsorbDropped || n.Kind == core.NoteMissing || n.Kind == core.NoteAcked:
		ok = n.N > 0
	case n.Kind == core.NoteIntentLeft && p.Role(e.Path) == "denorm": // Only a shared or doubtful intent is left to the orphan duty.
		ok = o.job(e).failed || o.job(e).missed
	case n.Kind == core.NotePublishTruncated:
		ok = o.sharedIntents && o.job(e).failed
	}
	if !ok {
		o.sim.BreakLaw(law.Contract, "%s counts %d of %s, and nothing of the kind has happened", p.Name, n.N, n.Kind)
	}
}
