package soak

import (
	"flag"
	"fmt"
	"slices"
	"testing"
	"time"

	"nova/internal/novabin"
	"nova/prod/s2"
	"nova/scenarios/internal/fleet"
)

var (
	soak     = flag.Bool("soak", false, "run the soak tests")
	streams  = flag.Int("streams", 2000, "streams under load")
	rate     = flag.Int("rate", 1000, "appends a second, over all streams")
	duration = flag.Duration("for", 20*time.Minute, "length of the load; without an auditor, the timeout of each phase")
	quotaMiB = flag.Int64("quota-mib", 64, "quota of etcd")
	period   = flag.Duration("progress", 30*time.Second, "time between progress lines")
)

// needsSoak skips a test that make test has no time for.
func needsSoak(t *testing.T, why string) {
	t.Helper()
	if !*soak {
		t.Skip(why + ": run make soak, or pass -soak")
	}
}

// loadRun is one star under steady load.
type loadRun struct {
	*fleet.Fleet
	t         *testing.T
	nova      novabin.Binary
	load      *fleet.Load
	processes []*fleet.Process // the star first
	began     time.Time
	last      fleet.Stats // of the last period
	etcdUsed  []int64     // one sample a second
}

func startLoadRun(t *testing.T) *loadRun {
	needsSoak(t, "runs a fleet under load for minutes")
	r := &loadRun{t: t, nova: novabin.Current(t)}
	r.Fleet = fleet.Start(t, r.nova, fleet.Config{QuotaBytes: *quotaMiB << 20, CompactEvery: 10 * time.Second})
	star := r.Star(r.nova, "star")
	r.processes = []*fleet.Process{star}
	r.load = r.NewLoad(r.Client(fleet.NoRetries, star), *streams)
	r.began = time.Now()
	t.Logf("%d streams, %d appends a second, quota %d MiB; etcd at %s, log in %s", *streams, *rate, *quotaMiB, r.Etcd.Endpoints()[0], star.LogFile())
	return r
}

func (r *loadRun) startAuditor() *fleet.Process {
	auditor := r.Auditor(r.nova, "auditor")
	r.processes = append(r.processes, auditor)
	return auditor
}

// watch reports period after period, until one satisfies done (true) or the time is up (false).
func (r *loadRun) watch(done func(fleet.Stats) bool) bool {
	for end := time.Now().Add(*duration); time.Now().Before(end); {
		for next := time.Now().Add(min(*period, time.Until(end))); time.Now().Before(next); time.Sleep(time.Second) {
			r.etcdUsed = append(r.etcdUsed, r.EtcdUse().UsedBytes)
		}
		r.last = r.load.StatsSince(r.last)
		use := r.EtcdUse() // Refs are not counted: etcd holds up all requests while it walks them.
		line := fmt.Sprintf("%4.0fs etcd %.1f MiB (file %.1f) %v, %d markers | %v", time.Since(r.began).Seconds(),
			mib(use.UsedBytes), mib(use.FileBytes), use.Alarms, r.Rows("due/"), r.last)
		for _, p := range r.processes {
			line += fmt.Sprintf(" | %s peak %d MiB: %v", p.Name, p.PeakMiB(), p.Requests())
		}
		if r.t.Log(line); done(r.last) {
			return true
		}
	}
	return false
}

// expect reports a figure, and marks the test as failed if the figure misses its bound.
func (r *loadRun) expect(met bool, format string, args ...any) {
	r.t.Helper()
	if met {
		r.t.Logf("ok     "+format, args...)
	} else {
		r.t.Errorf("MISSED "+format, args...)
	}
}

// expectIntact checks what holds at the end of every run.
func (r *loadRun) expectIntact() {
	use := r.EtcdUse() // An alarm stays until it is disarmed, and the file never shrinks.
	r.expect(len(use.Alarms) == 0 && use.FileBytes < *quotaMiB<<20, "etcd was never full: file %.1f MiB, alarms %v", mib(use.FileBytes), use.Alarms)
	began := time.Now()
	err := r.load.ReadBack(*streams)
	r.expect(err == nil, "every record is read back, in %.0f s: error %v", time.Since(began).Seconds(), err)
	for _, p := range r.processes {
		r.expect(p.PeakMiB() < 512, "%s stays under 512 MiB: %d", p.Name, p.PeakMiB())
	}
	out, err := r.Run(r.nova, "verify")
	r.expect(err == nil, "nova verify: error %v\n%s", err, out)
}

func mib(bytes int64) float64 { return float64(bytes) / (1 << 20) }

// Many small streams run on default settings without filling etcd, and the auditor's requests
// grow with slots and objects, not with records.
func TestManySmallStreams(t *testing.T) {
	r := startLoadRun(t)
	auditor := r.startAuditor()
	stop := r.load.Offer(*rate)
	r.watch(func(fleet.Stats) bool { return false })
	stop()

	all := r.load.Stats()
	r.expect(len(all.Failed) == 0, "no append is refused: %v", all)
	r.expect(all.P99 < 250*time.Millisecond, "p99 is under 250 ms: %v", all.P99)

	// Use rises and falls with the rewrites, so peaks are compared. Steady growth gives a third more.
	n := len(r.etcdUsed)
	third, fourth := slices.Max(r.etcdUsed[n/2:n*3/4+1]), slices.Max(r.etcdUsed[n*3/4:])
	r.expect(fourth <= third+third/10, "etcd's use is level within 10%%: peaks of %.1f and %.1f MiB in the last two quarters", mib(third), mib(fourth))

	requests := auditor.Requests()
	gets, outputs, slots := requests.Sum("GET"), requests["PUT settled"], r.processes[0].Requests()["PUT slot"]
	r.expect(outputs > 0 && gets <= 3*slots+6*outputs, "at most 3 GETs a slot plus 6 an output: %d GETs, %d slots, %d outputs", gets, slots, outputs)

	// One catalog row covers each object of this load. Probes in flight have scanned and have no
	// verdict yet, so the verdicts are counted a little later.
	scans := auditor.Metric("nova_duty_ref_scans_total", `duty="reap"`)
	time.Sleep(time.Second)
	probes := auditor.Metric("nova_auditor_probe_verdicts_total")
	if probes > 0 {
		r.expect(scans > 0 && scans <= probes, "a probe makes one etcd scan: %.0f scans, %.0f probes", scans, probes)
	} else {
		t.Log("not measured: scans a probe, since no object was superseded a read grace before the end")
	}
	r.expectIntact()
}

// Without an auditor, appends are refused before etcd is full, and reads go on. Once an auditor
// runs, appends resume.
func TestBackPressureWithoutAnAuditor(t *testing.T) {
	const limited = string(s2.CodeRateLimited)
	r := startLoadRun(t)
	stop := r.load.Offer(*rate)
	refused := r.watch(func(s fleet.Stats) bool { return s.Failed[limited] > 9*s.Acked })
	r.expect(refused, "nine in ten appends get 429 after %.0f s: %v", time.Since(r.began).Seconds(), r.last)
	stop()
	err := r.load.ReadBack(16)
	r.expect(err == nil, "reads go on: error %v", err)

	stop = r.load.Offer(*rate)
	r.startAuditor()
	started := time.Now()
	resumed := r.watch(func(s fleet.Stats) bool { return s.Acked > 0 && len(s.Failed) == 0 })
	r.expect(resumed, "a period without refusals ends %.0f s after the auditor started: %v", time.Since(started).Seconds(), r.last)
	stop()

	all := r.load.Stats()
	r.expect(len(all.Failed) == 1 && all.Failed[limited] > 0, "429 is the only failure: %v", all)
	r.expectIntact()
}
