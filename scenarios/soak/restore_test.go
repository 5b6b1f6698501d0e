package soak

import (
	"errors"
	"flag"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"go.etcd.io/etcd/etcdutl/v3/snapshot"
	"go.uber.org/zap"

	"nova/core/format"
	"nova/core/keys"
	"nova/internal/testkit/novabin"
	"nova/internal/testkit/tier"
	"nova/prod/client"
	"nova/prod/s2"
	"nova/scenarios/internal/fleet"
)

var lossRounds = flag.Int("losses", 10, "in make soak, how often a fleet loses its etcd")

const localDials = "--local-dials" // Rewrites, deletes and backups happen within seconds.

// disaster is two stars and an auditor whose etcd is in danger.
type disaster struct {
	*fleet.Fleet
	t         testing.TB
	nova      novabin.Binary
	processes []*fleet.Process
	churn     churn
}

func newDisaster(t *testing.T, nova novabin.Binary) *disaster {
	return newDisasterOn(t, nova, fleet.Config{})
}

func newDisasterOn(t *testing.T, nova novabin.Binary, stores fleet.Config) *disaster {
	stores.InitFlags = []string{localDials}
	d := &disaster{Fleet: fleet.Start(t, nova, stores), t: t, nova: nova}
	d.processes = []*fleet.Process{d.Star(nova, "star-a", localDials), d.Star(nova, "star-b", localDials), d.Auditor(nova, "auditor", localDials)}
	d.churn.client = d.Client(time.Minute, d.processes[:2]...)
	return d
}

func (d *disaster) must(err error) {
	d.t.Helper()
	if err != nil {
		d.t.Fatal(err)
	}
}

func (d *disaster) run(succeeds bool, says string, args ...string) string {
	d.t.Helper()
	out, err := d.Run(d.nova, args...)
	if (err == nil) != succeeds || !strings.Contains(out, says) {
		d.t.Fatalf("nova %s: %v, want %q:\n%s", args, err, says, out)
	}
	return out
}

// work starts the clients, and returns once they have had some answers.
func (d *disaster) work() (stop func()) {
	d.t.Helper()
	enough := d.churn.acked.Load() + 100
	stop = d.churn.start(d.t.Context())
	await(d.t, "clients are served", func() bool { return d.churn.acked.Load() >= enough })
	return stop
}

func (d *disaster) killAll() {
	for _, i := range rand.Perm(len(d.processes)) {
		d.processes[i].Kill()
	}
}

func (d *disaster) startAll() {
	d.t.Helper()
	for _, p := range d.processes {
		d.must(p.Start(d.nova))
	}
}

// restore deletes etcd, restores it, starts the processes, and checks every stream.
func (d *disaster) restore() {
	d.t.Helper()
	d.EmptyMetastore()
	d.run(false, "nova restore", "auditor", localDials)
	d.t.Log(d.run(true, "lost      nothing", "restore", "--force"))
	d.run(true, "", "verify", localDials)
	d.startAll()
	d.churn.each(d.t, (*churned).check)
}

// issue returns once a star has confirmed that a token exists. With the short timeouts of localDials
// a request can end undecided, and the client does not repeat this one.
func (d *disaster) issue(c *client.Client, id string) {
	d.t.Helper()
	undecided := false
	await(d.t, "a token is issued", func() bool {
		_, err := c.IssueToken(d.t.Context(), s2.TokenInfo{ID: id, Scope: s2.Scope{Ops: []s2.Op{s2.OpRead}}})
		if errors.Is(err, client.ErrUndecided) {
			undecided = true
			return false
		}
		if !undecided || !s2.HasCode(err, s2.CodeExists) {
			d.must(err)
		}
		return true
	})
}

// lose kills everything at a random instant within a time after a token was revoked.
func (d *disaster) lose(round int, within time.Duration) {
	ctx, c, revoked, kept := d.t.Context(), d.churn.client, fmt.Sprint(round, "-revoked"), fmt.Sprint(round, "-kept")
	d.issue(c, revoked)
	d.run(true, "", "backup", "now", localDials)
	stop := d.work()
	d.issue(c, kept)
	if err := c.RevokeToken(ctx, revoked); !s2.HasCode(err, s2.CodeTokenNotFound) { // The client repeats an undecided request.
		d.must(err)
	}
	time.Sleep(rand.N(within)) // Last, because a change of a token flushes the whole change log.
	d.KillMetastore()
	d.killAll()
	stop()
	d.restore()
	var tokens []string
	for token, err := range c.Tokens(ctx, fmt.Sprint(round, "-")) {
		d.must(err)
		tokens = append(tokens, token.ID)
	}
	if !slices.Equal(tokens, []string{kept}) {
		d.t.Errorf("the tokens are %q", tokens)
	}
}

