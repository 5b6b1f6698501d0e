package bench

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"testing"
	"time"

	"nova/internal/testkit/novabin"
	"nova/scenarios/internal/fleet"
)

// BenchmarkAuditorsGuard reports the guard's share of an auditor's processor time, while that rewrites
// 10,000 appends to 1,000 streams. It takes the share from a profile, because the times of two runs
// differ by far more.
func BenchmarkAuditorsGuard(b *testing.B) {
	nova := novabin.Current(b)
	f := fleet.Start(b, nova, fleet.Config{})
	star := f.Star(nova, "star")
	stop := f.NewLoad(f.Client(time.Minute, star), 1000).Offer(1000)
	time.Sleep(10 * time.Second)
	stop()
	star.Stop() // It absorbs its last slots.
	f.RipenBatches()

	auditor, dir := f.Auditor(nova, "auditor", "--nice", "0"), b.TempDir()
	args := []string{"tool", "pprof", "-top", "-nodefraction=0", `-focus=nova/core/guard\.|auditorGuard`}
	for n := 0; n == 0 || f.Rows("due/denorm/") > 0; n++ {
		args = append(args, filepath.Join(dir, fmt.Sprint(n)))
		check(b, os.WriteFile(args[len(args)-1], []byte(auditor.Page("/debug/pprof/profile?seconds=5")), 0o600))
	}
	if n := auditor.Metric("nova_auditor_guard_objections_total"); n > 0 {
		b.Errorf("%g objections", n)
	}
	out, err := exec.CommandContext(b.Context(), "go", args...).CombinedOutput()
	share := regexp.MustCompile(`accounting for \S+, ([\d.]+)% of \S+ total`).FindStringSubmatch(string(out))
	if err != nil || share == nil {
		b.Fatalf("%v\n%s", err, out)
	}
	percent, err := strconv.ParseFloat(share[1], 64)
	check(b, err)
	b.Log(share[0])
	b.ReportMetric(percent, "%guard")
	b.ReportMetric(auditor.Metric("nova_auditor_settle_spans_total"), "spans")
}
