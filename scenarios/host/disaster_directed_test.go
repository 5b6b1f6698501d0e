package host

import (
	"context"
	"errors"
	"log/slog"
	"math"
	"net/http"
	"net/http/httptest"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"nova/core"
	"nova/core/backup"
	"nova/core/duty"
	"nova/core/keys"
	corerestore "nova/core/restore"
	"nova/internal/testkit/tier"
	"nova/prod/auditor"
	"nova/prod/cluster"
	"nova/prod/meta"
	"nova/prod/restore"
	"nova/prod/server"
	"nova/prod/star"
	"nova/prod/star/records"
	"nova/prod/status"
	"nova/sim/world"
)

// hooked is a metastore whose sessions call the test first.
type hooked struct {
	meta.Database
	beforeScan func(ctx context.Context, from string)
	full       *atomic.Bool // puts are refused
}

func (h hooked) Session(ttl core.Ms, log *slog.Logger) (meta.Session, error) {
	s, err := h.Database.Session(ttl, log)
	return hookedSession{s, h}, err
}

type hookedSession struct {
	meta.Session
	hooks hooked
}

func (s hookedSession) Scan(ctx context.Context, from, end string, limit int) (core.Reply, error) {
	s.hooks.beforeScan(ctx, from)
	return s.Session.Scan(ctx, from, end, limit)
}

func (s hookedSession) Txn(ctx context.Context, writes []core.Write) (core.Reply, error) {
	for _, w := range writes {
		if w.Verb == core.VPut && s.hooks.full != nil && s.hooks.full.Load() {
			return core.Reply{Outcome: core.NoSpace}, nil
		}
	}
	return s.Session.Txn(ctx, writes)
}

// stopped runs a test on a cluster whose processes have ended. Nothing judges its metastore.
func stopped(t *testing.T, test func(ctx context.Context, r *run, config cluster.Config, at *metaAddress)) {
	bubble(t, 1, func(l Life) Report {
		r := l.begin()
		r.serving.end()
		r.auditing.end()
		p, at := &process{name: "test"}, &metaAddress{unjudged: &world.World{}, connection: 1}
		r.s.locked(func() { at.unjudged.Meta = r.s.world.Clone().Meta })
		at.unjudged.Meta.KeepHistory(keptRevisions)
		config := r.config(p)
		config.Meta = r.s.database(r.net, p, at)
		test(context.Background(), r, config, at)
		r.outside.end()
		r.net.landing.Wait()
		return Report{Breach: r.s.breach}
	})
}

// A backup of a full metastore has no stamp, so the next start compares all rows with it.
func TestALongCheckKeepsNoProcessFromStarting(t *testing.T) {
	tier.Computing(t)
	stopped(t, func(ctx context.Context, r *run, config cluster.Config, at *metaAddress) {
		var full atomic.Bool
		config.Meta = hooked{config.Meta, func(ctx context.Context, from string) {
			if from == backup.FirstKey || strings.HasPrefix(from, "z") {
				sleep(ctx, 200*time.Millisecond)
			}
		}, &full}
		r.s.locked(func() {
			for i := range 400 * 32 { // 400 pages
				at.unjudged.Apply(new(core.Txn(core.Put("z"+strconv.Itoa(i), ""))), world.When{Now: now()})
			}
		})
		config.Dials.ScanPage = 1
		before := must(cluster.Open(ctx, config))
		full.Store(true)
		must(restore.BackUp(ctx, before))
		before.Close()

		within, cancel := context.WithTimeout(ctx, time.Minute)
		defer cancel()
		c, err := cluster.Open(within, config)
		if err != nil {
			t.Errorf("the process does not start: %v", err)
			return
		}
		defer c.Close()
		if err := server.NewShutdown(c.Log).Ready(ctx, c); err == nil {
			t.Error("the process is ready before the check has passed")
		}
		if _, err := restore.BackUp(ctx, c); err != nil || within.Err() == nil {
			t.Errorf("the backup ends with %v; it has waited for the check: %v", err, within.Err() != nil)
		}
		if err := server.NewShutdown(c.Log).Ready(ctx, c); err != nil {
			t.Errorf("after the check the process is not ready: %v", err)
		}
	})
}

// The metastore is set back between a transaction and its flush. The snapshot passes the check, and
// has no change that waits for the log.
func TestAChangeThatASnapshotUndidIsNotAcknowledged(t *testing.T) {
	tier.Computing(t)
	stopped(t, func(ctx context.Context, r *run, config cluster.Config, at *metaAddress) {
		var snapshot atomic.Pointer[world.World]
		config.Meta = hooked{Database: config.Meta, beforeScan: func(_ context.Context, from string) {
			if from == keys.TermKey && snapshot.Load() != nil {
				r.s.locked(func() { at.unjudged, at.connection = snapshot.Swap(nil), at.connection+1 })
			}
		}}
		c := must(cluster.Open(ctx, config))
		defer c.Close()
		session := must(star.NewSession(c, nil))
		defer func() { _ = session.Close(ctx) }()                    // It holds no lease.
		must(session.Commit(ctx, core.Put(keys.Basin("first"), ""))) // The snapshot has the term.
		time.Sleep(time.Second)
		r.s.locked(func() { snapshot.Store(at.unjudged.Clone()) })
		if applied, err := session.Commit(ctx, core.Put(keys.Basin("undone"), "")); !errors.Is(err, records.ErrUndecided) {
			t.Errorf("the change is answered with %v, %v", applied, err)
		}
		if applied, err := session.Commit(ctx, core.Put(keys.Basin("next"), "")); !applied {
			t.Errorf("the next change fails: %v", err)
		}
	})
}

