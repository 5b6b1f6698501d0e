package host

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"slices"
	"time"

	"github.com/aws/aws-sdk-go-v2/credentials"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/prod/cache"
	"nova/prod/store"
	"nova/sim/world"
)

// serveCache runs an object cache before the buckets until ctx ends.
func (r *run) serveCache(ctx context.Context) {
	upstream := &http.Transport{DialContext: func(ctx context.Context, _, address string) (net.Conn, error) {
		return r.dialStore(ctx, nil, address)
	}}
	defer upstream.CloseIdleConnections()
	proxy, err := cache.New(cache.Config{
		URL: "http://s3", Buckets: slices.Concat(r.shape.buckets[:]...),
		Credentials: credentials.NewStaticCredentialsProvider("key", "secret", ""),
		Bytes:       1 << 20, Transport: upstream, Log: r.log.With("process", "cache"),
	})
	if err != nil {
		r.s.blame(err.Error())
		return
	}
	serve(ctx, r.cache, http.HandlerFunc(func(w http.ResponseWriter, q *http.Request) {
		if r.net.meets(cacheAway, nil, "") {
			panic(http.ErrAbortHandler)
		}
		r.throughCache.Add(1)
		proxy.ServeHTTP(w, q)
	}))
}

// fillCache reads parts of some objects through the cache. Again repeats that: the cache must return the
// bytes that the bucket has, and none of an object that auditors have deleted through it.
func (r *run) fillCache() (again func()) {
	rng, began := newRand(r.seed, 91), time.Now()
	var reads []core.Op
	var cluster format.Membership
	r.s.locked(func() {
		row, _ := r.s.world.Meta.Lookup(keys.ClusterKey)
		cluster, _ = format.DecodeMembership(row.Val) // No fault damages the row.
		for b := r.s.world.Bucket(home); b.Len() > 0 && len(reads) < 24; {
			o := b.Object(rng.IntN(b.Len()))
			at, from := core.Obj{Store: home, Key: o.Key}, rng.Int64N(o.Size())
			reads = append(reads, core.ReadRange(at, 0, pick(rng, from+1, o.Size())), core.ReadRange(at, from, o.Size()-from))
		}
	})
	again = func() {
		config := r.config(&process{name: "reader"}).S3
		config.URL = "http://cache"
		end, err := store.Connect(config)
		if err != nil {
			panic(err)
		}
		defer end.Close()
		store, _ := end.Store(home, store.Bucket{Name: home}) // The name is valid.
		for _, op := range reads {
			want := r.s.apply(op, world.When{Admitted: now()})
			op.Key = cluster.ID + "/" + op.Key
			got, err := store.Do(context.Background(), op, nil)
			if got.Outcome == core.Absent || got.Outcome == want.Outcome && got.Val == want.Val {
				continue
			}
			otherBytes := got.Outcome == core.OK && want.Outcome == core.OK
			if otherBytes || !r.net.excuses(bypassedCache, since(began), (*injection).isFailure) {
				r.s.blame(fmt.Sprintf("%v: the bucket answers %v, and the cache %v with other bytes: %v", &op, want.Outcome, got.Outcome, err))
			}
		}
	}
	again()
	return again
}
