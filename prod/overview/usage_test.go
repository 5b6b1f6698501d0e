package overview

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"nova/core"
	"nova/core/keys"
	"nova/prod/etcdmeta"
	"nova/prod/internal/usage"
)

func TestStatusTellsUsage(t *testing.T) {
	b := newBench(t)
	b.cluster.WatchFile("tokens", func(_ context.Context, report func(error)) { report(errors.New("line 2 is broken")) })
	b.cluster.ReportUsage()
	for ; StatusOf(b.ctx, b.config).Usage.Reports == 0; time.Sleep(200 * time.Millisecond) {
		b.must(b.ctx.Err())
	}
	b.append("n", "one record")
	compacted := b.newest()
	_, err := stack.Client().Compact(b.ctx, compacted)
	b.must(err)
	b.put(core.Put(keys.RevocationKey, "")) // a revision after the compacted one
	var s Status
	for ; s.Usage.Requests["put"] == 0; time.Sleep(200 * time.Millisecond) {
		b.must(b.ctx.Err())
		s = StatusOf(b.ctx, b.config)
	}
	for _, known := range []int64{0, compacted - 1, compacted} {
		if oldest, newest, err := b.config.Meta.History(b.ctx, known); err != nil || oldest != compacted || newest <= oldest {
			t.Errorf("compacted at %d, and the history is %d to %d: %v", compacted, oldest, newest, err)
		}
	}
	rows := map[string]int64{}
	for _, r := range s.Usage.Rows {
		rows[r.Kind] = r.Rows
	}
	// The rows of streams are a name, a descriptor, a writer record and notice/any.
	if rows["spans"] != 1 || rows["catalog"] != 0 || rows["streams"] != 4 || rows["markers"] == 0 || s.Usage.Reports != 1 {
		t.Errorf("%+v", s.Usage)
	}
	var text strings.Builder
	b.must(s.Print(&text))
	for _, want := range []string{"etcd holds", ", compacted", "PUT ", "a month for requests", "cannot use its --tokens", "line 2 is broken"} {
		if !strings.Contains(text.String(), want) {
			t.Errorf("the status lacks %q:\n%s", want, &text)
		}
	}
}

func TestUsageProblems(t *testing.T) {
	for _, c := range []struct {
		inUse, spans int64
		report       usage.Report
		want         string
	}{
		{400, 300, usage.Report{Growth: 1}, ""},
		{600, 300, usage.Report{}, ""},
		{600, 300, usage.Report{Growth: 1}, "60% of its quota, mostly for spans, and at this rate appends are refused in 3m20s: run more auditors"},
		{760, 10, usage.Report{Uncompacted: 30 * minute}, "mostly for history, and new streams are refused: compact"},
		{760, 10, usage.Report{Uncompacted: 2 * minute}, "mostly for history or partly empty pages, and new streams are refused: run etcdctl defrag"},
		{800, 600, usage.Report{}, "appends and new streams are refused"},
		{10, 0, usage.Report{Uncompacted: 240 * minute}, "not been compacted for 4h"},
	} {
		c.report.Observed, c.report.Quota = minute, 1000 // This etcd reports no quota.
		u := usageOf([]etcdmeta.Member{{InUse: c.inUse}, {InUse: 1}}, []usage.Report{c.report, {Observed: 1, Growth: 99}}, 2000)
		u.addRows("spans", rowSum{1, float64(c.spans)})
		if got := strings.Join(u.problems(&Config{}), "\n"); !strings.Contains(got, c.want) || (got == "") != (c.want == "") {
			t.Errorf("%+v: %q", c, got)
		}
	}
}

func TestAMemberWithoutAQuotaNamesTheFlag(t *testing.T) {
	for quota, want := range map[int64]string{0: "quota unknown (each process goes by its --etcd-quota-mib)", 1 << 30: "in use of 1"} {
		if line := memberLine(&etcdmeta.Member{Answers: true, Bytes: 1, Quota: quota}); !strings.Contains(line, want) {
			t.Errorf("%q lacks %q", line, want)
		}
	}
}
