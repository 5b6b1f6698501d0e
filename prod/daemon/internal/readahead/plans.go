package readahead

import (
	"slices"
	"sync"
	"time"

	"nova/core"
	"nova/core/serve"
)

// So many plans are kept, with so many extents in all: about 4 MiB.
const maxPlans, maxKeptExtents = 256, 16 << 10

// Plans keeps the plans of the last seconds, so that the next page or reader need not scan the refs
// again. A plan says only where records lie. Its user must check that they are not trimmed or deleted.
type Plans struct {
	mu      sync.Mutex
	kept    []keptPlan // the oldest first
	extents int        // of kept
}

type keptPlan struct {
	stream  uint64
	extents []serve.Extent
	until   core.Ms
	made    time.Time
}

// Keep keeps a plan, unless it has lost records, which a repair may bring back.
func (ps *Plans) Keep(stream uint64, p *serve.ReadPlan) {
	if len(p.Extents) == 0 || slices.ContainsFunc(p.Extents, func(x serve.Extent) bool { return x.Lost }) {
		return
	}
	ps.mu.Lock()
	defer ps.mu.Unlock()
	ps.kept = append(ps.kept, keptPlan{stream, p.Extents, p.Until, time.Now()})
	ps.extents += len(p.Extents)
	for len(ps.kept) > maxPlans || ps.extents > maxKeptExtents {
		ps.extents -= len(ps.kept[0].extents)
		ps.kept = slices.Delete(ps.kept, 0, 1)
	}
}

// Find returns the newest plan that has a record and is still valid, cut to about limit records from there.
func (ps *Plans) Find(stream, from, limit uint64, now core.Ms) (_ serve.ReadPlan, found bool) {
	ps.mu.Lock()
	defer ps.mu.Unlock()
	for _, p := range slices.Backward(ps.kept) {
		x := p.extents
		if p.stream != stream || from < x[0].First || from >= x[len(x)-1].End() || now >= p.until || time.Since(p.made) > cursorLife {
			continue
		}
		x = x[slices.IndexFunc(x, func(x serve.Extent) bool { return x.End() > from }):]
		if n := slices.IndexFunc(x, func(x serve.Extent) bool { return x.End()-from >= limit }); n >= 0 {
			x = x[:n+1]
		}
		return serve.ReadPlan{Extents: x, Next: x[len(x)-1].End(), Until: p.until}, true
	}
	return serve.ReadPlan{}, false
}
