package pressure

import (
	"context"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"nova/core"
)

func TestTheAdviceNamesWhatSetsTheLimit(t *testing.T) {
	for variable, c := range map[string]struct{ helps, cannot string }{
		"":     {"raise --memory-mib", "GOMEMLIMIT"},
		"8MiB": {"raise or unset GOMEMLIMIT", "--memory-mib"},
	} {
		t.Setenv("GOMEMLIMIT", variable)
		synctest.Test(t, func(t *testing.T) {
			g := Gauge{Embedded: Embedded{MemoryBytes: 1 << 30}}
			var log strings.Builder
			g.Record(core.Space{Quota: 100}, false)
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()
			g.WatchHeap(ctx, func() int64 { return 90 }, slog.New(slog.NewTextHandler(&log, nil)))
			if text := log.String(); !strings.Contains(text, c.helps) || strings.Contains(text, c.cannot) {
				t.Errorf("with GOMEMLIMIT=%s the log says %q", variable, text)
			}
		})
	}
	if text := MemoryProblem(core.Space{Heap: 90}); !strings.Contains(text, "if the server has GOMEMLIMIT, raise that; otherwise") {
		t.Errorf("the status says %q", text)
	}
}
