package migrate

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"nova/cmd/internal/format0/stored"
	"nova/core"
	"nova/core/format"
	"nova/prod/driver"
	"nova/prod/gate"
	"nova/prod/store"
)

// Invariant: once an old object is deleted, the buckets alone can restore the copies, and no other
// state of etcd is migrated. The usual check of etcd is not enough for that: a snapshot from before
// the upgrade has no cluster id, and would become a new cluster with whatever records are left.

// markKey is an object below a cluster's id, one in each bucket. It says that the cluster's
// migration may have deleted objects of format 0. Only the key counts, and it is never deleted.
const markKey = store.Reserved + "migrated"

// backUpAndMark precedes the first deletion. The marks come last, because they advise a restore.
func (m *migration) backUpAndMark(ctx context.Context) error {
	if err := m.cluster.BeginBackups(ctx); err != nil {
		return err
	}
	const text = "from format 0"
	body := &driver.Body{
		N: int64(len(text)), CRC: format.CRC([]byte(text)), HasCRC: true,
		Open: func() io.ReadCloser { return io.NopCloser(strings.NewReader(text)) },
	}
	for _, store := range m.cluster.Identity().Stores {
		if _, err := m.buckets.Do(ctx, core.Create(core.Obj{Store: store, Key: markKey}, nil, 0), body); err != nil {
			return err
		}
	}
	if m.Sync != nil {
		m.Sync()
	}
	return nil
}

// checkUnmarked fails if a migration may have deleted old objects. Reading them does not always
// show that: a chain without its unabsorbed slots just seems shorter.
func (m *migration) checkUnmarked(ctx context.Context) error {
	for _, name := range slices.Concat(m.bucketNames[:]...) {
		s, err := m.old.Buckets.Store(core.Store(name))
		if err != nil {
			return err
		}
		var clusters []format.Cluster
		if err := stored.Retry(ctx, func(ctx context.Context) (err error) {
			clusters, err = s.Clusters(ctx)
			return err
		}); err != nil {
			return err
		}
		for _, c := range clusters {
			mark := core.Obj{Store: s.Name(), Key: c.ID + "/" + markKey}
			switch _, err := m.old.Buckets.Do(ctx, core.Stat(mark), nil); {
			case err == nil:
				return fmt.Errorf("the records of format 0 in bucket %s have been migrated to %s: use its etcd. "+
					"If that is gone, %w, with --cluster %s, and then nova upgrade there. "+
					"Only if this etcd is of an unrelated cluster, delete %s in each bucket instead",
					name, c, gate.ErrSetBack, c.ID, mark.Key)
			case !errors.Is(err, stored.ErrAbsent):
				return err
			}
		}
	}
	return nil
}

// finishRestored ends a migration that was restored from the backups of backUpAndMark. Only the
// deletion of objects was left. They stay, since the old release may have run on a snapshot meanwhile.
func (m *migration) finishRestored(ctx context.Context, restore core.Version) error {
	m.report("etcd was restored, so the remaining old objects are kept. %s", deleteByHand)
	m.lock = restore // The lock's row has come back without its lease.
	return m.finish(ctx)
}
