package restore

import (
	"slices"
	"testing"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/sim/world"
)

// past restores to a time, and leaves the buckets as they were.
func (c *cluster) past(until core.Ms) (Report, core.Verdict) {
	c.Meta = world.Meta{}
	slots := c.keysUnder(keys.SlotsPrefix)
	report, v := c.restore(Order{Until: until})
	for _, key := range c.keysUnder(keys.SlotsPrefix) {
		if !slices.Contains(slots, key) {
			c.remove(key) // a fence
		}
	}
	return report, v
}

func TestARestoreToATime(t *testing.T) {
	c := newCluster(t)
	backedUp := c.Now
	first := c.create("first")
	c.fill(first, 3)
	between := c.Now
	c.Now += 1000
	second := c.create("second")
	c.fillChain("other", 2, 0, 2, second)

	if report, v := c.past(between); v != core.Done || c.end(first) != 3 || c.Row(keys.Stream(second)).Rev != 0 {
		t.Errorf("in between it ends %s with %d records and the streams %v: %+v", v, c.end(first), c.Keys("stream/"), report)
	}
	if report, v := c.past(c.Now); v != core.Done || c.end(first) != 3 || c.end(second) != 2 {
		t.Errorf("at last it ends %s with %d and %d records: %+v", v, c.end(first), c.end(second), report)
	}
	if report, _ := c.past(backedUp - 1000); report.Why != Outside || report.Earliest != backedUp-1 {
		t.Errorf("before the backup of %d: %+v", backedUp-1, report)
	}
	if began := c.keysUnder(keys.GenerationsPrefix); began != nil || c.Row(keys.ClusterKey).Rev != 0 {
		t.Errorf("it has taken over: %v", began)
	}
}

func TestAChangeWithoutATimeIsReported(t *testing.T) {
	c := newCluster(t)
	c.create("first")
	key := c.newestLog()
	val, _ := format.Unseal(key, c.Land(core.ReadTail(core.Obj{Store: "a", Key: key}, format.MaxSealed)).Val)
	rows, _ := format.DecodeRows(val)
	c.remove(key)
	c.World.PutObject("a", key, world.Literal(format.Seal(key, format.EncodeRows(rows[:len(rows)-1]))), c.Now)
	if report, v := c.past(c.Now); v != core.Broken || len(report.Losses) != 1 {
		t.Errorf("it ends %s: %+v", v, report)
	}
}

// An old auditor can log a cut after a restore has fenced the chain. The cut then includes a slot that has
// landed beside the fence, and that the new generation deletes as garbage.
func TestALateCutOfAnEndedGenerationProvesNoSlot(t *testing.T) {
	c := newCluster(t)
	id := c.create("s")
	c.fill(id, 3)
	before, old := c.Now, c.World.Clone().Meta
	c.Now += 1000
	c.restoreWith()
	c.Meta = old
	c.cut("s", 1, 4)
	if report, v := c.past(before); v != core.Done || c.end(id) != 3 {
		t.Errorf("it ends %s with %d records: %+v", v, c.end(id), report)
	}
}

func TestALaterCutProvesASlotToARestoreToATime(t *testing.T) {
	c := newCluster(t)
	c.fill(c.create("s"), 3)
	before := c.Now
	c.Now += 1000
	c.cut("s", 1, 3)
	c.remove(keys.Slot("s", 1, 2))
	if report, v := c.past(before); v != core.Broken || len(report.OfSlots) != 1 {
		t.Errorf("it ends %s: %+v", v, report)
	}
}
