package status

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"nova/core"
	"nova/internal/human"
	"nova/internal/remedy"
	"nova/prod/access/tenant"
	"nova/prod/budget"
	"nova/prod/cluster"
	"nova/prod/meta"
	"nova/prod/pressure"
	"nova/prod/store"
	"nova/prod/usage"
)

// Usage is what a cluster consumes of etcd and of S3. Rates come from the reports of its processes.
type Usage struct {
	InUse   int64      `json:"etcd_in_use"`       // of the fullest member
	Quota   int64      `json:"etcd_quota"`        // 0: unknown
	Rows    []RowUsage `json:"etcd_rows"`         // the largest kind first
	Partial bool       `json:"etcd_rows_partial"` // some rows could not be read in time

	Heap int64 `json:"heap_percent,omitempty"` // of the limit of a server with the metastore inside

	Estimated       bool `json:"etcd_rows_estimated"` // the numbers of rows come from a sample of the streams
	BackupOvertaken bool `json:"backup_overtaken"`    // compaction has ended an auditor's last backup

	Revisions   int64   `json:"etcd_revisions"`      // from the oldest that is kept to the newest
	Compacted   bool    `json:"etcd_compacted"`      // at least once
	Uncompacted core.Ms `json:"etcd_uncompacted_ms"` // for so long no process has seen a compaction

	Reports  int                `json:"reports"` // processes that report; without one, no rate is known
	Growth   float64            `json:"etcd_bytes_per_second"`
	FullIn   core.Ms            `json:"etcd_full_in_ms"` // until appends are refused; -1: not within a year
	Requests map[string]float64 `json:"s3_requests_per_second"`

	MonthlyCost float64 `json:"s3_dollars_per_month"` // of 30 days of requests, at their average rate of up to a day
	PutPrice    float64 `json:"s3_dollars_per_1000_puts"`
	GetPrice    float64 `json:"s3_dollars_per_1000_gets"`

	// CostOf divides MonthlyCost by the name of each store.Purpose.
	CostOf map[string]float64 `json:"s3_dollars_per_month_for"`

	Rewrites Rewrites `json:"rewrites"`

	Unreachable []string `json:"unreachable_stars,omitempty"` // by the reports of other stars
	Files       []string `json:"unusable_files,omitempty"`    // why stars cannot use their tokens or certificates
	Notes       []string `json:"notes,omitempty"`             // costs that leave the cluster healthy

	Clients Clients          `json:"clients"`
	Waits   budget.Shortages `json:"waits,omitempty"` // of all stars

	Tenants []tenant.Use `json:"busiest_tenants,omitempty"`
	// Limits are those of one server, and the refusals of all since they started.
	Limits tenant.Totals `json:"tenant_limits,omitzero"`

	Disk store.Disk `json:"disk,omitzero"` // of a server without a bucket
	// MetastoreDisk is that of a server with the metastore inside, unless Disk is the same one.
	MetastoreDisk meta.Disk `json:"metastore_disk,omitzero"`

	averaged    map[string]float64 // Requests, over the longest time that each process knows
	bill        store.Bill         // the same, by purpose
	averagedFor core.Ms            // the longest of those; 0: a minute
	unbilled    bool               // the store charges for no request
	observed    core.Ms            // the longest time that a process has measured
	localDials  bool               // the cluster has the short timings of nova dev
	pebble      bool               // keeps the rows
	mostWaiting int64              // see Rewrites.MostWaitingRows
}

// Clients is what the clients of all stars have done in the last minute.
type Clients struct {
	PerSecond usage.Rates `json:"per_second"`
	AppendP99 float64     `json:"append_p99_ms"` // 0: there was no append
}

// RowUsage is the rows of one kind. Their size is estimated from a sample.
type RowUsage struct {
	Kind  string `json:"kind"`
	Rows  int64  `json:"rows"`
	Bytes int64  `json:"bytes"`
}

// rowWords are the words for people, for those kinds of rows whose names in JSON are the specification's.
var rowWords = map[string]string{
	"spans": "uncompacted appends", "catalog": "the index of compacted objects", "markers": "tasks",
	"sources": "the sources of recent compactions", "chains": "write-ahead logs",
}

func (r RowUsage) noun() string { return cmp.Or(rowWords[r.Kind], r.Kind) }

