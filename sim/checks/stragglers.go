package checks

import (
	"slices"

	"nova/core/format"
	"nova/core/keys"
	"nova/core/law"
	"nova/sim"
	"nova/sim/world"
)

// Stragglers is the keys of what stragglers have written, by the name that a violation gives the
// object or upload. The late sweep counts as a watcher of these alone: it must not hide what a duty
// has leaked. That they go in the end is invariant 8.
type Stragglers map[string]string

// Changed takes a change of the world.
func (st Stragglers) Changed(s *sim.Sim, c *world.Change) {
	e := s.LandingEffect()
	late := e != nil && e.Straggles()
	if !late && len(st) == 0 || c.Kind == world.RowPut || c.Kind == world.RowDel {
		return
	}
	name := string(c.Store) + ":" + c.Key
	if c.Upload != nil {
		name += "?upload=" + c.Upload.ID
	}
	if c.Kind == world.ObjectDel || c.Kind == world.UploadGone {
		delete(st, name)
	} else if late {
		st[name] = c.Key
	}
}

// Unwatched drops the violations of invariant 1 by stragglers that a row leads the sweep to.
func (st Stragglers) Unwatched(m *world.Meta, all []law.Breach) []law.Breach {
	return slices.DeleteFunc(all, func(b law.Breach) bool { return st.isSwept(m, b) })
}

func (st Stragglers) isSwept(m *world.Meta, b law.Breach) bool {
	key, late := st[b.Key]
	return late && b.Law == law.Watched && isSweptLate(m, key)
}

func isSweptLate(m *world.Meta, key string) bool {
	if object, err := keys.ParseSettled(key); err == nil {
		_, watched := m.Lookup(keys.Late(object))
		return watched
	}
	star, epoch, slot, _ := keys.ParseSlot(key)
	trimRow, recorded := m.Lookup(keys.ChainTrim(star, epoch))
	if !recorded {
		_, gone := m.Lookup(keys.Decommission(star))
		return gone
	}
	headRow, _ := m.Lookup(keys.ChainHead(star, epoch))
	trim, _ := format.DecodeChainTrim(trimRow.Val)
	head, _ := format.DecodeChainHead(headRow.Val)
	return slot < trim.Trimmed || head.State == format.ChainSettled && slot >= head.Cut
}
