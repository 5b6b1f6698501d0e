package mirror

import (
	"slices"
	"strings"

	"nova/core"
	"nova/core/keys"
)

const (
	// FailedPrefix begins the key of a source's object that says why the last run to a target has failed.
	FailedPrefix = Prefix + "failed/"
	// SuspectPrefix begins the key of an empty object in a target in which damage has been found.
	SuspectPrefix = Prefix + "suspect/"
	// Restored is the name under MovesPrefix in a bucket whose copy was restored.
	Restored = "restored"
)

// CheckEvery is the time in which runs read back each object of a copy that is too large for one run.
const CheckEvery = core.Ms(30 * 24 * 60 * 60 * 1000)

// requestBytes is what the request for an object counts as, beside its size.
const requestBytes = 64 << 10

// Fits reports whether reading some objects costs no more than reading so many bytes.
func Fits(items []core.Item, bytes int64) bool {
	for _, item := range items {
		bytes -= item.Size + requestBytes
	}
	return bytes >= 0
}

// Due returns those of a large copy's objects that a run must read back. An object's hash is its turn
// within CheckEvery, and a run takes the turns that have passed since the last whole one. It also takes
// what was damaged, and what an interrupted run has added.
func (s *State) Due(run Run, kept []core.Item) []core.Item {
	since := s.Whole.Began()
	return slices.DeleteFunc(slices.Clone(kept), func(item core.Item) bool {
		wait := (core.Ms(hash(item)%uint64(CheckEvery)) + CheckEvery - since%CheckEvery) % CheckEvery
		return wait >= run.Began()-since && s.has(item) && !slices.Contains(s.Damaged, item.Key)
	})
}

// Among returns the objects of the whole copy in a listing of the target.
func (s *State) Among(target []core.Item) []core.Item {
	return slices.DeleteFunc(slices.Clone(target), func(item core.Item) bool { return !s.has(item) })
}

// Misfits returns the objects of a target that a run wants, and that have a wrong size. It takes the
// arguments of Plan. A run overwrites them: a deletion could land after another run has mended them.
func (s *State) Misfits(target, runs, chosen []core.Item) (misfits []string) {
	if s.Pending != "" && !hasRun(runs, s.Pending) { // They may be of another history, and Plan discards them.
		return nil
	}
	for _, item := range target {
		if i, wanted := find(chosen, item.Key); wanted && item != chosen[i] && !s.has(item) {
			misfits = append(misfits, item.Key)
		}
	}
	return misfits
}

// Rebuild returns a state for a target whose own is damaged, from its listing and that of the source's
// generations. The state has no whole copy, and lets a run remove nothing before its own is whole. Admit
// refuses it unless the source descends from the last run, and has reached each of the target's generations and terms.
func Rebuild(target, generations []core.Item) (s State) {
	isTerm := func(key string) bool { return strings.HasPrefix(key, keys.TermsPrefix) }
	for _, item := range target {
		if Copied(item.Key) {
			s.Objects = append(s.Objects, hash(item))
		}
		if isOfServer(item.Key) && slices.ContainsFunc(generations, func(reached core.Item) bool {
			return isOfServer(reached.Key) && isTerm(reached.Key) == isTerm(item.Key) && reached.Key >= item.Key
		}) {
			s.Servers = append(s.Servers, item.Key)
		}
	}
	slices.Sort(s.Objects)
	s.Pending = lastRun(target)
	return s
}

// IsInherited reports whether the source is itself a restored copy, and the target's copy was made by its
// original. That server may still run, as during a rehearsal. It takes a listing of the whole target,
// and one of the source's manifests, of Prefix and of MovesPrefix.
func (s *State) IsInherited(target, source []core.Item) bool {
	generation := func(listed []core.Item) (newest uint32) {
		for _, b := range Backups(listed) {
			newest = max(newest, b.Generation)
		}
		return newest
	}
	isOwn := func(item core.Item) bool { // The source has made the copy, or has moved from where it was made.
		return item.Key == DonePrefix+string(s.Whole) || strings.HasPrefix(item.Key, MovesPrefix) && item.Key != MovesPrefix+Restored
	}
	return s.Whole != "" && Has(source, TakenKey) && !slices.ContainsFunc(source, isOwn) && generation(source) > generation(target)
}

// Has reports whether a listing has a key of Nova's with a prefix.
func Has(listed []core.Item, prefix string) bool {
	return slices.ContainsFunc(listed, func(item core.Item) bool { return strings.HasPrefix(item.Key, prefix) && !IsForeign(item.Key) })
}
