package usage

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"nova/internal/retry"
	"nova/prod/access"
	"nova/prod/access/tenant"
	"nova/prod/meta"
	"nova/prod/s2"
)

// Basins is what one process knows of the usage by basin. It implements api.Usage.
type Basins struct {
	Meter
	Storage Storage
	Tenants access.Tenants
	Etcd    meta.Database
}

// report adds the traffic and the busiest tenants to a process's report.
func (b *Basins) report(r *Report) {
	b.Meter.report(r)
	r.Tenants, r.Limits = b.Tenants.Busiest(), b.Tenants.Totals()
}

// readTries are those of any other read for which a client waits.
var readTries = retry.Policy{Tries: 4, Backoff: 50 * time.Millisecond}

// ByBasin returns the usage of any basin: its size, and its traffic on all running stars.
func (b *Basins) ByBasin(ctx context.Context) (func(basin string) s2.BasinUsage, error) {
	var reports []Report
	err := readTries.Do(ctx, func(ctx context.Context) (done bool, err error) {
		reports, err = Reports(ctx, b.Etcd)
		return err == nil, err
	})
	if err != nil {
		return nil, err
	}
	traffic, stored := LastHour(reports), b.Storage.Recent(ctx)
	_, partial := traffic[Other]
	return func(basin string) s2.BasinUsage {
		u := s2.BasinUsage{LastHour: traffic[basin], Partial: partial, Estimated: stored.Estimated}
		if found := stored.sizeOf(basin); !found.at.IsZero() {
			u.StoredBytes, u.MeasuredAt = &found.bytes, new(found.at.UTC())
		}
		return u
	}, nil
}

var (
	basinLabel    = []string{"basin"}
	appends       = prometheus.NewDesc("nova_basin_appends_total", "Batches that this process has acknowledged", basinLabel, nil)
	appendedBytes = prometheus.NewDesc("nova_basin_appended_bytes_total", "Metered bytes of the batches that this process has acknowledged", basinLabel, nil)
	reads         = prometheus.NewDesc("nova_basin_reads_total", "Reads that this process has served; a session or a follower counts once", basinLabel, nil)
	readBytes     = prometheus.NewDesc("nova_basin_read_bytes_total", "Metered bytes of the records that this process has sent to readers", basinLabel, nil)
	storedBytes   = prometheus.NewDesc("nova_basin_stored_bytes", "Bytes of a basin's records as they are encoded, without footers and replicas: the same in every auditor", basinLabel, nil)

	limitLabel     = []string{"limit"}
	tenantLimit    = prometheus.NewDesc("nova_tenant_limit", "The value of each of --tenant-limits; 0 is no limit", limitLabel, nil)
	tenantRefusals = prometheus.NewDesc("nova_tenant_refusals_total", "Requests and batches that one of --tenant-limits has refused", limitLabel, nil)
)

// collectLimits sends the limits of tenants, and their refusals.
func (b *Basins) collectLimits(to chan<- prometheus.Metric) {
	limits := b.Tenants.Totals()
	for _, limit := range tenant.AllLimits {
		to <- prometheus.MustNewConstMetric(tenantLimit, prometheus.GaugeValue, float64(limits.Values.Of(limit)), string(limit))
		to <- prometheus.MustNewConstMetric(tenantRefusals, prometheus.CounterValue, float64(limits.Refused.Of(limit)), string(limit))
	}
}

// collect sends the counters, and the sizes if they are wanted. It does not wait for a measurement.
func (b *Basins) collect(to chan<- prometheus.Metric, withSizes bool) {
	totals := map[string]s2.Traffic{}
	b.mu.Lock()
	for name, t := range b.basins {
		totals[name] = t.total
	}
	b.mu.Unlock()
	for name, t := range totals {
		for desc, n := range map[*prometheus.Desc]int64{appends: t.Appends, appendedBytes: t.AppendedBytes, reads: t.Reads, readBytes: t.ReadBytes} {
			to <- prometheus.MustNewConstMetric(desc, prometheus.CounterValue, float64(n), name)
		}
	}
	if !withSizes {
		return
	}
	sizes := largest(b.Storage.latest().Bytes)
	for name, n := range sizes {
		to <- prometheus.MustNewConstMetric(storedBytes, prometheus.GaugeValue, float64(n), name)
	}
	if len(sizes) == 0 { // There was no stream, so measuring costs nothing.
		b.Storage.renew(0)
	} else {
		b.Storage.renew(countEvery)
	}
}

// largest returns the maxBasins largest basins, and the sum of the rest as Other.
func largest(sizes map[string]int64) map[string]int64 {
	names := slices.SortedFunc(maps.Keys(sizes), func(a, b string) int { return cmp.Or(cmp.Compare(sizes[b], sizes[a]), cmp.Compare(a, b)) })
	kept := map[string]int64{}
	for i, name := range names {
		label := name
		if i >= maxBasins || s2.CheckBasinName(name) != nil { // A Go program can store any name, also one that is no label.
			label = Other
		}
		kept[label] += sizes[name]
	}
	return kept
}
