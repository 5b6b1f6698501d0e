package demo

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"nova/cmd/internal/upgrade"
	"nova/core"
	"nova/core/keys"
	"nova/internal/shipped"
	"nova/prod/admin"
	"nova/prod/admin/verify"
	"nova/prod/cluster"
	"nova/prod/embedded"
	"nova/prod/journal"
	"nova/prod/meta/etcd"
	"nova/prod/star"
	"nova/prod/store"
)

// Config says what to demonstrate.
type Config struct {
	Data     string   // directory; "" is one that is removed when all is well, or ctx ends
	Inputs   []string // files; none: generated texts
	Progress io.Writer
	Log      *slog.Logger
	Dials    core.Dials // cluster.Local
	// Drain is how long the queues may go without any progress before the demo
	// gives up; 0 is 30 s, or four read graces if that is longer.
	Drain time.Duration
	// ObjectCache runs one instance of an object cache; deletes go through it.
	ObjectCache bool
	// Versioned turns versioning on in the buckets.
	Versioned bool
	// Bucket, unless nil, replaces the embedded S3. The demo then lengthens Dials to suit the store, and
	// never continues an earlier run. ObjectCache and Versioned do not apply.
	Bucket *Bucket
}

// Buckets are the S3 buckets of a local cluster, by class.
var Buckets = shipped.Buckets

// Prefix is where a local cluster lives in its etcd.
const Prefix = shipped.EtcdPrefix

// A cluster in a data directory records what its machines do, so that a failure can be looked at
// afterwards: in the directory JournalDir, in at most JournalCap bytes.
const (
	JournalDir = "journal"
	JournalCap = 64 << 20
)

// Open opens the cluster of an embedded stack, and makes it first if there is none.
func Open(ctx context.Context, c cluster.Config) (*cluster.Cluster, error) {
	if _, err := cluster.Init(ctx, c, cluster.InitOptions{Name: upgrade.LocalName}); err != nil {
		return nil, err
	}
	return cluster.Open(ctx, c)
}

// LocalConfig says where the cluster of an embedded stack is.
func LocalConfig(stack *embedded.Stack, dials core.Dials, log *slog.Logger) cluster.Config {
	return cluster.Config{
		Meta:    etcd.Database{Client: stack.Client(), Prefix: Prefix},
		S3:      store.Config{URL: stack.S3.URL, Region: stack.S3.Region, AccessKey: stack.S3.AccessKey, SecretKey: stack.S3.SecretKey, AllowVersioning: stack.S3.Versioned},
		Buckets: Buckets, Dials: dials, Log: log,
	}
}

// AllBuckets are the buckets that a local stack must have.
func AllBuckets() (all []string) {
	for _, of := range Buckets {
		all = append(all, of...)
	}
	return all
}

// demo is one run.
type demo struct {
	cfg      Config
	progress *progress
	tally    *cluster.Counters
	cluster  *cluster.Cluster
	session  *star.Session
	stars    [core.Classes]*starKeeper
	cache    *objectCache // nil: there is none
	inputs   []*input
	report   *Report
	link     link

	total  int64
	passes atomic.Int64 // reads of whole inputs while the auditors worked

	mu sync.Mutex // guards report.Failures
}

