package restore

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"testing"
	"time"

	"pgregory.net/rapid"

	"nova/core"
	coreadmin "nova/core/admin"
	"nova/core/format"
	"nova/core/keys"
	"nova/core/serve"
	"nova/internal/testkit/memstores"
	"nova/internal/testkit/steptest"
	"nova/prod/admin"
	"nova/prod/admin/verify"
	"nova/prod/auditor"
	"nova/prod/cluster"
	"nova/prod/star"
	"nova/prod/star/ingest"
	"nova/prod/star/records"
	"nova/prod/store"
)

// A cluster loses its metastore. Restores then fail, are interrupted and overtake each other, and the new
// metastore is rolled back under them. The rows are published whole or not at all, and one more restore finishes.
func TestSeedsOfRestores(t *testing.T) {
	rapid.Check(t, steptest.Property(func(c *steptest.Case) {
		s := newRestoreSeed(c)
		rollBack := s.meta.Snapshot()
		c.Pauses(12, 3*time.Millisecond, 10*time.Millisecond, 30*time.Millisecond, 300*time.Millisecond, 3*time.Second)
		c.Step("restore", 3, s.restore)
		c.Faults(4, "meta write", "meta", "std write", "std read", "std list")
		// Few requests decide which of two restores wins, so they get faults of their own.
		c.Faults(2, "meta write "+keys.RestoringKey, "std read "+s.prefix+keys.PausesPrefix,
			"std list "+s.prefix+keys.GenerationsPrefix, "std write "+s.prefix+keys.GenerationsPrefix)
		c.Step("interrupt", 1, func() { s.interrupt() })
		c.Step("snapshot", 2, func() { rollBack = s.meta.Snapshot() })
		c.Step("roll back", 2, func() {
			if !s.isPublished() { // From then on that is the gate's concern.
				rollBack()
				s.Disturb()
			}
		})
		c.Run(s.checkRows)
		s.checkAtRest()
	}))
}

type restoreSeed struct {
	*steptest.Case
	config  cluster.Config
	meta    *memstores.Table
	streams []*acknowledged

	prefix string // of the cluster's objects
	paused bool   // whether the published rows must have the pause

	running, rivals int // restores now, and at most
	succeeded       int
	interrupt       context.CancelFunc
}

// acknowledged is what clients were told of a stream.
type acknowledged struct {
	id      uint64
	records []string
	deleted bool
}

func (s *restoreSeed) must(err error) {
	s.Helper()
	if err != nil {
		s.Fatal(err)
	}
}

func newRestoreSeed(c *steptest.Case) *restoreSeed {
	s := &restoreSeed{Case: c, rivals: 1 + c.Below("rivals", 2), interrupt: func() {}}
	dials, call := cluster.Brisk(), steptest.Caller[core.Reply](c)
	c.Latency, dials.Shards = time.Millisecond, 1
	s.config = cluster.Config{
		Meta: memstores.NewTable(&dials, call), Dials: dials, Log: slog.New(slog.DiscardHandler), Unprobed: true,
		S3:      store.Config{Backend: &memstores.Directory{Name: "std", Call: call, Objects: map[string]string{}}},
		Buckets: [core.Classes][]string{{"std"}, {"std"}},
	}
	_, err := cluster.Init(c.Context(), s.config, cluster.InitOptions{Name: "test"})
	s.must(err)
	s.withCluster(s.serve)
	s.meta = memstores.NewTable(&dials, call)
	s.config.Meta = s.meta
	return s
}

func (s *restoreSeed) withCluster(do func(context.Context, *cluster.Cluster, *star.Session)) {
	ctx, cancel := context.WithTimeout(s.Context(), time.Minute)
	defer cancel()
	c, err := cluster.Open(ctx, s.config)
	s.must(err)
	defer c.Close()
	session, err := star.NewSession(c, nil)
	s.must(err)
	defer func() { _ = session.Close(ctx) }() // A table's lease cannot fail to close.
	do(ctx, c, session)
}

// serve draws the life of the cluster, up to the crash.
func (s *restoreSeed) serve(ctx context.Context, c *cluster.Cluster, session *star.Session) {
	s.prefix = c.Identity().ID + "/"
	s.copyPause(ctx, c)
	leader, err := star.Start(c, star.Config{ID: "s"})
	s.must(err)
	defer leader.Kill()
	last := &acknowledged{deleted: true}
	for i := range 2 + s.Below("requests", 8) {
		switch request := steptest.Pick(s.Case, "request", "append", "append", "create", "back up", "delete"); {
		case request == "create" || last.deleted:
			last = &acknowledged{}
			last.id, err = session.Create(ctx, serve.Spec{Bucket: "b", Name: fmt.Sprint(i)})
			s.must(err)
			s.streams = append(s.streams, last)
			_, err = leader.Open(ctx, last.id)
		case request == "append":
			var p *ingest.Pending
			p, err = leader.Append(ctx, last.id, star.Bodies(fmt.Append(nil, i)))
			s.must(err)
			last.records = append(last.records, fmt.Sprint(i))
			_, err = p.Wait(ctx)
		case request == "back up":
			_, err = BackUp(ctx, c)
		default:
			last.deleted, err = true, session.Delete(ctx, last.id)
		}
		s.must(err)
	}
}

