package clients

import (
	"slices"
	"strings"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/core/protocol"
	"nova/sim"
	"nova/sim/checks"
	"nova/sim/internal/oracle"
	"nova/sim/world"
)

// Stores also lose and damage slots that are not absorbed. This file keeps such harm within what
// Nova can notice (docs/losses.md): a replica survives and can be read, damaged bytes remain, or
// something proves that the slot was committed.

// chain is the rows of a chain.
type chain struct {
	protocol.Chain
	head format.ChainHead
}

// chainOf returns the chain of a slot's key, and the slot's number. Without rows the chain is zero.
func chainOf(s *sim.Sim, key string) (c chain, slot uint64) {
	c.Star, c.Epoch, slot, _ = keys.ParseSlot(key)
	head, _ := s.World.Meta.Lookup(keys.ChainHead(c.Star, c.Epoch))
	consts, _ := s.World.Meta.Lookup(keys.ChainConst(c.Star, c.Epoch))
	c.head, _ = format.DecodeChainHead(head.Val)
	c.Const, _ = format.DecodeChainConst(consts.Val)
	return c, slot
}

func (c *chain) key(slot uint64) string { return keys.Slot(c.Star, c.Epoch, slot) }

// end is the slot after the last that is committed.
func (c *chain) end(s *sim.Sim) uint64 {
	if c.head.State != format.ChainOpen {
		return c.head.Cut
	}
	for slot := c.head.Checkpoint; ; slot++ {
		for _, store := range c.Const.Stores {
			if o := s.World.Bucket(store).Lookup(c.key(slot)); o == nil || checks.IsFence(o) {
				return slot
			}
		}
	}
}

// unabsorbedSlots returns the keys of the slots that are committed and not absorbed.
func unabsorbedSlots(s *sim.Sim) (slots []string) {
	for _, r := range rowsUnder(s, "chain") {
		if star, epoch, part, _ := keys.ParseChain(r.Key); part == keys.PartHead {
			c, _ := chainOf(s, keys.Slot(star, epoch, 0))
			for slot, end := c.head.Checkpoint, c.end(s); slot < end; slot++ {
				slots = append(slots, c.key(slot))
			}
		}
	}
	return slots
}

// mayHarmUnabsorbed reports whether a slot may be harmed that is not absorbed. The slots that show
// the harm are then spared: see isSpared.
func (w *Workload) mayHarmUnabsorbed(s *sim.Sim, a *sim.Request) bool {
	c, slot := chainOf(s, a.Key)
	open := c.head.State == format.ChainOpen
	// A settler that found the slot absent before it was written may be about to fence it.
	if _, settling := s.World.Meta.Lookup(keys.SettleClaim(c.Star, c.Epoch)); slot >= c.end(s) || open && settling {
		return false
	}
	for i, b := range s.World.Buckets() {
		if o := b.Lookup(a.Key); o != nil && !checks.IsFence(o) && a.Part>>i&1 == 0 {
			return true
		}
	}
	spared, witness := w.successorsOf(s, a.Key), w.witnessOf(s, a.Key)
	noticed := witness != "" || slot < oracle.ProvenEnd(s, c.Star, c.Epoch) || a.Kind == sim.AskDamage.String()
	if !noticed || a.HoldFor == 0 && spared == nil {
		return false
	}
	for _, key := range append(spared, witness) {
		w.spared[key] = append(w.spared[key], a.Key)
	}
	return true
}

// isSpared reports whether a request would take away a slot that shows the harm of another, while that
// one is harmed and not absorbed. Damage that passes leaves the proof. Trials lose such slots too.
func (w *Workload) isSpared(s *sim.Sim, a *sim.Request) bool {
	if a.Kind == sim.AskDamage.String() && a.HoldFor > 0 {
		return false
	}
	return slices.ContainsFunc(w.spared[a.Key], func(key string) bool {
		return !isAbsorbed(s, key) && slices.ContainsFunc(s.World.Buckets(), func(b *world.Bucket) bool { return b.IsHarmed(key) })
	})
}

