package host

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"nova/core"
	"nova/core/backup"
	"nova/core/format"
	"nova/core/keys"
	"nova/core/law"
	corerestore "nova/core/restore"
	"nova/internal/testkit/tier"
	"nova/prod/client"
	"nova/prod/cluster"
	"nova/prod/restore"
	"nova/prod/s2"
	"nova/prod/star"
	"nova/sim/world"
)

// damageNewest replaces the last object under a prefix by other bytes, in every bucket.
func (s *stores) damageNewest(prefix string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	apply := func(op core.Op) core.Reply { return s.beside.Apply(&op, world.When{Now: now(), Admitted: now()}) }
	for _, bucket := range storesOf(buckets).ByClass[core.Standard] {
		for _, item := range slices.Backward(apply(core.List(bucket, "", "", 1000)).Items) {
			if object := (core.Obj{Store: bucket, Key: item.Key}); strings.Contains(item.Key, prefix) {
				apply(core.Delete(object))
				apply(core.Create(object, core.LiteralBody("other bytes"), now()+1))
				break
			}
		}
	}
}

func TestRestoreFromDamagedBuckets(t *testing.T) {
	tier.Computing(t)
	lost := func(store core.Store) corerestore.Order { return corerestore.Order{Lost: []core.Store{store}} }
	for name, c := range map[string]struct {
		damage, hang, cluster string
		order                 corerestore.Order
		fails                 string
		damaged, losses       int
	}{
		"manifest":      {damage: keys.ManifestsPrefix, damaged: 1},
		"part":          {damage: keys.PartsPrefix, damaged: 1},
		"log":           {damage: keys.LogsPrefix, fails: "accept the losses", losses: 1},
		"log-accepted":  {damage: keys.LogsPrefix, order: corerestore.Order{AcceptLoss: true}, losses: 1},
		"bucket-away":   {hang: "exp", fails: "nothing was changed: bucket exp does not answer"},
		"bucket-lost":   {hang: "std2", order: lost("std2")},
		"home-lost":     {hang: "std", order: lost("std"), fails: "held all compacted objects"},
		"wrong-cluster": {cluster: "another", fails: "--cluster"},
	} {
		t.Run(name, func(t *testing.T) {
			bubble(t, 1, func(l Life) Report {
				l.Dials = func(d *core.Dials) { d.BackupEvery = 60_000 }
				r, ctx := l.begin(), context.Background()
				api, over := r.client(r.stars...)
				defer over.CloseIdleConnections()
				for _, name := range []string{"kept", "last"} {
					if err := api.Stream(basin, name).Create(ctx, s2.StreamConfig{}); err != nil {
						t.Error(err)
					}
				}
				r.serving.end()
				r.auditing.end()
				p, fresh := &process{name: "restore"}, &world.World{}
				config := r.config(p)
				config.Meta = r.s.database(r.net, p, &metaAddress{unjudged: fresh})
				if c.damage != "" {
					r.s.damageNewest(c.damage)
					expectOneProblem(t, config, c.damage)
				}
				r.net.hang(c.hang)
				report, err := restore.Restore(ctx, config, restore.Options{Cluster: c.cluster, Order: c.order})
				_, published := fresh.Meta.Lookup(keys.ClusterKey)
				_, kept := fresh.Meta.Lookup(keys.Name(basin, "kept"))
				if succeeds := c.fails == ""; (err == nil) != succeeds || published != succeeds || succeeds && !kept ||
					err != nil && !strings.Contains(err.Error(), c.fails) || len(report.Damaged) != c.damaged || len(report.Losses) != c.losses {
					t.Errorf("%v; published %v, stream %v: %+v", err, published, kept, report)
				}
				r.net.hang("")
				r.outside.end()
				r.net.landing.Wait()
				return Report{Breach: r.s.breach}
			})
		})
	}
}

func expectOneProblem(t *testing.T, config cluster.Config, about string) {
	on, err := cluster.OpenBackups(context.Background(), config, "")
	if err != nil {
		t.Error(err)
		return
	}
	defer on.Close()
	if v, err := restore.VerifyBackups(context.Background(), on); len(v.Problems) != 1 || !strings.Contains(v.Problems[0], about) {
		t.Errorf("nova backup verify: %+v, %v", v, err)
	}
}