// A second set-back can draw a revision that the first one has dropped or skipped.
func TestASnapshotOfARestoredMetastoreHasTheRowsOfItsRevision(t *testing.T) {
	tier.Computing(t)
	for _, raise := range []int64{0, 1 << 20} {
		w := &world.World{}
		w.Meta.KeepHistory(keptRevisions)
		put := func(key string) { w.Apply(new(core.Txn(core.Put(key, ""))), world.When{}) }
		put("first")
		put("second")
		w.Meta = snapshotFrom(&w.Meta, w.Meta.Rev())
		w.Raise(raise)
		restored := w.Meta.Rev()
		put("later")
		snapshot := snapshotFrom(&w.Meta, restored-1)
		if _, later := snapshot.Lookup("later"); later || snapshot.Rev() != restored {
			t.Errorf("the snapshot is of revision %d, want %d; it has a later row: %v", snapshot.Rev(), restored, later)
		}
	}
}

func TestABackupWithSomeBucketsKeepsTheLayout(t *testing.T) {
	tier.Computing(t)
	stopped(t, func(ctx context.Context, r *run, config cluster.Config, at *metaAddress) {
		backUpAndRestore := func(order corerestore.Order, want ...string) {
			if t.Failed() {
				return
			}
			c := must(cluster.Open(ctx, config))
			must(restore.BackUp(ctx, c))
			c.Close()
			r.s.locked(func() { at.unjudged = &world.World{} })
			at.unjudged.Meta.KeepHistory(keptRevisions)
			got, err := restore.Restore(ctx, config, restore.Options{Order: order})
			if err != nil || !slices.Equal(got.Buckets[core.Standard], want) {
				t.Errorf("the restore ends with %v and the standard buckets %q, want %q", err, got.Buckets[core.Standard], want)
			}
		}
		config.Buckets[core.Standard] = []string{"std2"}
		backUpAndRestore(corerestore.Order{}, "std", "std2")
		backUpAndRestore(corerestore.Order{Lost: []core.Store{"std"}, AcceptLoss: true}, "std2")
		backUpAndRestore(corerestore.Order{Lost: []core.Store{"std"}}, "std2") // It is the home no more.
	})
}

func TestErrorsNameTheStoresThatAreAway(t *testing.T) {
	tier.Computing(t)
	stopped(t, func(ctx context.Context, r *run, config cluster.Config, _ *metaAddress) {
		c := must(cluster.Open(ctx, config))
		defer c.Close()
		session := must(star.NewSession(c, nil))
		defer func() { _ = session.Close(ctx) }() // It holds no lease.
		r.net.begin(storeAway, time.Hour)
		key := keys.Basin("unlogged")
		_, commit := session.Commit(ctx, core.Put(key, ""))
		_, get := session.Get(ctx, key)
		_, _, scan := session.Scan(ctx, key, key+"\x00", 1)
		for _, err := range []error{commit, get, scan} {
			if err == nil || !strings.Contains(err.Error(), "std") && !strings.Contains(err.Error(), "the stores") {
				t.Errorf("without the stores: %v", err)
			}
		}
	})
}

func TestTheAgeOfBackups(t *testing.T) {
	tier.Computing(t)
	stopped(t, func(ctx context.Context, r *run, config cluster.Config, at *metaAddress) {
		r.s.locked(func() {
			for _, bucket := range r.s.beside.Buckets() {
				for _, item := range r.s.beside.Apply(new(core.List(bucket.Name, "", "", 1000)), world.When{Now: now()}).Items {
					if strings.Contains(item.Key, keys.ManifestsPrefix) {
						bucket.Remove(item.Key)
					}
				}
			}
		})
		config.Meta = hooked{Database: config.Meta, beforeScan: func(ctx context.Context, from string) {
			if from == duty.ScanAuditors().Key { // So the auditor takes no backup.
				<-ctx.Done()
			}
		}}
		config.Dials.BackupEvery = 60_000
		c := must(cluster.Open(ctx, config))
		defer c.Close()
		defer must(auditor.Start(c, auditor.Config{ID: "idle"})).Kill()
		metrics := status.Metrics(&cluster.Counters{}, c)
		ageAfter := func(wait time.Duration) (seconds float64) { // 0: it is not reported
			time.Sleep(wait)
			w := httptest.NewRecorder()
			metrics.ServeHTTP(w, httptest.NewRequest(http.MethodGet, "/metrics", http.NoBody))
			if _, rest, ok := strings.Cut(w.Body.String(), "\nnova_backup_age_seconds "); ok {
				return must(strconv.ParseFloat(strings.Fields(rest)[0], 64))
			}
			return 0
		}
		if age := ageAfter(20 * time.Second); !math.IsInf(age, 1) {
			t.Errorf("without a backup the age is %v", age)
		}
		must(restore.BackUp(ctx, c))
		if age := ageAfter(20 * time.Second); age < 20 || age > 25 {
			t.Errorf("20 seconds after a backup the age is %v", age)
		}
	})
}
