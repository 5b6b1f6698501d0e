package server

import (
	"context"
	"errors"
	"strings"
	"sync"
	"testing"
	"testing/synctest"

	"nova/core"
	"nova/core/keys"
	copies "nova/core/mirror"
	"nova/core/serve"
	"nova/internal/shipped"
	"nova/internal/testkit/memstores"
	"nova/internal/testkit/steptest"
	"nova/prod/cluster"
	"nova/prod/star"
	"nova/prod/store"
	"nova/prod/store/provider"
)

// severalBuckets has a directory for each name.
type severalBuckets struct {
	provider.Cloud
	all map[string]*memstores.Directory
}

func (s severalBuckets) Bucket(name string) provider.Bucket { return memstores.Bucket{Of: s.all[name]} }

// The home was once copied, and then misses a term. It stays the cluster's, also once it is the only bucket.
func TestAReplicaThatLagsIsNoStaleCopy(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		must := func(err error) {
			t.Helper()
			if err != nil {
				t.Fatal(err)
			}
		}
		var mu sync.Mutex
		var missesTerms bool
		call := func(_ context.Context, name string, effect func() core.Reply) (core.Reply, error) {
			mu.Lock()
			defer mu.Unlock()
			if missesTerms && strings.HasPrefix(name, "home write") && strings.Contains(name, keys.TermsPrefix) {
				return core.Reply{}, steptest.ErrFault
			}
			return effect(), nil
		}
		home := &memstores.Directory{Name: "home", Call: call, Objects: objects{}}
		second := &memstores.Directory{Name: "second", Call: call, Objects: objects{}}
		cloud := severalBuckets{namedCloud{memstores.Bucket{Of: home}, "s3"}, map[string]*memstores.Directory{"home": home, "second": second}}
		ctx, dials := t.Context(), shipped.Dials()
		meta := memstores.Start(t, dials)
		meta.AllowDamage() // Its judge does not see the objects.
		config := cluster.Config{
			Meta: meta.Meta, Dials: dials, Log: quiet, Unprobed: true,
			S3: store.Config{Cloud: cloud}, Buckets: [core.Classes][]string{{"home", "second"}, {"home"}},
		}
		m, err := cluster.Init(ctx, config, cluster.InitOptions{Name: "test"})
		must(err)
		create := func(stream string) {
			t.Helper()
			on, err := cluster.Open(ctx, config)
			must(err)
			defer on.Close()
			session, err := star.NewSession(on, nil)
			must(err)
			_, err = session.Create(ctx, serve.Spec{Bucket: "b", Name: stream})
			must(errors.Join(err, session.Close(ctx)))
		}
		mu.Lock()
		home.Objects[m.ID+"/"+copies.RunsPrefix+"a"], missesTerms = "", true
		mu.Unlock()
		create("without the home")
		must(cluster.CheckBucket(ctx, config, m, ""))
		create("while it lags")

		p, err := cluster.ReadProgress(ctx, meta.Meta, m.Cluster)
		must(err)
		mu.Lock()
		_, hasTerm := home.Objects[m.ID+"/"+keys.TermObject(p.Generation, p.Term)]
		mu.Unlock()
		if hasTerm {
			t.Fatal("the home does not lag")
		}
		m.Retired = []core.Store{"second"}
		meta.Do(core.Txn(core.Put(keys.ClusterKey, m.Encode())))
		if p, err = cluster.ReadProgress(ctx, meta.Meta, m.Cluster); err != nil || p.Several {
			t.Fatalf("the home is not the only bucket: %v", err)
		}
		must(cluster.CheckBucket(ctx, config, m, ""))
	})
}
