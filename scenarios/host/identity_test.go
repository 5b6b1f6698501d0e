package host

import (
	"context"
	"strings"
	"testing"
	"time"

	"nova/core"
	"nova/core/keys"
	"nova/internal/tier"
	"nova/prod/daemon"
)

func TestRepairIdentityReadsADamagedManifestAgain(t *testing.T) {
	tier.Computing(t)
	bubble(t, 1, func(l Life) Report {
		r := l.begin()
		time.Sleep(2 * time.Duration(r.dials.BackupEvery) * time.Millisecond)
		operator, reads := &process{name: "operator"}, map[core.Obj]int{}
		r.s.spares.Store(new(func(p *process, q *s3Request) bool {
			r.s.locked(func() {
				b := r.s.beside.Bucket(q.obj().Store)
				if o := b.Lookup(q.key); o != nil && strings.Contains(q.key, keys.ManifestsPrefix) && p == operator {
					b.Restore(q.key)
					if reads[q.obj()]++; reads[q.obj()] < core.DamagedReads {
						b.Damage(q.key, o.Body.Flipped(0))
					}
				}
			})
			return true
		}))
		_, _, err := daemon.RepairIdentity(context.Background(), r.config(operator), daemon.IdentityOptions{Bucket: home, FromBackup: true})
		if err != nil {
			t.Error(err)
		}
		r.s.spares.Store(nil)
		return r.end(nil)
	})
}
