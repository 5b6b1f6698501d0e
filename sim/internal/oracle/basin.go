package oracle

import (
	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/core/law"
	"nova/core/serve"
	"nova/sim/world"
)

func isMarked(basin string) bool { return decoded(basin, format.DecodeBasin).DeletedAt != 0 }

// checkBasinGone holds that only a basin goes that is marked as deleted and has no stream.
func (o *Oracle) checkBasinGone(c *world.Change) {
	name, _ := keys.ParseBasin(c.Key)
	if !isMarked(c.Was) {
		o.sim.BreakLaw(law.Contract, "%s is gone, and nobody has deleted it", c.Key)
	}
	from, end := keys.BucketNamesRange(name)
	o.sim.World.Meta.Range(from, end, func(r core.Row) bool {
		o.sim.BreakLaw(law.Contract, "%s is gone, and %s is left", c.Key, r.Key)
		return false
	})
}

// checkNewName holds that a basin gets no stream once it is marked as deleted.
func (o *Oracle) checkNewName(c *world.Change) {
	if name := decoded(c.Val, format.DecodeName); name.Cipher != descriptor(o.row(keys.Stream(name.ID)).Val).Cipher {
		o.sim.BreakLaw(law.Contract, "%s has another cipher than its stream", c.Key)
	}
	if basin, _, _ := keys.ParseName(c.Key); isMarked(o.row(keys.Basin(basin)).Val) {
		o.sim.BreakLaw(law.Contract, "%s is created in a basin that is being deleted", c.Key)
	}
}

// Cleared judges the end of a basin's deletion.
func (c *Call) Cleared(name string, why serve.Reason) {
	done := why == serve.None && c.ever(keys.Basin(name), func(val string) bool { return !isMarked(val) })
	if !done && (why != serve.Damaged || !c.metDamage()) {
		c.wrong(law.Contract, "the deletion of basin %s ends (reason: %s), and the basin is still marked", name, why)
	}
}
