package realstores

import (
	"context"
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"time"

	"nova/core"
	"nova/core/serve"
	"nova/internal/testkit/embeddedtest"
	"nova/prod/cluster"
	"nova/prod/embedded"
	"nova/prod/meta/etcd"
	"nova/prod/star"
	"nova/prod/status"
	"nova/prod/store"
)

// bench is a cluster on embedded stores, and how it is looked at.
type bench struct {
	t       *testing.T
	ctx     context.Context
	cluster *cluster.Cluster
	config  status.Config
	stack   *embedded.Stack
	etcd    etcd.Database
}

// patient returns d with requests, jobs and leases that outlast any stall of a busy machine.
func patient(d core.Dials) core.Dials {
	long := core.SpecDials()
	d.Admission, d.Service, d.Skew, d.RequestLife = long.Admission, long.Service, long.Skew, long.RequestLife
	d.ReadGrace, d.PlanTTL, d.FooterLife = long.ReadGrace, long.PlanTTL, long.FooterLife
	d.OrphanGrace, d.JobDeadline = long.OrphanGrace, long.JobDeadline
	d.SessionTTL = 120_000
	return d
}

const prefix = "nova/"

func configOf(stack *embedded.Stack, d core.Dials) cluster.Config {
	return cluster.Config{
		Meta:    etcd.Database{Client: stack.Client(), Prefix: prefix},
		S3:      store.Config{URL: stack.S3.URL, Region: stack.S3.Region, AccessKey: stack.S3.AccessKey, SecretKey: stack.S3.SecretKey},
		Buckets: [core.Classes][]string{{"nova-standard"}, {"nova-express"}}, Dials: patient(d), Log: slog.New(slog.DiscardHandler),
	}
}

// opened creates the cluster unless it exists, and opens it.
func opened(t *testing.T, cfg cluster.Config) *cluster.Cluster {
	t.Helper()
	if _, err := cluster.Init(t.Context(), cfg, cluster.InitOptions{Name: "test"}); err != nil {
		t.Fatal(err)
	}
	c, err := cluster.Open(t.Context(), cfg)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.Close)
	return c
}

func newBench(t *testing.T) *bench {
	t.Helper()
	stack := embeddedtest.Start(t)
	cfg := configOf(stack, cluster.Brisk())
	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
	t.Cleanup(cancel)
	looks := status.Config{Meta: status.Connected(cfg.Meta), S3: cfg.S3, Buckets: cfg.Buckets, Dials: cfg.Dials}
	return &bench{t, ctx, opened(t, cfg), looks, stack, cfg.Meta.(etcd.Database)}
}

// open opens the overview.
func (b *bench) open() *status.Overview {
	b.t.Helper()
	o, err := status.Open(b.ctx, b.config)
	if err != nil {
		b.t.Fatal(err)
	}
	b.t.Cleanup(o.Close)
	return o
}

func (b *bench) must(err error) {
	b.t.Helper()
	if err != nil {
		b.t.Fatal(err)
	}
}

// put writes rows.
func (b *bench) put(ws ...core.Write) {
	b.t.Helper()
	s, err := b.etcd.Session(1000, slog.New(slog.DiscardHandler))
	b.must(err)
	_, err = s.Txn(b.ctx, ws)
	b.must(err)
}

// fill creates a stream with records that are absorbed.
func fill(ctx context.Context, t *testing.T, s *star.Session, leader *star.Star, name string, records int) uint64 {
	t.Helper()
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	id, err := s.Create(ctx, serve.Spec{Bucket: "b", Name: name})
	must(err)
	_, err = leader.Open(ctx, id)
	must(err)
	var bodies [][]byte
	for i := range records {
		bodies = append(bodies, fmt.Appendf(nil, "%s %d", name, i))
	}
	_, err = leader.Append(ctx, id, star.Bodies(bodies...))
	must(err)
	for ; ; s.Pause(ctx) {
		info, err := s.Info(ctx, id)
		if must(err); info.End == uint64(records) {
			return id
		}
	}
}

// reasonWith finds a reason that has a text.
func reasonWith(t *testing.T, s *status.Status, text string) {
	t.Helper()
	if !strings.Contains(strings.Join(s.Reasons, "\n"), text) {
		t.Errorf("no reason has %q: %q", text, s.Reasons)
	}
}
