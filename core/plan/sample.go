package plan

import (
	"slices"

	"nova/core"
	"nova/core/format"
)

// mostSamples bounds the footers that one survey reads of a chain.
const mostSamples = 16

// slotSample is a sample of the waiting slots that are long enough to have a large chunk. A batch marker has only
// the length of a slot and the number of its chunks, so it cannot tell one large chunk among small ones from
// chunks of a medium size. Only the latter fill the fetch cache.
//
// Invariant: slots[i] has byte number i × stride of those slots. So each entry stands for equally many bytes.
type slotSample struct {
	bytes  int64
	stride int64
	slots  [mostSamples]format.BatchSlot // no slice, so that a Backlog can be compared
	count  int                           // of slots
}

func (s *slotSample) add(slot format.BatchSlot) {
	s.bytes += slot.Footer.Off
	if s.stride == 0 {
		s.stride = slot.Footer.Off
	}
	for int64(s.count)*s.stride < s.bytes {
		if s.count < mostSamples {
			s.slots[s.count] = slot
			s.count++
			continue
		}
		s.count, s.stride = mostSamples/2, 2*s.stride
		for i := range s.count {
			s.slots[i] = s.slots[2*i]
		}
	}
}

// SlotsToSample returns the slots whose footers could show that the backlog does not fill the fetch cache after
// all, or none. The caller gives the LargeShare of each to DiscountLargeChunks.
func (l *Backlog) SlotsToSample(d *core.Dials) []format.BatchSlot {
	if !l.fillsCache(d) {
		return nil
	}
	return slices.Clone(l.sample.slots[:l.sample.count])
}

// WholeShare is the LargeShare of a slot without a small range.
const WholeShare = 1 << 16

// LargeShare returns which part of a slot's records lies before its small range, in 65,536ths.
func LargeShare(d *core.Dials, footer format.Footer, window format.FooterWindow) int64 {
	return SmallRangeStart(d, footer) * WholeShare / max(window.Off, 1)
}

// DiscountLargeChunks takes from Staged what the fetch cache will not hold, given the shares of the sampled slots.
// Of eight or more it leaves out the lowest: one unusual slot would count for up to an eighth of all bytes.
func (l *Backlog) DiscountLargeChunks(shares []int64) {
	if len(shares) >= mostSamples/2 {
		shares = slices.Sorted(slices.Values(shares))[1:]
	}
	var sum int64
	for _, share := range shares {
		sum += share
	}
	if slots := int64(len(shares)); slots > 0 {
		l.Staged -= l.sample.bytes * (sum / slots) / WholeShare
	}
}
