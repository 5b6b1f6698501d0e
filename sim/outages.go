package sim

import (
	"slices"

	"nova/core/keys"
	"nova/faults"
	"nova/sim/world"
)

// heldOutages are the kinds of outage that a run holds over one duty each. By chance alone, an outage
// seldom meets a rare kind of marker while it is ripe, and hardly ever its retry too.
var heldOutages = [...]faults.Kind{faults.StoreDown, faults.MetaDown, faults.NoSpace}

// outageRenewals is how often a held outage begins, each time as soon as the duty works again.
const outageRenewals = 3

// heldOutage returns the outage that begins as a duty works on a marker, or None. The options name
// the duty for each kind of outage that the plan has.
func (s *Sim) heldOutage(e *Effect) faults.Kind {
	if e.Path.Len() < 2 || faults.IsWithHost(e.Op.Kind) {
		return faults.None
	}
	for i, k := range heldOutages {
		if !s.Plan.Has(k) || s.outagesHeld[i] == outageRenewals || s.hasOutage(k) {
			continue
		}
		q := s.Options.OutageDuties[i]
		meets := k != faults.StoreDown || e.Op.IsStore() || q == keys.Teardown // A teardown may ask no store.
		if meets && e.Proc.Role(e.Path) == q.String() {
			s.outagesHeld[i]++
			return k
		}
	}
	return faults.None
}

// hasOutage reports whether an outage of a kind goes on.
func (s *Sim) hasOutage(k faults.Kind) bool {
	switch k {
	case faults.StoreDown:
		return slices.ContainsFunc(s.World.Buckets(), func(b *world.Bucket) bool { return b.Down })
	case faults.MetaDown:
		return s.metaDown
	default:
		return s.outageEnds["no space"] > s.now
	}
}
