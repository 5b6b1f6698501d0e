package soak

import (
	"flag"
	"fmt"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"nova/internal/testkit/novabin"
	"nova/internal/testkit/tier"
	"nova/prod/cluster"
	"nova/prod/s2"
	"nova/scenarios/internal/fleet"
)

var (
	streams   = flag.Int("streams", 2000, "streams under load")
	rate      = flag.Int("rate", 1000, "appends a second, over all streams")
	duration  = flag.Duration("for", 20*time.Minute, "length of the load; without an auditor, the timeout of each phase")
	quotaMiB  = flag.Int64("quota-mib", 64, "quota of etcd")
	memoryMiB = flag.Int64("memory-mib", cluster.ProcessMemory>>20, "memory of the star under load")
	period    = flag.Duration("progress", 30*time.Second, "time between progress lines")
	profiles  = flag.String("profiles", "", "directory for a CPU profile of each process under load, in each period")
)

// flagOr returns the value of a flag if it was given, and otherwise a test's own.
func flagOr[T int | int64 | time.Duration](name string, value, own T) T {
	flag.Visit(func(f *flag.Flag) {
		if f.Name == name {
			own = value
		}
	})
	return own
}

// loadRun is one star under steady load.
type loadRun struct {
	*fleet.Fleet
	loadShape
	t         testing.TB
	nova      novabin.Binary
	load      *fleet.Load
	processes []*fleet.Process // the star first
	began     time.Time
	last      fleet.Stats // of the last period
	etcdUsed  []int64     // one sample a second
}

type loadShape struct {
	streams      int
	quotaMiB     int64
	compactEvery time.Duration
}

func startLoadRun(t testing.TB) *loadRun {
	return startLoadRunOf(t, loadShape{*streams, *quotaMiB, 10 * time.Second})
}

func startLoadRunOf(t testing.TB, shape loadShape) *loadRun { return startLoadRunOn(t, shape, false) }

func startLoadRunOn(t testing.TB, shape loadShape, postgres bool) *loadRun {
	if testing.Short() {
		t.Skip("its bounds hold only for a load of many minutes")
	}
	r := &loadRun{t: t, loadShape: shape, nova: novabin.Current(t)}
	r.Fleet = fleet.Start(t, r.nova, fleet.Config{Postgres: postgres, QuotaBytes: r.quotaMiB << 20, CompactEvery: r.compactEvery})
	star := r.Star(r.nova, "star", fmt.Sprint("--memory-mib=", *memoryMiB))
	r.processes = []*fleet.Process{star}
	r.load = r.NewLoad(r.Client(fleet.NoRetries, star), r.streams)
	r.began = time.Now()
	t.Logf("%d streams, quota %d MiB; log in %s", r.streams, r.quotaMiB, star.LogFile())
	return r
}

func (r *loadRun) startAuditor() *fleet.Process {
	auditor := r.Auditor(r.nova, "auditor")
	r.processes = append(r.processes, auditor)
	return auditor
}

// watch reports period after period, until one satisfies done (true) or the time is up (false).
func (r *loadRun) watch(done func(fleet.Stats) bool) bool {
	return r.watchPeriods(*duration, *period, done)
}

func (r *loadRun) watchPeriods(length, each time.Duration, done func(fleet.Stats) bool) bool {
	for end := time.Now().Add(length); time.Until(end) > time.Second; {
		etcdBefore, began := r.EtcdProcessorTime(), time.Now()
		r.profile(each - 2*time.Second)
		for next := time.Now().Add(min(each, time.Until(end))); time.Now().Before(next); time.Sleep(time.Second) {
			r.etcdUsed = append(r.etcdUsed, r.EtcdUse().UsedBytes)
		}
		r.last = r.load.StatsSince(r.last)
		use := r.EtcdUse() // Refs are not counted: etcd holds up all requests while it walks them.
		line := fmt.Sprintf("%4.0fs etcd %.1f MiB (file %.1f) %v, %.2f of a core, %d markers | %v", time.Since(r.began).Seconds(),
			mib(use.UsedBytes), mib(use.FileBytes), use.Alarms, (r.EtcdProcessorTime()-etcdBefore).Seconds()/time.Since(began).Seconds(), r.Rows("due/"), r.last)
		for _, p := range r.processes {
			line += fmt.Sprintf(" | %s peak %d MiB: %v", p.Name, p.PeakMiB(), p.Requests())
		}
		if r.t.Log(line); done(r.last) {
			return true
		}
	}
	return false
}