func (s *restoreSeed) copyPause(ctx context.Context, c *cluster.Cluster) {
	h, err := c.HelperHost("pauses", c.Log, c.Routes)
	s.must(err)
	defer h.EndAsCrash()
	until := cluster.WallClock() + core.Ms(auditor.MostPause.Milliseconds())
	key := keys.PauseObject(keys.GC, until)
	create := core.Create(core.Obj{Store: "std", Key: key}, core.LiteralBody(format.Seal(key, "")), c.Dials.NotAfter(c.Now()))
	s.paused = h.Driver.Do(ctx, create).Outcome == core.OK
	if !s.paused {
		s.Fatal("the pause is not copied")
	}
}

// checkPause expects the pause once, and then resumes it as an operator would.
func (s *restoreSeed) checkPause() {
	if paused := s.meta.Apply(core.Get(keys.Pause(keys.GC))).Outcome == core.OK; paused != s.paused {
		s.Fatalf("the restored cluster is paused: %t", paused)
	}
	s.meta.Apply(core.Txn(coreadmin.Resume(keys.GC)...))
	s.paused = false
}

func (s *restoreSeed) isPublished() bool {
	return s.meta.Apply(core.Get(keys.ClusterKey)).Outcome == core.OK
}

func (s *restoreSeed) restore() {
	var o Options
	o.Quick = steptest.Pick(s.Case, "quick", false, true)
	if s.running == s.rivals {
		return
	}
	ctx, cancel := context.WithCancel(s.Context())
	began, wasPublished := time.Now(), s.isPublished()
	s.running, s.interrupt = s.running+1, cancel
	if s.running > 1 {
		s.Disturb()
	}
	s.Go(func() {
		r, err := Restore(ctx, s.config, o)
		s.Lock()
		defer s.Unlock()
		s.Logf("a restore ends after %v: %v", time.Since(began), err)
		if s.running--; err == nil {
			s.succeeded++
		}
		switch {
		case s.succeeded > 1:
			s.Error("two restores of one metastore succeed")
		case len(r.Losses) > 0:
			s.Errorf("a restore from an intact bucket reports %q: %v", r.Losses, err)
		case err == nil && (wasPublished || !s.isPublished()):
			s.Errorf("a restore succeeds; the metastore was in use: %t, and is: %t", wasPublished, s.isPublished())
		case err != nil && ctx.Err() == nil && !s.DisturbedSince(began) && (!wasPublished || !errors.Is(err, errInUse)):
			s.Errorf("a restore fails without a fault: %v", err)
		}
	})
}

func (s *restoreSeed) checkRows() {
	if !s.isPublished() {
		return
	}
	s.checkPause()
	for _, want := range s.streams {
		stream, err := format.DecodeStream(s.meta.Apply(core.Get(keys.Stream(want.id))).Val)
		from, end := keys.RefRange(want.id, uint64(max(len(want.records)-1, 0)))
		hasRef := len(s.meta.Apply(core.Scan(from, end, 1)).Rows) > 0
		if isLive := err == nil && !stream.Deleted; isLive == want.deleted || isLive && hasRef != (want.records != nil) {
			s.Fatalf("%+v is published as %+v, %v; its last record has a ref: %t", want, stream, err, hasRef)
		}
	}
}

func (s *restoreSeed) checkAtRest() {
	time.Sleep(time.Second)
	s.Locked(s.restore)
	s.AwaitClients()
	s.Locked(s.checkRows)
	s.withCluster(func(ctx context.Context, c *cluster.Cluster, session *star.Session) {
		for _, want := range s.streams {
			var got []string
			_, err := session.Read(ctx, want.id, 0, 0, func(r *records.Record) error {
				got = append(got, string(r.Body))
				return nil
			})
			if (err != nil) != want.deleted || err == nil && !slices.Equal(got, want.records) {
				s.Fatalf("%+v is restored with %q, %v", want, got, err)
			}
		}
		if verdict, err := admin.Verify(ctx, c, verify.Options{Again: time.Millisecond}); err != nil || !verdict.OK {
			s.Fatalf("the restored cluster: %+v, %v", verdict, err)
		}
	})
}
