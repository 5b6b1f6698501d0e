package host

import (
	"context"
	"net"
	"net/http"
	"slices"

	"github.com/aws/aws-sdk-go-v2/credentials"

	"nova/prod/cache"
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
		if r.net.lasts(cacheAway) {
			panic(http.ErrAbortHandler)
		}
		r.throughCache.Add(1)
		proxy.ServeHTTP(w, q)
	}))
}
