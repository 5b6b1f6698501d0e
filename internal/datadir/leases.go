package datadir

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"

	"nova/core"
	"nova/internal/leases"
)

// EndLeases ends the leases that etcd had before its start. A row that is to outlast them gets a new one:
// see leases.Left. The keys of the cluster begin with prefix.
func (e *Etcd) EndLeases(ctx context.Context, prefix string, now core.Ms) error {
	client := e.NewClient()
	defer func() { _ = client.Close() }() // It reports its own cancellation.
	all, err := client.Leases(ctx)
	if err != nil {
		return fmt.Errorf("list etcd's leases: %w", err)
	}
	for _, lease := range all.Leases {
		switch err := endLease(ctx, client, lease.ID, prefix, now); {
		case errors.Is(err, rpctypes.ErrNoSpace):
			e.errors.log.Warn("etcd is full, so a pause or the audit log may last longer than it was meant to: nova status shows a pause")
		case err != nil && !errors.Is(err, rpctypes.ErrLeaseNotFound):
			return fmt.Errorf("end a lease of the previous process: %w", err)
		}
	}
	return nil
}

func endLease(ctx context.Context, client *clientv3.Client, id clientv3.LeaseID, prefix string, now core.Ms) error {
	lease, err := client.TimeToLive(ctx, id, clientv3.WithAttachedKeys())
	if err != nil {
		return err
	}
	for _, key := range lease.Keys {
		found, err := client.Get(ctx, string(key))
		if err != nil {
			return err
		}
		for _, kv := range found.Kvs {
			row := core.Row{Version: core.Version{Key: strings.TrimPrefix(string(key), prefix)}, Val: string(kv.Value)}
			if left := leases.Left(row, core.Ms(lease.GrantedTTL*1000), now); left > 0 {
				if err := replaceLease(ctx, client, string(key), id, left); err != nil {
					return err
				}
			}
		}
	}
	_, err = client.Revoke(ctx, id)
	return err
}

// replaceLease gives a row a new lease, unless a command has written or deleted the row meanwhile.
func replaceLease(ctx context.Context, client *clientv3.Client, key string, old clientv3.LeaseID, lasts core.Ms) error {
	lease, err := client.Grant(ctx, int64(lasts+999)/1000)
	if err != nil {
		return err
	}
	_, err = client.Txn(ctx).If(clientv3.Compare(clientv3.LeaseValue(key), "=", old)).
		Then(clientv3.OpPut(key, "", clientv3.WithIgnoreValue(), clientv3.WithLease(lease.ID))).Commit()
	return err
}