const (
	rowOverhead  = 64  // bytes that etcd needs beside key and value, about
	rowsToSample = 200 // of each range
	// These two are also the thresholds of docs/alerts/nova.rules.yml.
	warnFullIn      = 6 * 60 * minute
	shortHistory    = 10 * minute // twice the compaction interval that the manual advises
	warnUncompacted = 3 * 60 * minute
)

// rowSum adds up sampled rows.
type rowSum struct{ rows, bytes float64 }

func (s *rowSum) add(r core.Row, share float64) {
	s.rows += share
	s.bytes += float64(len(r.Key)+len(r.Val)+rowOverhead) * share
}

func (u *Usage) addRows(kind string, sum rowSum) {
	if sum.rows > 0 {
		u.Rows = append(u.Rows, RowUsage{kind, int64(sum.rows + .5), int64(sum.bytes)})
		slices.SortStableFunc(u.Rows, func(a, b RowUsage) int { return cmp.Compare(b.Bytes, a.Bytes) })
	}
}

// usage reads everything but the refs, which space samples anyway.
func (o *Overview) usage(ctx context.Context, members []meta.Member) (Usage, error) {
	reports, err := usage.Reports(ctx, o.Meta)
	u := usageOf(members, reports, o.config.EtcdQuota)
	u.price(o.config.Prices)
	u.unbilled = !o.config.S3.About().Networked
	u.localDials = o.Dials.RequestLife == cluster.Local().RequestLife
	if err != nil {
		return u, err
	}
	oldest, newest, err := o.Meta.History(ctx, 0)
	if err != nil {
		return u, err
	}
	u.Revisions, u.Compacted = newest-oldest+1, oldest > 1
	census, err := usage.TakeCensus(ctx, o)
	if err != nil {
		return u, err
	}
	u.Estimated = census.Large()
	for _, kind := range usage.Kinds {
		if kind.Name == usage.Refs {
			continue
		}
		var sum rowSum
		ranges, err := kind.Ranges(ctx, o, census, sum.add)
		if err != nil {
			return u, err
		}
		for _, part := range ranges {
			add := func(r core.Row, share float64) { sum.add(r, share*part.Share) }
			if _, err := o.sample(ctx, part.From, part.End, rowsToSample, add); err != nil {
				return u, err
			}
		}
		u.addRows(kind.Name, sum)
	}
	return u, nil
}

func usageOf(members []meta.Member, reports []usage.Report, quota int64) Usage {
	u := Usage{Rows: []RowUsage{}, Reports: len(reports), FullIn: -1, Requests: map[string]float64{}, averaged: map[string]float64{}}
	u.pebble = isPebble(members)
	rates, latency := usage.Clients(reports)
	u.Clients = Clients{rates, latency.Percentile(99)}
	var longest usage.Report
	for _, r := range reports {
		if r.Unreachable != "" {
			u.Unreachable = append(u.Unreachable, r.Unreachable)
		}
		u.BackupOvertaken = u.BackupOvertaken || r.BackupOvertaken
		u.Disk, u.MetastoreDisk = cmp.Or(r.Disk, u.Disk), cmp.Or(r.MetastoreDisk, u.MetastoreDisk)
		u.Heap = max(u.Heap, r.Heap)
		u.mostWaiting = max(u.mostWaiting, r.MostWaitingRows)
		u.Waits.Add(r.Waits)
		u.Tenants = append(u.Tenants, r.Tenants...)
		u.Limits = tenant.Totals{Values: cmp.Or(u.Limits.Values, r.Limits.Values), Refused: u.Limits.Refused.Plus(r.Limits.Refused)}
		u.Files = append(u.Files, r.Files...)
		u.Notes = append(u.Notes, r.Notes...)
		for kind, rate := range r.Requests {
			u.Requests[kind] += rate
			if r.Averaged != nil {
				rate = r.Averaged[kind]
			}
			u.averaged[kind] += rate
		}
		u.averagedFor, u.bill = max(u.averagedFor, r.AveragedFor), u.bill.Plus(r.Bill, 1)
		if u.Uncompacted = max(u.Uncompacted, r.Uncompacted); r.Observed > longest.Observed {
			longest = r
		}
	}
	u.observed = longest.Observed
	if lead := u.Disk.Unproven.Lead; lead > 0 {
		u.Notes = append(u.Notes, "the server's clock has moved on by "+human.Rounded(lead).String()+" without a time service, as over a reboot, so older records "+
			"expire that much later: synchronise the clock, or if it is right, remove objects/.clock in --data")
	}
	slices.Sort(u.Notes)
	u.Notes = slices.Compact(u.Notes) // All processes see the same.
	u.Tenants = tenant.Busiest(u.Tenants)
	for _, m := range members {
		if u.InUse = max(u.InUse, m.InUse); m.Quota > 0 {
			u.Quota = min(m.Quota, cmp.Or(u.Quota, m.Quota))
		}
	}
	u.Quota, u.Growth = cmp.Or(u.Quota, longest.Quota, quota), longest.Growth
	if left := usage.SecondsLeft(u.space(), u.Growth); left < 365*24*3600 {
		u.FullIn = core.Ms(left * 1000)
	}
	return u
}

