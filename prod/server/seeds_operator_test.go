package server

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"pgregory.net/rapid"

	"nova/core"
	coreadmin "nova/core/admin"
	"nova/core/format"
	"nova/core/keys"
	copies "nova/core/mirror"
	"nova/core/serve"
	"nova/internal/shipped"
	"nova/internal/testkit/memstores"
	"nova/internal/testkit/steptest"
	"nova/internal/testkit/tier"
	"nova/prod/admin"
	"nova/prod/auditor"
	"nova/prod/cluster"
	"nova/prod/gate"
	"nova/prod/meta"
	"nova/prod/meta/leases"
	"nova/prod/mirror"
	"nova/prod/restore"
	"nova/prod/star"
	"nova/prod/star/records"
	"nova/prod/store"
)

// An operator stops, kills and replaces a server, gives orders, and moves the cluster between buckets, in any order.
// Each server that starts has every acknowledged record and every order. A start on a bucket that may lack
// records is refused and changes nothing, and the right order of a move is never refused.
func TestSeedsOfAnOperator(t *testing.T) {
	tier.Long(t)
	rapid.Check(t, steptest.Property(func(c *steptest.Case) {
		s := newOperatorSeed(t, c)
		defer func() { s.end(true) }()
		s.append()
		steps := map[string]func(){
			"append": s.append, "stop": s.stop, "restart": s.restart, "copy": s.copy, "start on the copy": s.startOnCopy,
			"move": s.move, "move too early": s.moveTooEarly, "go back": s.goBack, "replace": s.replace, "rehearse": s.rehearse,
			"pause": s.pause, "resume": s.resume, "decommission": s.decommission, "wait": func() { time.Sleep(20 * time.Second) },
		}
		for range 8 {
			steps[steptest.Pick(c, "step", "pause", "move too early", "restart", "move", "wait", "replace", "go back",
				"copy", "stop", "start on the copy", "append", "rehearse", "decommission", "resume")]()
			s.checkOrders()
		}
		s.append()
	}))
}

// objects is the content of a bucket.
type objects = map[string]string

type operatorSeed struct {
	*steptest.Case
	tb       testing.TB
	dials    core.Dials
	meta     *memstores.Stores
	embedded bool // the metastore starts with the server

	former, home, target objects
	moves                int
	large                atomic.Bool // the listing of the settled objects takes longer than a start may
	copied, current      bool        // a run has written to the target; and has finished since the last server ended
	undecided            bool        // a run was interrupted since then, perhaps after its last write

	star            *star.Star // nil: no server runs
	end             func(killed bool)
	stream, records uint64
	pausedUntil     core.Ms
	decommissioned  int64 // stars; each has its number as its name
}

// caseTB ends the stores with the case.
type caseTB struct {
	testing.TB
	c *steptest.Case
}

func (t caseTB) Cleanup(f func()) { t.c.Cleanup(f) }

func newOperatorSeed(t *testing.T, c *steptest.Case) *operatorSeed {
	s := &operatorSeed{Case: c, tb: caseTB{t, c}, dials: shipped.Dials(), home: objects{}, target: objects{}, end: func(bool) {}}
	c.Latency, s.dials.Shards, s.embedded = time.Millisecond, 1, steptest.Pick(c, "embedded", true, false)
	s.emptyMetastore()
	return s
}

func (s *operatorSeed) must(err error) {
	s.Helper()
	if err != nil {
		s.Fatal(err)
	}
}

func (s *operatorSeed) emptyMetastore() {
	s.meta = memstores.Start(s.tb, s.dials)
	s.meta.AllowDamage() // Its judge does not see the objects.
}

// namedBucket has its own address, by which runs tell their targets apart.
type namedBucket struct {
	*memstores.Directory
	address string
}

func (b namedBucket) Location() (bucket, address string) { return b.Name, b.address }

