package host

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"nova/core"
	coreadmin "nova/core/admin"
	"nova/core/keys"
	"nova/core/law"
	"nova/internal/testkit/tier"
	"nova/prod/admin"
	"nova/prod/s2"
	"nova/sim/world"
)

func says(err error, text string) bool { return strings.Contains(fmt.Sprint(err), text) }

func TestRetiringABucketThatAnswersWaitsForItsWriters(t *testing.T) {
	tier.Computing(t)
	bubble(t, 1, func(l Life) Report {
		l.shape.unprobed = true
		r := l.begin()
		c, over := r.client(r.stars[0])
		defer over.CloseIdleConnections()
		s, add := r.numbered(t, c, s2.Standard)
		add(3)
		retire := func() (admin.Retirement, error) {
			return admin.RetireBucket(context.Background(), r.config(&process{name: "operator"}), admin.RetireOptions{Bucket: second, Force: true})
		}
		if got, err := retire(); !says(err, "may still write to it") || got.Retired {
			t.Errorf("beside a star that has the bucket: %+v, %v", got, err)
		}
		r.serving.end()
		r.auditing.end()
		r.s.locked(func() { r.shape.buckets[core.Standard] = []string{home} })
		r.startProcesses()
		add(1)
		// Nobody deletes from a retired bucket, and the command returns only some time after it has retired it.
		end := r.expect(func(b law.Breach) bool { return b.Law == law.Watched && strings.HasPrefix(b.Key, second+":") })
		if got, err := retire(); err != nil || !got.Retired {
			t.Errorf("beside stars without the bucket: %+v, %v", got, err)
		}
		time.Sleep(6 * time.Second) // Every process has learnt of it.
		resume := r.suspendLaws()
		r.takeObjects(second, "", "")
		resume()
		end()
		if next, err := readAll(t, s, 0); next != 4 || err != nil {
			t.Errorf("the records are read up to %d: %v", next, err)
		}
		return r.end(nil)
	})
}

func TestTheHomeStaysBesideASilentBucketOrANewProcess(t *testing.T) {
	tier.Computing(t)
	bubble(t, 1, func(l Life) Report {
		l.shape.unprobed = true
		r, ctx := l.begin(), context.Background()
		c, over := r.client(r.stars[0])
		defer over.CloseIdleConnections()
		_, add := r.numbered(t, c, s2.Standard)
		add(3)
		r.serving.end()
		r.waitForRest()
		r.auditing.end()
		time.Sleep(2 * time.Second)
		resume := r.suspendLaws()
		config, o := r.config(&process{name: "operator"}), admin.RetireOptions{Bucket: home, Force: true, AcceptLoss: true}

		r.takeAway("exp")
		if got, err := admin.RetireBucket(ctx, config, o); !says(err, "bucket exp does not answer") || got.Retired {
			t.Errorf("beside a silent bucket: %+v, %v", got, err)
		}
		r.takeAway("")

		var registers sync.Once
		write := func(w core.Write) {
			r.s.locked(func() {
				r.s.applyLocked(core.Txn(w), world.When{Admitted: now()})
			})
		}
		config.Clock = func() core.Ms { // An auditor registers once the copy has begun.
			if r.hasSettled(second) {
				registers.Do(func() { write(core.Put(keys.Auditor("late"), "")) })
			}
			return now()
		}
		if got, err := admin.RetireBucket(ctx, config, o); !says(err, "auditor late is running") || got.Retired {
			t.Errorf("beside an auditor that has started meanwhile: %+v, %v", got, err)
		}
		write(core.Del(keys.Auditor("late")))
		r.takeObjects(second, "", coreadmin.SettledPrefix)
		resume()
		r.startProcesses()
		return r.end(nil)
	})
}

// hasSettled reports whether a store has a settled object.
func (r *run) hasSettled(s core.Store) (has bool) {
	r.s.locked(func() {
		for b, i := r.s.world.Bucket(s), 0; i < b.Len(); i++ {
			has = has || strings.HasPrefix(b.Object(i).Key, coreadmin.SettledPrefix)
		}
	})
	return has
}
