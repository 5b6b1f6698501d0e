package datadir

import (
	"maps"
	"testing"

	clientv3 "go.etcd.io/etcd/client/v3"
	"pgregory.net/rapid"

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

// leasedRow is a row in etcd, with the seconds of its lease or 0.
type leasedRow struct {
	val     string
	seconds int64
}

// Drawn rows share drawn leases, which are ended at drawn times. Only a pause outlasts its lease, and only until its
// stored end. Each lease has about an hour or more, so none expires during the test.
func TestOnlyPausesOutlastTheirLeases(t *testing.T) {
	tier.Long(t)
	const hour = 3_600_000
	ctx := t.Context()
	e, err := launch(ctx, smallEtcd(t))
	must(t, err)
	defer e.Close()
	client := e.NewClient()
	defer func() { _ = client.Close() }()
	rapid.Check(t, func(t *rapid.T) {
		emptied, err := client.Delete(ctx, "", clientv3.WithPrefix())
		mustInCase(t, err)
		_, _ = client.Compact(ctx, emptied.Header.Revision) // It fails if the last case has written nothing.
		prefix, want := rapid.SampledFrom([]string{"nova/", "a/b/"}).Draw(t, "prefix"), map[string]leasedRow{}
		pause, until := prefix+keys.Pause(keys.Reap), rapid.Int64Range(1, 5).Draw(t, "until")*hour
		val := rapid.SampledFrom([]string{format.Pause{Until: core.Ms(until), Reason: "why"}.Encode(), "\xff"}).Draw(t, "value")
		lease := &clientv3.LeaseGrantResponse{}
		for _, key := range rapid.Permutation([]string{prefix + keys.Star("s"), pause, prefix + keys.Star("t"), "other/" + pause}).Draw(t, "keys") {
			if hours := rapid.Int64Range(0, 4).Draw(t, "hours of a new lease"); hours > 0 {
				lease, err = client.Grant(ctx, hours*3600)
				mustInCase(t, err)
			}
			_, err = client.Put(ctx, key, val, clientv3.WithLease(lease.ID))
			mustInCase(t, err)
			if lease.TTL == 0 || key == pause {
				want[key] = leasedRow{val, lease.TTL}
			}
		}
		for range 3 {
			now := rapid.Int64Range(0, 5).Draw(t, "hour")*hour + rapid.Int64Range(0, 2000).Draw(t, "milliseconds")
			mustInCase(t, e.EndLeases(ctx, prefix, core.Ms(now)))
			switch granted := want[pause].seconds; {
			case granted == 0 || val == "\xff":
			case now >= until:
				delete(want, pause)
			default:
				want[pause] = leasedRow{val, min(granted, until/1000-now/1000)}
			}
			all, err := client.Leases(ctx)
			mustInCase(t, err)
			if got := leasedRows(t, client); !maps.Equal(got, want) || len(all.Leases) != int(min(want[pause].seconds, 1)) {
				t.Fatalf("there are %d leases and the rows %#v, want %#v", len(all.Leases), got, want)
			}
		}
	})
}

func leasedRows(t *rapid.T, client *clientv3.Client) map[string]leasedRow {
	found, err := client.Get(t.Context(), "", clientv3.WithPrefix())
	mustInCase(t, err)
	rows := map[string]leasedRow{}
	for _, kv := range found.Kvs {
		row := leasedRow{val: string(kv.Value)}
		if kv.Lease != 0 {
			lease, err := client.TimeToLive(t.Context(), clientv3.LeaseID(kv.Lease))
			mustInCase(t, err)
			row.seconds = lease.GrantedTTL
		}
		rows[string(kv.Key)] = row
	}
	return rows
}

func mustInCase(t *rapid.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
