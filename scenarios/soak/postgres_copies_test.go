package soak

import (
	"os"
	"path/filepath"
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

const olderThanBuckets = "the metastore is older than the buckets"

func TestPostgresPromotesASynchronousStandby(t *testing.T) {
	tier.Tools(t)
	p := newPair(t)
	standby := p.Postgres.Standby(true)
	p.flags = append(p.flags, "--postgres", pgtest.URL(p.Postgres, standby))
	p.start()
	p.refused("the server is a standby", "--postgres", standby.URL())
	judge, stop := p.contend(), p.work()
	p.Postgres.Kill()
	standby.Promote()
	p.awaitServed()
	added := p.server()
	p.must(added.Start(p.nova))
	if log := logOf(added); strings.Contains(log, "copied or moved") {
		t.Errorf("the database of running servers is taken for a copy:\n%s", log)
	}
	stop()
	judge()
	p.expectIntact()
}

// Nobody restarts the servers, neither after the promotion, nor when the database is emptied.
func TestPostgresPromotesALaggingStandby(t *testing.T) {
	tier.Soak(t)
	p := newPair(t, localDials)
	standby := p.Postgres.Standby(false)
	p.flags = append(p.flags, "--postgres", pgtest.URL(p.Postgres, standby))
	p.start("--restore")
	stop := p.work()
	standby.Await("SELECT rev >= "+p.Postgres.SQL("SELECT rev FROM nova.head")+" FROM nova.head", "t")
	standby.Lag()
	p.change("after the lag")
	p.awaitServed()
	p.Postgres.Kill()
	standby.Promote()
	p.awaitStarts(2)
	p.awaitServed()
	stop()
	p.expectRestores(1)

	stop = p.work()
	standby.Await("DROP SCHEMA nova CASCADE", "") // A deadlock with a request may undo it.
	p.awaitStarts(3)
	p.awaitServed()
	stop()
	p.expectRestores(2)
}

func TestPostgresRecoveryMakesNoNewCluster(t *testing.T) {
	tier.Tools(t)
	p := newPair(t, localDials)
	server := p.server("--restore")
	p.must(server.Start(p.nova))
	folder := filepath.Dir(filepath.Dir(p.Objects("nova/cluster")[0]))
	resume := server.Freeze()
	p.must(os.Rename(folder, filepath.Join(t.TempDir(), "unmounted")))
	p.Postgres.Await("DROP SCHEMA nova CASCADE", "")
	resume()
	p.awaitLog("nothing was changed", server)
	server.Stop()
	if clusters := p.Objects("nova/cluster"); len(clusters) > 0 {
		t.Errorf("the bucket has %q", clusters)
	}
}

// awaitStarts returns once each server has begun to serve so often.
func (p *pair) awaitStarts(n int) {
	for _, s := range p.processes {
		await(p.t, s.Name+" serves again", func() bool { return strings.Count(logOf(s), "msg=serving") >= n })
	}
}

func TestPostgresIsRestoredInPlaceOnlyIfThatIsSafe(t *testing.T) {
	tier.Soak(t)
	p := newPair(t, localDials)
	p.use(p.server())
	p.must(p.processes[0].Start(p.nova))
	p.work()()
	old := p.Postgres.Clone()
	p.change("after the copy")
	const rows = `SELECT count(*) || ' up to ' || max(rev) FROM nova.kv WHERE lease IS NULL AND key < '\xff'`
	before := old.SQL(rows)
	refused := func(says string) {
		t.Helper()
		p.refused(says, "--postgres", old.URL(), "--restore", "--accept-loss")
		if after := old.SQL(rows); after != before {
			t.Fatalf("the rows were %s, and are %s", before, after)
		}
	}
	refused("are running")
	p.change("still on the original")

	p.processes[0].Kill()
	refused("was seen to run on another database")
	old.SQL(`DELETE FROM nova.kv WHERE key > '\xff'`)
	parts := map[string][]byte{}
	for _, file := range p.Objects("nova/part/*") {
		content, err := os.ReadFile(file)
		p.must(err)
		parts[file] = content
		p.must(os.WriteFile(file, make([]byte, len(content)), 0o600))
	}
	refused("a restore would fail")
	for file, content := range parts {
		p.must(os.WriteFile(file, content, 0o600))
	}

	p.must(p.processes[0].Start(p.nova))
	p.change("in a later term")
	p.expectIntact()
	p.processes[0].Stop()
	p.refused("has taken over", "--postgres", old.URL())
	p.flags = append(p.flags, "--postgres", old.URL())
	p.start("--restore")
	p.expectRestores(1)
}

func TestPostgresIsSetBack(t *testing.T) {
	tier.Soak(t)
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
	for _, command := range []string{"star --listen 127.0.0.1:0", "auditor", "init", "backup now"} {
		p.run(false, olderThanBuckets, append(strings.Fields(command), p.flags...)...)
	}
	p.run(true, "the cluster is in format", append([]string{"upgrade"}, p.flags...)...) // It has nothing to change.
	p.run(false, "metastore is in use", "restore")
	p.restoreBoth()
}

// change makes sure that the change log has something new.
func (p *pair) change(name string) {
	p.must(p.churn.client.Stream(client.DefaultBasin, name).Create(p.t.Context(), s2.StreamConfig{}))
}

// restoreBoth follows the advice for a database that is set back, on two servers at once.
func (p *pair) restoreBoth() {
	p.refused(olderThanBuckets + ": start with --restore")
	p.start("--restore")
	p.expectRestores(1)
}

func (p *pair) expectRestores(n int) {
	p.t.Helper()
	if logs := logOf(p.processes[0]) + logOf(p.processes[1]); strings.Count(logs, "lost      nothing") != n {
		p.t.Errorf("want %d restores without a loss:\n%s", n, logs)
	}
	p.expectIntact()
}

// A clone that lacks no change is refused while its original runs. Then it takes over, with
// the records that its original has acknowledged since.
func TestPostgresIsCloned(t *testing.T) {
	tier.Soak(t)
	p := newPair(t)
	original := p.server()
	p.must(original.Start(p.nova))
	load := p.NewLoad(p.Client(time.Minute, original), 4)
	appendSome(t, load)
	onClone := "--postgres=" + p.Postgres.CloneByDump().URL()
	appendSome(t, load)

	const refusal = "is a copy, and its original still runs"
	auditor := make(chan string, 1)
	go func() { // Both ask at once.
		out, _ := p.Run(p.nova, append([]string{"auditor", onClone}, p.flags...)...)
		auditor <- out
	}()
	p.refused(refusal, onClone, "--restore")
	if out := <-auditor; !strings.Contains(out, refusal) {
		t.Errorf("the auditor has ended with:\n%s", out)
	}
	appendSome(t, load)

	resume := original.Freeze()
	p.use(p.server(onClone))
	p.must(p.processes[0].Start(p.nova))
	p.change("on the clone")
	resume()
	late := p.Client(fleet.NoRetries, original).Stream(client.DefaultBasin, "on the original")
	if late.Create(t.Context(), s2.StreamConfig{}) == nil {
		t.Error("both databases acknowledge changes")
	}
	p.awaitEnd("a copy of this metastore", original)
	p.refused("a copy of this metastore")
	load.ReadFrom(p.churn.client)
	appendSome(t, load)
	p.must(load.ReadBack(4))
	p.operate("", "verify", onClone)
}

// A fleet is killed under load, and restored from etcd into PostgreSQL, and back.
func TestPostgresTakesAClusterAndGivesItBack(t *testing.T) {
	tier.Tools(t)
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
	tier.Soak(t)
	t.Parallel()
	d := newDisasterOn(t, novabin.Current(t), fleet.Config{Postgres: true})
	for round := range *lossRounds {
		d.lose(round, 12*time.Second)
	}
	d.finish()
}

func TestPostgresManySmallStreams(t *testing.T) {
	tier.Soak(t)
	manySmallStreamsOf(startLoadRunOn(t, loadShape{*streams, *quotaMiB, 10 * time.Second}, true))
}
