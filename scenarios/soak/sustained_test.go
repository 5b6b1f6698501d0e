package soak

import (
	"testing"
	"time"

	"nova/prod/s2"
	"nova/scenarios/internal/fleet"
)

// The load of the sustained tests, unless flags give another.
const (
	sustainedStreams = 20_000
	sustainedRate    = 4000
	sustainedQuota   = 512
)

func startSustained(t *testing.T) *loadRun {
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

// A star holds many small appends while rewrites come round, and etcd stays level and mostly idle.
func TestSustainedAppends(t *testing.T) {
	r := startSustained(t)
	star, auditor := r.processes[0], r.startAuditor()
	length, etcdBefore := flagOr("for", *duration, 30*time.Minute), r.EtcdProcessorTime()
	putsBefore := star.Requests().Sum("PUT") // The streams' creation is no part of the load.
	stop := r.load.OfferTo(star, flagOr("rate", *rate, sustainedRate))
	var worst time.Duration
	for _, s := range r.watchFor(length, *period) {
		worst = max(worst, s.P50)
	}
	stop()

	all, etcdShare := r.load.Stats(), (r.EtcdProcessorTime()-etcdBefore).Seconds()/length.Seconds()
	r.expect(len(all.Failed) == 0, "no append is refused: %v", all)
	r.expect(all.P99 < 250*time.Millisecond, "p99 is under 250 ms: %v", all.P99)
	r.expect(worst <= 100*time.Millisecond, "no period has a median above 100 ms: %v", worst)
	r.expect(etcdShare < 0.25, "etcd takes under a quarter of a core: %.2f", etcdShare)
	r.expectLevel(r.etcdUsed)
	slots, outputs := star.Requests()["PUT slot"], auditor.Requests()["PUT settled"]
	others := auditor.Requests().Sum("PUT") + star.Requests().Sum("PUT") - slots - putsBefore
	r.expect(outputs >= int64(r.streams), "rewrites have come round: %d outputs", outputs)
	if t.Logf("%d PUTs of slots, and %d of rewrites, the change log and backups", slots, others); length >= time.Hour {
		r.expect(2*others <= slots, "these are at most half as many: %.2f", float64(others)/float64(slots))
	}
	r.expectIntactOnceRewritten()
}

// A star that is offered twice the sustained load refuses what it cannot carry, and stays fast.
func TestOverload(t *testing.T) {
	r := startSustained(t)
	star, length := r.processes[0], flagOr("for", *duration, 5*time.Minute)
	r.startAuditor()
	stop := r.load.OfferTo(star, flagOr("rate", *rate, 2*sustainedRate))
	r.watchFor(length, *period)
	stop()
	all := r.load.Stats()
	delete(all.Failed, string(s2.CodeRateLimited))
	r.expect(len(all.Failed) == 0, "429 is the only failure: %v", r.load.Stats())
	r.expect(float64(all.Acked) >= 5000*length.Seconds(), "5,000 a second are acknowledged: %.0f", float64(all.Acked)/length.Seconds())
	r.expect(all.P99 < time.Second, "p99 is under a second: %v", all.P99)

	stop = r.load.OfferTo(star, sustainedRate)
	after := r.watchFor(20*time.Second, 10*time.Second)[1]
	stop()
	r.expect(len(after.Failed) == 0 && after.P50 <= 100*time.Millisecond, "ten seconds later it has recovered: %v", after)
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
	r.expect(time.Since(killed) < 8*time.Second, "another star acknowledges within 8 s: %.1f s", time.Since(killed).Seconds())

	r.awaitLongestBacklog()
	r.KillEtcd()
	second.Kill()
	auditor.Kill()
	stop()
	r.DeleteEtcd()
	r.StartEtcd()
	began := time.Now()
	out, err := r.Run(r.nova, "restore")
	r.expect(err == nil, "nova restore takes %.0f s: error %v\n%s", time.Since(began).Seconds(), err, out)
	for _, p := range r.processes {
		if err := p.Start(r.nova); err != nil {
			t.Fatal(err)
		}
	}
	r.load.ReadFrom(r.Client(time.Minute, second))
	r.expectIntactOnceRewritten()
}