// finish deletes all streams, and waits until their objects are gone.
func (d *disaster) finish() {
	d.run(true, "", "verify", localDials)
	d.churn.each(d.t, (*churned).remove)
	await(d.t, "all garbage goes", func() bool {
		time.Sleep(time.Second)
		return d.Rows("ref/")+d.Rows("restore/") == 0 && len(d.Objects("data/*/*/*/*"))+len(d.Objects("chain/*/*/*")) == 0
	})
	d.run(true, "", "verify", localDials)
	d.run(true, "all intact", "backup", "verify")
	d.t.Logf("%d acknowledged requests on %d streams", d.churn.acked.Load(), len(d.churn.streams))
}

// A fleet under load is killed, and etcd's data is deleted: once, or in make soak ten times in a row.
func TestEtcdIsLost(t *testing.T) {
	tier.Processes(t)
	t.Parallel()
	rounds, within := 1, 2*time.Second
	if tier.Selected("soak") {
		rounds, within = *lossRounds, 12*time.Second
	}
	d := newDisaster(t, novabin.Current(t))
	for round := range rounds {
		d.lose(round, within)
	}
	await(t, "records are rewritten", func() bool { return len(d.Objects("data/*/*/*/*")) > 0 && len(d.Objects("chain/*/*/*")) > 0 })
	d.finish()
}

func (d *disaster) saveSnapshot() (path string) {
	r, err := d.Etcd.Snapshot(d.t.Context())
	d.must(err)
	data, err := io.ReadAll(r)
	d.must(err)
	d.must(r.Close())
	path = filepath.Join(d.t.TempDir(), "snapshot.db")
	d.must(os.WriteFile(path, data, 0o600))
	return path
}

// restoreSnapshot is `etcdutl snapshot restore`, with --bump-revision unless bump is 0.
func (d *disaster) restoreSnapshot(path string, bump uint64) {
	const peer = "http://127.0.0.1:0"
	d.DeleteEtcd()
	d.must(snapshot.NewV3(zap.NewNop()).Restore(snapshot.RestoreConfig{
		SnapshotPath: path, OutputDataDir: d.EtcdDir(), Name: "nova", PeerURLs: []string{peer}, InitialCluster: "nova=" + peer,
		InitialClusterToken: "etcd-cluster", RevisionBump: bump, MarkCompacted: bump > 0,
	}))
	d.StartEtcd()
}

// returnToFormat3 makes etcd look like one of release 0.13, so that nova upgrade has work to do.
func (d *disaster) returnToFormat3() {
	const key = "nova/" + keys.ClusterKey
	row, err := d.Etcd.Get(d.t.Context(), key)
	d.must(err)
	m, err := format.DecodeMembership(string(row.Kvs[0].Value))
	d.must(err)
	m.Upgrade.To = format.Format3
	_, err = d.Etcd.Put(d.t.Context(), key, m.Encode())
	d.must(err)
}

// Processes go on after a restart of etcd, and start on a snapshot that lacks nothing. A snapshot that
// lacks something ends them, and none starts on it.
func TestSnapshotsOfEtcd(t *testing.T) {
	tier.Processes(t)
	t.Parallel()
	const refusal = "the metastore is older than the buckets"
	d := newDisaster(t, novabin.Current(t))
	for _, bump := range []uint64{0, 1_000_000_000} {
		stop := d.work()
		d.KillEtcd()
		d.StartEtcd()
		old := d.saveSnapshot()
		d.work()()
		stop()

		d.killAll()
		d.restoreSnapshot(d.saveSnapshot(), bump)
		d.startAll()
		stop = d.work()

		d.restoreSnapshot(old, 2*bump)
		for _, p := range d.processes {
			if log := p.AwaitFailure(); !strings.Contains(log, refusal) || !strings.Contains(log, "run nova restore") {
				t.Fatalf("%s has ended for another reason:\n%s", p.Name, log)
			}
		}
		stop()
		for _, command := range []string{"star --listen 127.0.0.1:0", "auditor", "init", "backup now"} {
			d.run(false, refusal, append(strings.Fields(command), localDials)...)
		}
		d.returnToFormat3()
		d.run(false, refusal, "upgrade", localDials)
		d.run(false, "the metastore is in use", "restore")
		d.restore()
	}
}
