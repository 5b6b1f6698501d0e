package restore

import (
	"slices"
	"strings"
	"testing"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/internal/testkit/tier"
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
	c.World.PutObject("a", key, world.Literal(format.Seal(key, format.EncodeRows(rows))), c.Now)
	if report, v := c.past(c.Now); v != core.Broken || len(report.Losses) != 1 {
		t.Errorf("it ends %s: %+v", v, report)
	}
}

// A flush that repeats another one gives a store the object that it has missed, with a later time.
func TestAChangeHasTheEarliestTimeOfItsReplicas(t *testing.T) {
	c := newCluster(t)
	id := c.create("first")
	key, until := c.newestLog(), c.Now
	c.Now += 1000
	val, _ := format.Unseal(key, c.Land(core.ReadTail(core.Obj{Store: "a", Key: key}, format.MaxSealed)).Val)
	object, _ := format.DecodeLogObject(val)
	object.At = c.Now
	c.World.PutObject("a", key, world.Literal(format.Seal(key, object.Encode())), c.Now)
	if report, v := c.past(until); v != core.Done || !c.HasRow(keys.Stream(id)) {
		t.Errorf("it ends %s with the streams %v: %+v", v, c.Keys("stream/"), report)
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

// A star whose clock is an hour ahead writes some slots, and then three with right dates.
func TestARestoreToATimeReportsAClockThatWasAhead(t *testing.T) {
	tier.Long(t)
	for _, test := range []struct {
		ahead    uint64 // slots
		reported bool
	}{{1, true}, {100, true}, {slotsAfterEnd, true}, {2 * slotsAfterEnd, false}} {
		c := newCluster(t)
		id := c.create("s")
		c.fill(id, 0)
		c.Now += hour
		c.putSlots("s", 1, 0, 0, test.ahead, id)
		c.Now -= hour
		c.putSlots("s", 1, test.ahead, test.ahead, 3, id)
		c.Meta = world.Meta{}
		report, v := c.restore(Order{Until: c.Now, AcceptLoss: true})
		if got := len(report.OfSlots) == 1 && report.OfSlots[0].Slot == 0; v != core.Done || got != test.reported {
			t.Errorf("with %d slots ahead it ends %s with %d records: %+v", test.ahead, v, c.end(id), report)
		}
	}
}

const hour = core.Ms(3_600_000)

// The first slot is dated after the time. Only a later slot or a cut from over a skew before it shows a wrong clock.
func TestARestoreToATimeAllowsClocksToDifferByTheSkew(t *testing.T) {
	for name, follow := range map[string]func(*cluster, uint64){
		"a slot": func(c *cluster, id uint64) { c.putSlots("s", 1, 1, 1, 1, id) },
		"a cut":  func(c *cluster, _ uint64) { c.Now--; c.cut("s", 1, 1) }, // It takes a millisecond.
	} {
		for _, beyondSkew := range []core.Ms{0, 1} {
			c := newCluster(t)
			id := c.create("s")
			c.fill(id, 0)
			until := c.Now
			c.Now += hour
			c.putSlots("s", 1, 0, 0, 1, id)
			c.Now -= c.Dials.Skew + beyondSkew
			follow(c, id)
			if report, _ := c.past(until); len(report.Losses) != int(beyondSkew) || c.end(id) != 0 {
				t.Errorf("%s from %d ms beyond the skew gives %d records: %+v", name, beyondSkew, c.end(id), report)
			}
		}
	}
}

// Records within the skew of the time may be those of a stream that was created just after it.
func TestARestoreToATimeReportsRecordsWithoutTheirStream(t *testing.T) {
	for name, create := range map[string]func(*cluster) uint64{
		"lost": func(c *cluster) uint64 {
			id := c.create("s")
			c.remove(c.newestLog())
			return id
		},
		"dated ahead": func(c *cluster) uint64 {
			c.Now += hour
			id := c.create("s")
			c.Now -= hour
			return id
		},
	} {
		for _, beyondSkew := range []core.Ms{0, 1} {
			c := newCluster(t)
			c.fill(create(c), 2)
			report, _ := c.past(c.Now + c.Dials.Skew + beyondSkew)
			if strings.Contains(strings.Join(report.Losses, "\n"), "lacks the creation") != (beyondSkew > 0) {
				t.Errorf("a creation that is %s, with records from %d ms beyond the skew: %+v", name, beyondSkew, report)
			}
		}
	}
}

// The log lacks the first chain's cut, so the second chain is tried first. It absorbs one stream, meets a gap of
// the other, and later returns to that batch.
func TestARestoreToATimeNeedsNoLoggedCut(t *testing.T) {
	c := newCluster(t)
	early, late := c.create("early"), c.create("late")
	c.Dials.StreamsPerTxn = 1
	c.fillChain("third", 1, 1, 1, early)
	c.fillChain("first", 2, 0, 1, late)
	c.fillChain("second", 3, 0, 0)
	c.putSlotOf("second", 3, 0, format.Chunk{Stream: early}, format.Chunk{Stream: late, First: 1})
	c.cut("second", 3, 1)
	if report, v := c.past(c.Now); v != core.Done || c.end(early) != 2 || c.end(late) != 2 {
		t.Errorf("it ends %s with %d and %d records: %+v", v, c.end(early), c.end(late), report)
	}
}

// The slot is not late enough to end its chain, so only its own stream lacks a record.
func TestARestoreToATimeReportsASlotThatIsDatedJustAfterTheTime(t *testing.T) {
	for _, beyondSkew := range []core.Ms{0, 1} {
		c := newCluster(t)
		misdated, other := c.create("misdated"), c.create("other")
		c.fill(misdated, 0)
		until := c.Now + hour
		c.Now = until + 1
		c.putSlots("s", 1, 0, 0, 1, misdated)
		c.Now -= c.Dials.Skew + beyondSkew
		c.putSlots("s", 1, 1, 0, 1, other)
		if report, _ := c.past(until); len(report.OfSlots) != int(beyondSkew) || c.end(misdated) != 0 {
			t.Errorf("a next slot from %d ms beyond the skew gives %d records: %+v", beyondSkew, c.end(misdated), report)
		}
	}
}

// One stream has a gap. In the same slot, another has its second record from after the time.
func TestARestoreToATimeSeesNoGapBeforeRecordsThatItLeavesOut(t *testing.T) {
	c := newCluster(t)
	whole, broken := c.create("whole"), c.create("broken")
	c.fill(whole, 0)
	until := c.Now
	c.putSlotOf("s", 1, 0, format.Chunk{Stream: whole, Newest: until + 1})
	c.putSlotOf("s", 1, 1, format.Chunk{Stream: whole, First: 1, Newest: until + 1}, format.Chunk{Stream: broken, First: 1})
	if report, _ := c.past(until); len(report.OfStreams) != 1 || report.OfStreams[0].Stream != "broken" {
		t.Errorf("the report is %+v", report)
	}
}