// damageProofs sometimes damages, for a while, all the slots that prove a lost one committed.
func (w *Workload) damageProofs(s *sim.Sim, key string) {
	c, slot := chainOf(s, key)
	if c.head.State != format.ChainOpen || slot < oracle.ProvenEnd(s, c.Star, c.Epoch) || s.Tape().Choose(3) == 0 {
		return
	}
	how := uint64(s.Tape().Choose(footerFlipped))
	for proof, end := slot+uint64(c.Const.Pipeline), c.end(s); proof < end; proof++ {
		if w.harm(s, &sim.Request{Kind: sim.AskDamage.String(), Key: c.key(proof), Part: everyStore, SeqNum: how, HoldFor: 3 * s.Dials.ReadGrace}) == "" {
			s.CountRequest(sim.AskDamage)
		}
	}
}

// witnessOf returns the key of the last intact slot that proves another committed, or "".
func (w *Workload) witnessOf(s *sim.Sim, key string) (witness string) {
	c, slot := chainOf(s, key)
	from, end := slot+uint64(c.Const.Pipeline), c.end(s)
	if c.Const.Class == core.Express {
		end = min(end, from+uint64(s.Dials.FootersAbreast))
	}
	for ; from < end; from++ {
		if !slices.Contains(w.slots, c.key(from)) {
			witness = c.key(from)
		}
	}
	return witness
}

// successorsOf returns intact slots that continue every stream of a slot, so that its loss can be
// accepted without a sequence number being given out again. It returns nil if there are none, or if
// the slot has commands.
func (w *Workload) successorsOf(s *sim.Sim, key string) (successors []string) {
	c, slot := chainOf(s, key)
	footer := footerAt(s, key)
	if footer == "" || len(footer.Commands()) > 0 {
		return nil
	}
	chunks := footer.Chunks()
	for next, end := slot+1, c.end(s); next < end && len(chunks) > 0; next++ {
		if !slices.Contains(w.slots, c.key(next)) {
			successors = append(successors, c.key(next))
			for _, later := range footerAt(s, c.key(next)).Chunks() {
				chunks = slices.DeleteFunc(chunks, func(k format.Chunk) bool { return k.Stream == later.Stream })
			}
		}
	}
	if len(chunks) > 0 {
		return nil
	}
	return successors
}

// footerAt returns the footer of the slot that was written at a key, or "".
func footerAt(s *sim.Sim, key string) format.Footer {
	for _, b := range s.World.Buckets() {
		if o := b.Lookup(key); o != nil && strings.HasPrefix(key, keys.SlotsPrefix) && !checks.IsFence(o) {
			return checks.FooterOf(o)
		}
	}
	return ""
}

// restoreIfUnread brings a slot of an open chain back if the read of a surviving replica fails. A
// settlement does not wait for a store that is unavailable.
func (w *Workload) restoreIfUnread(e *sim.Effect, r *core.Reply) {
	s, op := e.Proc.Sim, &e.Op
	if op.Kind != core.KReadTail || !slices.Contains(w.slots, op.Key) {
		return
	}
	b := s.World.Bucket(op.Store)
	c, slot := chainOf(s, op.Key)
	_, damaged := format.ParseTail(r.Val, r.Size)
	if damaged != nil && b.Served(op.Key) == b.Lookup(op.Key) && c.head.State == format.ChainOpen && slot >= c.head.Checkpoint {
		restore(s, op.Key)
	}
}

// restoreIfAccepted brings a slot back that is not absorbed and only missing for a while, as its loss
// is accepted: it may hold the last records of a stream.
func (w *Workload) restoreIfAccepted(s *sim.Sim, c *world.Change) {
	if len(w.temporary) == 0 || !strings.HasPrefix(c.Key, "due/denorm/") {
		return
	}
	for _, slot := range oracle.SlotsIn(c.Key, c.Val, format.SlotAccepted) {
		if key := keys.Slot(slot.Star, slot.Epoch, slot.Slot); slices.Contains(w.temporary, key) && !isAbsorbed(s, key) {
			restore(s, key)
		}
	}
}

// restoreUnprovable is called as the metastore is lost. Any slot may then count as not absorbed. Lost
// replicas stay lost, and so do the slots that a restore can notice and wait for.
func (w *Workload) restoreUnprovable(s *sim.Sim, survivors bool) {
	for _, key := range w.slots {
		intact := slices.ContainsFunc(s.World.Buckets(), func(b *world.Bucket) bool {
			return b.Lookup(key) != nil && b.Served(key) == b.Lookup(key) && !checks.IsFence(b.Lookup(key))
		})
		witness := w.witnessOf(s, key)
		w.spared[witness] = append(w.spared[witness], key)
		if survivors || !intact && (witness == "" || !slices.Contains(w.temporary, key)) {
			restore(s, key)
		}
	}
}
