package backup

import (
	"fmt"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
)

// History follows the keys of the change log in order, and finds the void objects: those that a
// metastore wrote after another had taken over. Nobody has acted on them.
type History struct {
	generation uint32
	term       keys.LogTerm
	since      int64 // the first stamp of the term
}

// Void takes the next key, and reports whether its object is void.
func (h *History) Void(key string) bool {
	generation, stamp, term, err := keys.ParseLogInTerm(key)
	switch {
	case err != nil || term == 0:
	case generation == h.generation && term.Before(h.term):
		return stamp > h.since
	case generation != h.generation || term != h.term:
		*h = History{generation, term, stamp}
	}
	return false
}

// Lacks reports whether a metastore with a stamp and a term lacks the changes of a log object.
func Lacks(generation uint32, stamp, term int64, key string) bool {
	ofGeneration, ofStamp, ofTerm, err := keys.ParseLogInTerm(key)
	own := keys.LogTermOf(term)
	if err != nil || ofGeneration != generation || ofTerm.Before(own) {
		return false
	}
	return ofStamp > stamp || ofTerm != 0 && ofTerm != own
}

// Contradiction describes two values that one metastore cannot both have given to a row, because
// it gives out each stream id and each epoch once. For all other values it returns "".
func Contradiction(row core.Row, other string) string {
	const cause = "two copies of the metastore have written to the buckets: "
	if id, err := keys.ParseStream(row.Key); err == nil {
		a, errA := format.DecodeStream(row.Val)
		b, errB := format.DecodeStream(other)
		if errA == nil && errB == nil && a.Birth != b.Birth { // A migration may change the name.
			first, second := a.Bucket+"/"+a.Name, b.Bucket+"/"+b.Name
			return cause + fmt.Sprintf("the streams %q and %q both have the id %d, so their records may be mixed or missing",
				min(first, second), max(first, second), id)
		}
	}
	if star, epoch, part, err := keys.ParseChain(row.Key); err == nil && part == keys.PartConst {
		a, errA := format.DecodeChainConst(row.Val)
		b, errB := format.DecodeChainConst(other)
		if errA == nil && errB == nil && a.Birth != b.Birth {
			return cause + fmt.Sprintf("the write-ahead log %q/%d was begun twice, so its records may be missing or in the wrong stream", star, epoch)
		}
	}
	return ""
}
