package restores

import (
	"nova/core"
	"nova/core/keys"
)

// hardship is a condition that outlasts several graces, which no ordinary fault does. Only then does
// a delete depend on the floor. It follows from the dials, which a record has.
type hardship uint8

const (
	noBackupsAtFirst  hardship = iota // on each new metastore
	noBackupsAtLast                   // once the faults have ended
	fullWithoutBackup                 // the same, and the metastore is out of space
	fullThenSetBack                   // the metastore is out of space, and is then set back to its last stamp
	onlyTailsFromOld                  // old stars get no appends, and so do not notice the restore

	hardships = 7 // the others are none
)

func (c *Cluster) hardship() hardship {
	if !c.LosesMetastore() {
		return hardships
	}
	return hardship(c.ByDials("hardship", hardships))
}

// OnlyTails reports whether the stars that have outlived their metastore are asked for nothing else.
func (c *Cluster) OnlyTails() bool { return c.hardship() == onlyTailsFromOld }

// hardshipEnd is when one ends that begins now.
func (c *Cluster) hardshipEnd() core.Ms { return c.Now() + 5*c.Dials.ReadGrace }

// BeginLastHardship is called once, when the faults have ended and the cluster serves.
func (c *Cluster) BeginLastHardship() {
	h, meta := c.hardship(), &c.World.Meta
	if c.judge == nil {
		return
	}
	if h == noBackupsAtLast || h == fullWithoutBackup {
		c.noBackupsUntil = c.hardshipEnd()
	}
	if h != fullWithoutBackup && h != fullThenSetBack {
		return
	}
	c.quotaHardship = true
	c.CallAfter(c.Dials.ReadGrace/2, func() { meta.ExceedQuota(0) })
	c.CallAt(c.hardshipEnd(), func() {
		if c.quotaHardship = false; h == fullThenSetBack {
			stamp, _ := meta.Lookup(keys.StampKey)
			c.setBack(uint64(meta.Rev()-stamp.Rev), c.ByDials("bump", 3) > 0)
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
