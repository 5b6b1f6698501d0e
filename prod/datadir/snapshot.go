package datadir

import (
	"context"
	"errors"
	"fmt"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/server/v3/storage/mvcc"

	"nova/core"
)

// snapshotPage is how many rows a snapshot reads at once.
const snapshotPage = 512

// snapshot is a pebble.Source: the rows of an etcd that nobody compacts.
type snapshot struct {
	ctx      context.Context
	rows     mvcc.KV
	prefix   string
	revision int64
	leases   map[int64]core.Ms // for how long each was granted
}

func (e *Etcd) snapshot(ctx context.Context, prefix string) (*snapshot, error) {
	server := e.server.Server
	s := &snapshot{ctx: ctx, rows: server.KV(), prefix: prefix, leases: map[int64]core.Ms{}}
	client := e.NewClient()
	defer func() { _ = client.Close() }() // It reports its own cancellation.
	// This read waits until the whole log is applied.
	newest, unread := server.Range(ctx, &etcdserverpb.RangeRequest{Key: []byte(prefix)})
	all, unlisted := client.Leases(ctx)
	if err := errors.Join(unread, unlisted); err != nil {
		return nil, fmt.Errorf("read from etcd: %w", err)
	}
	s.revision = newest.Header.Revision
	for _, lease := range all.Leases {
		life, err := client.TimeToLive(ctx, lease.ID)
		if err != nil {
			return nil, fmt.Errorf("read a lease from etcd: %w", err)
		}
		s.leases[int64(lease.ID)] = core.Ms(life.GrantedTTL * 1000)
	}
	return s, nil
}

func (s *snapshot) Revision() int64 { return s.revision }

func (s *snapshot) Each(visit func(core.Row, core.Ms) error) error {
	from, end := []byte(s.prefix), []byte(clientv3.GetPrefixRangeEnd(s.prefix))
	for {
		page, err := s.rows.Range(s.ctx, from, end, mvcc.RangeOptions{Rev: s.revision, Limit: snapshotPage})
		if err != nil {
			return fmt.Errorf("read from etcd: %w", err)
		}
		for _, kv := range page.KVs {
			var lease core.Ms
			if kv.Lease != 0 {
				lease = max(s.leases[kv.Lease], 1) // It may have ended since the revision.
			}
			row := core.Row{Version: core.Version{Key: string(kv.Key[len(s.prefix):]), Rev: kv.ModRevision}, Val: string(kv.Value)}
			if err := visit(row, lease); err != nil {
				return err
			}
			from = append(kv.Key, 0)
		}
		if len(page.KVs) < snapshotPage {
			return nil
		}
	}
}
