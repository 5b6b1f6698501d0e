package usage

import (
	"context"
	"encoding/json"
	"errors"
	"log/slog"
	"os"
	"slices"
	"sync"
	"time"

	"nova/core"
	"nova/internal/streak"
	"nova/prod/budget"
	"nova/prod/meta"
	"nova/prod/store"
)

const (
	// Use rises and falls with rewrites and compactions. Growth is therefore how far the peak of
	// peakWindow has risen within growthWindow.
	peakWindow   = time.Hour
	growthWindow = 10 * time.Minute
	rateWindow   = time.Minute
	// Rewrites come in rounds that are hours apart, so the bill follows from the requests of costWindow.
	costWindow = 24 * time.Hour
	// countEvery is the time between counts of rows.
	countEvery = 5 * time.Minute
)

// Monitor observes etcd and the S3 requests of one process. It is a prometheus.Collector.
type Monitor struct {
	Meta       meta.Database
	Space      func() core.Space
	Requests   func() map[string]int64 // so far, by kind
	CountsRows func() bool             // whether this process reports the number of rows, and the sizes of basins
	Peers      *Peers                  // may be nil
	Stores     *store.Endpoint         // may be nil
	Basins     *Basins
	Files      *Files         // may be nil
	Waits      *budget.Meters // may be nil

	Reader          Reader
	BackupOvertaken func() bool                // see Report
	MostWaitingRows int64                      // the same
	Versioned       func() map[core.Store]bool // the same; may be nil
	MetastoreDisk   func() meta.Disk           // the same; may be nil

	mu        sync.Mutex
	samples   []sample // of the last peakWindow, oldest first
	hourly    []sample // of the last costWindow, without the process's first minute
	oldest    int64    // revision that is not compacted
	compacted time.Time
	rows      rowCounts
	counted   time.Time
}

type sample struct {
	at       time.Time
	inUse    int64
	requests map[string]int64
	bill     store.Bill
	waits    budget.ResourceCounts
}

// Run samples and publishes at an interval, until ctx ends. The report goes with the session's lease.
func (m *Monitor) Run(ctx context.Context, to meta.Metastore, process string, every time.Duration, log *slog.Logger) {
	var failures streak.Failures
	for tick := time.Tick(every); ctx.Err() == nil; {
		try, cancel := context.WithTimeout(ctx, rateWindow)
		m.sample()
		m.Basins.sample()
		err := errors.Join(m.checkCompaction(try), m.publish(try, to, process, m.Peers.check(try, m.Meta, log)), m.countRows(try))
		failures.Log(log, "the usage report is incomplete", err)
		cancel()
		select {
		case <-tick:
		case <-ctx.Done():
		}
	}
}

func (m *Monitor) sample() {
	s := sample{time.Now(), m.Space().InUse, m.Requests(), m.Stores.Bill(), m.Waits.Counts()}
	m.mu.Lock()
	defer m.mu.Unlock()
	m.samples = append(slices.DeleteFunc(m.samples, func(old sample) bool { return s.at.Sub(old.at) > peakWindow }), s)
	m.hourly = slices.DeleteFunc(m.hourly, func(old sample) bool { return s.at.Sub(old.at) > costWindow })
	hasStarted := s.at.Sub(m.samples[0].at) >= rateWindow
	if n := len(m.hourly); hasStarted && (n == 0 || s.at.Sub(m.hourly[n-1].at) >= time.Hour) {
		m.hourly = append(m.hourly, s)
	}
}

func (m *Monitor) checkCompaction(ctx context.Context) error {
	oldest, _, err := m.Meta.History(ctx, m.oldest)
	m.mu.Lock()
	defer m.mu.Unlock()
	if err == nil && oldest != m.oldest {
		m.oldest, m.compacted = oldest, time.Now()
	}
	return err
}

func (m *Monitor) publish(ctx context.Context, to meta.Metastore, process, unreachable string) error {
	report := m.report()
	host, _ := os.Hostname() // The problem matters more than the place.
	report.Unreachable, report.Files = unreachable, m.Files.problems(host)
	report.BackupOvertaken, report.Notes = m.BackupOvertaken(), m.Files.noted("")
	if m.Versioned != nil {
		report.Versioned = m.Versioned()
	}
	m.Basins.report(&report)
	if report.Observed == 0 {
		return nil
	}
	text, err := json.Marshal(report)
	if err == nil {
		_, err = to.Txn(ctx, []core.Write{core.PutLeased(reportKey(process), string(text))})
	}
	return err
}

func (m *Monitor) countRows(ctx context.Context) error {
	if !m.CountsRows() || time.Since(m.counted) < countEvery {
		return nil
	}
	rows, err := countKinds(ctx, m.Reader)
	if err != nil {
		return err
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	m.rows, m.counted = rows, time.Now()
	return nil
}

func (m *Monitor) report() Report {
	space := m.Space()
	r := Report{Quota: space.Quota, Heap: space.Heap, Disk: m.Stores.Disk(), Requests: map[string]float64{}}
	r.MostWaitingRows = m.MostWaitingRows
	if m.MetastoreDisk != nil {
		r.MetastoreDisk = m.MetastoreDisk()
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	if !m.compacted.IsZero() {
		r.Uncompacted = core.Ms(time.Since(m.compacted).Milliseconds())
	}
	if len(m.samples) < 2 {
		return r
	}
	first, last := m.samples[windowStart(m.samples, rateWindow)], m.samples[len(m.samples)-1]
	r.Requests, r.Bill = last.ratesSince(&first), last.billSince(&first)
	if len(m.hourly) > 0 && last.at.Sub(m.hourly[0].at) > rateWindow {
		r.Averaged, r.AveragedFor = last.ratesSince(&m.hourly[0]), core.Ms(last.at.Sub(m.hourly[0].at).Milliseconds())
		r.Bill = last.billSince(&m.hourly[0])
	}
	r.Waits = last.waits.Since(&first.waits)
	r.Observed = core.Ms(last.at.Sub(m.samples[0].at).Milliseconds())
	if known := slices.DeleteFunc(slices.Clone(m.samples), func(s sample) bool { return s.inUse == 0 }); len(known) > 1 {
		i := windowStart(known, growthWindow)
		r.Growth = float64(peak(known)-peak(known[:i+1])) / last.at.Sub(known[i].at).Seconds()
	}
	return r
}

// ratesSince returns the requests a second, by kind.
func (s *sample) ratesSince(earlier *sample) map[string]float64 {
	rates := map[string]float64{}
	for kind, n := range s.requests {
		rates[kind] = float64(n-earlier.requests[kind]) / s.at.Sub(earlier.at).Seconds()
	}
	return rates
}

// billSince returns the requests a second, by purpose.
func (s *sample) billSince(earlier *sample) store.Bill {
	return store.Bill{}.Plus(s.bill.Plus(earlier.bill, -1), 1/s.at.Sub(earlier.at).Seconds())
}

// windowStart is the index of the first sample within a time of the last. It is never the last.
func windowStart(samples []sample, window time.Duration) int {
	last := len(samples) - 1
	return min(last-1, slices.IndexFunc(samples, func(s sample) bool { return samples[last].at.Sub(s.at) <= window }))
}

func peak(samples []sample) (inUse int64) {
	for _, s := range samples {
		inUse = max(inUse, s.inUse)
	}
	return inUse
}
