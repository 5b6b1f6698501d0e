package plan

// Cause says why a round of rewrites begins. It is the key of the round's first core.NoteDenormRipened, and
// appears in the audit log and in the labels of metrics.
type Cause string

// The causes of rounds.
const (
	CauseQuota    Cause = "quota"    // span rows fill the metastore, or a deletion cannot wait in one that is half full
	CauseMemory   Cause = "memory"   // span rows would slow a takeover
	CauseStaging  Cause = "staging"  // the slots of a chain fill the fetch cache
	CauseSlots    Cause = "slots"    // the chain has written ten slots for each of its streams
	CauseRestart  Cause = "restart"  // the chain has ended
	CauseDeletion Cause = "deletion" // a deleted stream has records in the chain
)
