package auditor

import (
	"context"
	"log/slog"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"pgregory.net/rapid"

	"nova/core"
	"nova/core/guard"
	"nova/core/incident"
	"nova/core/keys"
	"nova/internal/testkit/memstores"
	"nova/internal/testkit/steptest"
	"nova/prod/auditlog"
	"nova/prod/cluster"
	"nova/prod/store"
)

func TestObjectionsAreGroupedByDutyAndRule(t *testing.T) {
	objection := func(job string, duty core.Branch, rule guard.Rule) guard.Objection {
		return guard.Objection{Job: job, Rule: rule, Why: "why", Effect: core.Effect{Path: core.Path{}.Then(duty)}}
	}
	got := firstOfEachKind([]guard.Objection{
		objection("a", 1, 3), objection("b", 1, 3), objection("c", 1, 2), objection("d", 2, 3), objection("e", 3, 3), objection("f", 1, 3),
	}, nil)
	want := []auditlog.Objection{{Text: "a: rule 3: why", Alike: 2}, {Text: "c: rule 2: why"}, {Text: "d: rule 3: why"}}
	if !slices.Equal(got, want) {
		t.Errorf("%+v, want %+v", got, want)
	}
}

// Jobs delete slots without evidence. Each attempt counts, and an objection that lasts gets an incident file if the
// bucket takes it.
func TestSeedsOfObjections(t *testing.T) {
	rapid.Check(t, steptest.Property(func(c *steptest.Case) {
		must := func(err error) {
			if err != nil {
				c.Fatal(err)
			}
		}
		ctx, dials, call := c.Context(), cluster.Brisk(), steptest.Caller[core.Reply](c)
		var refusesFiles atomic.Bool
		bucket := &memstores.Directory{Name: "a", Objects: map[string]string{}}
		bucket.Call = func(ctx context.Context, name string, effect func() core.Reply) (core.Reply, error) {
			if refusesFiles.Load() && strings.Contains(name, incident.Prefix) {
				return core.Reply{Outcome: core.Refused}, nil
			}
			return call(ctx, name, effect)
		}
		config := cluster.Config{
			Meta: memstores.NewTable(&dials, call), Dials: dials, Log: slog.New(slog.DiscardHandler), Unprobed: true,
			S3: store.Config{Backend: bucket}, Buckets: [core.Classes][]string{{"a"}, {"a"}},
		}
		_, err := cluster.Init(ctx, config, cluster.InitOptions{Name: "test"})
		must(err)
		on, err := cluster.Open(ctx, config)
		must(err)
		defer on.Close()
		a, err := Start(on, Config{ID: "a"})
		must(err)
		must(a.Close(ctx))

		mode, attempts := steptest.Pick(c, "mode", GuardRefuses, GuardReports), 1+c.Below("attempts", 14)
		refusesFiles.Store(c.Below("the bucket refuses", 4) == 3)
		g := newGuard(on, mode, a, on.Log)
		writing, stop := context.WithCancel(ctx)
		defer stop()
		go g.writeIncidents(writing)
		for range attempts {
			queue := steptest.Pick(c, "queue", keys.Reap, keys.Orphan, keys.TrimCheck, keys.GC)
			victim := core.Obj{Store: "a", Key: keys.Slot(queue.String(), 1, 0)} // It names the job.
			e := core.Effect{Path: guard.InQueue(queue, core.Path{}, 0), Op: core.Delete(victim)}
			g.forMachine().Sent(on.Now(), &core.Effect{Path: e.Path, Op: core.Get(keys.Trim(99))})
			g.Replied(e.Path, &core.Reply{Outcome: core.Absent})
			reply, refused := g.Sent(on.Now(), &e)
			if refused != (mode == GuardRefuses) || refused != (reply.Outcome != core.OK) {
				c.Fatalf("the guard answers %v, %t", reply, refused)
			}
			g.Replied(e.Path, &reply)
			time.Sleep(100 * time.Millisecond)
		}
		if counted := int(a.Host.Counters.Objections.Load()); counted != attempts {
			c.Fatalf("%d objections count as %d", attempts, counted)
		}
		files, err := IncidentFiles(ctx, on.Buckets)
		lasts := mode == GuardReports || attempts > 4
		if lasts && (a.Host.Counters.ObjectedJobs.Load() == 0 || (len(files) == 0) != refusesFiles.Load()) {
			c.Fatalf("%d jobs are reported, in %d files: %v", a.Host.Counters.ObjectedJobs.Load(), len(files), err)
		}
	}))
}
