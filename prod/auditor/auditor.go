package auditor

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"nova/core"
	"nova/core/duty"
	"nova/core/transcript"
	"nova/internal/shipped"
	"nova/prod/auditlog"
	"nova/prod/cluster"
	"nova/prod/driver"
)

// Config says what auditor to run.
type Config struct {
	ID    string
	Cache int64 // bytes of the fetch cache; 0 is 256 MiB
	// StagingBytes bounds a temporary file in StagingDir for slots: see driver.Staging. 0 is no file, and "" is the
	// system's directory for temporary files.
	StagingBytes int64
	StagingDir   string
	StagingFile  driver.StagingFile // unless nil, it is used in place of the temporary file
	// PlannedStaging is the size of file for which rounds of rewrites are planned, if that is more than StagingBytes.
	PlannedStaging int64
	// BesideStars means that the process has stars, whose local copy is in the file.
	BesideStars bool
	// Bytes a second that transit the process, and requests a second to each
	// store, at most; 0 is no bound (requests settle near what a store takes).
	BytesPerSecond, RequestsPerSecond float64
	// DeletesPerSecond is the same for the keys that are deleted in each store. RequestsPerSecond
	// bounds them too.
	DeletesPerSecond float64
	// IdleBackupEvery replaces Dials.BackupEvery while the auditors have no work; 0 never does.
	IdleBackupEvery time.Duration
	Guard           GuardMode         // "" is GuardRefuses
	Counters        *cluster.Counters // may be shared; nil makes one
}

// Auditor runs the eight duties and the scrub in this process.
type Auditor struct {
	id     string
	Host   *cluster.Host
	diary  *auditlog.Log
	cancel context.CancelCauseFunc
	done   chan struct{}
	err    error
}

// Start starts an auditor. It runs until Close or Kill, or its machine
// breaks a contract; Done says so.
func Start(c *cluster.Cluster, cfg Config) (*Auditor, error) {
	if err := c.CheckHome(); err != nil {
		return nil, fmt.Errorf("start an auditor: %w", err)
	}
	if cfg.ID == "" {
		return nil, errors.New("start an auditor: it has no name")
	}
	if cfg.Cache <= 0 {
		cfg.Cache = shipped.FetchCache
	}
	a := &Auditor{id: cfg.ID, done: make(chan struct{})}
	log := c.Log.With("auditor", cfg.ID)
	var err error
	a.diary, err = auditlog.New(c.Checked, &c.Dials, c.Now, cfg.ID, log)
	if err != nil {
		return nil, fmt.Errorf("start auditor %s: %w", cfg.ID, err)
	}
	staging, pauses, cache := newStaging(&cfg, log), newPauseCopies(), driver.NewCache(cfg.Cache)
	staging.YieldTo(func() error { return c.Pressure.MetastoreDisk().Admit() })
	cache.StageIn(staging)
	a.Host, err = c.AuditorHost(cfg.ID, cluster.AuditorParts{
		Cache: cache, IsBehind: a.diary.IsBehind,
		OnNote:         func(n core.Note) { a.diary.Note(n); c.Auditing.Note(a.diary.Process, n, a.diary.While) },
		OnAnswer:       func(e core.Effect, r core.Reply) { a.diary.Answered(e, r); pauses.answered(&e.Op, &r) },
		BytesPerSecond: cfg.BytesPerSecond, RequestsPerSecond: cfg.RequestsPerSecond, DeletesPerSecond: cfg.DeletesPerSecond,
	}, cfg.Counters, log)
	if err != nil {
		staging.Close()
		return nil, fmt.Errorf("start auditor %s: %w", cfg.ID, err)
	}
	a.diary.Process = a.Host.Env.Process
	dials := &a.Host.Env.Dials
	dials.StagedBytes, dials.BusyBytes = shipped.StagedBytes(cfg.Cache, 0)
	if staging != nil {
		dials.StagedBytes, dials.BusyBytes = shipped.StagedBytes(cfg.Cache, max(cfg.StagingBytes, cfg.PlannedStaging))
		if cfg.BesideStars && c.Endpoint.About().Networked { // An ordinary stream then gets no rewrite between two rounds.
			dials.LocalSpread = dials.SpreadSlots
		}
	}
	planWithin(dials, cfg.BytesPerSecond)
	c.Auditing.Begin(a.diary)
	ctx, cancel := context.WithCancelCause(context.Background())
	a.cancel = cancel
	c.Running.Add(ctx, "auditor "+cfg.ID)
	c.Auditing.FetchCache.Store(cache)
	if c.Endpoint.About().Networked {
		c.Auditing.LocalCopy.Store(staging)
	}
	go func() {
		defer close(a.done)
		defer c.Auditing.FetchCache.CompareAndSwap(cache, nil)
		defer staging.Close()
		defer c.Auditing.LocalCopy.CompareAndSwap(staging, nil)
		defer c.Auditing.End(a.Host.Env.Process)
		// Beside it, what makes it prompt; a breach of the machine's contract ends that too.
		watching, stop := context.WithCancel(ctx)
		var watch sync.WaitGroup
		watch.Go(func() { a.watchQueues(watching) })
		watch.Go(func() { a.diary.Run(watching) })
		watch.Go(func() {
			a.diary.FollowBacklogs(watching, dueCounter(c, a.diary.Process), starsLate(c, a.diary.Process))
		})
		watch.Go(func() { keepBackups(watching, c, a.Host, a.diary, cfg.IdleBackupEvery, log) })
		env := a.Host.Env
		watch.Go(func() { a.keepScrubbing(watching, c, &env, log) })
		watch.Go(func() { keepErasing(watching, c.Metadata, staging) })
		watch.Go(func() { a.watchErasure(watching, c, &env, log) })
		watch.Go(func() { pauses.keep(watching, c, log) })
		for _, store := range c.StoreNames() {
			watch.Go(func() { c.WatchBucket(watching, store) })
		}
		var guarded *auditorGuard
		if cfg.Guard != GuardOff {
			guarded = newGuard(c, cfg.Guard, a, log)
			watch.Go(func() { guarded.writeIncidents(watching) })
		}
		defer watch.Wait()
		defer stop()
		a.err = a.Host.AcrossReconnections(ctx, func() error {
			ctx, stop := c.WhileClockIsAsUnproven(ctx, &a.Host.Env.Unproven)
			defer stop()
			m := &duty.Auditor{}
			root := transcript.Root(m, func(t core.Turn) bool { return m.Step(t, &a.Host.Env) })
			return c.RunGuarded(ctx, a.Host, transcript.Begin{Role: transcript.Auditor, Queues: m.Queues}, root, guarded.forMachine())
		})
	}()
	return a, nil
}

