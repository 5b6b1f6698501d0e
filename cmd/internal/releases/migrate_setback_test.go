package releases

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"nova/cmd/internal/format0/migrate"
	"nova/cmd/internal/format0/stored"
	"nova/cmd/internal/upgrade"
	"nova/core"
	"nova/internal/testkit/tier"
	"nova/prod/gate"
	"nova/prod/meta/etcd"
	"nova/prod/restore"
)

// withPrefix returns the fixture with the same buckets and another metastore.
func (f *fixture) withPrefix(prefix string) *fixture {
	other := *f
	other.config.Meta = etcd.Database{Client: f.stack.Client(), Prefix: prefix}
	return &other
}

// copyEtcd returns the fixture with a copy of its rows, in which the migration's lock has expired.
func (f *fixture) copyEtcd() *fixture {
	const prefix = "/copy/"
	ctx := f.t.Context()
	must(f.t, stored.Rows{Meta: f.config.Meta}.Each(ctx, "", "", func(row core.Row) (err error) {
		if row.Key != migrate.LockKey {
			_, err = f.stack.Client().Put(ctx, prefix+row.Key, row.Val)
		}
		return err
	}))
	return f.withPrefix(prefix)
}

// checkRestorable does what the errors and reports advise, and requires every record.
func (f *fixture) checkRestorable(refusal error) {
	_, advice, _ := strings.Cut(refusal.Error(), "--cluster ")
	id, _, _ := strings.Cut(advice, ",")
	f = f.withPrefix("/restored/")
	left := oldObjects(f.t, f.dir)
	_, err := restore.Restore(f.t.Context(), f.config, restore.Options{Cluster: id})
	must(f.t, err)
	must(f.t, f.upgrade())
	for _, file := range left {
		must(f.t, os.Remove(file)) // It was kept.
	}
	f.checkMigrated()
}

// upgradeAcceptingLoss is what an operator tries when old objects are missing.
func (f *fixture) upgradeAcceptingLoss() error {
	o := f.options()
	o.AcceptLost = true
	return upgrade.Run(f.t.Context(), f.config, o)
}

func TestASnapshotIsRefusedOnceOldObjectsAreDeleted(t *testing.T) {
	tier.Processes(t)
	for _, name := range []string{release0, mixed} {
		t.Run(name, func(t *testing.T) {
			f := openFixture(t, name)
			snapshot, o, slot := f.copyEtcd(), f.options(), oldObjects(t, f.dir)[0]
			ctx, kill := context.WithCancel(t.Context())
			defer kill()
			o.Report = func(string) {
				if oldObjects(t, f.dir) == nil {
					kill()
				}
			}
			if err := upgrade.Run(ctx, f.config, o); err == nil || ctx.Err() == nil {
				t.Fatalf("the upgrade was not interrupted: %v", err)
			}
			refusal := snapshot.upgrade()
			for _, err := range []error{refusal, snapshot.upgradeAcceptingLoss()} {
				if !errors.Is(err, gate.ErrSetBack) {
					t.Fatalf("on the snapshot: %v", err)
				}
			}
			must(t, os.MkdirAll(filepath.Dir(slot), 0o700))
			must(t, os.WriteFile(slot, []byte("of the old release, on the snapshot"), 0o600))
			f.checkRestorable(refusal)
		})
	}
}

// killAndSetBack goes on after each kill with a snapshot from before the upgrade.
func killAndSetBack(t *testing.T) {
	for n, killed := *killEvery, true; killed && !t.Failed(); n += *killEvery {
		killed = false
		t.Run(fmt.Sprintf("before write %d", n), func(t *testing.T) {
			f := openFixture(t, release0)
			snapshot := f.copyEtcd()
			killed = f.upgradeUntil(n, f.options())
			err := snapshot.upgradeAcceptingLoss()
			if errors.Is(err, gate.ErrSetBack) {
				f.checkRestorable(err)
				return
			}
			must(t, err)
			snapshot.checkMigrated()
		})
	}
}

// overtake upgrades a copy of etcd while the fixture's own upgrade is about to begin a pass.
func (f *fixture) overtake(pass string, copied func() *fixture) (winner *fixture, err error) {
	o := f.options()
	o.AcceptLost = true
	o.Report = func(line string) {
		if line == pass && winner == nil {
			winner = copied()
			must(f.t, winner.upgrade())
		}
	}
	err = upgrade.Run(f.t.Context(), f.config, o)
	return winner, err
}

// Both runs have the same copies. The slower finds that they differ from what is left of format 0.
func TestAnOvertakenMigrationKeepsTheCopies(t *testing.T) {
	tier.Long(t)
	f := openFixture(t, release0)
	dials := core.SpecDials() // With these, no periodic check ends the slower run first.
	dials.Shards = f.config.Dials.Shards
	f.config.Dials = dials
	winner, err := f.overtake("read the copies back", f.copyEtcd)
	if !errors.Is(err, gate.ErrSetBack) {
		t.Errorf("the slower run: %v", err)
	}
	winner.checkMigrated()
}

// The runs have different cluster ids, so neither sees the other's change log.
func TestAMigrationOvertakenByASnapshotIsRefused(t *testing.T) {
	tier.Processes(t)
	f := openFixture(t, release0)
	snapshot := f.copyEtcd()
	_, err := f.overtake("copy the streams", func() *fixture { return snapshot })
	if !errors.Is(err, gate.ErrSetBack) {
		t.Fatalf("the slower run: %v", err)
	}
	snapshot.checkMigrated()

	// The error also says how an unrelated cluster goes on.
	for _, mark := range objects(t, f.dir, func(key string) bool { return strings.Contains(err.Error(), key) }) {
		must(t, os.Remove(mark))
	}
	must(t, f.upgradeAcceptingLoss())
}
