package cluster

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"time"

	"nova/core"
	"nova/core/duty"
	"nova/core/keys"
	"nova/core/serve"
	"nova/prod/budget"
	"nova/prod/driver"
	"nova/prod/gate"
	"nova/prod/meta"
	"nova/prod/pressure"
)

// role says what stands between a host's machines and the stores. Every host has one of the roles below.
type role struct {
	// gate returns what admits each request, and holds each reply until a restore could not undo it; nil: nothing does.
	gate func(*gate.Gate) driver.Interceptor
	// checksDeletes applies deleteChecks.
	checksDeletes bool
	// checksDates sends no transaction while the clocks disagree, since it may date a later delete.
	checksDates bool
}

var (
	// asStar is for stars and readers, which delete no object.
	asStar = role{gate: (*gate.Gate).ForStar}
	// asAuditor is for the duties, the sweep after a restore, and the orders of an operator that do a duty's work.
	// Before all this, an auditor's guard judges each write and delete of a duty (core/guard).
	asAuditor = role{gate: wholeGate, checksDeletes: true, checksDates: true}
	// asBackup is for backups and restores. The gate relies on those, so they do not pass it.
	asBackup = role{checksDeletes: true}
	// asHelper is for work that no grace decides. It deletes only its own probes, the copies of ended pauses, and
	// the misplaced objects that a repair has copied to the home.
	asHelper = role{gate: wholeGate}
	// asWitness is for the erasure watch, which deletes nothing, and writes a time.
	asWitness = role{gate: wholeGate, checksDates: true}
	// asTrial is for dry runs, whose interceptor sends no write or delete to a store.
	asTrial = role{}
)

func wholeGate(g *gate.Gate) driver.Interceptor { return g }

// deleteChecks are what a delete must pass, in order.
func (c *Buckets) deleteChecks(clock *ClockCheck) []driver.DeleteCheck {
	return []driver.DeleteCheck{clock.checkDelete, c.checkSlotsStay}
}

// draft is a host whose driver is yet to be made.
type draft struct {
	*Host
	driver.Options
	gate *gate.Gate // or nil
}

// draftOn begins a host on some rows, without a session and a gate.
func (c *Buckets) draftOn(rows meta.Metastore, id string, tally *Counters, log *slog.Logger) *draft {
	tally = cmp.Or(tally, &Counters{})
	env := core.Env{Dials: c.Dials.InProduction(), Stores: c.Stores, Process: ProcessName(id), Generation: c.Generation}
	return &draft{Host: &Host{Env: env, Counters: tally, buckets: c}, Options: driver.Options{
		Dials: c.Dials, Meta: rows, Stores: c.Routes, Retired: c.IsRetired, Now: c.Now, Unhedged: !c.Endpoint.About().Networked,
		Space:  func() core.Space { return core.Space{} },
		OnNote: countAndLog(tally, log), OnAnswer: tally.measures.answered, Log: log, Incidents: &c.Incidents,
	}}
}

// draft begins a host with a session of its own.
func (c *Cluster) draft(ttl core.Ms, id string, tally *Counters, log *slog.Logger) (d *draft, err error) {
	d = c.draftOn(nil, id, tally, log)
	d.gate = c.Gate
	if d.gate == nil {
		d.Session, err = c.Meta.Session(ttl, c.Log)
	} else {
		d.gated, err = d.gate.NewSession(ttl, c.Log)
		d.Session = d.gated
	}
	d.Meta = pressure.Metastore{Metastore: d.Session, Gauge: &c.Pressure}
	d.Space, d.JoinedDelay = c.Pressure.Space, c.Pressure.Delay
	return d, err
}

// finish puts the gate and the checks of a role in place, outside all else.
func (d *draft) finish(r role) (_ *Host, err error) {
	clock := NewClockCheck(d.buckets)
	if r.gate != nil && d.gate != nil {
		d.Interceptor = r.gate(d.gate)
	}
	if r.checksDeletes {
		d.DeleteChecks = d.buckets.deleteChecks(clock)
	}
	if r.checksDates {
		d.Meta = &clockedMetastore{Metastore: d.Meta, ClockCheck: clock}
	}
	d.Driver, err = driver.New(d.Options)
	if err != nil {
		return nil, err
	}
	return d.Host, nil
}