// planWithin narrows the rewrites of a chain to what a byte budget allows in a quarter of the orphan grace, so
// that they seldom exceed the budget to finish: see driver.Options.BeginsOutput.
func planWithin(d *core.Dials, bytesPerSecond float64) {
	if bytesPerSecond <= 0 {
		return
	}
	bytes := bytesPerSecond * float64(d.OrphanGrace/4) / 1000
	d.MemberWidth = max(1, int(min(bytes/float64(d.OutputCap), float64(d.MemberWidth))))
	d.StagedBytes = int64(min(max(bytes, float64(d.SizeTrigger)), float64(d.StagedBytes)))
	d.BusyBytes = min(d.BusyBytes, d.StagedBytes)
}

// Name is the name that the auditor was given.
func (a *Auditor) Name() string { return a.id }

// Process names this start of the auditor, as its registration does.
func (a *Auditor) Process() string { return a.Host.Env.Process }

// Done is closed when the auditor has ended; Err then says why.
func (a *Auditor) Done() <-chan struct{} { return a.done }

// errStopped is a cancellation, so that the requests that it ends do not count as failures of a store.
var errStopped = fmt.Errorf("the auditor was stopped: %w", context.Canceled)

// Err is why the auditor ended; call it once Done is closed.
func (a *Auditor) Err() error {
	if errors.Is(a.err, errStopped) {
		return nil
	}
	return a.err
}

// Close stops the auditor where it is, which is how every auditor stops, and
// gives its shards to the others at once.
func (a *Auditor) Close(ctx context.Context) error {
	a.cancel(errStopped)
	<-a.done
	a.diary.Close(ctx)
	if err := a.Host.ReleaseLeases(ctx); err != nil {
		return errors.Join(a.Err(), fmt.Errorf("close auditor %s: %w", a.id, err))
	}
	return a.Err()
}

// Kill drops the auditor as a crash would: its leases run out on their own.
func (a *Auditor) Kill() {
	a.cancel(errStopped)
	<-a.done
	a.diary.Drop()
	a.Host.EndAsCrash()
}
