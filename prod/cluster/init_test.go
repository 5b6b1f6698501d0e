package cluster_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"nova/core"
	"nova/internal/shipped"
	"nova/internal/testkit/clustertest"
	"nova/internal/testkit/memstores"
	"nova/internal/testkit/tier"
	"nova/prod/cluster"
	"nova/prod/meta"
)

// Spec B2: A bucket belongs to a cluster only if the metastore and the bucket's identity object both
// say so; otherwise it is refused. Neither a start nor `nova init` replaces a missing identity object
func TestABucketBelongsToItsCluster(t *testing.T) { synctest.Test(t, testABucketBelongsToItsCluster) }
func testABucketBelongsToItsCluster(t *testing.T) {
	stores := memstores.StartWith(t, shipped.Dials(), [core.Classes][]string{{"nova-standard"}, {"nova-express"}}, "more")
	var unmounted atomic.Bool
	empty := memstores.StartWith(t, shipped.Dials(), [core.Classes][]string{{"more"}})
	url, _ := stores.Serve(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if unmounted.Load() && strings.HasPrefix(r.URL.Path, "/more") {
			empty.S3Handler.ServeHTTP(w, r)
		} else {
			stores.S3Handler.ServeHTTP(w, r)
		}
	}))
	clusterAt := func(meta meta.Database, standard, express string) cluster.Config {
		c := clustertest.Config(t, stores)
		c.Meta, c.S3.URL, c.Buckets = meta, url, [core.Classes][]string{{standard}, {express}}
		return c
	}
	own, more, thief := clusterAt(stores.Meta, "nova-standard", "nova-express"), clusterAt(stores.Meta, "nova-standard", "more"), clustertest.EmptyMetastore(t)
	clustertest.Open(t, own)

	// A bucket joins by Init alone.
	_, err := cluster.Open(t.Context(), more)
	clustertest.WantRefusal(t, err, `bucket more is none of cluster "test"`, "nova init")
	m, err := cluster.Init(t.Context(), more, cluster.InitOptions{})
	if err != nil || len(m.Stores) != 3 || m.Name != "test" {
		t.Fatal(m, err)
	}
	clustertest.Open(t, more)
	clustertest.Open(t, own)

	// Init makes one cluster of a prefix.
	_, err = cluster.Init(t.Context(), own, cluster.InitOptions{Name: "another"})
	clustertest.WantRefusal(t, err, `the metastore is that of cluster "test"`)
	_, err = cluster.Init(t.Context(), clusterAt(clustertest.EmptyMetastore(t), "missing", "missing"), cluster.InitOptions{Name: "another"})
	clustertest.WantRefusal(t, err, "there is no bucket missing", "create it")

	// The volume of a bucket is not mounted: it gets no new object, and nothing starts.
	unmounted.Store(true)
	_, err = cluster.Init(t.Context(), more, cluster.InitOptions{Name: "test", Beside: true})
	clustertest.WantRefusal(t, err, `store more does not belong to cluster "test"`, "has no object", "mounted")
	_, err = cluster.Open(t.Context(), more)
	clustertest.WantRefusal(t, err, `store more does not belong to cluster "test"`, "has no object", "mounted")
	clustertest.Open(t, own)

	// Another cluster takes the empty bucket: it is named, to whoever comes.
	if _, err := cluster.Init(t.Context(), clusterAt(thief, "more", "more"), cluster.InitOptions{Name: "thief"}); err != nil {
		t.Fatal(err)
	}
	_, err = cluster.Open(t.Context(), more)
	clustertest.WantRefusal(t, err, `store more does not belong to cluster "test"`, `holds cluster "thief"`)
	_, err = cluster.Open(t.Context(), clusterAt(thief, "nova-standard", "more"))
	clustertest.WantRefusal(t, err, `bucket nova-standard is none of cluster "thief"`, `holds cluster "test"`)
	unmounted.Store(false)
	clustertest.Open(t, more)
}

// dying lets so many effects happen; the next one is cut, and after it nothing is
// answered any more.
type dying struct {
	effects atomic.Int64 // that still happen
	lands   bool         // the one that is cut happens, and is not answered
	die     func()
}

