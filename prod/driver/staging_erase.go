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
	if s == nil {
		return nil
	}
	for _, key := range slices.Concat(s.quiet.pageKeys(), s.busy.pageKeys()) {
		chains = append(chains, key.Chain)
	}
	slices.SortFunc(chains, func(a, b Chain) int { return cmp.Or(cmp.Compare(a.Epoch, b.Epoch), cmp.Compare(a.Star, b.Star)) })
	return slices.Compact(chains)
}

func (r *ring) pageKeys() []pageKey {
	r.mu.RLock()
	defer r.mu.RUnlock()
	return slices.Collect(maps.Keys(r.pages))
}

// Erase overwrites the slots that are dead or forgotten with zeros. The next call repeats a write that has failed. So as
// to leave the disk to others, it goes at a pace at which the whole file would take some time.
func (s *Staging) Erase(ctx context.Context, whole time.Duration, isDead func(Chain, uint64) bool) {
	due := time.Now()
	for _, r := range []*ring{&s.quiet, &s.busy} {
		segments, live := r.doom(isDead)
		for _, g := range segments {
			n := r.erase(g, live[g])
			due = due.Add(time.Duration(float64(whole) * float64(n) / float64(s.quiet.size+s.busy.size)))
			if n > 0 && retry.Sleep(ctx, time.Until(due)) != nil {
				return
			}
		}
	}
}

// forget drops a slot. The next Erase overwrites it.
func (s *Staging) forget(o core.Obj) {
	if s != nil {
		s.quiet.forget(o)
		s.busy.forget(o)
	}
}

func (r *ring) forget(o core.Obj) {
	key, i, isSlot := pageOf(o)
	r.mu.Lock()
	defer r.mu.Unlock()
	if p := r.pages[key]; isSlot && p != nil {
		p[i].doom()
	}
}

// doom takes a slot out of the index. Its ring's mu is held.
func (x *stagedSlot) doom() {
	if g := x.in; g != nil && !g.isDropped {
		g.doomed = append(g.doomed, originSpan{x.origin, x.origin + x.len})
	}
	*x = stagedSlot{}
}

// doom writes the open segment, and takes the dead slots out of the index. It returns all segments, and those that have
// other slots.
func (r *ring) doom(isDead func(Chain, uint64) bool) (all []*segment, live map[*segment]bool) {
	r.writing.Lock()
	defer r.writing.Unlock()
	r.seal()
	live = map[*segment]bool{}
	for _, key := range r.pageKeys() {
		r.mu.Lock()
		p := r.pages[key]
		for i := range p {
			if x := &p[i]; x.in == nil || x.in.isDropped || isDead(key.Chain, key.page*pageSlots+uint64(i)) {
				x.doom()
			} else {
				live[x.in] = true
			}
		}
		if *p == (stagedPage{}) {
			delete(r.pages, key)
		}
		r.mu.Unlock()
	}
	return slices.Clone(r.segments), live
}

// erase overwrites what awaits erasure in a segment, and returns how many bytes it has written for that.
func (r *ring) erase(g *segment, isLive bool) (written int64) {
	r.writing.Lock()
	defer r.writing.Unlock()
	r.mu.Lock()
	doomed := g.doomed
	g.doomed = nil
	r.mu.Unlock()
	if (isLive && len(doomed) == 0 && !g.isDropped) || !slices.Contains(r.segments, g) {
		return 0
	}
	if g.isDropped || !isLive || !r.eraseRuns(g, doomed) {
		r.wipe(g)
	}
	return g.len
}

// eraseRuns reports whether it has overwritten some slots of a segment. r.writing is held.
func (r *ring) eraseRuns(g *segment, doomed []originSpan) bool {
	b, at := make([]byte, g.len), r.base+g.at%r.size
	if _, err := r.of.file.ReadAt(b, at); err != nil || checksum(b) != g.sum { // Damage could hide a run.
		return false
	}
	slices.SortFunc(doomed, func(x, y originSpan) int { return cmp.Compare(x.from, y.from) })
	for key, run := range runsIn(b) {
		i, _ := slices.BinarySearchFunc(doomed, uint32(key)+1, func(s originSpan, end uint32) int { return cmp.Compare(s.end, end) })
		if i < len(doomed) && doomed[i].from <= uint32(key) {
			clear(run)
		}
	}
	g.sum = checksum(b)
	return r.of.write(b, at) == g.len
}

// wipe drops a segment, and reports whether it has overwritten all of it. r.writing is held.
func (r *ring) wipe(g *segment) bool {
	r.mu.Lock()
	g.drop()
	r.mu.Unlock()
	if r.of.write(make([]byte, g.len), r.base+g.at%r.size) < g.len {
		return false
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.segments = slices.DeleteFunc(r.segments, func(other *segment) bool { return other == g })
	return true
}
