package driver

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"time"

	"nova/core"
	"nova/internal/retry"
)

// Chains returns those of which the file has a slot.
func (s *Staging) Chains() (chains []Chain) {
	for _, key := range s.sortedPages() {
		chains = append(chains, key.Chain)
	}
	return slices.Compact(chains)
}

// sortedPages returns the keys of the index in the order of their slots.
func (s *Staging) sortedPages() []pageKey {
	if s == nil {
		return nil
	}
	s.mu.RLock()
	defer s.mu.RUnlock()
	return slices.SortedFunc(maps.Keys(s.pages), func(a, b pageKey) int {
		return cmp.Or(cmp.Compare(a.Epoch, b.Epoch), cmp.Compare(a.Star, b.Star), cmp.Compare(a.page, b.page))
	})
}

// Erase overwrites the slots that are dead with zeros. The next call repeats a write that has failed. So as to leave the
// disk to others, it goes at a pace at which the whole file would take some time.
func (s *Staging) Erase(ctx context.Context, whole time.Duration, isDead func(Chain, uint64) bool) {
	pages := s.sortedPages()
	for _, key := range pages {
		var bytes int64
		for i := range uint64(pageSlots) {
			if isDead(key.Chain, key.page*pageSlots+i) {
				bytes += s.eraseSlot(key, i)
			}
		}
		if bytes > 0 && retry.Sleep(ctx, time.Duration(float64(whole)*float64(bytes)/float64(s.size))) != nil {
			return
		}
	}
	if len(pages) > 0 {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.sweep()
	}
}

// forget erases a slot.
func (s *Staging) forget(o core.Obj) {
	if key, i, isSlot := pageOf(o); s != nil && isSlot {
		s.eraseSlot(key, i)
	}
}

// eraseSlot returns the length of the slot's range.
func (s *Staging) eraseSlot(key pageKey, i uint64) (bytes int64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if p := s.pages[key]; p != nil {
		bytes = int64(p[i].len)
		s.erase(&p[i])
	}
	return bytes
}

// erase reports whether the file has no byte of a slot left. s.mu is held.
func (s *Staging) erase(x *stagedSlot) bool {
	x.unusable = !s.zero(max(x.at, s.written-s.size), x.end())
	if !x.unusable {
		*x = stagedSlot{}
	}
	return !x.unusable
}

// zero overwrites the positions [from, end) of the ring, which do not cross the end of the file. s.mu is held.
func (s *Staging) zero(from, end int64) bool {
	return from >= end || s.write(make([]byte, end-from), from)
}
