package restore

import (
	"context"
	"crypto/rand"
	"fmt"
	"io"
	"strings"

	"nova/core"
	"nova/internal/retry"
	"nova/prod/cluster"
	"nova/prod/driver"
	"nova/prod/store"
)

// A restore that finishes an interrupted first start is itself a first start, and keeps the same rule: it writes
// to the bucket, and goes on only if it then finds no other cluster. Otherwise it could finish the loser of a race
// while the winner begins to serve.

// reserveUnfinished writes an object into the cluster's folder, so that its creator can no longer withdraw it, and
// then waits until the cluster is alone. The caller releases the object once its generation has taken that role, or
// it has failed. If the flags name the cluster, those of other names may stay beside it.
func (r *Restored) reserveUnfinished(ctx context.Context, c *cluster.Config, named bool) (release func(), err error) {
	endpoint, err := c.ConnectPlainly()
	if err != nil {
		return func() {}, err
	}
	var stores []*store.Store
	for _, b := range c.AllBuckets() {
		s, err := endpoint.Store(core.Store(b.Name), b)
		if err != nil {
			return endpoint.Close, err
		}
		stores = append(stores, s)
	}
	home, key := stores[0], r.Cluster.ID+"/"+store.ProbePrefix+strings.ToLower(rand.Text())
	release = func() {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), cluster.AnswerWithin) // Also after a signal.
		defer cancel()
		_, _ = home.Delete(ctx, []string{key}) // If it stays, a later probe deletes it.
		endpoint.Close()
	}
	err = retry.Policy{Tries: cluster.AnswerTries, Within: cluster.AnswerWithin}.Do(ctx, func(ctx context.Context) (bool, error) {
		create := core.Create(core.Obj{Store: home.Name(), Key: key}, core.LiteralBody("x"), c.Dials.NotAfter(cluster.WallClock()))
		reply, err := home.Do(ctx, create, &driver.Body{N: 1, Open: func() io.ReadCloser { return io.NopCloser(strings.NewReader("x")) }})
		if reply.Outcome == core.Exists {
			err = nil
		}
		return err == nil, err
	})
	if err != nil {
		return release, fmt.Errorf("write %s: %w", key, err)
	}
	return release, cluster.AwaitAlone(ctx, stores, r.Cluster, named)
}
