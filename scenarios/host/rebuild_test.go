package host

import (
	"context"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"nova/core"
	"nova/core/admin"
	"nova/prod/daemon"
	"nova/prod/s2"
	"nova/sim/world"
)

// A settled object is lost when the slots of its first records are gone, and those of the others stand.
// A repair takes these from the slots, and the first ones from the object once that is put back.
func TestARepairRebuildsALostObjectFromWhatRemains(t *testing.T) {
	bubble(t, 1, func(l Life) Report {
		l.shape.unprobed = true
		r := l.begin()
		c, over := r.client(r.stars[0])
		defer over.CloseIdleConnections()
		s, add := r.numbered(t, c, s2.Standard)
		add(4)
		r.eventually("the first slots go", func() bool { return r.standing(second, 0) == 0 })
		add(3)
		time.Sleep(3 * time.Second) // They are rewritten, and their slots wait for the read grace.
		repair := func(o daemon.RepairOptions) (loss daemon.BucketLoss, err error) {
			r.operate(nil, func(ctx context.Context, c *daemon.Cluster) {
				var got daemon.Repaired
				got, err = c.RepairBuckets(ctx, o)
				loss = got.Loss
			})
			return loss, err
		}
		if _, err := repair(daemon.RepairOptions{Rebuild: true}); !says(err, "nova pause all") {
			t.Errorf("a repair beside auditors: %v", err)
		}
		r.serving.end() // The stars remember recent records.
		r.auditing.end()
		resume, taken := r.suspendLaws(), map[string]string{}
		r.s.locked(func() {
			for b, i := r.s.world.Bucket(home), 0; i < b.Len(); i++ {
				if o := b.Object(i); strings.Contains(o.Key, admin.SettledPrefix) {
					taken[o.Key] = o.Body.Read(0, o.Size())
				}
			}
		})
		last := slices.Max(slices.Collect(maps.Keys(taken)))
		r.takeObjects(home, "", last[:strings.Index(last, admin.SettledPrefix)]+admin.SettledPrefix)
		serving := r.serving.start()
		for _, n := range r.stars {
			r.serving.all.Go(func() { r.keep(serving, n, r.star) })
		}
		r.eventually("a reader reports the loss", func() bool {
			_, _ = readAll(t, s, 0)
			loss, err := repair(daemon.RepairOptions{Rebuild: true, DryRun: true})
			return err == nil && loss.Rebuilt > 0
		})
		if loss, err := repair(daemon.RepairOptions{Rebuild: true}); err != nil || loss.Rebuilt != 3 || loss.Records != 4 {
			t.Errorf("from the slots: %+v, %v", loss, err)
		}
		if next, err := readAll(t, s, 4); next != 7 || err != nil {
			t.Errorf("the rebuilt records are read up to %d: %v", next, err)
		}
		if next, err := readAll(t, s, 0); next != 0 || !s2.HasCode(err, s2.CodeUnavailable) {
			t.Errorf("the missing records are read up to %d: %v", next, err)
		}
		r.s.locked(func() {
			r.s.applyLocked(core.Create(core.Obj{Store: home, Key: last}, core.LiteralBody(taken[last]), now()+1), world.When{Admitted: now()})
		})
		if loss, err := repair(daemon.RepairOptions{Rebuild: true}); err != nil || loss.Rebuilt != 4 || loss.Records != 0 {
			t.Errorf("from the object that is back: %+v, %v", loss, err)
		}
		if next, err := readAll(t, s, 0); next != 7 || err != nil {
			t.Errorf("in the end, records are read up to %d: %v", next, err)
		}
		r.serving.end()
		resume()
		r.startProcesses()
		return r.end(nil)
	})
}