// Run runs the demo. An error says that the demo did not come to its end. If it did, and found
// something wrong, the report is not OK.
func Run(ctx context.Context, cfg Config) (*Report, error) {
	began := time.Now()
	ins, err := inputs(cfg.Inputs)
	if err != nil {
		return nil, err
	}
	isTemporary := cfg.Data == ""
	if isTemporary {
		if cfg.Data, err = os.MkdirTemp("", "nova-demo-"); err != nil {
			return nil, fmt.Errorf("make a directory for the demo's data: %w", err)
		}
	}
	cfg.Dials.TailFillFloor = 1 << 20 // The small streams each have one object, so that GC has something to move.
	d := &demo{cfg: cfg, inputs: ins, tally: &cluster.Counters{}, report: &Report{Data: cfg.Data}}
	for _, in := range ins {
		d.total += in.size
	}
	d.progress = newProgress(cfg.Progress, d.state)
	defer d.progress.close()
	start := d.startEmbedded
	if cfg.Bucket != nil {
		start = d.startOnBucket
	}
	on, err := start(ctx)
	if err == nil {
		err = d.closeStores(on, d.runOn(ctx, on))
	}
	switch passed := err == nil && d.report.OK; {
	case !isTemporary:
	case passed || on == nil || ctx.Err() != nil:
		err = errors.Join(err, os.RemoveAll(cfg.Data))
	default:
		d.progress.say("The data is kept in %s", cfg.Data)
	}
	if err != nil {
		return nil, err
	}
	d.report.Seconds = time.Since(began).Seconds()
	return d.report, nil
}

// closeStores closes the stores after a run that has ended with the error ran. A folder that stays in the
// user's bucket is named whatever else has happened, and makes a finished run fail.
func (d *demo) closeStores(on *stores, ran error) error {
	err := on.close()
	if !errors.As(err, new(leftError)) {
		return errors.Join(ran, err)
	}
	if ran == nil {
		d.addFailure("%v", err)
		d.report.OK = false
	}
	d.progress.say("FAILED: %v", err)
	return ran
}

// runOn opens a cluster on the stores, runs the acts, and stops the cluster.
func (d *demo) runOn(ctx context.Context, on *stores) (err error) {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	var late <-chan time.Time
	if on.within > 0 {
		late = time.After(on.within)
	}
	go func() {
		select {
		case lost := <-on.lost:
			cancel(lost)
		case <-late:
			cancel(fmt.Errorf("the demo has not ended after %v: run it with --log-level warn to see which requests fail", on.within))
		case <-ctx.Done():
		}
	}()
	defer func() {
		if cause := context.Cause(ctx); err != nil && cause != nil && !errors.Is(err, cause) {
			err = fmt.Errorf("%w: %w", err, cause)
		}
	}()
	d.cluster, err = Open(ctx, on.cluster)
	if err != nil {
		return err
	}
	defer d.cluster.Close()
	d.cluster.Journal, err = journal.Open(journal.Config{Dir: filepath.Join(on.dir, JournalDir), MaxBytes: JournalCap, Log: d.cfg.Log})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, d.cluster.Journal.Close()) }()
	d.session, err = star.NewSession(d.cluster, d.tally)
	if err != nil {
		return err
	}
	defer func() { _ = d.session.Close(context.WithoutCancel(ctx)) }()
	for class := range d.stars {
		d.stars[class] = &starKeeper{d: d, id: "demo-" + core.Class(class).String(), class: core.Class(class)}
		defer d.stars[class].kill() // after an error: in good order they are closed
	}
	return d.runActs(ctx)
}

// runActs runs the acts of the demo, one after the other.
func (d *demo) runActs(ctx context.Context) error {
	// 1. Take the inputs in. Nobody settles yet, so every record is in a slot.
	if err := d.takeIn(ctx); err != nil {
		return err
	}
	// 2. Read everything back, and compare.
	d.progress.enter("Reading every record back, and comparing it with its line.")
	if err := d.compareAll(ctx, func(r *InputReport, ok bool) { r.Before = ok }); err != nil {
		return err
	}
	// 3. Two auditors work, while a reader reads, small streams live and die, and
	// one of the auditors is killed.
	if err := d.audit(ctx); err != nil {
		return err
	}
	// 4. Read everything back again, from the settled objects.
	d.progress.enter("Reading every record back again, now from the compacted objects.")
	if err := d.compareAll(ctx, func(r *InputReport, ok bool) { r.After = ok }); err != nil {
		return err
	}
	// 5. The laws.
	d.progress.enter("Checking the invariants: the metastore knows every object, and every index entry leads to its records.")
	var v verify.Verdict
	err := d.untilAnswered(ctx, func() (err error) {
		v, err = admin.Verify(ctx, d.cluster, verify.Options{})
		return err
	})
	if err != nil {
		return err
	}
	d.conclude(v)
	return nil
}

