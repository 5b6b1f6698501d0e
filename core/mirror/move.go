package mirror

import (
	"slices"
	"strings"

	"nova/core"
	"nova/core/keys"
)

// Moved is the name under MovesPrefix in a bucket on whose copy a cluster has started with its own metastore.
const Moved = "from-bucket"

// Progress is what a metastore knows to be in the only bucket of its cluster.
type Progress struct {
	Generation uint32
	Term       int64  // the current one; 0: none
	Nonce      string // of that term; "": the next is being taken
	Logged     int64  // a revision that the change log has reached
}

// Start is what a process knows of its cluster's only bucket, before it writes there.
//
// No comparison with the metastore shows that a copy has every record, because the metastore does not know
// the last slots of a server that has crashed. So the copy must have been made while the cluster was stopped,
// and no process may have started since. Each process takes a term before it acknowledges anything.
type Start struct {
	Progress             // was read before the listing
	Listed   []core.Item // everything if State is unused; otherwise at least the terms, and Prefix and MovesPrefix
	State    *State      // nil: there is none, or it is damaged
	Damaged  bool        // the state is
	Bare     bool        // it has no term, backup, log or record
	// NewestNonce is that of its newest term, or "" if that is not known. An unused copy needs none.
	NewestNonce string
	// CopiedInTerm says that a run has copied this bucket in its newest term, while the cluster was stopped.
	CopiedInTerm bool
}

// Fitness says whether a cluster may start on a bucket.
type Fitness uint8

// The results of Start.Decide. Only the first two allow the start.
const (
	Own        Fitness = iota // it is no copy
	Adoptable                 // it is a copy that lacks nothing, or on which the cluster runs already
	Unfinished                // its last run has not finished, or a restore has begun to take it
	MadeLive                  // its last run has not found the cluster stopped
	Outdated                  // the cluster has run on another bucket since
	Harmed                    // objects of the copy are missing or damaged
	Diverged                  // a server has used the copy, as in a rehearsal, and the cluster has gone on elsewhere
	Abandoned                 // it is the source of a copy to which the cluster has moved
)

// Decide lets a bucket that has merely lost objects start, and so also most stale copies by other tools.
func (s Start) Decide() Fitness {
	term := NewestTerm(s.Listed)
	isBehind := s.Term > 0 && term != "" && term < keys.TermObject(s.Generation, s.Term)
	isAnothers := term == keys.TermObject(s.Generation, s.Term) && s.Nonce != "" && s.NewestNonce != "" && s.Nonce != s.NewestNonce
	isUsedCopy := Has(s.Listed, TakenKey) || (s.State != nil && s.State.InUse(s.Listed))
	switch {
	case s.Bare && s.Term > 0: // A run names the cluster in its target before it writes a state.
		return Unfinished
	case isBehind && s.CopiedInTerm:
		return Abandoned
	case isUsedCopy && (isBehind || isAnothers):
		return Diverged
	case IsMarkedInUse(s.Listed), s.State == nil && !s.Damaged:
		return Own
	case isBehind:
		return Outdated
	case s.Damaged, isUsedCopy: // Releases up to 0.10 have started on copies without marking them.
		return Adoptable
	}
	surplus, lacking := s.State.Tidy(s.Listed)
	wouldLeak := slices.ContainsFunc(surplus, func(key string) bool { return !strings.HasPrefix(key, keys.OwnPrefix) })
	switch {
	case lacking > 0, Has(s.Listed, SuspectPrefix):
		return Harmed
	case s.State.Whole == "", s.State.Pending != "", s.State.Closed, wouldLeak:
		return Unfinished
	case !s.State.Stopped:
		return MadeLive
	case !slices.ContainsFunc(s.Listed, s.isReachedBy): // The run may have missed a process that was frozen.
		return Outdated
	}
	return Adoptable
}

// isReachedBy reports whether an object is a backup or a part of the log that is no older than Logged.
func (p Progress) isReachedBy(item core.Item) bool {
	generation, rev, err := keys.ParseLog(item.Key)
	if b, noManifest := keys.ParseManifest(item.Key); noManifest == nil {
		generation, rev, err = b.Generation, b.Rev, nil
	}
	return err == nil && keys.LogEnd(generation, rev) >= keys.LogEnd(p.Generation, p.Logged)
}

// NewestTerm returns the key of the newest term in a listing, or "".
func NewestTerm(listed []core.Item) (key string) {
	for _, item := range listed {
		if _, _, err := keys.ParseTermObject(item.Key); err == nil {
			key = max(key, item.Key)
		}
	}
	return key
}

// StarsHaveEnded reports whether each star in a sorted listing has given up the read lease of its newest chain.
// A star that was killed has not, nor has a replaceable one.
func StarsHaveEnded(listed []core.Item) bool {
	var laterStar string
	for _, item := range slices.Backward(listed) {
		star, isLease := keys.StarOfReadLease(item.Key)
		if !isLease || star == laterStar {
			continue
		}
		laterStar = star
		chain := item.Key[:strings.LastIndexByte(item.Key, '-')+1]
		shortest, _ := find(listed, chain)
		if span, err := keys.ParseReadLease(chain, listed[shortest].Key); err != nil || span != 0 {
			return false
		}
	}
	return laterStar != ""
}
