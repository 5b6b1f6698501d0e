package soak

import (
	"testing"
	"time"

	"nova/internal/testkit/tier"
	"nova/scenarios/internal/fleet"
)

// The load of the sustained tests, unless flags give another.
const (
	sustainedStreams = 20_000
	sustainedRate    = 4000
	sustainedQuota   = 512
)

func startSustained(t testing.TB) *loadRun {
	return startLoadRunOf(t, loadShape{flagOr("streams", *streams, sustainedStreams), flagOr("quota-mib", *quotaMiB, sustainedQuota), time.Minute})
}

// watchFor reports periods of a length for some time, and returns their figures.
func (r *loadRun) watchFor(length, each time.Duration) (periods []fleet.Stats) {
	r.watchPeriods(length, each, func(s fleet.Stats) bool {
		periods = append(periods, s)
		return false
	})
	return periods
}

// expectIntactOnceRewritten is expectIntact with a sample read first, and the rest after a rewrite: a
// record that is still in its slot takes a request of its own, and there are millions.
func (r *loadRun) expectIntactOnceRewritten() {
	err := r.load.ReadBack(100)
	r.expect(err == nil, "100 streams are read back: error %v", err)
	auditor := r.processes[1]
	r.expect(auditor.PeakMiB() < 512, "%s stays under 512 MiB: %d", auditor.Name, auditor.PeakMiB())
	auditor.Stop()
	r.processes = r.processes[:1]
	r.Auditor(r.nova, "wide", "--auditor-member-parallel=64")
	for deadline := time.Now().Add(30 * time.Minute); r.RipenBatches() > 0; time.Sleep(5 * time.Second) {
		if time.Now().After(deadline) {
			r.t.Fatal("the last batches are not rewritten")
		}
	}
	r.expectIntact()
}

// sustainableRate returns sustainedRate, or on a slow machine a third of what the star takes in a minute without rewrites.
func (r *loadRun) sustainableRate() int {
	const share = 3
	stop := r.load.OfferTo(r.processes[0], share*sustainedRate)
	began := time.Now()
	time.Sleep(time.Minute)
	stop()
	r.last = r.load.Stats()
	return max(min(sustainedRate, int(float64(r.last.Acked)/time.Since(began).Seconds()/share)), 1)
}

// A star holds many small appends while rewrites come round, and etcd stays level.
func TestSustainedAppends(t *testing.T) {
	tier.Soak(t)
	sustainedAppends(t)
}

func sustainedAppends(t testing.TB) {
	r := startSustained(t)
	star := r.processes[0]
	putsBefore := star.Requests().Sum("PUT") // The streams' creation is no part of the load.
	perSecond := flagOr("rate", *rate, r.sustainableRate())
	auditor, before := r.startAuditor(), r.last
	length, etcdBefore := flagOr("for", *duration, 30*time.Minute), r.EtcdProcessorTime()
	stop := r.load.OfferTo(star, perSecond)
	began := time.Now()
	roundBegan, ackedInRound := began, 0
	var worst time.Duration
	var roundEnds []int // as indices of etcdUsed
	var markersBefore, outputsBefore int64
	// The rows of the appends begin a round, so a lower rate needs more time for as many rounds.
	limit := length + time.Hour*sustainedRate/time.Duration(min(perSecond, sustainedRate))
	cameRound := r.watchPeriods(limit, *period, func(s fleet.Stats) bool {
		worst, ackedInRound = max(worst, s.P50), ackedInRound+s.Acked
		// A round writes an output or more for each stream. It counts as ended once it has written most
		// of them and markers of batches go, which can be shortly before its last output.
		markers, outputs := r.Rows("due/denorm/"), auditor.Requests()["PUT settled"]
		if markers < markersBefore && outputs-outputsBefore >= int64(r.streams)*9/10 {
			roundEnds, outputsBefore = append(roundEnds, len(r.etcdUsed)), outputs
			t.Logf("round %d of rewrites has ended, and leaves %d batches", len(roundEnds), markers)
			taken := float64(ackedInRound) / time.Since(roundBegan).Seconds()
			r.expect(taken >= 0.98*float64(perSecond), "98%% of %d appends a second were taken up to its end: %.0f", perSecond, taken)
			roundBegan, ackedInRound = time.Now(), 0
		}
		markersBefore = markers
		return len(roundEnds) >= 4 && time.Since(began) >= length
	})
	stop()

	r.expectServed(before, time.Since(began))
	measure(t, 1000*worst.Seconds(), "worst-p50-ms")
	measure(t, (r.EtcdProcessorTime()-etcdBefore).Seconds()/time.Since(began).Seconds(), "etcd-cores")
	// The first round replaces no object, so it leaves half as many rows as a later one. Those rows stay during the
	// next round, so the second has a lower peak too.
	if cameRound {
		steady := roundEnds[1:]
		middle := steady[len(steady)/2]
		r.expectLevel(r.etcdUsed[steady[0]:middle], r.etcdUsed[middle:])
	}
	slots, outputs := star.Requests()["PUT slot"], auditor.Requests()["PUT settled"]
	others := auditor.Requests().Sum("PUT") + star.Requests().Sum("PUT") - slots - putsBefore
	r.expect(cameRound, "rewrites have come round four times: %d outputs", outputs)
	if t.Logf("%d PUTs of slots, and %d of rewrites, the change log and backups", slots, others); length >= time.Hour {
		r.expect(2*others <= slots, "these are at most half as many: %.2f", float64(others)/float64(slots))
	}
	r.expectIntactOnceRewritten()
}

