package host

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"nova/core"
	coreadmin "nova/core/admin"
	"nova/internal/testkit/tier"
	"nova/prod/admin"
	"nova/prod/admin/salvage"
	"nova/prod/client"
	"nova/prod/cluster"
	"nova/prod/restore"
	"nova/prod/s2"
	"nova/prod/star"
	"nova/sim/world"
)

// bucketsEvery makes one seed in so many meet a bucketFault: those that leave bucketsAt.
const bucketsEvery, bucketsAt = 25, 12

// readAll reads records until an error, and requires that each is its own number.
func readAll(t *testing.T, s *client.Stream, from uint64) (next uint64, err error) {
	next = from
	for record, err := range s.Read(context.Background(), client.From(from)) {
		if err != nil {
			return next, err
		}
		if record.SeqNum != next || string(record.Body) != fmt.Sprint(next) {
			t.Errorf("record %d is read as %d: %q", next, record.SeqNum, record.Body)
		}
		next++
	}
	return next, nil
}

// numbered creates a stream, and returns what appends records that are their own numbers.
func (r *run) numbered(t *testing.T, c *client.Client, class s2.StorageClass) (s *client.Stream, add func(n int)) {
	s, next := c.Stream(basin, "s"), 0
	if err := s.Create(context.Background(), s2.StreamConfig{StorageClass: &class}); err != nil {
		t.Error(err)
	}
	return s, func(n int) {
		for range n {
			r.eventually("an append", func() bool {
				b := batch(fmt.Sprint(next))
				b.Match = client.At(uint64(next))
				_, err := s.Append(context.Background(), b)
				return err == nil
			})
			next++
		}
	}
}

// The only express bucket is lost, with slots that are not rewritten and an open chain.
func TestRetiringTheOnlyBucketOfAChain(t *testing.T) {
	tier.Computing(t)
	bubble(t, 1, func(l Life) Report {
		l.shape.unprobed = true
		r, ctx := l.begin(), context.Background()
		c, over := r.client(r.stars[1])
		defer over.CloseIdleConnections()
		s, add := r.numbered(t, c, s2.Express)
		add(2)
		time.Sleep(2 * time.Second)
		r.auditing.end()
		add(3)
		time.Sleep(time.Second)
		r.s.locked(func() { r.shape.buckets[core.Express] = []string{second} })
		retire := func(o admin.RetireOptions) (admin.Retirement, error) {
			o.Bucket = "exp"
			return admin.RetireBucket(ctx, r.config(&process{name: "operator"}), o)
		}
		if _, err := retire(admin.RetireOptions{AcceptLoss: true}); !errors.Is(err, admin.ErrStillAnswers) {
			t.Errorf("a bucket that answers: %v", err)
		}
		r.takeAway("exp")
		r.die(r.stars[1], starKilled)
		got, err := retire(admin.RetireOptions{Force: true})
		if want := (salvage.Range{Basin: basin, Stream: "s", First: 2, Last: 4}); !errors.Is(err, admin.ErrOnlyCopies) || got.Retired ||
			len(got.Loss.Ranges) != 1 || got.Loss.Ranges[0] != want || len(got.Loss.Chains) != 1 {
			t.Errorf("a bucket with only copies: %+v, %v", got, err)
		}
		resume := r.suspendLaws()
		r.takeObjects("exp", "", "")
		if got, err := retire(admin.RetireOptions{AcceptLoss: true}); err != nil || !got.Retired {
			t.Errorf("with the flag: %+v, %v", got, err)
		}
		r.serving.end()
		r.startProcesses()
		add(1)
		r.operate(nil, func(ctx context.Context, c *cluster.Cluster) {
			session := must(star.NewSession(c, nil))
			defer func() { _ = session.Close(ctx) }()
			r.eventually("the slots are listed as missing", func() bool {
				accepted, err := admin.AcceptLost(ctx, session, coreadmin.Loss{})
				return err == nil && len(accepted) > 0
			})
		})
		r.eventually("readers are told of the loss", func() bool {
			next, err := readAll(t, s, 0)
			return next == 2 && s2.HasCode(err, s2.CodeLost)
		})
		if next, err := readAll(t, s, 5); next != 6 || err != nil {
			t.Errorf("after the loss, the records up to %d are read: %v", next, err)
		}
		time.Sleep(time.Second)
		resume()
		return r.end(nil)
	})
}

