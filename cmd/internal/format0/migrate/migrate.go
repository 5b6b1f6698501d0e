// Package migrate moves the streams of a stopped cluster from format 0 to today's format.
//
// Each stream is copied under a new id, beside its old rows and objects, and read back with
// today's reader. One row then records that everything is verified. Only after that do the old rows
// go, the copies get their names, etcd is backed up, and the old objects go. Every step derives its
// work from what is stored, so a run that is killed anywhere finishes when it is repeated.
package migrate

import (
	"context"
	"errors"
	"fmt"
	"sync"

	"golang.org/x/sync/errgroup"

	"nova/cmd/internal/format0/stored"
	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/prod/cluster"
	"nova/prod/s2"
	"nova/prod/star"
)

// parallelStreams is how many streams are worked on at once. Each holds one output in memory.
const parallelStreams = 8

// deleteByHand ends a report that old objects are kept.
const deleteByHand = "Delete chain/ and data/ at the buckets' roots once no cluster of format 0 uses them"

// Options say how to migrate.
type Options struct {
	AcceptLost bool              // see stored.Cluster
	Report     func(line string) // takes lines for the operator, one at a time
	Sync       func()            // makes the copies durable, where the store does not; may be nil
}

type migration struct {
	Options
	reporting   sync.Mutex
	rows        stored.Rows
	old         *stored.Cluster
	bucketNames [core.Classes][]string

	cluster *cluster.Cluster
	session *star.Session
	buckets *stored.Buckets // today's
	lock    core.Version
	plan    plan
}

func connect(c cluster.Config, o Options) (*migration, error) {
	for class, buckets := range c.Buckets {
		if len(buckets) == 0 {
			return nil, fmt.Errorf("no bucket for class %s: give it at least one", core.Class(class))
		}
	}
	roots, err := stored.Connect(c, format.Cluster{})
	rows := stored.Rows{Meta: c.Meta}
	old := &stored.Cluster{Rows: rows, Buckets: roots, AcceptLost: o.AcceptLost}
	return &migration{Options: o, rows: rows, old: old, bucketNames: c.Buckets}, err
}

// Check reads every record, unless a migration has begun, and reports what cannot be kept as it
// is. It writes nothing: if it fails, the old release still starts.
func Check(ctx context.Context, c cluster.Config, o Options) error {
	m, err := connect(c, o)
	if err != nil {
		return err
	}
	defer m.old.Buckets.Close()
	if row, err := m.rows.Get(ctx, planKey); err != nil || row.Rev != 0 {
		return err
	}
	if err := m.checkUnmarked(ctx); err != nil {
		return err
	}
	return m.eachStream(ctx, "read every record of format 0", m.checkStream)
}

func (m *migration) checkStream(ctx context.Context, s *stored.Stream) error {
	if s.Overwritten {
		m.report("%q: a later release overwrote its settings; it gets the standard class and no age policy (see nova stream set)", address(s.Stream))
	}
	if s.Overwritten && s.End == 0 {
		m.report("%q has no records, and its next is number 0, even if it had some that expired", address(s.Stream))
	}
	if now := descriptor(s); address(now) != address(s.Stream) && (s.Bucket != "default" || now.Name != s.Name) {
		m.report("%q becomes %q", address(s.Stream), address(now))
	}
	large := 0
	err := m.old.Read(ctx, s, s.First, 0, func(r stored.Range) error {
		if r.Records == nil {
			m.report("%q: the records from %d to %d are lost", address(s.Stream), r.First, r.End-1)
		}
		for _, record := range r.Records {
			if new(s2.Record).MeteredSize()+len(record.Data) > s2.MaxBatchSize {
				large++
			}
		}
		return nil
	})
	if large > 0 {
		m.report("%q: %d records exceed 1 MiB; they are kept, but S2 clients may stop at them: read them as lines, or by the old routes", address(s.Stream), large)
	}
	return err
}

// Run migrates a cluster in which no process runs or can start.
func Run(ctx context.Context, c cluster.Config, cluster *cluster.Cluster, session *star.Session, o Options) error {
	m, err := connect(c, o)
	if err != nil {
		return err
	}
	defer m.old.Buckets.Close()
	if m.buckets, err = stored.Connect(c, cluster.Identity().Cluster); err != nil {
		return err
	}
	defer m.buckets.Close()
	m.cluster, m.session = cluster, session
	restore, err := m.rows.Get(ctx, keys.Restored(cluster.Generation))
	if err != nil {
		return err
	}
	if restore.Rev != 0 {
		return m.finishRestored(ctx, restore.Version)
	}
	for _, step := range []func(context.Context) error{
		m.takeLock, m.loadPlan, m.copyAndVerify,
		m.deleteStreamRows, m.deleteBatchMarkers, m.finishCuts, m.nameStreams, m.retryParked, m.deleteObjects, m.finish,
	} {
		if err := step(ctx); err != nil {
			return err
		}
	}
	return nil
}

func (m *migration) copyAndVerify(ctx context.Context) error {
	if m.plan.Verified {
		return nil
	}
	if err := m.checkUnmarked(ctx); err != nil {
		return err
	}
	if err := m.eachStream(ctx, "copy the streams", m.copyStream); err != nil {
		return err
	}
	if err := m.eachStream(ctx, "read the copies back", m.verifyStream); err != nil {
		return err
	}
	if err := m.checkUnmarked(ctx); err != nil { // A run on a copy of etcd may have been faster.
		return err
	}
	if m.Sync != nil {
		m.Sync()
	}
	foreign, err := m.old.FindForeign(ctx, m.cluster.Identity().Stores)
	if err != nil {
		return err
	}
	if m.plan.Shared = foreign != ""; m.plan.Shared {
		m.report("no row names %q, so another cluster may share the buckets: all old objects are kept. %s", foreign, deleteByHand)
	}
	m.report("the copies are verified: delete format 0")
	m.plan.Verified = true
	return m.commit(ctx, m.plan.put())
}

// eachStream is one pass over the old streams.
func (m *migration) eachStream(ctx context.Context, pass string, do func(context.Context, *stored.Stream) error) error {
	m.report("%s", pass)
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(parallelStreams + 1)
	group.Go(func() error {
		if err := m.old.Load(ctx); err != nil {
			return err
		}
		return m.old.Streams(ctx, func(s *stored.Stream) error {
			group.Go(func() error {
				if err := do(ctx, s); err != nil {
					return fmt.Errorf("stream %q: %w", address(s.Stream), err)
				}
				return nil
			})
			return ctx.Err()
		})
	})
	err := group.Wait()
	if stored.IsLoss(err) && !m.AcceptLost {
		return fmt.Errorf("%w: check --s3 and the buckets, put the object back, or give up its records with --accept-lost", err)
	}
	return err
}

// ErrLostLock ends a run that has stalled for longer than its lease.
var ErrLostLock = errors.New("this run has lost its lock in etcd")

// commit applies writes while this run holds the lock.
func (m *migration) commit(ctx context.Context, writes ...core.Write) error {
	applied, err := m.session.Commit(ctx, append(writes, core.If(m.lock))...)
	if err == nil && !applied {
		err = ErrLostLock
	}
	return err
}

func (m *migration) report(line string, args ...any) {
	m.reporting.Lock()
	defer m.reporting.Unlock()
	m.Report(fmt.Sprintf(line, args...))
}

func address(s format.Stream) string { return s.Bucket + "/" + s.Name }
