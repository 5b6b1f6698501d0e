package restore

import (
	"slices"
	"strings"

	"nova/core/backup"
	"nova/core/keys"
)

// keyRange is the keys with a prefix after one, up to and including another.
type keyRange struct{ prefix, after, last string }

// rangesToSearch returns where the slots of a chain can be that the log has lost.
//
// Such a chain is newer than the backup, so the floor has kept all its slots. The older chains may have had millions,
// and a listing in a hosted store passes each deleted key. It cannot be told where to stop, except by its prefix.
// So each star is listed on its own, after the backup's epochs. A star that only the lost chain has used is known by its
// read leases. All keys are searched if the newest chain's star has none, as in older releases, or if rows are missing.
func (f *found) rangesToSearch(leased []string) (ranges []keyRange) {
	stars, announced := slices.Clone(leased), false
	for _, end := range f.ends {
		star, epoch, _, _ := keys.ParseSlot(end) // endOf has made it.
		stars, announced = append(stars, star), announced || epoch == f.epoch && slices.Contains(leased, star)
	}
	if !announced || slices.ContainsFunc(f.chains, func(c chain) bool { return c.unlogged }) {
		return f.divide(keys.SlotsPrefix, "")
	}
	stars = append(stars, backup.ReplaceableName+"-standard") // Up to release 0.8 it has written no read lease.
	slices.Sort(stars)
	for _, star := range slices.Compact(stars) {
		ranges = append(ranges, f.divide(keys.StarPrefix(star), endOf(star, f.oldEpochs))...)
	}
	return ranges
}

// divide splits the keys with a prefix after one at the ends of the known chains: each start of a star leaves a chain.
func (f *found) divide(prefix, after string) (ranges []keyRange) {
	for _, end := range f.ends {
		if end > after && strings.HasPrefix(end, prefix) {
			ranges, after = append(ranges, keyRange{prefix, after, end}), end
		}
	}
	return append(ranges, keyRange{prefix, after, keys.PrefixEnd(prefix)})
}
