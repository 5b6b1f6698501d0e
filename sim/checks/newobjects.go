package checks

import (
	"slices"
	"strings"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/core/law"
	"nova/sim"
	"nova/sim/world"
)

// newObjects requires that no duty deletes a slot or a settled object before some process has checked the
// objects that have replaced it. Only a check that was sent after the commit counts.
type newObjects struct {
	sim       *sim.Sim
	outputs   map[string][]string // by source: the objects that have taken over its records
	unchecked map[string]bool     // by object
	checks    map[*sim.Effect]bool
}

func observeNewObjects(s *sim.Sim, j *Judge) {
	n := &newObjects{sim: s, outputs: map[string][]string{}, unchecked: map[string]bool{}, checks: map[*sim.Effect]bool{}}
	j.Observe(Observer{Sent: n.sent, Replied: n.replied, Changed: n.changed, Resumed: func() { clear(n.unchecked) }})
}

// changed finds the sources of a commit: what the refs that it replaces have named for the same records.
func (n *newObjects) changed(cs []world.Change) {
	var before, after []Place
	places := func(key, val string) []Place {
		row := core.Row{Version: core.Version{Key: key}, Val: val}
		return PlacesIn(n.sim.World, &n.sim.Stores, row, func(string) bool { return true })
	}
	if !slices.ContainsFunc(cs, putsCatalogRow) {
		return
	}
	for i := range cs {
		if c := &cs[i]; strings.HasPrefix(c.Key, "ref/") {
			before, after = append(before, places(c.Key, c.Was)...), append(after, places(c.Key, c.Val)...)
		}
	}
	for _, output := range after {
		if output.InSlot() || slices.ContainsFunc(before, func(p Place) bool { return p.Key == output.Key }) {
			continue
		}
		n.unchecked[output.Key] = true
		for _, source := range before {
			if source.First < output.End && output.First < source.End {
				n.outputs[source.Key] = append(n.outputs[source.Key], output.Key)
			}
		}
	}
}

func putsCatalogRow(c world.Change) bool {
	if _, _, err := keys.ParseRef(c.Key); err != nil || c.Kind != world.RowPut || c.New {
		return false
	}
	ref, _ := format.DecodeRef(c.Val) // Package law reports one that does not decode.
	return ref.Kind == format.CatalogRow
}

func (n *newObjects) sent(e *sim.Effect) {
	if e.Op.Kind == core.KFetch && n.unchecked[e.Op.Key] {
		n.checks[e] = true
	}
	if _, deletes := deleterOf(e); !deletes || e.Op.Kind != core.KDelete {
		return
	}
	for _, output := range n.outputs[e.Op.Key] {
		n.sim.Count.LawChecks[law.Bytes]++
		if n.unchecked[output] {
			n.sim.BreakLaw(law.Bytes, "%s deletes %s, and nobody has checked %s since it took over its records", e.Proc.Name, e.Op.Key, output)
		}
	}
}

func (n *newObjects) replied(e *sim.Effect, r *core.Reply) {
	if n.checks[e] && r.Outcome.Definite() && r.Outcome != core.Refused {
		delete(n.unchecked, e.Op.Key)
	}
	delete(n.checks, e)
}