// config is that of one process, whose requests to the bucket fail once it is dead.
func (s *operatorSeed) config(bucket objects, isDead func() bool) cluster.Config {
	call := func(ctx context.Context, name string, effect func() core.Reply) (core.Reply, error) {
		if isDead() {
			return core.Reply{}, steptest.ErrFault
		}
		if s.large.Load() && strings.HasSuffix(name, "/data/") {
			time.Sleep(openWithin + time.Second)
		}
		return steptest.Call(ctx, s.Case, name, effect)
	}
	target := namedBucket{&memstores.Directory{Name: "std", Call: call, Objects: bucket}, fmt.Sprint("/", s.moves)}
	return cluster.Config{
		Meta: s.meta.Meta, Dials: s.dials, Log: slog.New(slog.DiscardHandler), Unprobed: true,
		S3: store.Config{Backend: target}, Buckets: [core.Classes][]string{{"std"}, {"std"}},
	}
}

func never() bool { return false }

const pauseLasts = 50 * time.Second

// start returns once the server serves all records, or is refused.
func (s *operatorSeed) start(bucket objects, server Config) error {
	if s.embedded && s.star == nil {
		s.meta.ReplaceLeases(func(row core.Row) core.Ms {
			granted := core.Ms(pauseLasts.Milliseconds())
			auditor, _, notInLog := keys.ParseDiary(row.Key)
			isAuditLog := notInLog == nil && !strings.HasPrefix(auditor, "member.") && !strings.HasPrefix(auditor, "usage.")
			outlasts := isAuditLog || row.Key == keys.Pause(keys.Reap)
			if left := leases.Left(row, granted, 0); left > granted || (left > 0) != outlasts {
				s.Errorf("only a pause and the audit log outlast a restart, and no clock prolongs it: %s gets %d ms", row.Key, left)
			}
			return leases.Left(row, granted, cluster.WallClock())
		})
	}
	var dead atomic.Bool
	config, opened, ended := s.config(bucket, dead.Load), make(chan *cluster.Cluster), make(chan error, 1)
	server.Log, server.Unready = config.Log, func(string) {}
	server.Connect = func(context.Context) (Connection, error) { return Connection{Config: config, Close: func() {}}, nil }
	server.Roles = func(ctx context.Context, on *cluster.Cluster) (Roles, error) {
		opened <- on
		<-ctx.Done()
		return Roles{}, nil
	}
	ctx, cancel := context.WithTimeout(s.Context(), 2*time.Hour)
	s.Cleanup(cancel)
	go func() { ended <- Run(ctx, server) }()
	select {
	case err := <-ended:
		return err
	case on := <-opened:
		if s.star != nil {
			s.Fatal("no two servers may run on different buckets")
		}
		s.serve(ctx, on, func(killed bool) { dead.Store(killed); cancel(); <-ended }) //nolint:errcheck // The judges look at the stores.
		return nil
	}
}

func (s *operatorSeed) serve(ctx context.Context, on *cluster.Cluster, exit func(killed bool)) {
	leader, err := star.Start(on, star.Config{ID: fmt.Sprint(s.decommissioned)})
	s.must(err)
	auditor, err := auditor.Start(on, auditor.Config{ID: "auditor"})
	s.must(err)
	s.star, s.current, s.undecided = leader, false, false
	s.end = func(killed bool) {
		s.star, s.end = nil, func(bool) {}
		defer exit(killed)
		if killed {
			leader.Kill()
			auditor.Kill()
		} else {
			s.must(errors.Join(leader.Close(ctx), auditor.Close(ctx), on.LastBackup(ctx, lastBackupWithin)))
		}
	}
	session, err := star.NewSession(on, nil)
	s.must(err)
	defer func() { _ = session.Close(ctx) }() // It holds no lease.
	if s.stream == 0 {
		s.stream, err = session.Create(ctx, serve.Spec{Bucket: "b", Name: "s"})
		s.must(err)
	}
	next, err := leader.Open(ctx, s.stream)
	s.must(err)
	var read uint64
	_, err = session.Read(ctx, s.stream, 0, 0, func(*records.Record) error { read++; return nil })
	if err != nil || next != s.records || read != s.records {
		s.Fatalf("a server must have all %d acknowledged records: its tail is %d, and it reads %d: %v", s.records, next, read, err)
	}
}

func (s *operatorSeed) ensureRunning() {
	if s.star == nil {
		s.must(s.start(s.home, Config{}))
	}
}

func (s *operatorSeed) append() {
	s.ensureRunning()
	pending, err := s.star.Append(s.Context(), s.stream, star.Bodies([]byte("record")))
	s.must(err)
	_, err = pending.Wait(s.Context())
	s.must(err)
	s.records++
}

