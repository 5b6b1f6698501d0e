package cluster_test

import (
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/aws/aws-sdk-go-v2/credentials"

	"nova/core"
	"nova/internal/shipped"
	"nova/internal/testkit/clustertest"
	"nova/prod/cache"
	"nova/prod/cluster"
	"nova/prod/driver"
	"nova/prod/store"
)

func readAll(t *testing.T, r io.ReadCloser) string {
	t.Helper()
	defer func() { _ = r.Close() }()
	b, err := io.ReadAll(r)
	if err != nil {
		t.Fatal(err)
	}
	return string(b)
}

// With an object cache, what an auditor's stores delete leaves no copy there; when
// the cache has gone, it is deleted all the same.
//
// Spec R82: A settle rewrite never reads through the shared object caches: it reads from the store, or
// through its own cache
// Spec R79, R80.
func TestDeletesGoThroughTheCaches(t *testing.T) { synctest.Test(t, testDeletesGoThroughTheCaches) }
func testDeletesGoThroughTheCaches(t *testing.T) {
	_, stores := clustertest.On(t, shipped.Dials())
	config := clustertest.Config(t, stores)
	pair := credentials.NewStaticCredentialsProvider(config.S3.AccessKey, config.S3.SecretKey, "")
	own := credentials.NewStaticCredentialsProvider("cache", "its secret", "")
	p, err := cache.New(cache.Config{URL: config.S3.URL, Buckets: []string{"nova-standard"}, Region: config.S3.Region, Credentials: pair, Auditors: own, Bytes: 4 << 20,
		Transport: &http.Transport{DialContext: stores.DialContext}})
	if err != nil {
		t.Fatal(err)
	}
	url, stop := stores.Serve(p)
	config.Caches, config.CacheCredentials = []string{url}, own
	c, err := cluster.Open(t.Context(), config)
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	reader := store.Config{URL: url, Dial: stores.DialContext, Region: config.S3.Region, Credentials: own, Cluster: c.Identity().Cluster}
	end, err := store.Connect(reader)
	if err != nil {
		t.Fatal(err)
	}
	defer end.Close()
	through, err := end.Store("nova-standard", store.Bucket{Name: "nova-standard"})
	if err != nil {
		t.Fatal(err)
	}
	audit := c.Bucket("nova-standard").Route
	var keys []string
	stores.AllowDamage() // Nothing watches these objects.
	for i := range 3 {
		keys = append(keys, fmt.Sprintf("data/b c/%d@1~%d", i, i))
		body := &driver.Body{N: 3, Open: func() io.ReadCloser { return io.NopCloser(strings.NewReader("val")) }}
		if r, err := c.Bucket("nova-standard").Do(t.Context(), core.Create(core.Obj{Store: "nova-standard", Key: keys[i]}, nil, c.Dials.NotAfter(cluster.WallClock())), body); r.Outcome != core.OK {
			t.Fatal(r, err)
		}
		for range 2 {
			b, r, err := through.Open(t.Context(), keys[i], 0, -1)
			if r.Outcome != core.OK {
				t.Fatal(r, err)
			}
			if s := readAll(t, b); s != "val" {
				t.Errorf("%q", s)
			}
		}
	}
	if s := p.Stats(); s.Misses != 3 || s.Hits != 3 || s.Entries != 3 {
		t.Errorf("%+v", s)
	}
	// The audit's own reads go to the store.
	if b, r, err := audit.Open(t.Context(), keys[0], 0, -1); r.Outcome != core.OK || readAll(t, b) != "val" {
		t.Error(r, err)
	}
	if r, err := audit.Do(t.Context(), core.ReadTail(core.Obj{Store: "nova-standard", Key: keys[1]}, 2), nil); r.Outcome != core.OK || r.Val != "al" {
		t.Error(r, err)
	}
	if s := p.Stats(); s.Misses != 3 || s.Hits != 3 {
		t.Errorf("a read of the audit's went through the cache: %+v", s)
	}
	deletes := func(keys ...string) {
		t.Helper()
		r, err := audit.Delete(t.Context(), keys)
		for i := range r {
			if r[i].Outcome != core.OK || err != nil {
				t.Error(keys[i], r[i], err)
			}
			if r, _ := c.Bucket("nova-standard").Do(t.Context(), core.Stat(core.Obj{Store: "nova-standard", Key: keys[i]}), nil); r.Outcome != core.Absent {
				t.Errorf("%s stands: %v", keys[i], r.Outcome)
			}
		}
	}
	deletes(keys[:2]...)
	if s := p.Stats(); s.Deletes != 2 || s.Entries != 1 {
		t.Errorf("%+v", s)
	}
	if _, r, err := through.Open(t.Context(), keys[0], 0, -1); r.Outcome != core.Absent {
		t.Error("a copy outlived its object", r, err)
	}
	stop()
	deletes(keys[2])
}
