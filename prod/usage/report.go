package usage

import (
	"context"

	"nova/core"
	"nova/core/keys"
	"nova/prod/access/tenant"
	"nova/prod/budget"
	"nova/prod/meta"
	"nova/prod/roster"
	"nova/prod/s2"
	"nova/prod/store"
)

// Report is what one process has observed.
type Report struct {
	Observed    core.Ms            `json:"observed_ms"` // for how long, at most peakWindow
	Quota       int64              `json:"quota"`
	Growth      float64            `json:"growth"`                // of etcd's peak use, in bytes a second
	Uncompacted core.Ms            `json:"uncompacted_ms"`        // since the last compaction, or since the process started
	Requests    map[string]float64 `json:"requests"`              // to S3, a second, by kind
	Unreachable string             `json:"unreachable,omitempty"` // why this star cannot forward to another
	Files       []string           `json:"files,omitempty"`       // why it cannot use its files
	Notes       []string           `json:"notes,omitempty"`       // see Files.SetNote

	// Averaged is Requests over a longer time, of up to a day. A process has none in its first two minutes.
	Averaged    map[string]float64 `json:"averaged_requests,omitempty"`
	AveragedFor core.Ms            `json:"averaged_for_ms,omitempty"`
	// Bill is Averaged by purpose, or Requests if there is no average.
	Bill store.Bill `json:"bill,omitzero"`

	Disk store.Disk `json:"disk,omitzero"` // of a server without a bucket
	// MetastoreDisk is that of a server with the metastore inside, unless Disk is the same one.
	MetastoreDisk meta.Disk `json:"metastore_disk,omitzero"`

	// Versioned says whether a store may keep deleted objects as old versions. It lacks those of which that is not known.
	Versioned map[core.Store]bool `json:"versioned,omitempty"`

	Heap int64 `json:"heap_percent,omitempty"` // see core.Space

	MostWaitingRows int64 `json:"most_waiting_rows,omitempty"` // see cluster.Config

	BackupOvertaken bool `json:"backup_overtaken,omitempty"` // compaction has ended the last backup of this process

	// What the process's stars have served: in the last minute, and by basin in the last hour.
	Rates   Rates                 `json:"clients,omitzero"`
	Latency Latency               `json:"append_latency,omitempty"`
	Basins  map[string]s2.Traffic `json:"basins,omitempty"`

	Tenants []tenant.Use  `json:"tenants,omitempty"` // the busiest
	Limits  tenant.Totals `json:"tenant_limits,omitzero"`

	Waits budget.Shortages `json:"waits,omitempty"`
}

// reportKey is the row of a process's report. It lies in the audit log, where every release accepts
// pages that it cannot decode.
func reportKey(process string) string { return keys.Diary("usage."+process, 1) }

// maxReports bounds the processes whose reports are read.
const maxReports = 10_000

// Reports reads the reports of the live processes.
func Reports(ctx context.Context, meta meta.Database) (all []Report, err error) {
	err = roster.ReadPublished(ctx, meta, reportKey, maxReports, func(r Report, _ int64) { all = append(all, r) })
	return all, err
}