// profile begins a profile of each process, if profiles are wanted. One that fails leaves no file.
func (r *loadRun) profile(length time.Duration) {
	for _, p := range r.processes {
		if path := filepath.Join(*profiles, fmt.Sprintf("%s-%.0f", p.Name, time.Since(r.began).Seconds())); *profiles != "" {
			go func() { _ = p.Profile(path, length) }()
		}
	}
}

// expectLevel compares the peaks of two series of samples of etcd's use, which rises and falls with the rewrites.
func (r *loadRun) expectLevel(earlier, later []int64) {
	first, second := slices.Max(earlier), slices.Max(later)
	r.expect(second <= first+first/10, "etcd's use is level within 10%%: peaks of %.1f and %.1f MiB", mib(first), mib(second))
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

// expectServed checks that appends were acknowledged since an earlier summary, and that the others were refused
// with 429. How many are refused, and how long the rest take, depends on the machine.
func (r *loadRun) expectServed(earlier fleet.Stats, length time.Duration) {
	all := r.load.StatsSince(earlier)
	refused := all.Failed[string(s2.CodeRateLimited)]
	delete(all.Failed, string(s2.CodeRateLimited))
	r.expect(all.Acked > 0 && len(all.Failed) == 0, "429 is the only failure: %v", r.load.Stats())
	measure(r.t, float64(all.Acked)/length.Seconds(), "acked/s")
	measure(r.t, float64(refused)/length.Seconds(), "refused/s")
	measure(r.t, 1000*all.P50.Seconds(), "p50-ms")
	measure(r.t, 1000*all.P99.Seconds(), "p99-ms")
}

// expectIntact checks what holds at the end of every run.
func (r *loadRun) expectIntact() {
	use := r.EtcdUse() // An alarm stays until it is disarmed, and the file never shrinks.
	peak := use.FileBytes
	if r.Postgres != nil { // Its quota is on the live rows.
		peak = slices.Max(r.etcdUsed)
	}
	r.expect(len(use.Alarms) == 0 && peak < r.quotaMiB<<20, "the metastore was never full: %.1f MiB, alarms %v", mib(peak), use.Alarms)
	began := time.Now()
	err := r.load.ReadBack(r.streams)
	r.expect(err == nil, "every record is read back, in %.0f s: error %v", time.Since(began).Seconds(), err)
	for i, p := range r.processes {
		bound := *memoryMiB
		if i > 0 { // Only the star is given the flag.
			bound = cluster.ProcessMemory >> 20
		}
		r.expect(p.PeakMiB() < bound, "%s stays under %d MiB: %d", p.Name, bound, p.PeakMiB())
	}
	began = time.Now()
	out, err := r.Run(r.nova, "verify")
	r.expect(err == nil, "nova verify, in %.0f s: error %v\n%s", time.Since(began).Seconds(), err, out)
}

func mib(bytes int64) float64 { return float64(bytes) / (1 << 20) }

// Many small streams run on default settings without filling etcd, and the auditor's requests
// grow with slots and objects, not with records.
func TestManySmallStreams(t *testing.T) {
	tier.Soak(t)
	manySmallStreams(t)
}

// manySmallQuota is in MiB. With a round every three minutes, the span rows and their history take 34 MiB, and
// the rows that the rewrites of 25 minutes have left take 23. Together they must stay well below core.RefuseAppends.
const manySmallQuota = 96

func manySmallStreams(t testing.TB) {
	manySmallStreamsOf(startLoadRunOf(t, loadShape{*streams, flagOr("quota-mib", *quotaMiB, manySmallQuota), 10 * time.Second}))
}

func manySmallStreamsOf(r *loadRun) {
	auditor := r.startAuditor()
	stop := r.load.Offer(*rate)
	began := time.Now()
	r.watchFor(flagOr("for", *duration, 35*time.Minute), *period)
	stop()
	r.expectServed(fleet.Stats{}, time.Since(began))

	// The reap-check of a superseded object stands for two read graces, so markers accumulate for the
	// first 25 minutes. In the last ten, steady growth would give a sixth more.
	last := r.etcdUsed[len(r.etcdUsed)*5/7:]
	r.expectLevel(last[:len(last)/2+1], last[len(last)/2:])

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
		r.t.Log("not measured: scans a probe, since no object was superseded a read grace before the end")
	}
	r.expectIntact()
}

// Without an auditor, appends are refused before etcd is full, and reads go on. Once an auditor
// runs, appends resume.
func TestBackPressureWithoutAnAuditor(t *testing.T) {
	tier.Soak(t)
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
