package pressure

import (
	"context"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"nova/core"
	"nova/core/plan"
	"nova/prod/internal/tenant"
)

// withHeap returns a gauge that has watched a heap for a minute, and its log.
func withHeap(t *testing.T, e Embedded, percent int64) (*Gauge, string) {
	g, log := &Gauge{Embedded: e}, &strings.Builder{}
	g.Record(core.Space{Quota: 100}, false)
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	g.WatchHeap(ctx, func() int64 { return percent }, slog.New(slog.NewTextHandler(log, nil)))
	return g, log.String()
}

func TestTheAdviceForAnOverloadFitsTheMetastore(t *testing.T) {
	t.Setenv("GOMEMLIMIT", "")
	etcd, pebble := Embedded{MemoryBytes: 1 << 30}, Embedded{MemoryBytes: 1 << 30, RowsOnDisk: true}
	takesOver := Embedded{MemoryBytes: 1 << 30, RowsOnDisk: true, MostWaitingRows: 1000}
	for _, c := range []struct {
		of   Embedded
		heap int64
		want string
	}{
		{Embedded{}, 0, "add servers"},
		{etcd, 64, "give the server more processors"},
		{etcd, 65, "raise --memory-mib to 2048, or move to PostgreSQL"},
		{pebble, 64, "give the server more processors"},
		{pebble, 65, "double --memory-mib"},
		{takesOver, 65, "double --memory-mib"},
	} {
		synctest.Test(t, func(t *testing.T) {
			g, log := withHeap(t, c.of, c.heap)
			if got := g.OverloadAdvice(); got != c.want {
				t.Errorf("%+v: %s", c, got)
			}
			for _, text := range []string{log, MemoryProblem(g.Observed())} {
				isShort := c.heap >= core.ShortOfMemory
				if strings.Contains(text, c.want) != isShort || strings.Contains(text, "rows") != (isShort && !c.of.RowsOnDisk) {
					t.Errorf("%+v: the log or the status says %q", c, text)
				}
			}
		})
	}
}

func TestAShortHeapLeavesRowsOnTheDiskAlone(t *testing.T) {
	for _, most := range []int64{0, 1000} {
		synctest.Test(t, func(t *testing.T) {
			g, _ := withHeap(t, Embedded{MemoryBytes: 1 << 30, RowsOnDisk: true, MostWaitingRows: most}, 95)
			g.memory.spanRows = 1 << 30
			if budget := plan.RowBudget(g.Space()); budget != most || g.Observed().MostRows != 0 {
				t.Errorf("%d rows may wait, want %d; reports say that %d fit", budget, most, g.Observed().MostRows)
			}
			for range 1000 {
				if err := g.AdmitRow(tenant.ID{Basin: "flood"}, func() bool { return true }); err != nil {
					t.Fatal(err)
				}
			}
		})
	}
}
