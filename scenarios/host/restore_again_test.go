package host

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"nova/core"
	"nova/core/keys"
	"nova/internal/testkit/tier"
	"nova/prod/cluster"
	"nova/prod/meta"
	"nova/prod/restore"
	"nova/sim/world"
)

// withStoppedCluster runs a test on a cluster whose processes have ended.
func withStoppedCluster(t *testing.T, test func(*run, *process)) {
	bubble(t, 1, func(l Life) Report {
		r := l.begin()
		r.serving.end()
		r.auditing.end()
		test(r, &process{name: "command"})
		r.outside.end()
		r.net.landing.Wait()
		return Report{Breach: r.s.breach}
	})
}

// restoreInto returns the configuration of a restore into an empty metastore.
func (r *run) restoreInto(p *process) (cluster.Config, *metaAddress) {
	config, a := r.config(p), &metaAddress{unjudged: &world.World{}, connection: 1}
	a.unjudged.Meta.KeepHistory(keptRevisions)
	config.Meta = r.s.database(r.net, p, a)
	return config, a
}

func (a *metaAddress) has(key string) bool {
	_, found := a.unjudged.Meta.Lookup(key)
	return found
}

func TestARestoreNoticesAFailover(t *testing.T) {
	tier.Computing(t)
	withStoppedCluster(t, func(r *run, p *process) {
		config, a := r.restoreInto(p)
		a.changed = func() { // A standby that has only the claim takes over.
			if meta := &a.unjudged.Meta; a.connection == 1 && a.has(keys.Basin(basin)) {
				claim, _ := meta.Lookup(keys.RestoringKey)
				*meta, a.connection = snapshotFrom(meta, claim.Rev), 2
			}
		}
		_, err := restore.Restore(context.Background(), config, restore.Options{})
		r.net.landing.Wait()
		if !strings.Contains(fmt.Sprint(err), "the metastore was restarted") || a.has(keys.ClusterKey) {
			t.Errorf("across a failover: %v; published: %v", err, a.has(keys.ClusterKey))
		}
		_, err = restore.Restore(context.Background(), config, restore.Options{})
		if err != nil || !a.has(keys.Basin(basin)) {
			t.Errorf("run again: %v; the basin exists: %v", err, a.has(keys.Basin(basin)))
		}
	})
}

func TestARestoreDeletesEarlierRowsInSteps(t *testing.T) {
	tier.Computing(t)
	withStoppedCluster(t, func(r *run, p *process) {
		config, a := r.restoreInto(p)
		left := []string{keys.RestoringKey}
		for i := range 4500 {
			left = append(left, fmt.Sprint("a/", i), fmt.Sprint("z/", i))
		}
		for _, key := range left {
			a.unjudged.Apply(new(core.Txn(core.Put(key, "left"))), world.When{Now: now()})
		}
		rows, most := len(left), 0
		a.changed = func() { rows, most = a.unjudged.Meta.Len(), max(most, rows-a.unjudged.Meta.Len()) }
		_, err := restore.Restore(context.Background(), config, restore.Options{})
		if err != nil || most > 2000 || slices.ContainsFunc(left, a.has) {
			t.Errorf("%v; %d rows were deleted at once, and %d exist", err, most, rows)
		}
	})
}

// slowPages delays the reads of a backup.
type slowPages struct {
	meta.Database
	delay time.Duration
}

func (s slowPages) Rows(ctx context.Context, rev int64, from, end string, limit int) (core.Reply, error) {
	if rev != 0 {
		sleep(ctx, s.delay)
	}
	return s.Database.Rows(ctx, rev, from, end, limit)
}

func TestTheBackupsOfInitOutlastItsDeadline(t *testing.T) {
	tier.Computing(t)
	withStoppedCluster(t, func(r *run, p *process) {
		const within = 750 * time.Millisecond
		time.Sleep(2 * time.Duration(r.dials.SessionTTL) * time.Millisecond) // A process that was stopped during its start stays registered that long.
		config, began := r.config(p), time.Now()
		config.Meta = slowPages{config.Meta, within / 3}
		config.Dials.OrphanGrace++ // New dials need new backups.
		_, err := cluster.Init(context.Background(), config, cluster.InitOptions{Within: within})
		if took := time.Since(began); err != nil || took < within {
			t.Errorf("after %v: %v", took, err)
		}
	})
}
