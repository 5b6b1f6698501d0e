package usage

import (
	"context"
	"math"
	"testing"
	"testing/synctest"
	"time"

	"nova/core"
	"nova/prod/meta"
)

// compactedUntil is an etcd whose compaction stops at a time.
type compactedUntil struct {
	meta.Database
	end time.Time
}

func (e compactedUntil) History(context.Context, int64) (oldest, newest int64, err error) {
	return min(time.Now().Unix(), e.end.Unix()), time.Now().Unix(), nil
}

func TestForecast(t *testing.T) {
	const seconds = 7200
	for name, c := range map[string]struct {
		inUse func(second int64) int64
		left  float64
	}{
		"steady growth":          {func(s int64) int64 { return 10 * s }, 72_800},
		"a level sawtooth":       {func(s int64) int64 { return 1 + s%1500*100 }, math.Inf(1)},
		"growth for ten minutes": {func(s int64) int64 { return 90_000 + max(0, s-seconds+600)*100 }, 6500},
		"a size that came late":  {func(s int64) int64 { return s / (seconds - 60) * 500_000 }, math.Inf(1)},
		"appends are refused":    {func(int64) int64 { return 810_000 }, 0},
	} {
		synctest.Test(t, func(t *testing.T) {
			second := int64(0)
			m := &Monitor{
				Meta:     compactedUntil{end: time.Now().Add(30 * time.Minute)},
				Space:    func() core.Space { return core.Space{InUse: c.inUse(second), Quota: 1_000_000} },
				Requests: func() map[string]int64 { return map[string]int64{"put": 7 * second, "get": min(second, 100)} },
			}
			for second < seconds {
				time.Sleep(15 * time.Second)
				second += 15
				m.sample()
				if err := m.checkCompaction(t.Context()); err != nil {
					t.Fatal(err)
				}
			}
			r := m.report()
			if left := SecondsLeft(m.Space(), r.Growth); left != c.left {
				t.Errorf("%s: %v s are left, want %v", name, left, c.left)
			}
			if r.Requests["put"] != 7 || r.Requests["get"] != 0 || r.Uncompacted != 90*60_000 || r.Observed != 60*60_000 {
				t.Errorf("%s: %+v", name, r)
			}
		})
	}
}

// A start has a burst of requests, and so has a round of rewrites every two hours. Only the first day has GETs.
func TestRequestsAreAveragedOverUpToADay(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const day = 86_400
		second := int64(0)
		m := &Monitor{
			Space: func() core.Space { return core.Space{} },
			Requests: func() map[string]int64 {
				return map[string]int64{"put": min(second, 30)*1000 + second + second/7200*72_000, "get": min(second, day)}
			},
		}
		for _, c := range []struct {
			until      int64
			puts, gets float64
		}{{90, 0, 0}, {3600, 1, 1}, {day, 11, 1}, {2*day + 60, 11, 0}} {
			for ; second < c.until; second += 30 {
				m.sample()
				time.Sleep(30 * time.Second)
			}
			r := m.report()
			if math.Abs(r.Averaged["put"]-c.puts) > c.puts/10 || r.Averaged["get"] != c.gets || r.AveragedFor > day*1000 {
				t.Errorf("after %d s: %v for %d ms, want %+v", second, r.Averaged, r.AveragedFor, c)
			}
		}
	})
}
