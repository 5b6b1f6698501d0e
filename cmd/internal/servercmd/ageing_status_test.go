package servercmd

import (
	"fmt"
	"maps"
	"math"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"nova/core"
	"nova/core/keys"
	"nova/core/plan"
	"nova/internal/testkit/loads"
	"nova/internal/testkit/tier"
	"nova/prod/s2"
)

// The first restart causes a round. The process that has counted it ends at the second.
func TestTheStatusCountsTheRoundsOfEarlierProcesses(t *testing.T) {
	tier.Long(t)
	synctest.Test(t, func(t *testing.T) {
		quiet := loads.Group{Streams: 3, RecordBytes: 100, Together: 3, Every: loads.Minute, Times: 2}
		s := runLoad(t, &loads.Load{
			For: 45 * loads.Minute, Stars: 1, Groups: listOf(quiet), AgeCap: 24 * loads.Hour, Quota: defaultQuota,
			Restarts: []core.Ms{5 * loads.Minute, 35 * loads.Minute},
		}, 1)
		status := s.status()
		if r := status.Usage.Rewrites; !maps.Equal(r.Rounds, map[plan.Cause]int64{plan.CauseRestart: 1}) || r.Objects != 3 {
			t.Errorf("the status has %+v", r)
		}
		var text strings.Builder
		s.must(status.Print(&text))
		for _, want := range []string{"1 full compaction in 24 hours (by cause: restart 1), 3 objects written; 0 uncompacted appends wait", "at the average rate of the last"} {
			if !strings.Contains(text.String(), want) {
				t.Errorf("the status lacks %q:\n%s", want, &text)
			}
		}
	})
}

// The bucket's own counts are the judge.
func TestTheStatusDividesTheBillByPurpose(t *testing.T) {
	tier.Long(t)
	synctest.Test(t, func(t *testing.T) {
		a := newAgedServer(t, fmt.Sprintf("--standard-bucket=%s --express-bucket=%[1]s --denorm-age-cap=10m", agedBucket), 1, func(a *agedServer) { a.recent = 1 })
		time.Sleep(10 * time.Minute) // The average leaves out the start.
		before := a.meter.read().requests
		const streams = 30
		for i := range streams {
			a.must(a.stream(fmt.Sprint("s", i)).Create(t.Context(), s2.StreamConfig{}))
			_, err := a.append(fmt.Sprint("s", i), "record")
			a.must(err)
		}
		time.Sleep(time.Hour)
		fetches := func() int64 {
			sent := a.meter.read().requests
			return sent[agedRequest{"GET", settledPrefix}] + sent[agedRequest{"GET", keys.SlotsPrefix}]
		}
		unread := fetches()
		for i := range streams {
			for _, err := range a.stream(fmt.Sprint("s", i)).Read(t.Context()) {
				a.must(err)
			}
		}
		reads := fetches() - unread
		time.Sleep(5 * time.Minute)
		u, after := a.status().Usage, a.meter.read().requests
		sent := func(verb, prefix string) float64 {
			return float64(after[agedRequest{verb, prefix}] - before[agedRequest{verb, prefix}])
		}
		perPut := u.CostOf["slots"] / sent("PUT", keys.SlotsPrefix)
		var sum float64
		for _, dollars := range u.CostOf {
			sum += dollars
		}
		if math.Abs(sum-u.MonthlyCost) > 0.001 || math.Abs(u.CostOf["reads"]/perPut-float64(reads)*0.08) > 0.01 || reads < streams {
			t.Errorf("$%.3f are divided into %v, with %d reads", u.MonthlyCost, u.CostOf, reads)
		}
		for purpose, least := range map[string]float64{"rewrites": sent("PUT", settledPrefix), "backups": 2 * sent("PUT", keys.LogsPrefix), "polling": 100} {
			if puts := u.CostOf[purpose] / perPut; puts < least || least == 0 {
				t.Errorf("%s cost as much as %.1f PUTs, want at least %v", purpose, puts, least)
			}
		}
	})
}
