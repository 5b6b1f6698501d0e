package releases

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"nova/cmd/internal/format0/migrate"
	"nova/cmd/internal/format0/stored"
	"nova/cmd/internal/upgrade"
	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/core/serve"
	"nova/internal/testkit/tier"
	"nova/prod/cluster"
	"nova/prod/meta"
	"nova/prod/star/records"
)

var killEvery = flag.Int64("kill-every", 19, "kill the migration before every nth write")

// killer ends a run in place of one of its writes, to etcd or to S3. No later write lands.
type killer struct {
	left atomic.Int64
	kill context.CancelFunc
}

func (k *killer) allows() bool {
	if k.left.Add(-1) > 0 {
		return true
	}
	k.kill()
	return false
}

func (k *killer) txn(ctx context.Context, s meta.Session, writes []core.Write) (core.Reply, error) {
	if !k.allows() {
		return core.Reply{Outcome: core.Unknown}, context.Canceled
	}
	return s.Txn(context.WithoutCancel(ctx), writes)
}

// upgradeUntil runs an upgrade until its n-th write, and reports whether that killed it.
func (f *fixture) upgradeUntil(n int64, o upgrade.Options) (killed bool) {
	ctx, cancel := context.WithCancel(f.t.Context())
	defer cancel()
	k := &killer{kill: cancel}
	k.left.Store(n)
	target, err := url.Parse(f.config.S3.URL)
	must(f.t, err)
	proxy := httputil.NewSingleHostReverseProxy(target)
	proxy.ErrorLog = slog.NewLogLogger(slog.DiscardHandler, slog.LevelError)
	s3 := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method != http.MethodGet && r.Method != http.MethodHead && !strings.Contains(r.URL.Path, "/nova/probe") && !k.allows() {
			panic(http.ErrAbortHandler)
		}
		proxy.ServeHTTP(w, r)
	}))
	defer s3.Close()
	config := f.config
	config.Meta, config.S3.URL = &intercepted{config.Meta, k.txn}, s3.URL
	if err := upgrade.Run(ctx, config, o); ctx.Err() == nil {
		must(f.t, err)
	}
	f.expireLeases()
	return ctx.Err() != nil
}

func TestAKilledMigrationFinishes(t *testing.T) {
	tier.Soak(t)
	t.Run("on a snapshot", killAndSetBack)
	for _, name := range []string{release0, mixed} {
		for n, killed := *killEvery, true; killed && !t.Failed(); n += *killEvery {
			killed = false
			t.Run(fmt.Sprintf("%s before write %d", name, n), func(t *testing.T) {
				f := openFixture(t, name)
				before, verified, o := oldObjects(t, f.dir), false, f.options()
				o.Sync = func() { verified = true }
				if killed = f.upgradeUntil(n, o); !killed && n < 40 {
					t.Fatal("too few writes were seen")
				}
				left := oldObjects(t, f.dir)
				if !verified && !slices.Equal(before, left) {
					t.Error("objects were deleted before the copies were verified")
				}
				if left != nil {
					f.checkRefused()
				}
				must(t, f.upgrade())
				f.checkMigrated()
			})
		}
	}
}

// lateAnswer loses the answer to a migration's last transaction, once.
type lateAnswer struct {
	lost atomic.Bool
}

func (l *lateAnswer) txn(ctx context.Context, s meta.Session, writes []core.Write) (core.Reply, error) {
	reply, err := s.Txn(ctx, writes)
	if slices.Contains(writes, core.Del(migrate.LockKey)) && !l.lost.Swap(true) {
		return core.Reply{Outcome: core.Unknown}, context.DeadlineExceeded
	}
	return reply, err
}

func TestAStalledMigrationFinishes(t *testing.T) {
	tier.Processes(t)
	f := openFixture(t, release0)
	o, config, late := f.options(), f.config, &lateAnswer{}
	config.Meta, o.Sync = &intercepted{config.Meta, late.txn}, sync.OnceFunc(f.expireLeases)
	var failed time.Time
	requestLife := time.Duration(config.Dials.RequestLife) * time.Millisecond
	o.Report = func(line string) {
		if strings.HasPrefix(line, "begin again") {
			failed = time.Now()
		}
		if strings.HasPrefix(line, "migrate streams") && time.Since(failed) < requestLife {
			t.Error("a run migrates while requests of the one before may still land")
		}
	}
	must(t, upgrade.Run(t.Context(), config, o))
	if !late.lost.Load() || failed.IsZero() {
		t.Error("no answer was lost, or no run failed")
	}
	f.checkMigrated()
}

