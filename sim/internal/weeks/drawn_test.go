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
	loads.ForEach(t, limits, []uint64{6, 251, 5639}, func(t *testing.T, load *loads.Load) { runFleet(t, load, productionShards) })
}

// Every batch of the log has a crossing, so once the log has stopped, only that of the quiet record has a marker.
func TestAQuietRecordDoesNotPinRewrittenSlots(t *testing.T) {
	tier.Computing(t)
	t.Parallel()
	quiet := loads.Group{Streams: 1, RecordBytes: 100, Together: 1, From: minute, Times: 1}
	log := loads.Group{Streams: 1, RecordBytes: 5_000_000, Together: 1, From: second, Every: second, Times: 1200}
	runFleet(t, &loads.Load{For: 90 * minute, Stars: 1, Groups: []loads.Group{quiet, log}, AgeCap: 24 * hour, Quota: shipped.EtcdQuota}, 1)
}
