package status

import (
	"context"
	"slices"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
)

// slotsSearched is how many slots of a chain are worth reading to answer one question.
const slotsSearched = 32

// slotSearch finds out which slots of a chain may have some dead records. No row says whose records a slot has, so
// it reads footers. If few slots are old enough, it reads them all, and otherwise it goes by their age alone.
// The age is that of the records, because a copy of a bucket gives its objects later dates.
type slotSearch struct {
	*Overview
	id        chainID
	chain     *chain
	arrivedBy core.Ms // a slot with a later record does not have the dead ones, and neither does one after it

	growing    bool   // more slots may yet be old enough, and so too many to read: until that is known, they all count
	exact      bool   // it has read every slot that is old enough
	end        uint64 // if so, the slot after the last one that may have the records
	unreadable bool   // a store has failed, so it reads no more
}

func newSlotSearch(ctx context.Context, o *Overview, id chainID, c *chain, dead deadRecords, now core.Ms) *slotSearch {
	s := &slotSearch{Overview: o, id: id, chain: c, arrivedBy: dead.writtenBy + o.Dials.RequestLife}
	landedBy := s.arrivedBy + min(absorbedWithin, o.Dials.RequestLife) // The local dials erase in less than a minute.
	s.growing = c.head.State == format.ChainOpen && now < landedBy
	first := c.trim.Trimmed
	if s.mayHaveFrom(ctx, first+slotsSearched) {
		return s
	}
	isDead := func(c format.Chunk) bool { return dead.isIn(&keys.Settled{Stream: c.Stream, First: c.First}) }
	for slot := first; slot < first+slotsSearched; slot++ {
		chunks, known := s.chunks(ctx, slot)
		if s.isPast(slot, chunks, known) {
			break
		}
		if !known || slices.ContainsFunc(chunks, isDead) {
			s.end = slot + 1
		}
	}
	s.exact = true
	return s
}

func (s *slotSearch) shard() int { return keys.ShardOfChain(s.id.star, s.id.epoch, s.Dials.Shards) }

// mayHaveFrom reports whether a slot, or any later one, may have the records.
func (s *slotSearch) mayHaveFrom(ctx context.Context, first uint64) bool {
	if s.growing {
		return true
	}
	if s.exact {
		return first < s.end
	}
	for slot := first; slot < first+slotsSearched; slot++ {
		chunks, known := s.chunks(ctx, slot)
		if s.isPast(slot, chunks, known) {
			return false
		}
		if !known || len(chunks) > 0 { // An empty slot has no age, so the next one decides.
			break
		}
	}
	return true
}

// isPast reports whether a slot is beyond the chain's end, or too young for the records.
func (s *slotSearch) isPast(slot uint64, chunks []format.Chunk, known bool) bool {
	head := s.chain.head
	switch {
	case head.State != format.ChainOpen && slot >= head.Cut:
		return true
	case head.State == format.ChainOpen && !known:
		return slot >= head.Checkpoint
	}
	return len(chunks) > 0 && !slices.ContainsFunc(chunks, func(c format.Chunk) bool { return c.Oldest <= s.arrivedBy })
}

// chunks returns the footer of a slot, and reports whether a store has it.
func (s *slotSearch) chunks(ctx context.Context, slot uint64) ([]format.Chunk, bool) {
	if head := s.chain.head; s.unreadable || (head.State != format.ChainOpen && slot >= head.Cut) {
		return nil, false
	}
	answered := false
	for _, name := range s.chain.consts.Stores {
		footer, outcome := s.readFooter(ctx, core.Obj{Store: name, Key: keys.Slot(s.id.star, s.id.epoch, slot)})
		if outcome == core.OK {
			return footer.Chunks(), true
		}
		answered = answered || outcome != core.Unknown
	}
	s.unreadable = !answered
	return nil, false
}

// readFooter reads the footer of an object whose size is not known.
func (o *Overview) readFooter(ctx context.Context, at core.Obj) (format.Footer, core.Outcome) {
	store := o.stores[at.Store]
	if store == nil {
		return "", core.Unknown
	}
	ctx, cancel := context.WithTimeout(ctx, storeWithin)
	defer cancel()
	reply, _ := store.Do(ctx, core.ReadTail(at, format.TailRead), nil) // The outcome says enough.
	if reply.Outcome == core.Absent {
		return "", core.Absent
	}
	tail, err := format.ParseTail(reply.Val, reply.Size)
	if err == nil && !tail.Whole {
		reply, _ = store.Do(ctx, core.ReadRange(at, tail.Window.Off, tail.Window.Len), nil)
		tail.Footer, err = format.DecodeFooter(reply.Val)
	}
	if err != nil {
		return "", core.Unknown
	}
	return tail.Footer, core.OK
}