// checkRefused requires that nothing shows the cluster as empty.
func (f *fixture) checkRefused() {
	_, open := cluster.Open(f.t.Context(), f.config)
	_, look := cluster.OpenMetastore(f.t.Context(), f.config.Meta, f.config.Dials, f.config.Log)
	_, init := cluster.Init(f.t.Context(), f.config, cluster.InitOptions{Name: upgrade.LocalName})
	for _, err := range []error{open, look, init} {
		if !errors.Is(err, cluster.ErrFormat0) {
			f.t.Errorf("format 0 is not recognised: %v", err)
		}
	}
}

// Spec L14.
func TestALossNeedsTheOperator(t *testing.T) {
	tier.Long(t)
	f := openFixture(t, release0)
	for _, file := range objects(t, f.dir, func(key string) bool { return strings.HasPrefix(key, "data/default/0000000000000001/") }) {
		must(t, os.Remove(file))
	}
	revision := func() int64 {
		r, err := f.config.Meta.Rows(t.Context(), 0, "", "", 1)
		must(t, err)
		return r.Rev
	}
	before := revision()
	if err := f.upgrade(); err == nil || !strings.Contains(err.Error(), "--accept-lost") || !strings.Contains(err.Error(), "default/logs") || revision() != before {
		t.Fatalf("%v, after %d writes", err, revision()-before)
	}
	o := f.options()
	o.AcceptLost = true
	must(t, upgrade.Run(t.Context(), f.config, o))
	_, session := f.open()
	if _, err := f.read(session, f.Streams[0]); records.Reason(err) != serve.Lost {
		t.Errorf("a read of lost records: %v", err)
	}
	f.Streams[0].First = 6 // The records in slots remain.
	f.checkMigrated()
}

func TestABadCopyIsMadeAgain(t *testing.T) {
	tier.Long(t)
	f := openFixture(t, release0)
	before, o := oldObjects(t, f.dir), f.options()
	o.Report = func(line string) {
		if line == "read the copies back" {
			file := objects(t, f.dir, func(key string) bool { return strings.Contains(key, "/data/nova-default/") })[0]
			b, err := os.ReadFile(file)
			must(t, err)
			b[10]++
			must(t, os.WriteFile(file, b, 0o600))
		}
	}
	if err := upgrade.Run(t.Context(), f.config, o); err == nil || !strings.Contains(err.Error(), "does not read back") || !slices.Equal(before, oldObjects(t, f.dir)) {
		t.Fatalf("with a damaged copy: %v", err)
	}
	must(t, f.upgrade())
	f.checkMigrated()
}

// The old release was killed in a settlement and in an upload, and shares its bucket with other files.
func TestUnfinishedWorkIsMigrated(t *testing.T) {
	tier.Long(t)
	f, ctx := openFixture(t, release0), t.Context()
	roots, err := stored.Connect(f.config, format.Cluster{})
	must(t, err)
	defer roots.Close()
	old, cuts := stored.Cluster{Rows: stored.Rows{Meta: f.config.Meta}, Buckets: roots}, 0
	must(t, old.Chains(ctx, func(c stored.Chain) error {
		_, unabsorbed, err := old.Slot(ctx, c, c.Head.Checkpoint)
		if unabsorbed {
			cuts++
			c.Head.State, c.Head.Cut = format.ChainCut, c.Head.Checkpoint+1
			f.put(keys.ChainHead(c.Star, c.Epoch), c.Head.Encode())
		}
		return err
	}))
	output := core.Obj{Store: roots.Home(core.Standard), Key: keys.Settled{Bucket: "default", Stream: 1, HasInc: true}.Key()}
	_, err = roots.Do(ctx, core.CreateUpload(output, 0), nil)
	must(t, err)
	foreign := filepath.Join(f.dir, "s3", string(output.Store), "data", "report.csv")
	must(t, os.WriteFile(foreign, []byte("not Nova's"), 0o600))

	must(t, f.upgrade())
	must(t, os.Remove(foreign)) // It is still there.
	f.checkMigrated()
	if uploads, err := roots.Do(ctx, core.ListUploads(output), nil); err != nil || len(uploads.Items) > 0 || cuts == 0 {
		t.Errorf("%d chains were cut; uploads %v remain, %v", cuts, uploads.Items, err)
	}
	must(t, old.Chains(ctx, func(c stored.Chain) error {
		if c.Head.State == format.ChainCut && c.Head.Checkpoint < c.Head.Cut {
			t.Errorf("a settlement would look for deleted slots: %+v", c)
		}
		return nil
	}))
}
