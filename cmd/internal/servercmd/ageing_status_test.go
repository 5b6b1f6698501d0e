package servercmd

import (
	"maps"
	"strings"
	"testing"
	"testing/synctest"

	"nova/core"
	"nova/core/plan"
	"nova/internal/testkit/loads"
	"nova/internal/testkit/tier"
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
		for _, want := range []string{"1 round in 24 hours (restart 1), 3 objects for about $0.00; 0 rows wait", "at the average rate of the last"} {
			if !strings.Contains(text.String(), want) {
				t.Errorf("the status lacks %q:\n%s", want, &text)
			}
		}
	})
}
