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
	Generation uint32 // 0: it has no rows of the cluster, or was not read
	Term       int64  // the current one; 0: none
	Nonce      string // of that term; "": the next is being taken
	Logged     int64  // a revision that the change log has reached
	Proposed   int64  // the last term that it has begun to take
	ProposedIn Site   // by that term's nonce
	Several    bool   // the cluster has more buckets, so each may lag
}

// Use is what a command is about to do with a bucket.
type Use uint8

// The uses.
const (
	ToStart Use = iota
	ToRestore
	ToCopy // it is the source
)

// Start is what a process knows of a bucket before it starts on it, restores from it or copies it.
//
// No comparison with the metastore shows that a copy has every record, because the metastore does not know
// the last slots of a server that has crashed. So the copy must have been made while the cluster was stopped,
// and no process may have started since. Each process takes a term before it acknowledges anything.
type Start struct {
	Progress             // was read before the listing
	Use      Use         // of the bucket
	Site     Site        // of the bucket
	Listed   []core.Item // everything for a start on an unused copy; otherwise at least the generations, Prefix and MovesPrefix
	State    *State      // nil: there is none, or it is damaged
	Damaged  bool        // the state is
	Bare     bool        // it has no term, backup, log or record
	// Receipt begins a key that the bucket needs if it is the upload of a directory; "": it is none.
	Receipt string
	// NewestNonce is that of its newest term, or "" if that is not known. An unused copy needs none.
	NewestNonce string
}

// Fitness says whether a bucket may be used.
type Fitness uint8

// The results of Start.Decide. Only the first two allow the use.
const (
	Own         Fitness = iota // it is no copy
	Adoptable                  // it is a copy that lacks nothing, or on which the cluster runs already
	Unfinished                 // its last run has not finished, or a restore has begun to take it
	MadeLive                   // its last run has not found the cluster stopped
	Outdated                   // the cluster has run on another bucket since
	Harmed                     // objects of the copy are missing or damaged
	Diverged                   // another metastore has taken it, as in a rehearsal, and this one last wrote elsewhere
	Abandoned                  // it lacks the metastore's last term or generation
	OtherUpload                // it lacks its receipt
	Unused                     // it is a copy, which is restored only with consent, and is not copied again
)

// Decide says whether a bucket is the one that a metastore last wrote to, or a copy that lacks nothing of it.
// It compares only a sole bucket that a run has read or written: any other may just have lost objects.
func (s Start) Decide() Fitness {
	order := s.compare()
	isUnused := (s.State != nil && !s.State.InUse(s.Listed)) || (s.Damaged && !IsMarkedInUse(s.Listed))
	mayLag := order == inEarlierTerm && s.ProposedIn == SeveralSites // The other buckets were retired since.
	switch {
	case s.Use != ToStart && (isUnused || s.Damaged):
		return Unused
	case s.Bare && s.Term > 0 && !s.Several: // A run names the cluster in its target before it writes a state.
		return Unfinished
	case s.lacksReceipt(order):
		return OtherUpload
	case s.Several, !s.isMarked():
		return Own
	case isUnused && order.isBehind():
		return Outdated
	case order.isBehind() && !mayLag:
		return Abandoned
	case order == level && s.isTakenInThisTerm():
		return Diverged
	case order == ahead && s.ProposedIn.isOtherThan(s.Site): // In its own bucket, a metastore has been rolled back or replaced.
		return Diverged
	case IsMarkedInUse(s.Listed), s.State == nil && !s.Damaged:
		return Own
	case s.Damaged, !isUnused: // Releases up to 0.10 have started on copies without marking them.
		return Adoptable
	}
	return s.decideOnCopy()
}

// IsConfirmed reports whether the metastore shows that the bucket has all that the cluster has acknowledged.
// Decide also allows a bucket of which it shows nothing.
func (s Start) IsConfirmed() bool {
	order := s.compare()
	isLevel := order == level && !s.ProposedIn.isOtherThan(s.Site) // Another tool's duplicate can lag within a term.
	return !s.Several && (isLevel || (order == ahead && s.ProposedIn == s.Site))
}

// isTakenInThisTerm reports whether the bucket was copied during the metastore's term, and then taken by a
// restore that has not begun its generation. A source, unlike a copy, has notes about its runs.
func (s Start) isTakenInThisTerm() bool {
	began, isDated := core.AttemptTime(s.Nonce)
	isCopied := isDated && lastRun(s.Listed).Began() >= began && !Has(s.Listed, DonePrefix) && !Has(s.Listed, FailedPrefix)
	mayBeElsewhere := s.ProposedIn.isOtherThan(s.Site) || (s.ProposedIn == "" && s.Receipt != "")
	return isCopied && Has(s.Listed, MovesPrefix+Restored) && mayBeElsewhere
}

func (s Start) isMarked() bool {
	isMark := func(prefix string) bool { return Has(s.Listed, prefix) }
	return s.State != nil || s.Damaged || slices.ContainsFunc([]string{RunsPrefix, DonePrefix, StatesPrefix, TargetKey, TakenKey}, isMark)
}

// lacksReceipt lets a cluster go on to other buckets, although no receipt is copied.
func (s Start) lacksReceipt(order order) bool {
	isLastUsed := s.ProposedIn == s.Site
	switch {
	case s.Receipt == "", Has(s.Listed, s.Receipt), Has(s.Listed, StatesPrefix), Has(s.Listed, MovesPrefix+Moved):
		return false
	case Has(s.Listed, MovesPrefix+Restored): // So is a rehearsal's, and the terms of earlier releases name no site.
		return order == ahead && !isLastUsed
	}
	return order != level || !isLastUsed
}

// decideOnCopy is for a start on an unused copy that is not behind.
func (s Start) decideOnCopy() Fitness {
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
