package usage

import (
	"math"

	"github.com/prometheus/client_golang/prometheus"

	"nova/core"
)

var (
	usedBytes   = prometheus.NewDesc("nova_etcd_used_bytes", "Bytes of the metastore that count against its quota", nil, nil)
	quotaBytes  = prometheus.NewDesc("nova_etcd_quota_bytes", "Bytes at which the metastore is full", nil, nil)
	heapUsed    = prometheus.NewDesc("nova_heap_used_ratio", "Live heap of a server with the metastore inside, as a share of its limit; 0 in other processes", nil, nil)
	fullIn      = prometheus.NewDesc("nova_etcd_full_in_seconds", "When the metastore is so full that appends are refused, at the growth of the last ten minutes; +Inf without growth", nil, nil)
	uncompacted = prometheus.NewDesc("nova_etcd_uncompacted_seconds", "For how long this process has seen no compaction of the metastore's history; with Pebble, the same oldest revision", nil, nil)
	rowCount    = prometheus.NewDesc("nova_etcd_rows", "Rows of the whole cluster, which each auditor counts every five minutes", []string{"kind"}, nil)
	estimated   = prometheus.NewDesc("nova_estimated", "1 if a metric is estimated from a sample, because the cluster has very many streams", []string{"metric"}, nil)
	s3Requests  = prometheus.NewDesc("nova_s3_requests_total", "HTTP requests that this process has sent to S3, retries included", []string{"kind"}, nil)
	diskFree    = prometheus.NewDesc("nova_disk_free", "Free bytes, and without a bucket inodes, on the disk of a server with --data, or on the fuller of its two; +Inf without a limit", []string{"unit"}, nil)
	diskReserve = prometheus.NewDesc("nova_disk_reserve", "The value of nova_disk_free below which appends are refused", []string{"unit"}, nil)
	badFiles    = prometheus.NewDesc("nova_unusable_files", "Files of --tokens and --tls-cert that have changed and cannot be used, so that their previous contents apply", nil, nil)
	badBuckets  = prometheus.NewDesc("nova_unsafe_buckets", "Buckets whose settings would delete records, prevent deletes or keep deleted records for ever, or that no longer pass the checks of a start", nil, nil)
	credentials = prometheus.NewDesc("nova_credential_problems", "Certificates in use that are invalid or about to expire, credentials that are refused or cannot be renewed, and files or settings of PostgreSQL that would prevent the next start", nil, nil)
	vacuumHeld  = prometheus.NewDesc("nova_postgres_vacuum_blocked", "1 while an old transaction or a replication slot holds back PostgreSQL's vacuum", nil, nil)
)

// SecondsLeft is how long it takes until appends are refused, at a growth in bytes a second. It is
// +Inf without growth, and 0 while they are.
func SecondsLeft(s core.Space, growth float64) float64 {
	switch {
	case s.Reaches(core.RefuseAppends):
		return 0
	case growth <= 0 || s.Quota == 0:
		return math.Inf(1)
	}
	return (float64(s.Quota)*core.RefuseAppends/100 - float64(s.InUse)) / growth
}

// Describe implements prometheus.Collector.
func (m *Monitor) Describe(to chan<- *prometheus.Desc) {
	for _, d := range []*prometheus.Desc{usedBytes, quotaBytes, heapUsed, fullIn, uncompacted, rowCount, estimated, s3Requests, diskFree, diskReserve, badFiles, badBuckets, credentials, vacuumHeld, appends, appendedBytes, reads, readBytes, storedBytes, tenantLimit, tenantRefusals} {
		to <- d
	}
	m.Waits.Describe(to)
}

// Collect implements prometheus.Collector. It waits for no request.
func (m *Monitor) Collect(to chan<- prometheus.Metric) {
	gauge := func(d *prometheus.Desc, value float64, labels ...string) {
		to <- prometheus.MustNewConstMetric(d, prometheus.GaugeValue, value, labels...)
	}
	space, report := m.Space(), m.report()
	gauge(usedBytes, float64(space.InUse))
	gauge(quotaBytes, float64(space.Quota))
	gauge(heapUsed, float64(space.Heap)/100)
	gauge(fullIn, SecondsLeft(space, report.Growth))
	gauge(uncompacted, float64(report.Uncompacted)/1000)
	disk := func(unit string, total, free, reserve int64) {
		if gauge(diskReserve, float64(reserve), unit); total > 0 {
			gauge(diskFree, float64(free), unit)
		} else {
			gauge(diskFree, math.Inf(1), unit)
		}
	}
	records, meta := report.Disk, report.MetastoreDisk
	if meta.Bytes > 0 && (records.Bytes == 0 || meta.Room() < records.FreeBytes-records.ReserveBytes) {
		disk("bytes", meta.Bytes, meta.FreeBytes, meta.ReserveBytes)
	} else {
		disk("bytes", records.Bytes, records.FreeBytes, records.ReserveBytes)
	}
	disk("inodes", report.Disk.Inodes, report.Disk.FreeInodes, report.Disk.ReserveInodes)
	unusable, others := m.Files.count()
	gauge(badFiles, unusable)
	gauge(credentials, others)
	gauge(badBuckets, float64(len(m.Files.unsafeBuckets())))
	gauge(vacuumHeld, float64(len(m.Files.noted(Vacuum))))
	for kind, n := range m.Requests() {
		to <- prometheus.MustNewConstMetric(s3Requests, prometheus.CounterValue, float64(n), kind)
	}
	m.Waits.Collect(to)
	m.Basins.collect(to, m.CountsRows())
	m.Basins.collectLimits(to)
	m.mu.Lock()
	rows := m.rows
	m.mu.Unlock()
	for kind, n := range rows.byKind {
		gauge(rowCount, math.Round(n), kind)
	}
	if rows.byKind != nil {
		asNumber := map[bool]float64{true: 1}
		gauge(estimated, asNumber[rows.estimated], "nova_etcd_rows")
		gauge(estimated, asNumber[m.Basins.Storage.latest().Estimated], "nova_basin_stored_bytes")
	}
}
