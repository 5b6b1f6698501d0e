package law

import (
	"slices"

	"nova/core"
	"nova/core/keys"
)

// Watches reports whether a marker or an intent exists, and watches an object as invariant 1 requires.
// The object need not exist.
func (j *Judge) Watches(marker string, addr core.Obj) bool {
	f := j.rows[marker]
	if f == nil {
		return false
	}
	if star, epoch, slot, err := keys.ParseSlot(addr.Key); err == nil {
		c := j.chains[chainID{star, epoch}]
		return c != nil && c.unwatched(&object{addr: addr, slotNumber: slot}, false) == "" && c.leadsTo(marker, slot)
	}
	key, err := keys.ParseSettled(addr.Key)
	g := j.groups[groupOf(key)]
	if err != nil || g == nil {
		return false
	}
	alone := group{
		intents: slices.DeleteFunc(slices.Clone(g.intents), func(x intent) bool { return x.fact != f }),
		markers: slices.DeleteFunc(slices.Clone(g.markers), func(x objectMarker) bool { return x.fact != f }),
	}
	return j.objectWatched(&alone, &object{addr: addr, key: key})
}

// leadsTo reports whether a marker is one of those that keep a watched slot watched.
func (c *chain) leadsTo(marker string, slot uint64) bool {
	_, original, err := keys.ParsePark(marker)
	isParked := err == nil
	if isParked {
		marker = original
	}
	d, err := keys.ParseDue(marker)
	switch {
	case err != nil || d.Sched && !isParked || c.id != chainID{d.Star, d.Epoch}:
		return false
	case slot >= c.head.v.Checkpoint:
		return d.Queue == keys.Settle
	}
	return d.Queue == keys.TrimCheck || d.Queue == keys.Denorm && d.Slot <= slot
}
