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
)

func TestTheAdviceForAnOverloadNamesWhatHelps(t *testing.T) {
	for _, c := range []struct {
		embedded bool
		heap     int64
		limit    string // GOMEMLIMIT
		want     string
	}{
		{false, 0, "", "add servers"},
		{true, 64, "", "give the server more processors"},
		{true, 65, "", "double --memory-mib"},
		{true, 65, "8MiB", "raise or unset GOMEMLIMIT"},
	} {
		t.Setenv("GOMEMLIMIT", c.limit)
		synctest.Test(t, func(t *testing.T) {
			g, log := &Gauge{Embedded: c.embedded, MostWaitingRows: 1000}, &strings.Builder{}
			g.Record(core.Space{Quota: 100}, false)
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()
			g.WatchHeap(ctx, func() int64 { return c.heap }, slog.New(slog.NewTextHandler(log, nil)))
			isShort, problems := c.heap >= ShortOfMemory, MemoryProblems(g.Observed().Heap)
			if got := g.OverloadAdvice(); !strings.HasPrefix(got, c.want) || strings.Contains(log.String(), c.want) != isShort || (problems != nil) != isShort {
				t.Errorf("%+v: the advice is %q, the log says %q, and the status %q", c, got, log, problems)
			}
			if budget := plan.RowBudget(g.Space()); budget != g.MostWaitingRows {
				t.Errorf("%d rows may wait", budget)
			}
		})
	}
}
