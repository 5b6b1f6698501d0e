package host

import (
	"context"
	"strings"
	"testing"
	"time"

	"nova/core"
	coreadmin "nova/core/admin"
	"nova/core/format"
	"nova/internal/testkit/tier"
	"nova/prod/admin"
	"nova/prod/admin/salvage"
	"nova/prod/client"
	"nova/prod/cluster"
	"nova/prod/s2"
	"nova/sim/world"
)

// rebuilding is a cluster without auditors. Its stream's records 0 to 6 were in one settled object,
// which is gone, and 4 to 6 are still in their slots.
type rebuilding struct {
	*run
	t      *testing.T
	stream *client.Stream
	object core.Obj
	body   []byte // that the object had
}

func withLostObject(t *testing.T, test func(*rebuilding)) {
	bubble(t, 1, func(l Life) Report {
		l.shape.unprobed = true
		r := &rebuilding{run: l.begin(), t: t}
		c, over := r.client(r.stars[0])
		defer over.CloseIdleConnections()
		s, add := r.numbered(t, c, s2.Standard)
		add(4)
		r.eventually("the first slots go", func() bool { return r.standing(second, 0) == 0 })
		add(3)
		time.Sleep(3 * time.Second) // They are rewritten, and their slots wait for the read grace.
		r.serving.end()             // The stars remember recent records.
		r.auditing.end()
		resume := r.suspendLaws()
		r.s.locked(func() {
			for b, i := r.s.world.Bucket(home), 0; i < b.Len(); i++ {
				if o := b.Object(i); strings.Contains(o.Key, coreadmin.SettledPrefix) && len(o.Body.Read(0, o.Size())) > len(r.body) {
					r.object, r.body = core.Obj{Store: home, Key: o.Key}, []byte(o.Body.Read(0, o.Size()))
				}
			}
		})
		cluster, _, _ := strings.Cut(r.object.Key, coreadmin.SettledPrefix)
		r.takeObjects(home, "", cluster+coreadmin.SettledPrefix)
		serving := r.serving.start()
		for _, n := range r.stars {
			r.serving.all.Go(func() { r.keep(serving, n, r.star) })
		}
		r.stream = s
		test(r)
		r.wantRead(0, 7, "")
		r.serving.end()
		resume()
		r.startProcesses()
		return r.end(nil)
	})
}

func (r *rebuilding) repair(o admin.RepairOptions) (loss salvage.Loss, err error) {
	r.operate(nil, func(ctx context.Context, c *cluster.Cluster) {
		var got admin.Repaired
		o.Rebuild = true
		got, err = admin.RepairBuckets(ctx, c, o)
		loss = got.Loss
	})
	return loss, err
}

func (r *rebuilding) putBack() {
	r.s.locked(func() {
		r.s.applyLocked(core.Create(r.object, core.LiteralBody(string(r.body)), now()+1), world.When{Admitted: now()})
	})
}

func (r *rebuilding) awaitReport() {
	r.eventually("a reader reports the damage", func() bool {
		_, _ = readAll(r.t, r.stream, 0)
		loss, err := r.repair(admin.RepairOptions{DryRun: true})
		return err == nil && loss.Rebuilt > 0
	})
}

func (r *rebuilding) wantRepair(rebuilt, missing uint64) {
	r.t.Helper()
	if loss, err := r.repair(admin.RepairOptions{}); err != nil || loss.Rebuilt != rebuilt || loss.Records != missing {
		r.t.Errorf("%+v, %v; want %d records rebuilt, and %d missing", loss, err, rebuilt, missing)
	}
}

func (r *rebuilding) wantRead(from, to uint64, refusal s2.Code) {
	r.t.Helper()
	if next, err := readAll(r.t, r.stream, from); next != to || err != nil && !s2.HasCode(err, refusal) || err == nil && refusal != "" {
		r.t.Errorf("a read from %d ends at %d with %v; want %d and %q", from, next, err, to, refusal)
	}
}

func TestALostObjectIsRebuiltFromSlotsAndFromItself(t *testing.T) {
	tier.Computing(t)
	withLostObject(t, func(r *rebuilding) {
		r.awaitReport()
		r.wantRepair(3, 4)
		r.wantRead(4, 7, "")
		r.wantRead(0, 0, s2.CodeUnavailable)
		r.putBack()
		r.wantRepair(4, 0)
	})
}

func TestAnObjectThatIsPutBackDamagedIsKept(t *testing.T) {
	tier.Computing(t)
	withLostObject(t, func(r *rebuilding) {
		r.awaitReport()
		r.wantRepair(3, 4)
		damaged := must(format.ParseTail(string(r.body), int64(len(r.body)))).Footer.Chunk(2).Off
		r.body[damaged]++
		r.putBack()
		r.wantRepair(3, 1)
		for _, marker := range r.rowsUnder("due/reap/") {
			if strings.HasSuffix(marker.Key, r.object.Key) {
				t.Errorf("%s would delete the last bytes of record 2", marker.Key)
			}
		}
		r.body[damaged]--
		r.takeObjects(home, "", r.object.Key)
		r.putBack()
		r.wantRepair(1, 0)
	})
}

func TestAScrubEndsAtAStreamWhoseLastRecordIsLost(t *testing.T) {
	tier.Computing(t)
	bubble(t, 1, func(l Life) Report {
		l.Dials = func(d *core.Dials) { d.AbsorbEvery = 400 }
		return liveWithTask(t, l, func(o *operation) {
			object := o.settle(2)
			o.harmSlot(1)
			defer o.lose(object)()
			o.operate(nil, func(ctx context.Context, c *cluster.Cluster) {
				must(o.scrub(ctx, c))
				must(admin.RepairBuckets(ctx, c, admin.RepairOptions{Rebuild: true}))
			})
			o.pause(time.Second)
			o.mayLose(1, 2)
			o.accept(1)
		})
	})
}

func TestADamagedChunkIsTakenFromItsSlot(t *testing.T) {
	tier.Computing(t)
	withLostObject(t, func(r *rebuilding) {
		r.body[must(format.ParseTail(string(r.body), int64(len(r.body)))).Footer.Chunk(5).Off]++
		r.putBack()
		r.awaitReport()
		r.wantRepair(1, 0)
	})
}
