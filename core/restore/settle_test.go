package restore

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"nova/core"
	"nova/core/format"
	"nova/core/internal/fanout"
	"nova/core/keys"
	"nova/sim/world"
)

// cut publishes and logs the cut of a chain.
func (c *cluster) cut(star string, epoch, at uint64) {
	var calls fanout.Calls
	c.must(true, func(t core.Turn, _ *core.Env) core.Verdict {
		_, v := calls.One(t, func() core.Op {
			return core.Txn(core.Put(keys.ChainHead(star, epoch), format.ChainHead{State: format.ChainCut, Cut: at, CutAt: t.Now}.Encode()))
		})
		return v
	})
}

// restoreWith loses the metastore, and expects a restore with exactly these losses.
func (c *cluster) restoreWith(losses ...string) {
	c.Helper()
	c.Meta = world.Meta{}
	c.Meta.KeepHistory(16)
	if report, v := c.restore(Order{AcceptLoss: true}); v != core.Done || !slices.EqualFunc(report.Losses, losses, strings.Contains) {
		c.Fatalf("the restore ends %s (%s) with the losses %q, want %q", v, report.Why, report.Losses, losses)
	}
}

func (c *cluster) wantEnd(stream, want uint64) {
	c.Helper()
	if got := c.end(stream); got != want {
		c.Errorf("stream %d ends at %d, want %d", stream, got, want)
	}
}

func TestAStreamOverThreeChainsKeepsItsIntactRecords(t *testing.T) {
	for name, test := range map[string]struct {
		cuts   []uint64 // the epochs whose cut is logged
		slot   string   // is lost
		losses []string
	}{
		"a cut":            {[]uint64{2}, "", []string{"lacks the end of a write-ahead log"}},
		"two cuts":         {[]uint64{3}, "", []string{"lacks the end of a write-ahead log"}},
		"a first slot":     {[]uint64{1, 2}, keys.Slot("s1", 1, 0), []string{"is missing", "records 0 to 0 "}},
		"a last slot":      {[]uint64{1, 2}, keys.Slot("s1", 1, 7), []string{"is missing", "records 7 to 7 "}},
		"a cut and a slot": {[]uint64{2}, keys.Slot("s1", 1, 2), []string{"is missing", "records 2 to 2 ", "lacks the end of a write-ahead log"}},
	} {
		t.Run(name, func(t *testing.T) {
			c := newCluster(t)
			id := c.create("s")
			for i := range uint64(3) {
				star, epoch := fmt.Sprint("s", i+1), i+1
				if c.fillChain(star, epoch, 8*i, 8, id); slices.Contains(test.cuts, epoch) {
					c.cut(star, epoch, 8)
				}
			}
			c.remove(test.slot)
			c.restoreWith(test.losses...)
			c.wantEnd(id, 24)
			c.verify()
		})
	}
}

func TestADamagedRowCostsOnlyItsStream(t *testing.T) {
	for _, row := range []func(uint64) string{keys.Stream, keys.Writer} {
		c := newCluster(t)
		before, damaged, after := c.create("before"), c.create("damaged"), c.create("after")
		c.Land(core.Txn(core.Put(row(damaged), "damaged")))
		c.backUp()
		c.fillChain("s", 1, 0, 40, before, damaged, after)
		c.restoreWith("rows of stream 2 ")
		c.wantEnd(before, 40)
		c.wantEnd(after, 40)
	}
}

func TestADamagedHeadIsRebuilt(t *testing.T) {
	for _, absorbed := range []bool{false, true} {
		c := newCluster(t)
		id := c.create("s")
		if c.fill(id, 40); absorbed {
			c.restoreWith()
			c.Generation++
		}
		c.Land(core.Txn(core.Put(keys.ChainHead("s", 1), "damaged")))
		c.backUp()
		c.restoreWith(`state of the write-ahead log "s"/1`)
		c.wantEnd(id, 40)
		c.verify()
	}
}

func TestAMissingCreateBelowALoggedOneIsReported(t *testing.T) {
	c := newCluster(t)
	id := c.create("s")
	c.remove(c.newestLog())
	for i := range keys.StreamCounters {
		c.create(fmt.Sprint("later-", i))
	}
	c.fill(id, 1)
	c.restoreWith("is missing", "lacks the creation of stream 1:")
}

// The backup was taken during an absorb. No later slot proves the lost one committed.
func TestAMarkerOfTheBackupProvesALostSlot(t *testing.T) {
	c := newCluster(t)
	id := c.create("s")
	c.fill(id, 3)
	marker := format.BatchMarker{Birth: c.Now, Ready: c.Now, Slots: []format.BatchSlot{{Slot: 0}, {Slot: 1}, {Slot: 2}}}
	shard := keys.ShardOfChain("s", 1, c.Dials.Shards)
	c.Must(core.Txn(
		core.Put(keys.DueDenorm(shard, "s", 1, 0), marker.Encode()),
		core.Put(keys.SchedDenorm(shard, marker.Ready, "s", 1, 0), "")))
	c.backUp()
	c.remove(keys.Slot("s", 1, 1))
	c.restoreWith("is missing or damaged", "of stream")
	c.wantEnd(id, 3)
}
