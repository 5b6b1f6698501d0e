package weeks

import (
	"testing"

	"nova/internal/shipped"
	"nova/internal/testkit/tier"
)

// A 250th of 4,000 appends a second over 20,000 streams, whose cost the manual calculates
// from a round of rewrites every 30 minutes.
func TestBusySmallStreams(t *testing.T) {
	tier.Soak(t)
	const streams, shares = 80, 250
	o := run(t, Load{
		Tick: 5 * second, For: 130 * minute, RecordBytes: 120, Streams: streams,
		Quota: shipped.EtcdQuota / shares, Cache: shipped.StagingBytes / shares, AbsorbRate: 2, PollEvery: minute, Shards: 1,
	})
	o.atMost(4, "rewrites of a stream", o.Rewrites, streams)
}
