package soak

import (
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"nova/internal/testkit/novabin"
	"nova/internal/testkit/pgtest"
	"nova/internal/testkit/tier"
	"nova/prod/client"
	"nova/prod/s2"
	"nova/scenarios/internal/fleet"
)

const (
	restoreWaits = "restore: waiting for old requests"
	seenServed   = "which was seen to run on another database"
)

func (p *pair) awaitLog(says string, s *fleet.Process) {
	p.t.Helper()
	await(p.t, s.Name+" logs "+says, func() bool { return strings.Contains(logOf(s), says) })
}

// withStandby gives the servers a second host.
func (p *pair) withStandby() *pgtest.Server {
	standby := p.Postgres.Standby(false)
	p.flags = append(p.flags, "--postgres", pgtest.URL(p.Postgres, standby))
	return standby
}

// failOver promotes a standby that lacks a change.
func (p *pair) failOver(standby *pgtest.Server) {
	standby.Await("SELECT rev >= "+p.Postgres.SQL("SELECT rev FROM nova.head")+" FROM nova.head", "t")
	standby.Lag()
	p.change("after the lag")
	p.Postgres.Kill()
	standby.Promote()
}

// awaitRestorer returns the server whose restore has ended the old generation, and the other.
func (p *pair) awaitRestorer() (restorer, other *fleet.Process) {
	await(p.t, "a restore begins", func() bool {
		if restorer, other = p.processes[0], p.processes[1]; strings.Contains(logOf(other), restoreWaits) {
			restorer, other = other, restorer
		}
		return strings.Contains(logOf(restorer), restoreWaits)
	})
	return restorer, other
}

// expectService requires that the clients' servers become ready, and have lost nothing.
func (p *pair) expectService() {
	p.t.Helper()
	for _, s := range p.processes {
		await(p.t, s.Name+" is ready", func() bool { return s.Probe("/readyz") == http.StatusOK })
	}
	p.work()()
	p.expectIntact()
}

// The database comes up without its volume. The intact one returns after a restore has begun. Nobody restarts the servers.
func TestPostgresIntactDatabaseReturns(t *testing.T) {
	tier.Soak(t)
	p := newPair(t, localDials)
	empty := pgtest.Start(t)
	p.flags = append(p.flags, "--postgres", pgtest.URL(p.Postgres, empty))
	p.start("--restore")
	p.work()()
	p.Postgres.Stop()
	p.awaitRestorer()
	empty.Kill()
	p.Postgres.Restart()
	p.awaitStarts(2)
	p.expectService()
}

func TestPostgresFailsBackAfterTheRestore(t *testing.T) {
	tier.Soak(t)
	p := newPair(t, localDials)
	standby := p.withStandby()
	p.start("--restore")
	p.work()()
	p.failOver(standby)
	p.awaitStarts(2)
	p.change("on the standby")
	p.work()()
	standby.Kill()
	p.Postgres.Restart()
	p.awaitStarts(3)
	p.expectService()
	p.expectRestores(2)
}

func TestPostgresMistypedSchemaStaysRefused(t *testing.T) {
	tier.Soak(t)
	p := newPair(t, localDials)
	standby := p.withStandby()
	p.start("--restore")
	p.work()()
	p.refused("are running on another database", "--restore", "--postgres-schema=typo")
	for _, s := range p.processes {
		s.Stop()
	}
	p.refused(seenServed, "--restore", "--postgres-schema=typo")
	p.start("--restore")

	p.failOver(standby)
	p.refused(seenServed, "--restore", "--postgres-schema=typo")
	await(t, "a server asks", func() bool { return len(p.Objects("nova/gen/who-*")) > 0 })
	p.refused("are running on another database", "--restore", "--postgres-schema=new-typo") // It yields until they serve.
	p.expectService()
	p.expectRestores(1)
}

// One server knows only the old primary, and the others are started anew after the failover.
func TestPostgresServerWithoutADatabaseBarsNobody(t *testing.T) {
	tier.Soak(t)
	for name, corrected := range map[string]bool{"its URL is corrected": true, "it stays": false} {
		t.Run(name, func(t *testing.T) {
			p := newPair(t, localDials)
			standby := p.withStandby()
			p.start("--restore")
			stranded := p.server("--restore", "--postgres", p.Postgres.URL())
			p.must(stranded.Start(p.nova))
			p.work()()
			p.failOver(standby)
			for _, s := range p.processes {
				s.Stop()
			}
			p.use(p.server("--restore"), p.server("--restore"))
			for _, s := range p.processes {
				p.must(s.Launch(p.nova))
			}
			p.awaitLog("whose metastore does not answer", p.processes[0])
			if corrected {
				stranded.Kill()
				p.must(p.server("--restore").Start(p.nova))
			}
			p.expectService()
			if !corrected { // The old primary returns, and leaves the cluster alone.
				p.Postgres.Restart()
				p.flags[slices.Index(p.flags, "--postgres")+1] = standby.URL()
				p.awaitLog("the cluster runs on another metastore: waiting", stranded)
				p.expectService()
				p.expectRestores(1)
			}
		})
	}
}

func TestPostgresRestorerWithoutItsBucketGivesUpItsTurn(t *testing.T) {
	tier.Soak(t)
	p := newPair(t, localDials)
	p.start("--restore")
	p.work()()
	p.Postgres.Await("DROP SCHEMA nova CASCADE", "")
	restorer, other := p.awaitRestorer()
	mend := restorer.LoseStore(false)
	await(t, "the other server restores", func() bool { return strings.Count(logOf(other), "msg=serving") == 2 })
	mend()
	p.awaitStarts(2)
	p.expectService()
}

