package oracle

import (
	"strings"

	"nova/core"
	"nova/core/keys"
	"nova/core/law"
	"nova/sim"
	"nova/sim/checks"
	"nova/sim/world"
)

// noteReplica counts the replicas of a slot, and holds that a star's backlog is bounded.
func (o *Oracle) noteReplica(c *world.Change) {
	if !strings.HasPrefix(c.Key, keys.SlotsPrefix) || checks.IsFence(c.Object) {
		return
	}
	d := &o.sim.Dials
	star, epoch, slot, _ := keys.ParseSlot(c.Key)
	o.replicas[law.Loss{Star: star, Epoch: epoch, Slot: slot}]++
	head, most := o.head(star, epoch), max(4*d.SettleBatch, d.BacklogSlots)+d.Pipeline
	if head.State != 0 && slot > head.Checkpoint+uint64(most) && !o.sim.Excuses(sim.BacklogAfterRestore, nil) {
		o.sim.BreakLaw(law.Budget, "%s is written while more than %d slots are not absorbed", c.Key, most)
	}
}

// checkReplicas holds that an acknowledged chunk was written to Dials.MinReplicas stores.
func (q *request) checkReplicas(c *chunk) {
	if n := q.replicas[c.slot]; n < q.sim.Dials.MinReplicas {
		q.wrong(law.Acked, "blob %d is acknowledged with only %d replicas", c.Blob, n)
	}
}

// hadFewReplicas reports whether the star may have had a chain with too few stores since the request.
func (q *request) hadFewReplicas() bool {
	name := q.proc.Actor.Name()
	few := func(val string) bool {
		return val != "" && len(q.chain(name, number(val)).Stores) < q.sim.Dials.MinReplicas
	}
	return q.ever(keys.Mint(name, core.Standard), few) || q.ever(keys.Mint(name, core.Express), few)
}
