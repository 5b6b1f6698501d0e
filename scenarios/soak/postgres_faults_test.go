package soak

import (
	"errors"
	"net/http"
	"regexp"
	"strings"
	"testing"

	"nova/internal/testkit/pgtest"
	"nova/internal/testkit/tier"
	"nova/prod/client"
	"nova/prod/s2"
	"nova/scenarios/internal/fleet"
)

var wordEtcd = regexp.MustCompile(`(^|[ "])etcd\b.*`) // It stays in the labels of metrics and logs.

func (p *pair) namesNoEtcd(text string) {
	p.t.Helper()
	if found := wordEtcd.FindString(text); found != "" {
		p.t.Errorf("PostgreSQL is called %s", found)
	}
}

// awaitStatus waits for a verdict with some words.
func (p *pair) awaitStatus(healthy bool, says string) {
	p.t.Helper()
	await(p.t, "the status says "+says, func() bool {
		status, err := p.Run(p.nova, append([]string{"status"}, p.flags...)...)
		p.namesNoEtcd(status)
		return (err == nil) == healthy && strings.Contains(status, says)
	})
}

func (p *pair) createFails() {
	p.t.Helper()
	err := p.Client(fleet.NoRetries, p.processes[0]).Stream(client.DefaultBasin, "refused").Create(p.t.Context(), s2.StreamConfig{})
	if err == nil {
		p.t.Fatal("a stream was created")
	}
	p.namesNoEtcd(err.Error())
}

func TestPostgresStatusSaysWhyNothingCommits(t *testing.T) {
	tier.Tools(t)
	t.Parallel()
	for _, c := range []struct {
		says   string
		reads  bool // go on
		inject func(s *pgtest.Server) (mend func())
	}{
		{"no synchronous standby is connected", false, func(s *pgtest.Server) func() {
			standby := s.Standby(true)
			standby.Stop()
			return standby.Restart
		}},
		{"its disk is full", true, func(s *pgtest.Server) func() {
			defer s.Restart() // The stars then cannot give up their registrations.
			return s.FillDisk()
		}},
		{"the database is read-only", true, func(s *pgtest.Server) func() {
			s.Set("default_transaction_read_only", "on")
			return func() { s.Set("default_transaction_read_only", "off") }
		}},
		{"NO ANSWER", false, func(s *pgtest.Server) func() {
			s.Stop()
			return s.Restart
		}},
	} {
		t.Run(c.says, func(t *testing.T) {
			p := newPair(t)
			p.start()
			load := p.NewLoad(p.churn.client, 4)
			appendSome(t, load)
			mend := c.inject(p.Postgres)
			p.createFails()
			p.awaitStatus(false, c.says)
			if c.reads {
				p.must(load.ReadBack(4))
				await(t, "a server that serves reads is ready", func() bool { return p.processes[0].Probe("/readyz") == http.StatusOK })
			}
			mend()
			appendSome(t, load)
			p.must(load.ReadBack(4))
			p.awaitStatus(true, "HEALTHY")
		})
	}
}

func appendSome(t *testing.T, load *fleet.Load) {
	enough := load.Stats().Acked + 20
	defer load.Offer(50)()
	await(t, "appends are acknowledged", func() bool { return load.Stats().Acked >= enough })
}

func TestPostgresOutlivesAClientThatVanishesWithTheLock(t *testing.T) {
	tier.Tools(t)
	p := newPair(t)
	proxy := p.Postgres.Proxy()
	vanishing := p.server("--postgres", proxy.URL)
	p.use(p.server())
	p.must(errors.Join(p.processes[0].Start(p.nova), vanishing.Start(p.nova)))
	stop := p.work()
	proxy.CutNextWrite()
	p.Postgres.Await(`SELECT count(*) FROM pg_stat_activity WHERE state = 'active' AND wait_event = 'ClientRead'
		AND query_start < now() - interval '0.5 s'`, "1")
	vanishing.Kill()
	p.change("after the cut")
	p.awaitServed()
	stop()
	p.expectIntact()
}
