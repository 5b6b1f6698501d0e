package weeks

import (
	"testing"

	"nova/core"
	"nova/core/serve"
	"nova/internal/testkit/tier"
)

const (
	second = core.Ms(1000)
	minute = 60 * second
	hour   = 60 * minute
	week   = 7 * 24 * hour
)

// outcome holds the counts of a load to budgets.
type outcome struct {
	*Counts
	t *testing.T
}

func run(t *testing.T, load Load) outcome {
	t.Helper()
	t.Parallel()
	counts, err := Run(load)
	if err != nil {
		t.Fatal(err)
	}
	t.Logf("%+v", *counts)
	return outcome{counts, t}
}

// atMost checks a ratio. A count of zero means that the load has missed its purpose.
func (o outcome) atMost(budget float64, what string, count, per int64) {
	o.t.Helper()
	got := float64(count) / float64(per)
	o.t.Logf("%s: %.2f", what, got)
	if count == 0 || got > budget {
		o.t.Errorf("%s: want more than 0 and at most %v", what, budget)
	}
}

func (o outcome) rewritesAtMost(times float64) {
	o.t.Helper()
	o.atMost(times, "bytes rewritten for each byte appended", o.Rewritten, o.Appended)
	o.atMost(1.1, "fetches of each slot", o.SlotsFetched, o.SlotsWritten)
}

// fetchesAtMost includes footers and the headers of chunks, which outweigh small records.
func (o outcome) fetchesAtMost(times float64) {
	o.t.Helper()
	o.atMost(times, "bytes fetched for each byte appended", o.SlotsFetched+o.OtherFetched, o.Appended)
}

// requestsAtMost includes the polls of the queues.
func (o outcome) requestsAtMost(toEtcd, toStore float64) {
	o.t.Helper()
	var etcd int64
	for _, n := range o.Etcd {
		etcd += n
	}
	o.atMost(toEtcd, "requests to etcd for each stream", etcd, o.Streams)
	o.atMost(toStore, "requests to the store for each stream", o.Puts+o.Gets, o.Streams)
}

func (o outcome) lateAtMost(late core.Ms) {
	o.t.Helper()
	o.atMost(float64(late/minute), "minutes until dead records leave the bucket", int64(o.Late), int64(minute))
}

// isLevel compares the halves of the second period.
func (o outcome) isLevel() {
	o.t.Helper()
	o.atMost(1.1, "growth of the rows", int64(o.Rows[3]), int64(o.Rows[2]))
	o.atMost(1.1, "growth of the objects", int64(o.Objects[3]), int64(o.Objects[2]))
}

func TestRunsThatExpire(t *testing.T) {
	tier.Soak(t)
	o := run(t, Load{
		Tick: second, For: 4 * hour, RecordBytes: 100, RunEvery: 10 * second, RunRecords: 5,
		Spec: serve.Spec{MaxAge: 2 * hour, DeleteOnEmpty: minute}, Quota: 1 << 20, PollEvery: 30 * second,
	})
	o.rewritesAtMost(1.1)
	o.fetchesAtMost(6.5) // The check of each new object before its slots go is a fifth of that.
	o.requestsAtMost(170, 24)
	o.atMost(53, "requests of retention for each run", o.Etcd["retention"], o.Streams)
	o.lateAtMost(40 * minute)
	o.isLevel()
}
