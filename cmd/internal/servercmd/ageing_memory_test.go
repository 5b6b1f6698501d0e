package servercmd

import (
	"math/rand/v2"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"nova/core/plan"
	"nova/internal/shipped"
	"nova/internal/testkit/tier"
)

const takesOver = " --take-over"

// devicesScale leaves a star the rows of one stream a second.
const devicesScale = 500

func scaleAbsorbs(a *agedServer) { a.config.Dials.AbsorbRate /= devicesScale }

// slowRewrites makes a round take longer than an absorb, as at the whole size. A round that overtook the absorb
// of its last batch would rewrite streams twice.
func slowRewrites(a *agedServer) {
	a.config.Dials.MemberWidth = 1
	a.config.S3.URL, _ = a.stores.Serve(a.meter.before(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodPut && strings.Contains(r.URL.Path, "/"+settledPrefix) {
			time.Sleep(3 * time.Second)
		}
		a.stores.S3Handler.ServeHTTP(w, r)
	})))
}

// devices is a part of so many streams, which get so many appends a second in turn. Those of five seconds share a slot.
func devices(streams, perSecond int) *agedLoad {
	l := &agedLoad{name: "device", streams: streams / devicesScale, bytes: 100}
	l.next = func(n int, _ *rand.Rand) (int, time.Duration) {
		if n%(5*perSecond/devicesScale) == 0 {
			return n % l.streams, 5 * time.Second
		}
		return n % l.streams, 0
	}
	return l
}

// sustained is a load of devices with a restart after ten minutes, and its budgets at the whole size.
type sustained struct {
	flags              string
	streams, perSecond int
	long               time.Duration
	spanRows, rewrites float64 // at the peak; a second
}

func (s sustained) run(t *testing.T) {
	time.Sleep(aDay - 10*time.Minute)
	a, load := newAgedServer(t, onBucket+s.flags, devicesScale, scaleAbsorbs, slowRewrites), devices(s.streams, s.perSecond)
	load.begin(a)
	a.live(listOf(load), s.long)
	period := agedPeriod{after: a.meter.read()}
	a.atMost(s.spanRows, "span rows", devicesScale*float64(period.after.spanRows))
	a.atMost(s.rewrites, "rewrites a second", devicesScale*period.sent("PUT", settledPrefix)/s.long.Seconds())
	load.readBack(a)
}

// Each batch has far more streams than its marker suggests.
func TestRoundsBeginBeforeRowsSlowATakeover(t *testing.T) {
	tier.Computing(t)
	synctest.Test(t, sustained{takesOver, 80_000, 2000, 12 * time.Minute, 800_000, 270}.run)
}

func TestOnlyTakeOverBoundsTheRowsThatWaitInPebble(t *testing.T) {
	tier.Computing(t)
	most := float64(shipped.TakeOverWaitingRows(1024))
	for flags, wantsRounds := range map[string]bool{"": false, " --take-over": true} {
		synctest.Test(t, func(t *testing.T) {
			long := time.Duration(most/2000*2) * time.Second // for twice as many rows
			a, load := newAgedServer(t, onBucket+flags, devicesScale, scaleAbsorbs, slowRewrites), devices(80_000, 2000)
			load.begin(a)
			a.live(listOf(load), long+3*time.Minute)
			status, peak := a.status(), float64(devicesScale*a.meter.read().spanRows)
			rounds := status.Usage.Rewrites.Rounds[plan.CauseMemory]
			t.Logf("with %q, %.0f rows have waited, and %d rounds have begun for them", flags, peak, rounds)
			// The rows of the linger and of a round come on top.
			if isBounded := peak < most+2000*150; rounds > 0 != wantsRounds || isBounded != wantsRounds {
				t.Errorf("want a bound of about %.0f: %t", most, wantsRounds)
			}
			var text strings.Builder
			a.must(status.Print(&text))
			if strings.Contains(text.String(), "with --take-over") != wantsRounds || len(status.Reasons) > 0 {
				t.Errorf("the status is\n%s", &text)
			}
		})
	}
}

func TestRowsAndRewritesStayBoundedForHours(t *testing.T) {
	tier.Soak(t)
	const long = 2 * time.Hour
	for name, s := range map[string]sustained{
		"shared rows": {takesOver, 20_000, 4000, long, 600_000, 21},
		"capacity":    {takesOver, 80_000, 1000, long, 700_000, 150},
		"twice that":  {takesOver, 80_000, 2000, long, 800_000, 270},
		// The rewrites leave 900 MB of rows, and plan.RowBudget lets a quarter as much wait. Rounds come less often.
		"long window": {takesOver + withWeek, 80_000, 1000, long, 1_200_000, 115},
	} {
		t.Run(name, func(t *testing.T) { synctest.Test(t, s.run) })
	}
}
