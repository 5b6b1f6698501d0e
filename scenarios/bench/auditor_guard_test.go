package bench

import (
	"fmt"
	"testing"
	"time"

	"nova/internal/novabin"
	"nova/scenarios/internal/fleet"
)

// BenchmarkAuditorsGuard compares the processor time of an auditor with and without its guard. In each
// round a new cluster rewrites 40,000 appends to 4,000 streams.
func BenchmarkAuditorsGuard(b *testing.B) {
	nova, total := novabin.Current(b), map[string]float64{}
	for i, mode := range []string{"off", "refuse", "refuse", "off", "off", "refuse"} {
		b.Run(fmt.Sprint(i+1, "-", mode), func(b *testing.B) {
			each := rewriteUnderGuard(b, nova, mode)
			total[mode] += each
			b.ReportMetric(each, "µs/span")
			if i%2 == 1 && total["off"] > 0 {
				b.ReportMetric(total["refuse"]/total["off"], "guarded/unguarded")
			}
		})
	}
}

// rewriteUnderGuard returns the microseconds of processor time that an auditor takes for each span.
func rewriteUnderGuard(b *testing.B, nova novabin.Binary, mode string) float64 {
	f := fleet.Start(b, nova, fleet.Config{})
	star := f.Star(nova, "star")
	stop := f.NewLoad(f.Client(time.Minute, star), 4000).Offer(4000)
	time.Sleep(10 * time.Second)
	stop()
	star.Stop() // It absorbs its last slots.
	f.RipenBatches()
	auditor := f.Auditor(nova, "auditor", "--guard", mode, "--nice", "0")
	for f.Rows("due/denorm/") > 0 {
		time.Sleep(200 * time.Millisecond)
	}
	if n := auditor.Metric("nova_auditor_guard_objections_total"); n > 0 {
		b.Errorf("%g objections", n)
	}
	return float64(f.ProcessorTime(auditor.PID()).Microseconds()) / auditor.Metric("nova_auditor_settle_spans_total")
}
