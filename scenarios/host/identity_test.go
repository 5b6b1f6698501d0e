package host

import (
	"context"
	"strings"
	"testing"
	"time"

	"nova/core"
	"nova/core/keys"
	"nova/internal/testkit/memstores"
	"nova/internal/testkit/tier"
	"nova/prod/restore"
)

func TestRepairIdentityReadsADamagedManifestAgain(t *testing.T) {
	tier.Computing(t)
	bubble(t, 1, func(l Life) Report {
		r := l.begin()
		time.Sleep(2 * time.Duration(r.dials.BackupEvery) * time.Millisecond)
		operator, reads := &process{name: "operator"}, map[core.Obj]int{}
		r.s.spares.Store(new(func(p *process, q *memstores.Request) bool {
			r.s.locked(func() {
				b := r.s.beside.Bucket(q.Obj().Store)
				if o := b.Lookup(q.Key); o != nil && strings.Contains(q.Key, keys.ManifestsPrefix) && p == operator {
					b.Restore(q.Key)
					if reads[q.Obj()]++; reads[q.Obj()] < core.DamagedReads {
						b.Damage(q.Key, o.Body.Flipped(0))
					}
				}
			})
			return true
		}))
		_, _, err := restore.RepairIdentity(context.Background(), r.config(operator), restore.IdentityOptions{Bucket: home, FromBackup: true})
		if err != nil {
			t.Error(err)
		}
		r.s.spares.Store(nil)
		return r.end(nil)
	})
}
