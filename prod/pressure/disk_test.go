package pressure

import (
	"fmt"
	"log/slog"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"nova/core"
	"nova/prod/meta"
)

func TestAFullDiskIsNoFullQuota(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const reserve, quota, inUse = 40, 1000, 100
		var free atomic.Int64
		var log strings.Builder
		g := Gauge{MeasureDisk: func() meta.Disk {
			return meta.Disk{Folder: "/fast/pebble", Bytes: 5000, FreeBytes: free.Load(), ReserveBytes: reserve}
		}}
		go g.Run(t.Context(), fakeEtcd{space: core.Space{InUse: inUse, Quota: quota}}.Space, 0, slog.New(slog.NewTextHandler(&log, nil)))
		for _, c := range []struct{ free, refusedUpTo, plannedQuota int64 }{
			{0, core.SlowRewrites, inUse},
			{reserve, 0, inUse},
			{reserve - 1, core.RefuseAppends, inUse},
			{reserve + 500, 0, inUse + 500},
			{5000, 0, quota},
		} {
			synctest.Wait()
			free.Store(c.free)
			time.Sleep(sampleEvery)
			synctest.Wait()
			for _, work := range []int64{core.RefuseCreates, core.RefuseAppends, core.SlowRewrites, core.RefuseTrims} {
				err := g.Admit(work)
				namesDisk := strings.Contains(fmt.Sprint(err), "disk is too full") && strings.Contains(err.Error(), "/fast/pebble")
				if refused := work <= c.refusedUpTo; (err != nil) != refused || namesDisk != refused {
					t.Errorf("%+v: work up to %d%% gets %v", c, work, err)
				}
			}
			if g.Space().Quota != c.plannedQuota || g.Observed().Quota != quota {
				t.Errorf("%+v: rounds go by %+v, and messages by %+v", c, g.Space(), g.Observed())
			}
		}
		if text := log.String(); strings.Count(text, "disk is too full") != 1 || strings.Count(text, "\n") != 2 {
			t.Errorf("the log must have one warning and its end:\n%s", text)
		}
	})
}
