package status

import (
	"fmt"
	"strings"
	"testing"

	"nova/core/plan"
	"nova/prod/meta"
	"nova/prod/usage"
)

func TestUsageProblems(t *testing.T) {
	for _, c := range []struct {
		inUse, spans int64
		report       usage.Report
		want         string
	}{
		{400, 300, usage.Report{Growth: 1}, ""},
		{600, 300, usage.Report{}, ""},
		{600, 300, usage.Report{Growth: 1}, "60% of its quota, mostly for uncompacted appends, and at this rate appends are refused in 3m20s: run more auditors"},
		{760, 10, usage.Report{Uncompacted: 30 * minute}, "mostly for history, and new streams are refused: compact"},
		{760, 10, usage.Report{Uncompacted: 2 * minute}, "mostly for history or partly empty pages, and new streams are refused: run etcdctl defrag"},
		{800, 600, usage.Report{}, "appends and new streams are refused"},
		{10, 0, usage.Report{Uncompacted: 240 * minute}, "not been compacted for 4h"},
	} {
		c.report.Observed, c.report.Quota = minute, 1000 // This etcd reports no quota.
		u := usageOf([]meta.Member{{InUse: c.inUse}, {InUse: 1}}, []usage.Report{c.report, {Observed: 1, Growth: 99}}, 2000)
		u.addRows("spans", rowSum{1, float64(c.spans)})
		if got := strings.Join(u.problems(&Config{}), "\n"); !strings.Contains(got, c.want) || (got == "") != (c.want == "") {
			t.Errorf("%+v: %q", c, got)
		}
	}
}

func TestSourcesThatFillTheMetastoreNeedALargerQuota(t *testing.T) {
	u := usageOf([]meta.Member{{InUse: 800, Quota: 1000}}, nil, 0)
	u.addRows("sources", rowSum{1, 600})
	got := strings.Join(u.problems(&Config{}), "\n")
	if !strings.Contains(got, "are refused: raise") || strings.Contains(got, "auditors") {
		t.Error(got)
	}
}

// Below half of the quota, rewrites end the growth before it matters.
func TestGrowthIsProjectedOnlyFromHalfOfTheQuota(t *testing.T) {
	for inUse, projected := range map[int64]bool{400: false, 600: true} {
		u := usageOf([]meta.Member{{InUse: inUse, Quota: 1000}}, []usage.Report{{Observed: minute, Growth: 1}}, 0)
		u.Revisions = 1
		lines := fmt.Sprint(u.metastoreLines(pebbleName))
		if !strings.Contains(lines, "an hour") || strings.Contains(lines, "too full for appends") != projected {
			t.Errorf("with %d of 1000 bytes in use, status says %s", inUse, lines)
		}
	}
}

func TestAFullDiskOfTheMetastoreIsNamed(t *testing.T) {
	disk := meta.Disk{Folder: "/data/etcd/pebble", Bytes: 256 << 20, ReserveBytes: 48 << 20}
	u := usageOf([]meta.Member{{InUse: 100, Quota: 1 << 30}}, []usage.Report{{MetastoreDisk: disk}}, 0)
	u.addRows("streams", rowSum{1, 100})
	got := strings.Join(u.problems(&Config{}), "\n")
	namesDisk := strings.Contains(got, "0 of 256 MiB free") && strings.Contains(got, disk.Folder)
	if !namesDisk || strings.Contains(got, "delete") || strings.Contains(got, "quota") {
		t.Error(got)
	}
	if advice := u.adviceAgainst(plan.CauseQuota, &Config{}); !strings.Contains(advice, "disk more room") {
		t.Errorf("the advice against early rounds is %q", advice)
	}
}

func TestAMemberWithoutAQuotaNamesTheFlag(t *testing.T) {
	for quota, want := range map[int64]string{0: "quota unknown (each process goes by its --etcd-quota-mib)", 1 << 30: "in use of 1"} {
		if line := memberLine(&meta.Member{Answers: true, Bytes: 1, Quota: quota}); !strings.Contains(line, want) {
			t.Errorf("%q lacks %q", line, want)
		}
	}
}
