package host

import (
	"context"
	"errors"
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"

	"nova/core/format"
	"nova/internal/testkit/memstores"
	"nova/internal/testkit/tier"
	"nova/prod/cluster"
	"nova/prod/store"
)

// A first start meets a rival, and withdraws its cluster. Before its delete lands, a takeover finishes that
// cluster and acknowledges records.
func TestAClusterThatIsAdoptedDuringItsWithdrawalStays(t *testing.T) {
	tier.Computing(t)
	bubble(t, severalBuckets, func(l Life) Report {
		d, ctx, maker := l.beginDeploys(), context.Background(), &process{name: "maker"}
		endpoint := must(store.Connect(d.config(&process{name: "rival"}).S3))
		defer endpoint.Close()
		bucket, rival := must(endpoint.Store(home, store.Bucket{Name: home})), format.Cluster{ID: strings.Repeat("0", 32), Name: home}
		var written, deleted sync.Once
		maker.meddler.Store(new(meddler(func(q *memstores.Request, _ *memstores.Trip) {
			switch {
			case q == nil:
			case q.HTTP.Method == http.MethodPut:
				written.Do(func() {
					d.u.require(bucket.WriteCluster(ctx, rival, format.Newest()) == nil, "the rival has not begun")
				})
			case q.HTTP.Method == http.MethodDelete || q.HTTP.URL.Query().Has("delete"):
				deleted.Do(func() {
					must(bucket.Delete(ctx, []string{rival.ID + "/" + store.Reserved + "cluster"}))
					d.startFirst(func(nodes []*node) { d.launch(nodes[0], nil) })
				})
			}
		})))
		config, _ := d.restoreInto(maker)
		if _, err := cluster.Init(ctx, config, cluster.InitOptions{Name: home}); !errors.Is(err, cluster.ErrOnlyInBucket) || d.topics == nil {
			t.Errorf("the maker ends with %v, and the takeover has %d streams", err, len(d.topics))
		}
		time.Sleep(time.Minute) // Until the server has checked its buckets.
		d.expectSameServer()
		return d.finish()
	})
}
