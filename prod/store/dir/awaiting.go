package dir

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"nova/core/keys"
)

// awaiting is the slots that may still be rewritten, for which the disk keeps room. A slot counts from its
// write, or from the server's start, until it is released or deleted.
type awaiting struct {
	bytes  int64
	chains map[chain][]slotSize // ascending; none is empty
}

type chain struct {
	cluster, star string
	epoch         uint64
}

type slotSize struct {
	slot  uint64
	bytes int64
}

func (a *awaiting) find(c chain, slot uint64) (int, bool) {
	return slices.BinarySearchFunc(a.chains[c], slot, func(s slotSize, slot uint64) int { return cmp.Compare(s.slot, slot) })
}

// count takes the size of a new slot, or the negative size of a deleted one.
func (a *awaiting) count(key string, bytes int64) {
	cluster, rest, _ := strings.Cut(key, "/")
	star, epoch, slot, err := keys.ParseSlot(rest)
	if err != nil {
		return
	}
	if a.chains == nil {
		a.chains = map[chain][]slotSize{}
	}
	c := chain{cluster, star, epoch}
	switch i, found := a.find(c, slot); {
	case bytes > 0 && !found:
		a.chains[c] = slices.Insert(a.chains[c], i, slotSize{slot, bytes})
		a.bytes += bytes
	case bytes <= 0 && found:
		a.remove(c, i, i+1)
	}
}

// remove takes a chain's slots [from, end) by their index.
func (a *awaiting) remove(c chain, from, end int) {
	slots := a.chains[c]
	for _, s := range slots[from:end] {
		a.bytes -= s.bytes
	}
	switch {
	case end-from == len(slots):
		delete(a.chains, c)
	case end-from > len(slots)/2: // A start lists the slots of two undo windows: give that memory back.
		a.chains[c] = slices.Concat(slots[:from], slots[end:])
	default:
		a.chains[c] = slices.Delete(slots, from, end)
	}
}

// ReleaseRewritten takes the slots of a cluster that will not be rewritten any more out of the reserve. For
// each chain that counts towards it, it asks for the first slot that may be.
func (s *Store) ReleaseRewritten(cluster string, firstAwaiting func(star string, epoch uint64) uint64) {
	p := &s.space
	p.mu.Lock()
	chains := slices.SortedFunc(maps.Keys(p.awaiting.chains), func(a, b chain) int { return cmp.Compare(a.epoch, b.epoch) })
	p.mu.Unlock()
	for _, c := range chains {
		if c.cluster != cluster {
			continue
		}
		first := firstAwaiting(c.star, c.epoch)
		p.mu.Lock()
		end, _ := p.awaiting.find(c, first)
		p.awaiting.remove(c, 0, end)
		p.mu.Unlock()
	}
}
