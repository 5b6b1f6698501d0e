package soak

import (
	"strings"
	"testing"
	"time"

	"nova/internal/novabin"
	"nova/internal/pgtest"
	"nova/prod/client"
	"nova/prod/s2"
	"nova/scenarios/internal/fleet"
)

const olderThanBuckets = "the metastore is older than the buckets"

func TestPostgresPromotesASynchronousStandby(t *testing.T) {
	p := newPair(t)
	standby := p.Postgres.Standby(true)
	p.flags = append(p.flags, "--postgres", pgtest.URL(p.Postgres, standby))
	p.start()
	p.refused("the server is a standby", "--postgres", standby.URL())
	judge, stop := p.contend(), p.work()
	p.Postgres.Kill()
	standby.Promote()
	p.awaitServed()
	stop()
	judge()
	p.expectIntact()
}

func TestPostgresPromotesALaggingStandby(t *testing.T) {
	p := newPair(t, localDials)
	standby := p.Postgres.Standby(false)
	p.flags = append(p.flags, "--postgres", pgtest.URL(p.Postgres, standby))
	p.start()
	p.churn.patient = false
	stop := p.work()
	standby.Await("SELECT rev >= "+p.Postgres.SQL("SELECT rev FROM nova.head")+" FROM nova.head", "t")
	standby.Lag()
	p.change("after the lag")
	p.awaitServed()
	p.Postgres.Kill()
	standby.Promote()
	p.awaitEnd(olderThanBuckets, p.processes...)
	stop()
	p.restoreBoth()
}

func TestPostgresIsSetBack(t *testing.T) {
	needsSoak(t, "is much like the promotion of a lagging standby")
	p := newPair(t, localDials)
	p.start()
	p.churn.patient = false
	stop := p.work()
	old := p.Postgres.Clone()
	p.change("after the copy")
	p.awaitServed()
	p.Postgres.SetBack(old)
	p.awaitEnd(olderThanBuckets, p.processes...)
	stop()
	for _, command := range []string{"star --listen 127.0.0.1:0", "auditor", "init", "upgrade", "backup now"} {
		p.run(false, olderThanBuckets, append(strings.Fields(command), p.flags...)...)
	}
	p.run(false, "metastore is in use", "restore")
	p.restoreBoth()
}

// change makes sure that the change log has something new.
func (p *pair) change(name string) {
	p.must(p.churn.client.Stream(client.DefaultBasin, name).Create(p.t.Context(), s2.StreamConfig{}))
}

// restoreBoth follows the advice for a database that is set back, on two servers at once.
func (p *pair) restoreBoth() {
	p.refused("start them with --restore and an empty --postgres-schema")
	p.flags = append(p.flags, "--postgres-schema=restored")
	p.start("--restore")
	if logs := logOf(p.processes[0]) + logOf(p.processes[1]); strings.Count(logs, "lost      nothing") != 1 {
		p.t.Errorf("want one restore without a loss:\n%s", logs)
	}
	p.expectIntact()
}

// A clone that lacks no change takes over, with the records that its original has acknowledged since.
func TestPostgresIsCloned(t *testing.T) {
	p := newPair(t)
	original := p.server()
	p.must(original.Start(p.nova))
	load := p.NewLoad(p.Client(time.Minute, original), 4)
	appendSome := func() {
		enough := load.Stats().Acked + 20
		defer load.Offer(50)()
		await(t, "appends are acknowledged", func() bool { return load.Stats().Acked >= enough })
	}
	appendSome()
	onClone := "--postgres=" + p.Postgres.Clone().URL()
	appendSome()

	p.use(p.server(onClone))
	p.must(p.processes[0].Start(p.nova))
	p.change("on the clone")
	late := p.Client(fleet.NoRetries, original).Stream(client.DefaultBasin, "on the original")
	if late.Create(t.Context(), s2.StreamConfig{}) == nil {
		t.Error("both databases acknowledge changes")
	}
	p.awaitEnd("a copy of this metastore", original)
	p.refused("a copy of this metastore")
	load.ReadFrom(p.churn.client)
	appendSome()
	p.must(load.ReadBack(4))
	p.operate("", "verify", onClone)
}

// A fleet is killed under load, and restored from etcd into PostgreSQL, and back.
func TestPostgresTakesAClusterAndGivesItBack(t *testing.T) {
	t.Parallel()
	postgres := pgtest.Start(t)
	d := newDisaster(t, novabin.Current(t))
	stop := d.work()
	d.killAll()
	stop()
	d.run(true, "nothing was changed", "restore", "--dry-run", "--postgres", postgres.URL()) // The flag overrides NOVA_ETCD.
	if postgres.SQL("SELECT to_regnamespace('nova') IS NULL") != "t" {
		t.Error("the dry run has made the schema")
	}
	d.run(true, "lost      nothing", "restore", "--force", "--postgres", postgres.URL())
	d.run(false, "has replaced this metastore", "auditor", localDials)
	d.Postgres = postgres
	d.startAll()
	d.churn.each(t, (*churned).check)

	stop = d.work()
	d.killAll()
	stop()
	d.Postgres = nil
	d.restore()
	d.run(false, "has replaced this metastore", "auditor", localDials, "--postgres", postgres.URL())
}

// The drill of TestEtcdIsLost.
func TestPostgresIsLost(t *testing.T) {
	needsSoak(t, "restores ten times")
	t.Parallel()
	d := newDisasterOn(t, novabin.Current(t), fleet.Config{Postgres: true})
	for round := range *lossRounds {
		d.lose(round, 12*time.Second)
	}
	d.finish()
}

func TestPostgresManySmallStreams(t *testing.T) {
	manySmallStreamsOf(startLoadRunOn(t, loadShape{*streams, *quotaMiB, 10 * time.Second}, true))
}