// The home is lost when the slots of a stream's first records are gone, and those of the others stand.
//
// Spec L14.
func TestALostHomeKeepsWhatSlotsHave(t *testing.T) {
	tier.Computing(t)
	for name, restore := range map[string]bool{"retire": false, "restore": true} {
		t.Run(name, func(t *testing.T) {
			bubble(t, 1, func(l Life) Report {
				l.shape.unprobed = true
				r, ctx := l.begin(), context.Background()
				c, over := r.client(r.stars[0])
				defer over.CloseIdleConnections()
				s, add := r.numbered(t, c, s2.Standard)
				add(4)
				r.eventually("the first slots go", func() bool { return r.standing(second, 0) == 0 })
				add(3)
				time.Sleep(3 * time.Second) // They are rewritten, and a backup knows it.
				r.takeAway(home)
				retire := func(o admin.RetireOptions) (admin.Retirement, error) {
					o.Bucket = home
					return admin.RetireBucket(ctx, r.config(&process{name: "operator"}), o)
				}
				if got, err := retire(admin.RetireOptions{}); !errors.Is(err, admin.ErrOnlyCopies) || got.Loss.Records != 4 || got.Loss.Rebuilt != 3 {
					t.Errorf("without a flag: %+v, %v", got, err)
				}
				if got, err := retire(admin.RetireOptions{AcceptLoss: true}); err == nil || got.Retired {
					t.Errorf("beside running processes: %+v, %v", got, err)
				}
				r.serving.end()
				r.auditing.end()
				time.Sleep(2 * time.Second)
				resume := r.suspendLaws()
				r.takeObjects(home, "", "")
				if r.s.locked(func() { r.shape.buckets[core.Standard] = []string{second} }); restore {
					r.restoreWithoutHome(t)
				}
				if got, err := retire(admin.RetireOptions{AcceptLoss: true}); err != nil || !got.Retired {
					t.Errorf("with the flag: %+v, %v", got, err)
				}
				resume()
				r.startProcesses()
				add(1)
				if next, err := readAll(t, s, 0); next != 0 || !s2.HasCode(err, s2.CodeLost) {
					t.Errorf("the lost records are read up to %d: %v", next, err)
				}
				if next, err := readAll(t, s, 4); next != 8 || err != nil {
					t.Errorf("the others are read up to %d: %v", next, err)
				}
				r.shape.hurried = restore // The row of a lossy restore stays.
				return r.end(nil)
			})
		})
	}
}

// restoreWithoutHome empties the metastore, restores it, retires the old home, and repairs the new one.
func (r *run) restoreWithoutHome(t *testing.T) {
	r.s.locked(func() {
		r.s.world.Meta = world.Meta{}
		r.net.open(metastoreLost, "")
		r.s.world.Meta.KeepHistory(keptRevisions)
		r.s.generation++
	})
	o := restore.Options{}
	o.Lost, o.AcceptLoss = []core.Store{home}, true
	if _, err := restore.Restore(context.Background(), r.config(&process{name: "restore"}), o); err != nil {
		t.Error(err)
	}
	r.operate(nil, func(ctx context.Context, c *cluster.Cluster) {
		if _, err := admin.RepairBuckets(ctx, c, admin.RepairOptions{AcceptLoss: true}); !says(err, "bucket std does not answer") {
			t.Errorf("a repair beside a silent bucket: %v", err)
		}
	})
	if _, err := admin.RetireBucket(context.Background(), r.config(&process{name: "operator"}), admin.RetireOptions{Bucket: home}); err != nil {
		t.Error(err)
	}
	r.operate(nil, func(ctx context.Context, c *cluster.Cluster) {
		if got, err := admin.RepairBuckets(ctx, c, admin.RepairOptions{AcceptLoss: true}); err != nil || got.Loss.Records != 4 || got.Loss.Rebuilt != 3 {
			t.Errorf("the repair after the restore: %+v, %v", got, err)
		}
	})
}

// A bucket that nova init adds succeeds the only standard one: with all its objects if that still
// answers, and without if it is lost.
func TestANewBucketBecomesTheHome(t *testing.T) {
	tier.Computing(t)
	for name, lost := range map[string]bool{"answers": false, "lost": true} {
		t.Run(name, func(t *testing.T) {
			bubble(t, 1, func(l Life) Report {
				l.shape = shape{unprobed: true, buckets: [core.Classes][]string{{home}, {"exp"}}, spare: []core.Store{second}}
				r, ctx := l.begin(), context.Background()
				c, over := r.client(r.stars[0])
				defer over.CloseIdleConnections()
				s, add := r.numbered(t, c, s2.Standard)
				add(4)
				r.serving.end()
				r.waitForRest()
				r.auditing.end()
				time.Sleep(2 * time.Second)
				resume, first := r.suspendLaws(), uint64(0)
				if lost {
					r.takeAway(home)
					first = 4
				}
				r.s.locked(func() { r.shape.buckets[core.Standard] = []string{second} })
				config := r.config(&process{name: "operator"})
				if _, err := cluster.Init(ctx, config, cluster.InitOptions{}); err != nil {
					t.Error(err)
				}
				got, err := admin.RetireBucket(ctx, config, admin.RetireOptions{Bucket: home, Force: !lost, AcceptLoss: lost})
				if err != nil || got.NewHome != second || got.Loss.Records != first {
					t.Errorf("%+v, %v", got, err)
				}
				r.takeObjects(home, "", "")
				resume()
				r.startProcesses()
				add(1)
				if next, err := readAll(t, s, first); next != 5 || err != nil {
					t.Errorf("the records are read up to %d: %v", next, err)
				}
				return r.end(nil)
			})
		})
	}
}