var errNoGate = errors.New("the cluster is open only for reading")

// StarHost makes the host of a star, whose session lasts for ttl without a renewal.
func (c *Cluster) StarHost(id string, ttl core.Ms, blobs driver.Blobs, tally *Counters, log *slog.Logger) (*Host, error) {
	if c.Gate == nil {
		return nil, errNoGate
	}
	d, err := c.draft(ttl, id, tally, log)
	if err != nil {
		return nil, err
	}
	d.Blobs, d.Joins, d.LocalCopy = blobs, serve.IsExpiry, c.Auditing.LocalCopy.Load
	return d.finish(asStar)
}

// ReaderParts is what the readers of a process bring to their host.
type ReaderParts struct {
	Sinks   driver.Sinks
	Stores  map[core.Store]driver.ObjectStore // behind the readers' cache
	Fetches int                               // in flight to each store
	Now     func() core.Ms                    // by which records expire
}

// ReaderHost makes the host for reads, and for the requests that need no star.
func (c *Cluster) ReaderHost(p ReaderParts, tally *Counters) (*Host, error) {
	d, err := c.draft(c.Dials.SessionTTL, "session", tally, c.Log)
	if err != nil {
		return nil, err
	}
	d.Sinks, d.Stores, d.Now, d.LocalCopy = p.Sinks, p.Stores, p.Now, c.Auditing.LocalCopy.Load
	d.Widths.Fetches, d.FetchWaits = p.Fetches, c.Memory.Meters.Of(budget.StoreConnections)
	d.Widths.Gets = 2 // When etcd is slow, more reads share a request.
	if !c.Endpoint.About().Networked {
		d.Files = c.Routes
	}
	return d.finish(asStar)
}

// AuditorParts is what an auditor brings to its host.
type AuditorParts struct {
	Cache    *driver.Cache
	IsBehind func() bool // see pressure.Yielding
	// These are told after the counters; see driver.Options.
	OnNote   func(core.Note)
	OnAnswer func(core.Effect, core.Reply)
	// These bound the rates; 0 is no bound.
	BytesPerSecond, RequestsPerSecond, DeletesPerSecond float64
}

// AuditorHost makes the host of the duties, which yield to appends.
func (c *Cluster) AuditorHost(id string, p AuditorParts, tally *Counters, log *slog.Logger) (*Host, error) {
	if c.Gate == nil {
		return nil, errNoGate
	}
	d, err := c.draft(c.Dials.SessionTTL, id, tally, log)
	if err != nil {
		return nil, err
	}
	count, jobs := d.OnNote, &jobTimes{measures: &d.Counters.measures}
	d.OnNote = func(n core.Note) { count(n); p.OnNote(n) }
	d.OnAnswer = func(e core.Effect, r core.Reply, took time.Duration) {
		d.Counters.measures.answered(e, r, took)
		jobs.answered(e, r, took)
		p.OnAnswer(e, r)
	}
	// An era that begins looks up thousands of streams. Few at a time leave etcd to the appends.
	d.Widths.Gets, d.Widths.Scans = 2, max(4, c.Dials.MemberWidth/2)
	yielding := &pressure.Yielding{Metastore: d.Meta, Gauge: &c.Pressure, AtMost: time.Duration(c.Dials.PollEvery) * time.Millisecond / 20}
	yielding.IsBehind = p.IsBehind
	d.Meta, d.Pause, d.Joins, d.Cache = yielding, yielding.Pause, duty.IsPerStream, p.Cache
	d.Rewrites = func(at core.Path) bool { return keys.Queue(at.Branch(0)) == keys.Denorm }
	d.Requests = make(map[core.Store]*driver.Budget, len(d.Stores))
	for name := range d.Stores {
		d.Requests[name] = driver.NewBudget(p.RequestsPerSecond, 64)
	}
	d.DeletesPerSecond = min(cmp.Or(p.DeletesPerSecond, p.RequestsPerSecond), cmp.Or(p.RequestsPerSecond, p.DeletesPerSecond))
	if p.BytesPerSecond > 0 {
		d.Bytes = driver.NewBudget(p.BytesPerSecond, int(min(p.BytesPerSecond, 8<<20)))
		d.BeginsOutput = duty.BeginsOutput
	}
	d.bytes, d.requests = d.Bytes, d.Requests
	return d.finish(asAuditor)
}

