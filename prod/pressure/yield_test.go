package pressure

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"nova/core"
	"nova/prod/meta"
)

type slowEtcd struct {
	meta.Metastore
	latency time.Duration
}

func (e *slowEtcd) Get(context.Context, []string) ([]core.Reply, error) {
	time.Sleep(e.latency)
	return nil, nil
}

func TestAnAuditorPausesWhileEtcdIsSlowerThanUsual(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const ms = time.Millisecond
		etcd, gauge := &slowEtcd{}, &Gauge{}
		y := &Yielding{Metastore: etcd, Gauge: gauge, AtMost: 250 * ms}
		for _, step := range []struct {
			what           string
			latency, lasts time.Duration
			percent        int64
			want           time.Duration
		}{
			{"a distant etcd is usual", 5 * ms, time.Second, 10, 0},
			{"it slows down", 8 * ms, time.Second, 10, 64 * ms},
			{"it is very slow", time.Second, time.Minute, 10, 250 * ms},
			{"it is filling", time.Second, time.Minute, 60, 125 * ms},
			{"it is nearly full", time.Second, time.Minute, needsAuditors + 5, 0},
			{"it recovers", 5 * ms, time.Second, 10, 0},
			{"it stays slow", time.Second, 2 * usualFor, 10, 0},
		} {
			etcd.latency = step.latency
			gauge.Record(core.Space{InUse: step.percent, Quota: 100}, false)
			for end := time.Now().Add(step.lasts); time.Now().Before(end); {
				if _, err := y.Get(t.Context(), []string{"key"}); err != nil {
					t.Fatal(err)
				}
			}
			if got := y.Pause(); got != step.want {
				t.Errorf("%s: a pause of %v, want %v", step.what, got, step.want)
			}
			y.IsBehind = func() bool { return true }
			if got := y.Pause(); got != 0 {
				t.Errorf("%s: an auditor that is behind pauses for %v", step.what, got)
			}
			y.IsBehind = nil
		}
	})
}
