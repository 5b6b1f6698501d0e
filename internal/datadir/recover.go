package datadir

import (
	"context"
	"errors"
	"fmt"
	"log/slog"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
)

// Recover does at a start what an operator would do with etcdctl. It ends the leases of the previous
// process, for which a star would wait. It defragments a file that is mostly free. If the space alarm
// is raised, it drops the history, defragments, and disarms the alarm.
func (e *Etcd) Recover(ctx context.Context, log *slog.Logger) error {
	client := e.NewClient()
	defer func() { _ = client.Close() }() // It reports its own cancellation.
	leases, err := client.Leases(ctx)
	if err != nil {
		return fmt.Errorf("list etcd's leases: %w", err)
	}
	for _, lease := range leases.Leases {
		if _, err := client.Revoke(ctx, lease.ID); err != nil && !errors.Is(err, rpctypes.ErrLeaseNotFound) {
			return fmt.Errorf("end a lease of the previous process: %w", err)
		}
	}
	alarms, err := client.AlarmList(ctx)
	if err != nil {
		return fmt.Errorf("list etcd's alarms: %w", err)
	}
	if len(alarms.Alarms) > 0 {
		if _, err := client.Compact(ctx, e.server.Server.KV().Rev(), clientv3.WithCompactPhysical()); err != nil && !errors.Is(err, rpctypes.ErrCompacted) {
			return fmt.Errorf("compact etcd: %w", err)
		}
	}
	file := e.server.Server.Backend()
	if before := file.Size(); len(alarms.Alarms) > 0 || before > leastToDefragment && 2*file.SizeInUse() < before {
		if err := e.server.Server.Defragment(); err != nil {
			return fmt.Errorf("defragment etcd, which needs room on the disk for a copy of %d MiB: %w", file.SizeInUse()>>20, err)
		}
		log.Info("etcd is defragmented", "mib_before", before>>20, "mib", file.Size()>>20)
	}
	for _, alarm := range alarms.Alarms { // etcd raises it again if its cause remains.
		if _, err := client.AlarmDisarm(ctx, (*clientv3.AlarmMember)(alarm)); err != nil {
			return fmt.Errorf("disarm etcd's alarm %s: %w", alarm.Alarm, err)
		}
	}
	return nil
}

const leastToDefragment = 1 << 20