// While a deletion is not in the change log, no star says that the stream is gone.
func TestAnUnloggedDeletionIsNotTold(t *testing.T) {
	tier.Computing(t)
	bubble(t, 1, func(l Life) Report {
		r, ctx := l.begin(), context.Background()
		var stars []*client.Client
		for _, n := range r.stars {
			c, over := r.client(n)
			defer over.CloseIdleConnections()
			stars = append(stars, c)
		}
		s := stars[0].Stream(basin, "s")
		if err := s.Create(ctx, s2.StreamConfig{}); err != nil {
			t.Error(err)
		}
		if _, err := s.Tail(ctx); err != nil { // The client learns the id, which a deletion names.
			t.Error(err)
		}
		_, _ = stars[1].Stream(basin, "other").Config(ctx) // This star knows that the basin is logged.
		var id uint64
		r.s.locked(func() { id = r.told.id("s"); r.told.asks(law.Ask{Stream: id, Delete: true}) })
		r.net.begin(storeAway, time.Hour)
		if err := s.Delete(ctx); err == nil || isCode(err, s2.CodeStreamNotFound) {
			t.Errorf("the deletion is answered with %v", err)
		}
		if _, err := stars[1].Stream(basin, "s").Config(ctx); err == nil || isCode(err, s2.CodeStreamNotFound) {
			t.Errorf("another star answers %v", err)
		}
		var unlisted error
		for _, err := range stars[1].Streams(ctx, basin, "") {
			unlisted = err
		}
		if unlisted == nil {
			t.Error("another star lists the streams")
		}
		r.net.begin(storeAway, 0)
		if _, err := stars[1].Stream(basin, "s").Config(ctx); !isCode(err, s2.CodeStreamNotFound) {
			t.Errorf("with the stores back, the answer is %v", err)
		}
		return r.end(nil)
	})
}

// Until their next check, processes do not know that their prefix was emptied.
func TestNoChangeLandsInAnEmptiedPrefix(t *testing.T) {
	tier.Computing(t)
	t.Run("empty", func(t *testing.T) {
		expectNoChangeAfter(t, func(string) core.Op { return core.Txn(core.DelRange(backup.FirstKey, backup.EndKey)) })
	})
	t.Run("restored", func(t *testing.T) {
		expectNoChangeAfter(t, func(cluster string) core.Op {
			return core.Txn(core.Put(keys.ClusterKey, cluster), core.Put(keys.GenerationKey, format.EncodeGeneration(2, format.Newest())))
		})
	})
}

// expectNoChangeAfter replaces rows under a running process, which then tries to change a setting.
func expectNoChangeAfter(t *testing.T, replace func(clusterRow string) core.Op) {
	bubble(t, 1, func(l Life) Report {
		r, ctx := l.begin(), context.Background()
		r.serving.end()
		r.auditing.end()
		p, own := &process{name: "client"}, &world.World{}
		r.s.locked(func() { own.Meta = r.s.world.Clone().Meta })
		config := r.config(p)
		config.Meta = r.s.database(r.net, p, &metaAddress{unjudged: own})
		cluster, err := cluster.Open(ctx, config)
		if err != nil {
			panic(err)
		}
		session, err := star.NewSession(cluster, nil)
		if err != nil {
			panic(err)
		}
		// The first change takes a term, which would notice the replacement by itself.
		if applied, err := session.Commit(ctx, core.Put(keys.Basin("early"), "")); !applied {
			t.Errorf("the first change fails: %v", err)
		}
		r.s.locked(func() {
			row, _ := own.Meta.Lookup(keys.ClusterKey)
			own.Apply(new(replace(row.Val)), world.When{Now: now()})
		})
		applied, err := session.Commit(ctx, core.Put(keys.Basin("late"), ""))
		_ = session.Close(ctx) // It holds no lease.
		cluster.Close()
		if _, landed := own.Meta.Lookup(keys.Basin("late")); applied || landed {
			t.Errorf("the change is answered with %v, %v; landed: %v", applied, err, landed)
		}
		r.outside.end()
		r.net.landing.Wait()
		return Report{Breach: r.s.breach}
	})
}

func TestADryRunTakesNoFailedListingForALoss(t *testing.T) {
	tier.Computing(t)
	bubble(t, 1, func(l Life) Report {
		return withAServer(l, func(d *deploys) {
			var asked atomic.Bool // The question to the server lists the log too.
			p := &process{name: "restore", denied: func(q *http.Request) bool {
				return asked.Load() && strings.HasSuffix(q.URL.Query().Get("prefix"), keys.LogsPrefix)
			}}
			config, options := d.config(p), restore.Options{Progress: func(r corerestore.Report) { asked.Store(r.Phase != corerestore.Asking) }}
			config.Meta, options.CheckOnly = d.s.database(d.net, p, &metaAddress{unjudged: &world.World{}, connection: 1, tooOld: true}), true
			if got, err := restore.Restore(context.Background(), config, options); !strings.Contains(fmt.Sprint(err), "the check is incomplete") || len(got.Losses) > 0 {
				t.Errorf("%v, and it reports the losses %q", err, got.Losses)
			}
		})
	})
}
