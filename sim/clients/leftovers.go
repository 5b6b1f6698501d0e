package clients

import (
	"slices"
	"strings"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/core/law"
	"nova/sim"
	"nova/sim/checks"
	"nova/sim/world"
)

// mayStay reports whether a violation at rest names a slot or a fence that a fault has left, and that
// Nova need not remove yet.
func (w *Workload) mayStay(s *sim.Sim, left law.Breach) bool {
	store, key, _ := strings.Cut(left.Key, ":")
	b := s.World.Bucket(core.Store(store))
	if b == nil || !strings.HasPrefix(key, keys.SlotsPrefix) {
		return false
	}
	// Only a listing finds a straggler, and nobody lists a retired store.
	if b.Retired && s.Excuses(sim.StragglerRetired, func(r *sim.FaultRecord) bool { return r.Store == b.Name && r.Touched(key) }) {
		return true
	}
	// A settler that crashes or gives up leaves its fences. They go when the epoch ends.
	fence := b.Lookup(key)
	if c, _ := chainOf(s, key); fence == nil || !checks.IsFence(fence) || c.head.State != format.ChainOpen || !w.isLiveEpoch(s, c.Star, c.Epoch) {
		return false
	}
	// Without laws nobody notes the writer. A fault may cost it its claim a session's lifetime later.
	return s.NoLaws || s.Excuses(sim.AbandonedFence, func(r *sim.FaultRecord) bool {
		return slices.Contains(r.Seen, w.fencedBy[fence]) && (r.Until+s.Dials.SessionTTL >= fence.Born || r.Touched(key))
	})
}

// noteFence notes who has written a fence.
func (w *Workload) noteFence(s *sim.Sim, c *world.Change) {
	if e := s.LandingEffect(); e != nil && c.Kind == world.ObjectPut && checks.IsFence(c.Object) {
		w.fencedBy[c.Object] = e.Proc
	}
}

// recordTakeover records that a star is asked to take over an epoch, of whichever star leads the stream.
func (w *Workload) recordTakeover(p *sim.Proc, epoch uint64) {
	r := sim.FaultRecord{Cause: sim.MistakenTakeover, Seen: []*sim.Proc{p}, Until: sim.Forever}
	for _, a := range w.stars {
		r.Keys = append(r.Keys, keys.ChainHead(a.name, epoch))
	}
	p.Sim.RecordFault(r)
}