var errDead = errors.New("the process is dead")

// cut reports whether an effect is to happen, and whether it is answered.
func (d *dying) cut(mutates bool) (happens, answered bool) {
	if d.effects.Load() < 0 { // Retries would only cost time.
		d.die()
	}
	if !mutates {
		return d.effects.Load() >= 0, d.effects.Load() >= 0
	}
	left := d.effects.Add(-1)
	return left >= 0 || left == -1 && d.lands, left >= 0
}

type dyingDatabase struct {
	meta.Database
	*dying
}

func (d dyingDatabase) Session(ttl core.Ms, log *slog.Logger) (meta.Session, error) {
	s, err := d.Database.Session(ttl, log)
	return dyingSession{s, d.dying}, err
}

type dyingSession struct {
	meta.Session
	*dying
}

func (d dyingSession) Get(ctx context.Context, keys []string) ([]core.Reply, error) {
	if happens, _ := d.cut(false); !happens {
		return []core.Reply{{Outcome: core.Unknown}}, errDead
	}
	return d.Session.Get(ctx, keys)
}

func (d dyingSession) Txn(ctx context.Context, ws []core.Write) (core.Reply, error) {
	happens, answered := d.cut(true)
	r, err := core.Reply{Outcome: core.Unknown}, errDead
	if happens {
		r, err = d.Session.Txn(ctx, ws)
	}
	if !answered {
		return core.Reply{Outcome: core.Unknown}, errDead
	}
	return r, err
}

// Spec B3: nova init is cut at each of its effects, before and after the effect
// happened. Run again, it makes one cluster of what is there
func TestInitIsCutAndRunAgain(t *testing.T) {
	tier.Computing(t)
	synctest.Test(t, testInitIsCutAndRunAgain)
}

func testInitIsCutAndRunAgain(t *testing.T) {
	_, stores := clustertest.On(t, shipped.Dials())
	pass := stores.S3Handler
	for _, lands := range []bool{false, true} {
		for n := int64(0); ; n++ {
			name := fmt.Sprintf("%d-%v", n, lands)
			life, die := context.WithCancel(t.Context())
			d := &dying{lands: lands, die: die}
			d.effects.Store(n)
			url, stop := stores.Serve(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				happens, answered := d.cut(r.Method == http.MethodPut)
				if happens && answered {
					pass.ServeHTTP(w, r)
					return
				}
				if happens {
					pass.ServeHTTP(httptest.NewRecorder(), r)
				}
				panic(http.ErrAbortHandler)
			}))
			cfg := clustertest.Config(t, stores)
			cfg.Meta = clustertest.EmptyMetastore(t)
			cut := cfg
			cut.Meta, cut.S3.URL = dyingDatabase{cfg.Meta, d}, url
			first, err := cluster.Init(life, cut, cluster.InitOptions{Name: name, Beside: true})
			die()
			stop()
			if err == nil {
				if n < 14 || n > 20 {
					t.Errorf("%d effects: a row, two objects and the row again are four, and each backup has five", n)
				}
				break
			}
			m, err := cluster.Init(t.Context(), cfg, cluster.InitOptions{Name: name, Beside: true})
			if err != nil || len(m.Stores) != 2 || first.ID != "" && first.ID != m.ID {
				t.Fatalf("cut at effect %d: %+v, then %+v, %v", n, first, m, err)
			}
			c, err := cluster.Open(t.Context(), cfg)
			if err != nil {
				t.Fatalf("cut at effect %d: %v", n, err)
			}
			if list, err := c.ListBackups(t.Context()); list.Floor(1) == 0 {
				t.Errorf("cut at effect %d: the backups are %v: %v", n, list.Backups, err)
			}
			for _, storeName := range c.StoreNames() {
				all, err := c.Bucket(storeName).Clusters(t.Context())
				made := 0
				for _, one := range all {
					if one.Name == name {
						made++
					}
				}
				if err != nil || made != 1 {
					t.Errorf("cut at effect %d: bucket %s holds %d clusters of that name, %v", n, storeName, made, err)
				}
			}
			c.Close()
		}
	}
}