func (u *Usage) space() core.Space { return core.Space{InUse: u.InUse, Quota: u.Quota} }

// problems says why an operator must act. Below half of the quota growth is no problem: span rows
// pile up until early rewrites begin.
func (u *Usage) problems(c *Config) (all []string) {
	switch space := u.space(); {
	case space.Reaches(core.RefuseAppends):
		all = append(all, u.filling(c, "appends and new streams are refused"))
	case space.Reaches(core.RefuseCreates):
		all = append(all, u.filling(c, "new streams are refused"))
	case space.Reaches(core.RewriteSooner) && u.FullIn >= 0 && u.FullIn < warnFullIn:
		all = append(all, u.filling(c, "at this rate appends are refused in "+human.Rounded(u.FullIn).String()))
	}
	for _, refusal := range []error{u.Disk.Admit(), u.MetastoreDisk.Admit()} {
		if refusal != nil {
			all = append(all, refusal.Error())
		}
	}
	if u.Disk.ClockProblem != "" && !u.Disk.ClockBehind {
		all = append(all, u.Disk.ClockProblem)
	}
	return slices.Concat(all, u.historyProblems(c), pressure.MemoryProblems(u.Heap), u.Unreachable, u.Files, u.Waits.Problems())
}

// historyProblems reports old revisions that stay too long, or go too early. Pebble keeps one while it is being read.
func (u *Usage) historyProblems(c *Config) (all []string) {
	stays := fmt.Sprintf("the history of %s has not been compacted for %s: %s", c.metastoreName(), human.Rounded(u.Uncompacted), remedy.StartCompaction.For(c.Setup))
	goes := "the metastore compacts its history before a backup has read it"
	if u.pebble {
		stays = fmt.Sprintf("Pebble has kept one revision for %s, and its files keep the rows that were deleted since: "+
			"let the backup or command that reads it finish, or restart the server", human.Rounded(u.Uncompacted))
		goes = "the backups pause for so long that Pebble drops their revision"
	}
	if u.Uncompacted > warnUncompacted {
		all = append(all, stays)
	}
	if u.BackupOvertaken {
		all = append(all, goes+", and garbage stays until one succeeds: "+remedy.KeepHistory.For(c.Setup))
	}
	return all
}

// filling names the consequence of etcd's use, its largest cause, and the remedy.
func (u *Usage) filling(c *Config, consequence string) string {
	name, cause, advice := c.metastoreName(), "history", remedy.CompactMore.For(c.Setup)
	otherwise := remedy.RaiseQuota.For(c.Setup)
	if u.pebble {
		name = pebbleName
	}
	countsOnlyRows := name != etcdName
	if u.Partial && countsOnlyRows {
		cause, advice = "what could not be read", "check the auditors"
	} else if u.Partial {
		cause, advice = "what could not be read", "check the auditors, and that the metastore compacts its history"
	} else if len(u.Rows) > 0 && u.Rows[0].Bytes > u.otherBytes()/2 { // Part of the rest is free space in the rows' pages.
		cause = u.Rows[0].noun()
		switch u.Rows[0].Kind {
		case "streams", "catalog":
			advice = "delete or trim streams"
		case "sources": // They stay for two undo windows, however many auditors run.
			advice, otherwise = otherwise, "check that the jobs reap and trimcheck are neither paused nor behind"
		default:
			advice = remedy.MoreAuditors.For(c.Setup)
		}
	} else if countsOnlyRows {
		cause, advice = "rows of several kinds", "delete streams"
	} else if u.Uncompacted <= shortHistory {
		cause, advice = "history or partly empty pages", remedy.Defragment.For(c.Setup)
	}
	return fmt.Sprintf("%s uses %d%% of its quota, mostly for %s, and %s: %s, or %s",
		name, 100*u.InUse/u.Quota, cause, consequence, advice, otherwise)
}