func (s *operatorSeed) stop() { s.end(steptest.Pick(s.Case, "killed", true, false)) }

func (s *operatorSeed) restart() {
	s.stop()
	s.ensureRunning()
}

func (s *operatorSeed) replace() {
	s.stop()
	s.emptyMetastore()
	takeOver := steptest.Pick(s.Case, "--take-over", true, false)
	s.must(s.start(s.home, Config{TakeOver: takeOver, Restore: !takeOver}))
}

func (s *operatorSeed) copy() {
	s.copyWith(steptest.Pick(s.Case, "the run is", "undisturbed", "interrupted", "overtaken by a start"))
}

func (s *operatorSeed) copyWith(mishap string) {
	var left atomic.Int64
	left.Store(1 << 30)
	if mishap == "interrupted" {
		left.Store(int64(s.Below("after requests", 60)))
	}
	from, to := s.config(s.home, never), s.config(s.target, func() bool { return left.Add(-1) < 0 })
	source := mirror.Source{Config: from.S3, Store: "std"}
	source.IsStopped = func(ctx context.Context, m format.Membership) bool { return restore.IsStopped(ctx, from, "std", m) }
	source.Activity = func(context.Context) mirror.Activity {
		seen := map[bool]mirror.Activity{true: mirror.Active, false: mirror.Inactive}[s.star != nil]
		if mishap == "overtaken by a start" {
			s.ensureRunning()
		}
		return steptest.Pick(s.Case, "activity", seen, mirror.ActivityUnknown)
	}
	target := mirror.Target{Open: func(context.Context) (store.Config, error) { return to.S3, nil }}
	_, err := mirror.Run(s.Context(), source, target, mirror.Options{Log: from.Log})
	if mishap != "interrupted" {
		s.must(err)
	}
	s.copied, s.current, s.undecided = len(s.target) > 0, err == nil && s.star == nil, err != nil && s.star == nil
}

func (s *operatorSeed) move() {
	s.stop()
	s.copyWith("undisturbed")
	if steptest.Pick(s.Case, "a process of a large fleet starts first", false, true) {
		config := s.config(s.target, never)
		config.OpenWithin = openWithin
		s.large.Store(true)
		on, err := cluster.Open(s.Context(), config)
		s.large.Store(false)
		s.must(err)
		on.Close()
	}
	s.startOnCopy()
}

func (s *operatorSeed) moveTooEarly() {
	if steptest.Pick(s.Case, "stopped first", false, true) {
		s.stop()
	}
	s.copy()
	s.append()
	s.stop()
	s.startOnCopy()
}

func (s *operatorSeed) startOnCopy() {
	interrupted := s.undecided
	if s.copied && s.startsOn(s.target, s.current, s.undecided) {
		s.former, s.home, s.target, s.copied = s.home, s.target, objects{}, false
		s.moves++
		if interrupted { // The source may have no record of that run.
			s.former = nil
		}
	}
}

// rehearse moves a clone of the metastore to the copy. The original goes on, to an earlier, the same or a later term.
func (s *operatorSeed) rehearse() {
	s.stop()
	s.copyWith("undisturbed")
	s.meta.Mu.Lock()
	original := s.meta.World.Clone()
	s.meta.Mu.Unlock()
	s.must(s.start(s.target, Config{}))
	s.end(false)
	time.Sleep(time.Second) // Its last requests land.
	s.meta.Locked(func() { s.meta.World.Meta = original.Meta })
	for range 1 + s.Below("restarts", 3) {
		s.append()
		s.stop()
	}
	if err := s.start(s.target, Config{}); !errors.Is(err, mirror.ErrIncomplete) && !errors.Is(err, gate.ErrForked) {
		s.Fatalf("the copy of a rehearsal must be refused: %v", err)
	}
	s.target, s.copied = objects{}, false
	s.moves++
}

func (s *operatorSeed) goBack() {
	if s.former != nil {
		s.stop()
		s.startsOn(s.former, false, false)
	}
}

