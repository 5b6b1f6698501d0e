package gate

import (
	"context"
	"fmt"
	"maps"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"nova/core"
	"nova/core/keys"
	"nova/prod/driver"
)

// stalledLog answers no write to the change log while it stalls, and keeps the objects in transit.
type stalledLog struct {
	*bucket
	stalls    atomic.Bool
	inTransit bucket
}

func (b *stalledLog) Do(ctx context.Context, op core.Op, body *driver.Body) (core.Reply, error) {
	if b.stalls.Load() && op.Kind == core.KCreate && strings.HasPrefix(op.Key, keys.LogsPrefix) {
		_, _ = b.inTransit.Do(ctx, op, body)
		return unknown, errUnavailable
	}
	return b.bucket.Do(ctx, op, body)
}

func (b *stalledLog) land() {
	b.mu.Lock()
	defer b.mu.Unlock()
	maps.Copy(b.objects, b.inTransit.objects)
}

// The log object of a change stalls, a rollback undoes the change, and the check passes. The next change
// may reuse a stream's id, so a restore must never replay both, whenever the object lands.
func TestALogObjectLandsAfterARollback(t *testing.T) {
	for _, c := range []struct{ restarts, landsFirst bool }{{false, false}, {true, false}, {false, true}, {true, true}} {
		t.Run(fmt.Sprintf("%+v", c), func(t *testing.T) {
			withGate(t, nil, func(r *rig) {
				store := &stalledLog{bucket: r.buckets[0], inTransit: bucket{objects: map[string]string{}}}
				start := func() *rig {
					p := &rig{T: r.T, etcd: r.etcd, buckets: r.buckets}
					config := p.config()
					config.Env.Stores.ByClass[core.Standard] = []core.Store{"a"}
					config.Stores = map[core.Store]driver.ObjectStore{"a": store}
					r.must(p.open(config))
					return p
				}
				p := start()
				p.change("kept", core.OK)
				synctest.Wait()
				snapshot := r.etcd.snapshot()
				store.stalls.Store(true)
				p.change("undone", core.Unknown)
				synctest.Wait()
				store.stalls.Store(false)

				r.etcd.replace(snapshot)
				r.etcd.connection.Add(1)
				if c.restarts {
					p = start()
				}
				p.driver.Do(r.Context(), core.Get("any")) // A request finds the new connection.
				synctest.Wait()
				r.must(p.Err())

				if c.landsFirst {
					store.land()
					p.change("next", core.Unknown)
					p.expectErr(ErrSetBack)
				} else {
					p.change("next", core.OK)
					store.land()
					start().change("last", core.OK)
				}
				if !store.holds(keys.Basin("undone")) {
					r.Fatal("the stalled object has not landed")
				}
				log := strings.Join(store.valid(keys.LogsPrefix), "")
				for basin, want := range map[string]bool{"kept": true, "undone": c.landsFirst, "next": !c.landsFirst} {
					if got := strings.Contains(log, keys.Basin(basin)); got != want {
						r.Errorf("a restore replays the change %q: %v, want %v", basin, got, want)
					}
				}
			})
		})
	}
}
