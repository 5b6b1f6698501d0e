package weeks

import (
	"testing"

	"nova/core"
	"nova/internal/shipped"
	"nova/internal/testkit/loads"
	"nova/internal/testkit/tier"
)

const productionShards = 16

// The kept seeds are those that kill mutants, and one with mixed slots.
func TestDrawnLoads(t *testing.T) {
	tier.Computing(t)
	limits := loads.Limits{
		For: []core.Ms{4 * hour, 6 * hour, 6 * hour, 50 * hour}, Stars: []int{1, 1, 2, 3, 8, 8}, Quota: shipped.EtcdQuota,
		Streams: 600, Slots: 8000, Records: 16_000, Bytes: 20e9, RecordBytes: 8 << 20,
	}
	loads.ForEach(t, limits, []uint64{6, 251, 276}, func(t *testing.T, load *loads.Load) { runFleet(t, load, productionShards) })
}

func TestChainsAreRewrittenSideBySide(t *testing.T) {
	tier.Computing(t)
	small := loads.Group{Streams: 160, RecordBytes: 100, Together: 4, From: minute, Every: 6 * second, Times: 80}
	bulk := loads.Group{Streams: 1, RecordBytes: 300_000, Together: 1, From: minute, Every: 6 * second, Times: 1100}
	for _, c := range []struct {
		name          string
		group         loads.Group
		ageCap        core.Ms
		stars, shards int
		slower        float64 // than one chain, at most
	}{
		{"eight small chains", small, 10 * minute, 8, productionShards, 2},
		{"a long round of two chains in one shard", bulk, 24 * hour, 2, 1, 1.2},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			catchUp := func(stars int) int64 {
				pause := core.Ms(c.group.Times)*c.group.Every + 12*minute
				load := loads.Load{
					For: pause + 10*minute, Stars: stars, Groups: []loads.Group{c.group}, AgeCap: c.ageCap, Quota: shipped.EtcdQuota, PauseFor: pause,
				}
				f := runFleet(t, &load, c.shards)
				return int64(f.lastBatch - f.firstEra)
			}
			one := catchUp(1)
			t.Logf("one chain takes %d ms", one)
			outcome{t: t}.atMost(c.slower, "time of all chains, in times of one", catchUp(c.stars), one)
		})
	}
}

// Every batch of the log has a crossing, so once the log has stopped, only that of the quiet record has a marker.
func TestAQuietRecordDoesNotPinRewrittenSlots(t *testing.T) {
	tier.Computing(t)
	t.Parallel()
	quiet := loads.Group{Streams: 1, RecordBytes: 100, Together: 1, From: minute, Times: 1}
	log := loads.Group{Streams: 1, RecordBytes: 5_000_000, Together: 1, From: second, Every: second, Times: 1200}
	runFleet(t, &loads.Load{For: 90 * minute, Stars: 1, Groups: []loads.Group{quiet, log}, AgeCap: 24 * hour, Quota: shipped.EtcdQuota}, 1)
}

// The slots of one chain fit into the cache, but not those of all. The batches with a crossing are ripe first.
func TestChainsShareTheCache(t *testing.T) {
	tier.Computing(t)
	t.Parallel()
	group := loads.Group{Streams: 64, RecordBytes: 250_000, Together: 16, From: minute, Every: second, Times: 350}
	runFleet(t, &loads.Load{
		For: 30 * minute, Stars: 3, Groups: []loads.Group{group}, AgeCap: 10 * minute, Quota: shipped.EtcdQuota, PauseFor: 20 * minute,
	}, productionShards)
}