// expectNoFailure requires that a server which may not repeat an append takes some for a time.
func (c *trio) expectNoFailure(load *fleet.Load, at *fleet.Process, within time.Duration) {
	c.tb.Helper()
	load.ReadFrom(c.Client(fleet.NoRetries, at))
	before, stop := load.Stats(), load.Offer(20)
	time.Sleep(within)
	stop()
	if got := load.StatsSince(before); len(got.Failed) > 0 || got.Acked == 0 {
		c.tb.Errorf("appends at %s: %v", at.Name, got)
	}
}

func TestPostgresSlowServerGetsNoStreams(t *testing.T) {
	tier.Soak(t)
	t.Parallel()
	c := newTrio(t)
	link := c.Postgres.Proxy()
	sound, slow := c.servers[0], c.Server("slow", "--bucket=nova-standard", "--postgres", link.URL)
	c.start(sound)
	load := c.NewLoad(c.Client(time.Minute, sound), 40)
	c.start(slow)
	link.Delay(700 * time.Millisecond)
	c.awaitStatus("serve-2-standard has stepped aside, because the metastore answers it slowly")
	c.expectNoFailure(load, sound, 40*time.Second)
	if moved := sound.Metric("nova_moved_streams_total"); moved > 0 || slow.Probe("/readyz") != http.StatusServiceUnavailable {
		t.Errorf("the slow server is ready, or was given %v streams", moved)
	}
	link.Delay(0)
	c.awaitStatus("HEALTHY")
	c.must(load.ReadBack(4))
}

func TestPostgresSoundServerEndsItsStayAside(t *testing.T) {
	tier.Soak(t)
	t.Parallel()
	c := newTrio(t)
	flapping, other := c.servers[0], c.servers[1]
	c.start(flapping, other)
	load := c.NewLoad(c.Client(time.Minute, flapping), 4)
	awaitAside := func(s *fleet.Process, want float64) {
		await(t, s.Name+" steps aside or returns", func() bool { time.Sleep(time.Second); return s.Metric("nova_standing_aside") == want })
	}
	for range 6 { // The last stay would take 160 seconds.
		awaitAside(flapping, 0)
		mend := flapping.LoseStore(false)
		awaitAside(flapping, 1)
		mend()
	}
	defer other.LoseStore(false)()
	cut := time.Now()
	if awaitAside(other, 1); time.Since(cut) > 2*time.Minute {
		t.Error("the sound server has waited out its stay")
	}
	expectAppends(t, load)
	c.must(load.ReadBack(4))
}

func TestPostgresServerWithAnothersURLDoesNoHarm(t *testing.T) {
	tier.Soak(t)
	t.Parallel()
	c := newTrio(t)
	c.start(c.servers[:2]...)
	load := c.NewLoad(c.Client(time.Minute, c.servers[0]), 20)
	wrong := c.Server("wrong", "--bucket=nova-standard", "--url", c.servers[1].URL)
	c.must(wrong.Launch(c.nova))
	c.awaitStatus("serve-3-standard has stepped aside")
	expectAppends(t, load)
	c.expectNoFailure(load, c.servers[0], 45*time.Second)
	c.must(load.ReadBack(4))
}

// BenchmarkRecovery measures, with the default settings, how long no append succeeds.
func BenchmarkRecovery(b *testing.B) {
	resumes := func(b *testing.B, c *trio, load *fleet.Load, at *fleet.Process) {
		began, stream := time.Now(), c.Client(fleet.NoRetries, at).Stream(client.DefaultBasin, "probe")
		await(b, "an append succeeds", func() bool {
			time.Sleep(200 * time.Millisecond)
			_, err := stream.Append(b.Context(), client.Batch{Records: []client.Record{client.Text("x")}})
			return err == nil
		})
		b.ReportMetric(time.Since(began).Seconds(), "s-without-service")
		load.ReadFrom(c.Client(time.Minute, at))
		c.must(load.ReadBack(4))
	}
	work := func(b *testing.B, c *trio, at *fleet.Process) *fleet.Load {
		load := c.NewLoad(c.Client(time.Minute, at), 100)
		stop := load.Offer(50)
		time.Sleep(5 * time.Second)
		stop()
		c.must(c.Client(time.Minute, at).Stream(client.DefaultBasin, "probe").Create(b.Context(), s2.StreamConfig{}))
		return load
	}
	b.Run("LaggingStandby", func(b *testing.B) {
		c := newTrio(b)
		standby := c.Postgres.Standby(false)
		flags := []string{"--bucket=nova-standard", "--restore", "--postgres", pgtest.URL(c.Postgres, standby)}
		first, second := c.Server("first", flags...), c.Server("second", flags...)
		c.start(first, second)
		time.Sleep(2 * time.Second) // until the standby has their terms
		standby.Lag()
		load := work(b, c, first)
		c.Postgres.Kill()
		standby.Promote()
		resumes(b, c, load, first)
	})
	for name, end := range map[string]func(*fleet.Process){"Killed": (*fleet.Process).Kill, "Stopped": (*fleet.Process).Stop} {
		b.Run("NewDirectory/"+name, func(b *testing.B) {
			c := &trio{Fleet: fleet.Start(b, "", fleet.Config{NoInit: true}), tb: b, nova: novabin.Current(b)}
			on := func(name string) *fleet.Process {
				return c.Server(name, "--bucket=nova-standard", "--restore", "--data", b.TempDir())
			}
			old, restored := on("old"), on("restored")
			c.start(old)
			load := work(b, c, old)
			end(old)
			c.must(restored.Launch(c.nova))
			resumes(b, c, load, restored)
		})
	}
}
