package mirror

import (
	"fmt"
	"slices"
	"strings"

	"nova/core"
	"nova/core/keys"
)

// Tokens is what the restore of a copy does with the issued tokens, of which some may have been revoked since.
type Tokens string

// The choices. The zero value is none.
const (
	KeepTokens   Tokens = "keep"
	RevokeTokens Tokens = "revoke"
)

// Origin says whether the bucket of a restore is the cluster's own, which is the zero value.
type Origin struct {
	IsCopy bool    // it may lack changes that were acknowledged
	At     core.Ms // before which it has everything; 0: that is not known
	Tokens Tokens
}

// Provenance is what a restore knows of a bucket's past.
//
// A copy stays one until a process has taken a term in it, which precedes any change. Until then an object under
// ChoicesPrefix says so, and holds the operator's choice. Its key names the site and the newest term, so the next
// term voids it, and it means nothing in a replica.
type Provenance struct {
	Site        Site
	Listed      []core.Item // at least the terms, ChoicesPrefix and MovesPrefix
	NewestNonce string      // of its newest term; "": that is not known
	Unused      bool        // it is a copy by nova backup copy that no restore has taken
	Began       core.Ms     // of that copy's last whole run
}

// Decide returns the origin of the bucket. The given choice replaces a recorded one, and counts only for a copy.
func (p Provenance) Decide(given Tokens) Origin {
	recorded := p.recorded()
	o := Origin{IsCopy: p.Unused || p.isReplica(), At: p.Began}
	switch {
	case len(recorded) == 0, p.Unused && recorded[0].At != p.Began: // A later run has mended the copy.
	case len(recorded) == 1:
		o = recorded[0]
	default: // A restore was interrupted while it replaced the choice.
		o = Origin{IsCopy: true, At: recorded[0].At}
	}
	if o.IsCopy && given != "" {
		o.Tokens = given
	}
	return o
}

// isReplica reports whether another tool has brought the objects here from where the cluster last wrote. A term that
// names no site proves nothing, and so refuses no restore.
func (p Provenance) isReplica() bool {
	sites := sitesIn(p.NewestNonce)
	isReceipt := func(item core.Item) bool {
		return strings.HasPrefix(item.Key, MovesPrefix) && item.Key != MovesPrefix+Restored
	}
	// The move from a directory is complete before the server's first term in the bucket.
	hasMoved := slices.Contains(sites, SiteOf("directory")) && slices.ContainsFunc(p.Listed, isReceipt)
	return len(sites) > 0 && !slices.Contains(sites, p.Site) && !hasMoved
}

// ChoiceKey is the key of the empty object that records the origin of a copy.
func (p Provenance) ChoiceKey(o Origin) string {
	return fmt.Sprintf("%s%016x-%s", p.choicesPrefix(), uint64(o.At), o.Tokens)
}

func (p Provenance) choicesPrefix() string {
	return ChoicesPrefix + string(p.Site) + "-" + strings.TrimPrefix(NewestTerm(p.Listed), keys.TermsPrefix) + "-"
}

// recorded returns the origins that interrupted restores have recorded here.
func (p Provenance) recorded() (all []Origin) {
	prefix := p.choicesPrefix()
	for _, item := range p.Listed {
		rest, isCurrent := strings.CutPrefix(item.Key, prefix)
		_, choice, _ := strings.Cut(rest, "-")
		if isCurrent && slices.Contains([]Tokens{"", KeepTokens, RevokeTokens}, Tokens(choice)) {
			all = append(all, Origin{IsCopy: true, At: Run(rest).Began(), Tokens: Tokens(choice)})
		}
	}
	return all
}
