package host

import (
	"context"
	"fmt"
	"sync"
	"testing"
	"time"

	corerestore "nova/core/restore"
	"nova/internal/testkit/tier"
	"nova/prod/restore"
)

// An operator restores into a new database while a server with --restore runs on the old one, or just
// before it returns. That server waits until the operator has had the time to start new ones.
func TestAnUnattendedServerYieldsToAnOperatorsRestore(t *testing.T) {
	tier.Computing(t)
	for _, running := range []bool{true, false} {
		t.Run(fmt.Sprint("running=", running), func(t *testing.T) {
			bubble(t, 1, func(l Life) Report {
				r := l.beginRecovery(1)
				r.stopClients()
				old, p := r.stars[0], &process{name: "nova restore"}
				config := r.config(p)
				config.Meta = r.s.database(r.net, p, r.newAddress(r.emptyVolume()))
				if r.net.open(metastoreLost, ""); !running {
					r.stop(old, starKilled)
				}
				stall := sync.OnceFunc(func() { time.Sleep(2 * turnsWithin) })
				o := restore.Options{Progress: func(report corerestore.Report) {
					if report.Phase == corerestore.Waiting {
						stall()
					}
				}}
				restored, err := restore.Restore(context.Background(), config, o)
				if err != nil {
					t.Errorf("the operator's restore fails: %v", err)
				}
				old.down.Store(false)
				time.Sleep(30 * time.Second) // The grace period is 40 s.
				if now := r.newestGeneration(); now != restored.Generation {
					t.Errorf("the operator has restored generation %d, and generation %d has begun", restored.Generation, now)
				}
				r.expectService(old) // No new server has come.
				return r.finish()
			})
		})
	}
}

// A synchronous standby is promoted under a running server, and later superseded by the old primary.
// It has served the cluster, so it takes over when that fails for good.
func TestADatabaseThatIsPromotedUnderItsServersHasServed(t *testing.T) {
	tier.Computing(t)
	bubble(t, 1, func(l Life) Report {
		r := l.beginRecovery(2)
		first, second, promoted := r.stars[0], r.stars[1], r.url.volume
		r.stop(second, starRestarted)
		r.net.open(metastoreReconnected, "")()
		r.s.locked(func() { promoted.name, r.url.connection = "the promoted standby", r.url.connection+1 })
		r.expectService(first)

		other := r.newAddress(r.laggingStandby(first))
		r.s.locked(func() { other.volume.mark, second.address = other.volume.name, other })
		r.stop(first, starKilled)
		second.down.Store(false)
		r.expectService(second)
		first.down.Store(false)
		r.expectNoTakeover(first)
		r.stop(second, starKilled)
		r.expectService(first)
		return r.finish()
	})
}