// A star that is offered twice the sustained load refuses what it cannot carry, and recovers.
func TestOverload(t *testing.T) {
	tier.Soak(t)
	overload(t)
}

func overload(t testing.TB) {
	r := startSustained(t)
	star, length := r.processes[0], flagOr("for", *duration, 5*time.Minute)
	r.startAuditor()
	stop := r.load.OfferTo(star, flagOr("rate", *rate, 2*sustainedRate))
	r.watchFor(length, *period)
	stop()
	r.expectServed(fleet.Stats{}, length)

	stop = r.load.OfferTo(star, sustainedRate)
	after := r.watchFor(20*time.Second, 10*time.Second)[1]
	stop()
	measure(t, 1000*after.P50.Seconds(), "p50-after-ms")

	stop = r.load.OfferTo(star, sustainedRate/20)
	recovered := r.watchPeriods(10*time.Minute, 10*time.Second, func(s fleet.Stats) bool { return s.Acked > 0 && len(s.Failed) == 0 })
	stop()
	r.expect(recovered, "under a light load, refusals end: %v", r.last)
	r.expectIntactOnceRewritten()
}

// awaitLongestBacklog returns when a star has begun to write the rows of a long batch. Whoever takes
// over then has the most to absorb.
func (r *loadRun) awaitLongestBacklog() {
	r.watchFor(time.Minute, time.Minute) // The first batches are short.
	for markers := r.Rows("due/denorm/"); r.Rows("due/denorm/") == markers; {
		time.Sleep(100 * time.Millisecond)
	}
}

// A star under the sustained load is killed with its longest backlog, and then etcd is lost with that
// of the next star.
func TestSustainedLoadSurvives(t *testing.T) {
	tier.Soak(t)
	sustainedLoadSurvives(t)
}

func sustainedLoadSurvives(t testing.TB) {
	r := startSustained(t)
	first, auditor, second := r.processes[0], r.startAuditor(), r.Star(r.nova, "second")
	stop := r.load.OfferTo(first, sustainedRate)
	r.awaitLongestBacklog()
	first.Kill()
	killed := time.Now()
	stop()
	r.processes[0], r.last = second, r.load.Stats()
	stop = r.load.OfferTo(second, sustainedRate)
	await(t, "the second star acknowledges", func() bool { return r.load.StatsSince(r.last).Acked > 0 })
	measure(t, time.Since(killed).Seconds(), "failover-s")

	r.awaitLongestBacklog()
	r.KillEtcd()
	second.Kill()
	auditor.Kill()
	stop()
	r.DeleteEtcd()
	r.StartEtcd()
	began := time.Now()
	out, err := r.Run(r.nova, "restore")
	measure(t, time.Since(began).Seconds(), "restore-s")
	r.expect(err == nil, "nova restore: error %v\n%s", err, out)
	for _, p := range r.processes {
		if err := p.Start(r.nova); err != nil {
			t.Fatal(err)
		}
	}
	r.load.ReadFrom(r.Client(time.Minute, second))
	r.expectIntactOnceRewritten()
}
