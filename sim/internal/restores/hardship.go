package restores

import (
	"nova/core"
	"nova/core/keys"
	"nova/sim"
)

func (c *Cluster) hardship() sim.Hardship {
	if !c.LosesMetastore() {
		return sim.NoHardship
	}
	return c.Options.Hardship
}

// OnlyTails reports whether the stars that have outlived their metastore are asked for nothing else.
func (c *Cluster) OnlyTails() bool { return c.hardship() == sim.OnlyTailsFromOld }

// hardshipEnd is when one ends that begins now.
func (c *Cluster) hardshipEnd() core.Ms { return c.Now() + 5*c.Dials.ReadGrace }

// BeginLastHardship is called once, when the faults have ended and the cluster serves.
func (c *Cluster) BeginLastHardship() {
	h, meta := c.hardship(), &c.World.Meta
	if c.judge == nil {
		return
	}
	if h == sim.NoBackupsAtLast || h == sim.FullWithoutBackup {
		c.noBackupsUntil = c.hardshipEnd()
	}
	if h != sim.FullWithoutBackup && h != sim.FullThenSetBack {
		return
	}
	c.quotaHardship = true
	c.CallAfter(c.Dials.ReadGrace/2, func() {
		if c.Serves() { // Its processes may have refused the metastore since, and then a restore runs.
			meta.ExceedQuota(0)
		}
	})
	c.CallAt(c.hardshipEnd(), func() {
		c.quotaHardship = false
		if h == sim.FullThenSetBack && c.Serves() {
			stamp, _ := meta.Lookup(keys.StampKey)
			c.setBack(uint64(meta.Rev()-stamp.Rev), c.Options.BumpsRevisions)
		}
		meta.SetNoSpace(false)
	})
}

// delayBackups lengthens the waits among a keeper's effects.
func (c *Cluster) delayBackups(effects []core.Effect) {
	for i := range effects {
		if op := &effects[i].Op; op.Kind == core.KWait {
			op.Until = max(op.Until, c.noBackupsUntil)
		}
	}
}
