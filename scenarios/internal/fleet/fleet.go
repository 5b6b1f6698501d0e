// Package fleet runs a cluster of real processes on loopback, for benchmarks and soak tests:
// etcd, an S3 server, and stars and auditors with production defaults. Each nova process reaches
// S3 through a proxy of its own, which adds the latency of a cloud and counts requests.
// Everything ends with the test.
package fleet

import (
	"context"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"

	"nova/core"
	"nova/core/duty"
	"nova/internal/testkit/novabin"
	"nova/internal/testkit/pgtest"
	"nova/prod/embedded"
)

// Config describes the stores of a fleet. The zero value is an etcd with its default quota and
// five minutes of history.
type Config struct {
	Postgres     bool         // the metastore is PostgreSQL, and no etcd runs; see pgtest.Start
	NoInit       bool         // no cluster is made
	InitFlags    []string     // further flags of nova init
	Buckets      []string     // that exist beside nova-standard and nova-express
	Store        http.Handler // the S3 server, in this process; nil: a real one, whose objects are files
	QuotaBytes   int64
	CompactEvery time.Duration // etcd is compacted this often, up to the revision of one period ago
	ReadLatency  time.Duration // 0: the constant ReadLatency
	Tail         float64       // above 1: latencies are log-normal, with a p99 of so many medians
}

// Fleet is the stores of one initialised cluster. Its methods fail the test on an error, so only
// the test's goroutine may call them.
type Fleet struct {
	Etcd     *clientv3.Client
	Postgres *pgtest.Server // unless nil, the metastore of the processes that start from now on

	tb     testing.TB
	dir    string
	config Config
	s3     embedded.Endpoint
	s3Dir  string
	store  http.Handler // the S3 server, if it is in this process
	etcd   *embedded.EtcdProcess
	cutOff sync.Map // names of buckets
}

// Start starts the stores and runs `nova init` of the given binary.
func Start(tb testing.TB, nova novabin.Binary, c Config) *Fleet {
	tb.Helper()
	f := &Fleet{tb: tb, config: c, dir: tb.TempDir()}
	if c.Postgres {
		f.Postgres = pgtest.Start(tb)
	} else {
		f.startFirstEtcd()
	}
	if c.Store != nil {
		f.serveStore(c.Store)
	} else {
		f.startVersity()
	}
	if c.NoInit {
		return f
	}
	if out, err := f.Run(nova, append([]string{"init", "--name", "fleet"}, c.InitFlags...)...); err != nil {
		tb.Fatalf("nova init: %v\n%s", err, out)
	}
	return f
}

// OnStore returns a fleet without a metastore, whose S3 server is a handler. Only the latencies of c apply.
func OnStore(tb testing.TB, store http.Handler, c Config) *Fleet {
	f := &Fleet{tb: tb, config: c, dir: tb.TempDir()}
	f.serveStore(store)
	return f
}

func (f *Fleet) serveStore(store http.Handler) {
	server := httptest.NewServer(store)
	f.tb.Cleanup(server.Close)
	f.store, f.s3 = store, embedded.Endpoint{URL: server.URL, AccessKey: "unchecked", SecretKey: "unchecked"}
}

func (f *Fleet) startVersity() {
	buckets := append([]string{"nova-standard", "nova-express"}, f.config.Buckets...)
	s3, err := embedded.StartVersityProcess(f.tb.Context(), embedded.ProcessConfig{Buckets: buckets})
	must(f.tb, err)
	f.tb.Cleanup(func() { must(f.tb, s3.Stop()) })
	f.s3, f.s3Dir = s3.S3, s3.Dir
}

func (f *Fleet) startFirstEtcd() {
	tb, c := f.tb, f.config
	etcd, err := embedded.StartEtcdProcess(tb.Context(), embedded.ProcessConfig{Dir: tb.TempDir(), Addr: f.freeAddress(), QuotaBytes: c.QuotaBytes})
	must(tb, err)
	f.etcd = etcd
	tb.Cleanup(f.KillEtcd)
	f.Etcd, err = clientv3.New(clientv3.Config{Endpoints: etcd.Etcd, Logger: zap.NewNop()})
	must(tb, err)
	var compactor sync.WaitGroup
	if c.CompactEvery > 0 {
		compactor.Go(func() { f.compact(tb.Context(), c.CompactEvery) })
	}
	tb.Cleanup(func() {
		compactor.Wait()
		_ = f.Etcd.Close() // It reports its own cancellation.
	})
}