// ScrubHost makes the host of an auditor's scrub. It reads past every cache, and within the auditor's budgets.
func (c *Cluster) ScrubHost(auditor *Host, log *slog.Logger) (*Host, error) {
	return c.observerHost("scrub", asHelper, auditor, auditor.bytes, log)
}

// ErasureHost makes the host of an auditor's erasure watch, which reads as the scrub does. It reads only one
// footer of each chain, outside the budget of bytes: a small budget must be left to the rewrites.
func (c *Cluster) ErasureHost(auditor *Host, log *slog.Logger) (*Host, error) {
	return c.observerHost("erasure", asWitness, auditor, nil, log)
}

func (c *Cluster) observerHost(id string, r role, auditor *Host, bytes *driver.Budget, log *slog.Logger) (*Host, error) {
	d, err := c.draft(c.Dials.SessionTTL, id, auditor.Counters, log)
	if err != nil {
		return nil, err
	}
	d.Stores, d.Bytes, d.Requests, d.ScanAt = c.UncachedStores(), bytes, auditor.requests, c.Checked.Rows
	d.Widths.Gets, d.Widths.Scans, d.Widths.Reads, d.Unhedged = 1, 2, 4, true
	return d.finish(r)
}

// OperatorHost makes a host for a duty's work outside the duties. tally may be nil.
func (c *Cluster) OperatorHost(id string, tally *Counters, log *slog.Logger) (*Host, error) {
	d, err := c.draft(c.Dials.SessionTTL, id, tally, log)
	if err != nil {
		return nil, err
	}
	return d.finish(asAuditor)
}

// BackupHost makes a host that takes and prunes backups.
func (c *Cluster) BackupHost(log *slog.Logger) (*Host, error) {
	d, err := c.draft(c.Dials.SessionTTL, "backup", nil, log)
	if err != nil {
		return nil, err
	}
	d.ScanAt = c.Checked.Rows
	return d.finish(asBackup)
}

// BucketHost makes a host for Nova's own objects, such as backups, holds and questions. It refuses every use of a row.
func (c *Buckets) BucketHost() (*Host, error) {
	return c.draftOn(noRows{}, "backup", nil, c.Log).finish(asBackup)
}

// RestoreRows is the metastore as a restore fills it.
type RestoreRows interface {
	meta.Metastore
	Rows(ctx context.Context, rev int64, from, end string, limit int) (core.Reply, error)
}

// RestoreHost makes the host of a restore.
func (c *Buckets) RestoreHost(rows RestoreRows, interceptor driver.Interceptor) (*Host, error) {
	d := c.draftOn(rows, "backup", nil, c.Log)
	d.ScanAt, d.Interceptor = rows.Rows, interceptor
	return d.finish(asBackup)
}

// TrialHost makes the host of a restore on temporary rows.
func (c *Buckets) TrialHost(id string, rows meta.Metastore, interceptor driver.Interceptor, now func() core.Ms) (*Host, error) {
	d := c.draftOn(rows, id, nil, c.Log)
	d.Interceptor, d.Now = interceptor, now
	return d.finish(asTrial)
}

// HelperHost makes a host for a command's few requests to some stores.
func (c *Cluster) HelperHost(id string, log *slog.Logger, stores map[core.Store]driver.ObjectStore) (*Host, error) {
	d, err := c.draft(c.Dials.SessionTTL, id, nil, log)
	if err != nil {
		return nil, err
	}
	d.Stores = stores
	return d.finish(asHelper)
}

// InspectorHost is HelperHost for a command that reads everything, within budgets, and reports its findings itself.
func (c *Cluster) InspectorHost(id string, stores map[core.Store]driver.ObjectStore, bytes *driver.Budget, requests map[core.Store]*driver.Budget) (*Host, error) {
	d, err := c.draft(c.Dials.SessionTTL, id, nil, c.Log)
	if err != nil {
		return nil, err
	}
	d.Stores, d.Bytes, d.Requests, d.OnNote = stores, bytes, requests, nil
	return d.finish(asHelper)
}
