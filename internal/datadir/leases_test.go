package datadir

import (
	"testing"

	clientv3 "go.etcd.io/etcd/client/v3"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/internal/testkit/tier"
)

func TestAPauseOfAnHourKeepsItsEndThroughRestarts(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	const minute = 60_000
	ctx, config := t.Context(), smallEtcd(t)
	pause, star, val := "nova/"+keys.Pause(keys.Reap), "nova/"+keys.Star("s"), format.Pause{Until: 60 * minute, Reason: "why"}.Encode()
	startAt := func(now core.Ms, do func(*clientv3.Client)) {
		e, err := launch(ctx, config)
		must(t, err)
		defer e.Close()
		must(t, e.EndLeases(ctx, "nova/", now))
		client := e.NewClient()
		defer func() { _ = client.Close() }()
		do(client)
	}
	startAt(0, func(client *clientv3.Client) {
		for _, key := range []string{pause, star} {
			lease, err := client.Grant(ctx, 3600)
			must(t, err)
			_, err = client.Put(ctx, key, val, clientv3.WithLease(lease.ID))
			must(t, err)
		}
	})
	// Before the third restart, the clock is set back.
	for _, minutes := range []struct{ now, left int64 }{{10, 50}, {30, 30}, {5, 30}, {50, 10}, {60, 0}} {
		startAt(core.Ms(minutes.now*minute), func(client *clientv3.Client) {
			rows, err := client.Get(ctx, "nova/", clientv3.WithPrefix())
			must(t, err)
			all, err := client.Leases(ctx)
			must(t, err)
			if want := int(min(minutes.left, 1)); len(rows.Kvs) != want || len(all.Leases) != want {
				t.Fatalf("at minute %d there are the rows %v, and the leases %v", minutes.now, rows.Kvs, all.Leases)
			}
			for _, row := range rows.Kvs {
				lease, err := client.TimeToLive(ctx, clientv3.LeaseID(row.Lease))
				must(t, err)
				if string(row.Key) != pause || string(row.Value) != val || lease.GrantedTTL != minutes.left*60 {
					t.Errorf("at minute %d, %v has %d seconds", minutes.now, row, lease.GrantedTTL)
				}
			}
		})
	}
}