// startsOn judges a start on another bucket than the home.
func (s *operatorSeed) startsOn(bucket objects, must, may bool) bool {
	before := maps.Clone(bucket)
	if !must && !may {
		s.openWithoutProgress(bucket)
	}
	err := s.start(bucket, Config{TakeOver: steptest.Pick(s.Case, "--take-over", false, true)})
	switch {
	case err == nil && !must && !may:
		s.Fatal("no server may start on a bucket that may lack records")
	case err != nil && (must || !errors.Is(err, mirror.ErrIncomplete)):
		s.Fatalf("only an incomplete bucket may be refused, and as such: %v", err)
	case err != nil && !maps.Equal(before, bucket):
		s.Fatal("a refused start must change nothing")
	case err == nil && !slices.ContainsFunc(slices.Collect(maps.Keys(bucket)), func(key string) bool { return strings.HasSuffix(key, copies.TakenKey) }):
		s.Fatal("a copy to which the cluster has moved must say so")
	}
	return err == nil
}

// failingScan is a metastore that fails the scans from one key.
type failingScan struct {
	meta.Database
	from string
}

func (f failingScan) Rows(ctx context.Context, rev int64, from, end string, limit int) (core.Reply, error) {
	if from == f.from {
		return core.Reply{Outcome: core.Unknown}, steptest.ErrFault
	}
	return f.Database.Rows(ctx, rev, from, end, limit)
}

// openWithoutProgress requires that a failed read of the metastore admits no incomplete bucket.
func (s *operatorSeed) openWithoutProgress(bucket objects) {
	config := s.config(bucket, never)
	config.Meta = failingScan{config.Meta, steptest.Pick(s.Case, "unreadable", keys.TermKey, keys.StampKey)}
	on, err := cluster.Open(s.Context(), config)
	if err == nil {
		on.Close()
	}
	if !restore.IsTransient(err) {
		s.Fatalf("a start that cannot check its bucket must be tried again: %v", err)
	}
}

// command runs an operator's command, in a process of its own.
func (s *operatorSeed) command(looks bool, do func(context.Context, *cluster.Cluster) error) {
	config := s.config(s.home, never)
	config.ReadOnly = looks
	on, err := cluster.Open(s.Context(), config)
	s.must(err)
	defer on.Close()
	s.must(do(s.Context(), on))
}

func (s *operatorSeed) pause() {
	s.ensureRunning()
	s.command(true, func(ctx context.Context, on *cluster.Cluster) (err error) {
		s.pausedUntil, err = auditor.PauseDuties(ctx, on.Metadata, pauseLasts, "a seed", keys.Reap)
		return errors.Join(err, auditor.CopyPauses(ctx, on))
	})
}

func (s *operatorSeed) resume() {
	s.ensureRunning()
	s.pausedUntil = 0
	s.command(true, func(ctx context.Context, on *cluster.Cluster) error {
		return errors.Join(auditor.ResumeDuties(ctx, on.Metadata, keys.Reap), auditor.CopyPauses(ctx, on))
	})
}

// decommission goes as far as the irrevocable record.
func (s *operatorSeed) decommission() {
	s.ensureRunning()
	s.end(false)
	for range 2 {
		time.Sleep(time.Duration(s.dials.RequestLife) * time.Millisecond)
		s.command(false, func(ctx context.Context, on *cluster.Cluster) error {
			session, err := star.NewSession(on, nil)
			s.must(err)
			_, _, err = admin.Decommission(ctx, session.Cluster, coreadmin.Order{Star: fmt.Sprint(s.decommissioned)}, nil)
			return errors.Join(err, session.Close(ctx))
		})
	}
	s.decommissioned++
	if steptest.Pick(s.Case, "replaced at once", true, false) {
		s.replace()
	}
}

func (s *operatorSeed) checkOrders() {
	const slack = 1000 // in which a lease that is over ends
	paused, left := s.meta.Do(core.Get(keys.Pause(keys.Reap))).Outcome == core.OK, s.pausedUntil-cluster.WallClock()
	if (left > 0 && !paused) || (left < -slack && paused) {
		s.Fatalf("a pause must last until its end, and no longer: %d ms are left, and it exists: %t", left, paused)
	}
	from, end := keys.DecommissionsRange()
	if n, err := s.meta.Meta.Count(s.Context(), from, end); n != s.decommissioned {
		s.Fatalf("a decommission must last for good: %d of %d are left: %v", n, s.decommissioned, err)
	}
}