// conclude fills the report in.
func (d *demo) conclude(v verify.Verdict) {
	r, t := d.report, d.tally
	r.Verify, r.Standing = v, v.Standing
	r.Reads = d.passes.Load()
	r.Work = Work{
		SettledBytes: t.Of(core.NoteSettleBytes), SettledOutputs: t.Of(core.NoteSettleOutput),
		SlotsWritten: t.Of(core.NoteSlotCommitted), SlotsTrimmed: t.Of(core.NoteSlotsTrimmed),
		ObjectsReaped:  t.Of(core.NoteReapDeleted),
		OrphansJudged:  t.Of(core.NoteOrphanReclaimed) + t.Of(core.NoteOrphanVisible) + t.Of(core.NoteOrphanNothing),
		OrphansDeleted: t.Of(core.NoteOrphanReclaimed), UploadsAborted: t.Of(core.NoteOrphanUploadAborted),
		ChainsSettled: t.Of(core.NoteChainSettled), StreamsGone: t.Of(core.NoteTeardownFinal),
		GCMoved: t.Of(core.NoteGCMoved), Retained: t.Of(core.NoteRetentionTrimmed),
	}
	if d.cache != nil {
		r.Work.CacheDeletes = d.cache.Stats().Deletes
		if r.Work.CacheDeletes == 0 && r.Work.ObjectsReaped+r.Work.SlotsTrimmed > 0 {
			d.addFailure("what was deleted did not go through the object cache")
		}
	}
	r.Duties = map[string]cluster.DutyCount{}
	for q := range keys.Queue(keys.Queues) {
		r.Duties[q.String()] = t.Duty(q)
	}
	for _, in := range d.inputs {
		r.Inputs = append(r.Inputs, in.report)
		r.In.Records += in.report.Records - in.report.Already
		r.In.Bytes += in.report.Bytes - in.already
		if !in.report.Before || !in.report.After {
			d.addFailure("stream %s does not hold the lines of %s", in.name, in.path)
		}
	}
	if !v.OK {
		d.addFailure("found %s of invariants", countOf(len(v.Breaches), "violation"))
	}
	if n := t.Of(core.NoteLost); n > 0 {
		d.addFailure("lost %s", countOf(n, "record"))
	}
	for q, n := range v.Standing.Markers {
		if n > 0 {
			d.addFailure("%s left in queue %s", countOf(n, "task"), q)
		}
	}
	if v.Standing.Parked > 0 {
		d.addFailure("%s failed for good", countOf(v.Standing.Parked, "task"))
	}
	r.OK = len(r.Failures) == 0
	if d.cfg.Bucket != nil {
		r.Untried = d.untried()
	}
}

// addFailure notes a reason why the run is not OK.
func (d *demo) addFailure(format string, args ...any) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.report.Failures = append(d.report.Failures, fmt.Sprintf(format, args...))
}

// state is what progress shows below the phase.
func (d *demo) state() string {
	t := d.tally
	took := int64(0)
	for _, in := range d.inputs {
		took += in.seen.Load()
	}
	s := fmt.Sprintf("%s of %s appended", size(min(took, d.total)), size(d.total))
	if n := t.Of(core.NoteSettleBytes); n > 0 {
		s = size(n) + " compacted"
	}
	if n := t.Of(core.NoteSlotsTrimmed); n > 0 {
		s += ", " + countOf(n, "shared object") + " deleted"
	}
	if n := t.Of(core.NoteReapDeleted); n > 0 {
		s += ", " + countOf(n, "object") + " deleted"
	}
	if n := t.Of(core.NoteOrphanReclaimed); n > 0 {
		s += ", " + countOf(n, "orphan") + " deleted"
	}
	return s
}
