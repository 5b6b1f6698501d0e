package weeks

import (
	"testing"

	"nova/core/serve"
	"nova/internal/shipped"
	"nova/internal/testkit/tier"
)

func TestRunsThatAreDeletedBesideOtherStreams(t *testing.T) {
	tier.Soak(t)
	const neighbours, hours = 20, 3
	o := run(t, Load{
		Tick: second, For: hours * hour, RecordBytes: 100, Streams: neighbours, SkipTicks: 59,
		RunEvery: 10 * second, RunRecords: 10, DeleteRuns: true, PollEvery: minute, Shards: 2, ErasureDelay: 30 * minute,
	})
	const whileQuiet = 5 // rounds, until the chain has enough slots to be busy
	o.atMost(whileQuiet+2*hours, "rewrites of a neighbour", o.Rewrites, neighbours)
	o.atMost(40, "requests of the teardown for each run", o.Etcd["teardown"], o.Streams)
	o.rewritesAtMost(1)
	o.fetchesAtMost(5.5)
	o.requestsAtMost(100, 24)
	o.lateAtMost(55 * minute)
	o.isLevel()
}

// Each run is rewritten before it is deleted, a week before its retention marker is due.
func TestLongRunsThatAreDeleted(t *testing.T) {
	tier.Soak(t)
	o := run(t, Load{
		Tick: minute, For: 12 * hour, RecordBytes: 100, RunEvery: 2 * minute, RunRecords: 15, DeleteRuns: true,
		Spec: serve.Spec{MaxAge: week}, PollEvery: minute, Shards: 1,
	})
	o.isLevel()
}

// The quota causes a round of rewrites about as often as 2 GiB do with 100,000 devices.
func TestDevices(t *testing.T) {
	tier.Soak(t)
	o := run(t, Load{
		Tick: minute, For: 2 * week, RecordBytes: 100, Streams: 2,
		Spec: serve.Spec{MaxAge: week}, Quota: 64 << 10, PollEvery: 5 * minute, Shards: 1,
	})
	o.rewritesAtMost(10)
	o.fetchesAtMost(24)
	o.requestsAtMost(350_000, 36_000)
	o.lateAtMost(week/20 + 2*hour)
	o.isLevel()
}

// Each log reaches the size trigger about once an hour, and a round for every ten slots of a stream adds more rewrites.
func TestSlowLogs(t *testing.T) {
	tier.Soak(t)
	o := run(t, Load{
		Tick: 5 * minute, For: 2 * week, RecordBytes: 800_000, Streams: 2,
		Spec: serve.Spec{MaxAge: week}, PollEvery: 10 * minute, Shards: 1,
	})
	o.rewritesAtMost(2)
	o.fetchesAtMost(2.2)
	o.requestsAtMost(115_000, 15_000)
	o.lateAtMost(week/20 + 2*hour)
	o.isLevel()
}

// The same 10 MB an hour come in so many slots that they are rewritten long before the size trigger.
func TestLogsOfSmallRecords(t *testing.T) {
	tier.Soak(t)
	o := run(t, Load{
		Tick: second, For: 6 * hour, RecordBytes: 2800, Streams: 2,
		Spec: serve.Spec{MaxAge: week}, PollEvery: minute, Shards: 1,
	})
	o.rewritesAtMost(2)
	o.fetchesAtMost(2.3)
}

// Each log takes 1 MB a second, and a linger holds seven times what the fetch cache does, without the eighth
// that is kept for busy streams.
func TestBulkLogs(t *testing.T) {
	tier.Soak(t)
	o := run(t, Load{
		Tick: 200, For: 2 * hour, RecordBytes: 200_000, Streams: 16,
		Spec: serve.Spec{MaxAge: hour}, Cache: 730 << 20, Shards: 1,
	})
	o.rewritesAtMost(2)
	o.fetchesAtMost(1.1)
	o.requestsAtMost(15_000, 8000)
	o.lateAtMost(30 * minute)
	o.isLevel()
}

// With a long policy, only the size of a tail keeps a rewrite from copying it.
func TestBulkLogsThatAreKeptForAWeek(t *testing.T) {
	tier.Soak(t)
	o := run(t, Load{
		Tick: 200, For: 30 * minute, RecordBytes: 200_000, Streams: 16,
		Spec: serve.Spec{MaxAge: week}, Cache: 640 << 20, Shards: 1,
	})
	o.rewritesAtMost(2)
}

// A 250th of 100,000 devices, and of what they have. Each record takes a row.
func TestManyDevices(t *testing.T) {
	tier.Soak(t)
	const quota = shipped.EtcdQuota / 250
	o := run(t, Load{
		Tick: minute, For: 2 * hour, RecordBytes: 100, Streams: 400,
		Spec: serve.Spec{MaxAge: week}, Quota: quota, AbsorbRate: 2, PollEvery: minute, Shards: 1,
	})
	o.atMost(0.4, "share of the quota in use", o.EtcdBytes, quota)
}

// Eight abreast rewrite 160 streams a second.
func TestQuietStreamsAreRewrittenManyAtATime(t *testing.T) {
	tier.Long(t)
	counts, err := Run(Load{Tick: minute, For: 12 * minute, RecordBytes: 100, Streams: 400, Quota: 2 << 20, Shards: 1})
	if err != nil || counts.RewritesASecond <= 190 {
		t.Errorf("%+v, %v", counts, err)
	}
}

// Most batches of a log of 250 KB a second have no crossing, and would wait for their age cap.
func TestBulkSlotsGoWithinAboutAnHour(t *testing.T) {
	tier.Soak(t)
	o := run(t, Load{Tick: 4 * second, For: 4 * hour, RecordBytes: 1_000_000, Streams: 1, Spec: serve.Spec{MaxAge: hour}, PollEvery: minute, Shards: 1})
	o.rewritesAtMost(1.1)
	o.atMost(66, "minutes of slots that are stored", int64(o.Objects[3]), int64(minute/(4*second)))
	o.isLevel()
}