// otherBytes is the part of etcd's use that the rows do not explain.
func (u *Usage) otherBytes() int64 {
	rest := u.InUse
	for _, r := range u.Rows {
		rest -= r.Bytes
	}
	return max(rest, 0)
}

// usageLine is one line of the status, and one row of the console.
type usageLine struct{ Name, Text string }

// usageLines says what the cluster consumes. A single server describes its metastore's rows only once they matter.
func (s *Status) usageLines() (lines []usageLine) {
	u := &s.Usage
	if u.Revisions == 0 { // Nothing was read.
		return nil
	}
	if !s.single || u.space().Reaches(core.RewriteSooner) {
		lines = u.metastoreLines(s.metastoreName())
	}
	if u.MetastoreDisk.Bytes > 0 {
		lines = append(lines, usageLine{s.metastoreName() + " disk", u.MetastoreDisk.String()})
	}
	if waited := u.Waits.Waits(); len(waited) > 0 {
		lines = append(lines, usageLine{"waits a minute", strings.Join(waited, "; ")})
	}
	if u.Disk.Bytes > 0 {
		return append(lines, usageLine{"disk", strings.TrimSuffix(u.Disk.String()+"; it "+u.Disk.Volatile, "; it ")})
	}
	if u.unbilled {
		return lines
	}
	return append(lines, u.billLines()...)
}

// notReported takes the place of a rate.
const notReported = "not known: no process has reported yet"

func (u *Usage) metastoreLines(metastore string) []usageLine {
	var holds []string
	for _, r := range u.Rows {
		holds = append(holds, fmt.Sprintf("%s %s (%s)", r.noun(), Bytes(r.Bytes), count(r.Rows, "row", "rows")))
	}
	name, holdsName, rest := etcdName, "etcd holds", "history and other "
	switch metastore {
	case postgresName: // That name is too long for the first column.
		name, holdsName, rest = "table", "tables hold", "other "
	case pebbleName:
		name, holdsName, rest = pebbleName, "Pebble holds", "other "
	}
	if u.Partial {
		rest = "not read "
	}
	holds = append(holds, rest+Bytes(u.otherBytes()).String())
	if u.Estimated {
		holds = append(holds, "all estimated from a sample")
	}
	history := "never compacted"
	if u.Compacted {
		history = "compacted"
		if u.Uncompacted >= minute {
			history += ", but not in the last " + human.Rounded(u.Uncompacted).String()
		}
	}
	growth := "none above the peak of the last hour"
	switch {
	case u.Reports == 0:
		growth = notReported
	case u.Growth > 0:
		if growth = Bytes(u.Growth*3600).String() + " an hour"; u.FullIn > 0 && u.space().Reaches(core.RewriteSooner) { // See problems.
			growth += fmt.Sprintf("; at this rate too full for appends (%d%%) in %s", core.RefuseAppends, human.Rounded(u.FullIn))
		}
	}
	lines := []usageLine{{holdsName, strings.Join(holds, ", ")}}
	if metastore != pebbleName { // It keeps only the revisions that are being read, and its quota does not count them.
		lines = append(lines, usageLine{name + " history", count(u.Revisions, "revision", "revisions") + ", " + history})
	}
	return append(lines, usageLine{name + " growth", growth})
}

// billLines says which requests the buckets get, and what they cost.
func (u *Usage) billLines() []usageLine {
	var requests []string
	for _, kind := range slices.Sorted(maps.Keys(u.averaged)) {
		if rate := u.averaged[kind]; rate >= .05 {
			requests = append(requests, fmt.Sprintf("%s %.1f/s", strings.ToUpper(kind), rate))
		}
	}
	s3 := cmp.Or(strings.Join(requests, ", "), "none")
	if u.Reports == 0 {
		s3 = notReported
	}
	lines := []usageLine{{"compaction", u.Rewrites.line()}, {"S3 requests", s3}, {"S3 cost", u.costLine()}}
	if u.observed >= costKnownAfter && u.bill != (store.Bill{}) {
		lines = append(lines, usageLine{"of that, for", u.purposesLine()})
	}
	return lines
}