// Run runs a nova command to its end, without added latency, and returns its output.
func (f *Fleet) Run(nova novabin.Binary, args ...string) (string, error) {
	out, err := f.command(nova, f.s3.URL, args).CombinedOutput()
	return string(out), err
}

// command prepares a nova command that sees this fleet's stores and no settings of the user.
func (f *Fleet) command(nova novabin.Binary, s3URL string, args []string) *exec.Cmd {
	cmd := exec.CommandContext(f.tb.Context(), string(nova), args...)
	cmd.Dir, cmd.SysProcAttr = f.dir, dieWithParent()
	cmd.Env = append(slices.DeleteFunc(os.Environ(), func(v string) bool {
		return strings.HasPrefix(v, "NOVA_") || strings.HasPrefix(v, "AWS_") || strings.HasPrefix(v, "PG")
	}),
		"NOVA_S3="+s3URL, "NOVA_PPROF=true", "AWS_EC2_METADATA_DISABLED=true",
		"AWS_ACCESS_KEY_ID="+f.s3.AccessKey, "AWS_SECRET_ACCESS_KEY="+f.s3.SecretKey)
	cmd.Env = append(cmd.Env, f.metastoreVariables()...)
	return cmd
}

// compact does what etcd's periodic compactor does.
func (f *Fleet) compact(ctx context.Context, every time.Duration) {
	var compacted, previous int64
	for tick := time.Tick(every); ; {
		select {
		case <-tick:
		case <-ctx.Done():
			return
		}
		now, err := f.Etcd.Get(ctx, "\x00")
		if err == nil && previous > compacted {
			_, err = f.Etcd.Compact(ctx, previous)
			compacted = previous
		}
		if now != nil {
			previous = now.Header.Revision
		}
		if err != nil && ctx.Err() == nil {
			f.tb.Logf("compact etcd: %v", err)
		}
	}
}

// EtcdUse is how full etcd is.
type EtcdUse struct {
	FileBytes, UsedBytes int64
	Alarms               []string
}

// EtcdUse asks etcd, or PostgreSQL, how full it is.
func (f *Fleet) EtcdUse() EtcdUse {
	f.tb.Helper()
	if f.Postgres != nil {
		return EtcdUse{FileBytes: f.TableBytes("kv") + f.TableBytes("past"), UsedBytes: f.Number("SELECT bytes FROM nova.head")}
	}
	s, err := f.Etcd.Status(f.tb.Context(), f.Etcd.Endpoints()[0])
	must(f.tb, err)
	return EtcdUse{FileBytes: s.DbSize, UsedBytes: s.DbSizeInUse, Alarms: s.Errors}
}

// Rows counts the cluster's rows whose keys begin with a prefix, such as "ref/".
func (f *Fleet) Rows(prefix string) int64 {
	f.tb.Helper()
	if f.Postgres != nil {
		return f.postgresRows(prefix)
	}
	r, err := f.Etcd.Get(f.tb.Context(), "nova/"+prefix, clientv3.WithPrefix(), clientv3.WithCountOnly())
	must(f.tb, err)
	return r.Count
}

// RipenBatches makes every batch marker ripe, as a decommission does, and returns how many there are.
func (f *Fleet) RipenBatches() int {
	f.tb.Helper()
	const prefix = "nova/"
	markers, err := f.Etcd.Get(f.tb.Context(), prefix+"due/denorm/", clientv3.WithPrefix())
	must(f.tb, err)
	now := core.Ms(time.Now().UnixMilli())
	for _, kv := range markers.Kvs {
		row := core.Row{Version: core.Version{Key: string(kv.Key[len(prefix):]), Rev: kv.ModRevision}, Val: string(kv.Value)}
		if !duty.Unripe(now, row) {
			continue
		}
		var writes []clientv3.Op
		for _, w := range duty.Ripen(now, row).Txn {
			switch w.Verb {
			case core.VPut:
				writes = append(writes, clientv3.OpPut(prefix+w.Version.Key, w.Val))
			case core.VDel:
				writes = append(writes, clientv3.OpDelete(prefix+w.Version.Key))
			default: // The marker's compare follows.
			}
		}
		_, err = f.Etcd.Txn(f.tb.Context()).If(clientv3.Compare(clientv3.ModRevision(string(kv.Key)), "=", kv.ModRevision)).Then(writes...).Commit()
		must(f.tb, err)
	}
	return len(markers.Kvs)
}

func must(tb testing.TB, err error) {
	tb.Helper()
	if err != nil {
		tb.Fatal(err)
	}
}
