package daemon

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"nova/core"
	"nova/core/format"
	"nova/internal/retry"
	"nova/prod/driver"
	"nova/prod/store"
)

// A restore that finishes an interrupted first start is itself a first start, and keeps the same rule: it writes
// to the bucket, and goes on only if it then finds no other cluster. Otherwise it could finish the loser of a race
// while the winner begins to serve.

var errRivalStart = errors.New("another first start has begun in the same bucket: try again")

// reserveUnfinished writes an object into the cluster's folder, so that its creator can no longer withdraw it, and
// then waits until the cluster is alone. The caller releases the object once its generation has taken that role, or
// it has failed. If the flags name the cluster, those of other names may stay beside it.
func (r *Restored) reserveUnfinished(ctx context.Context, c *Config, named bool) (release func(), err error) {
	endpoint, err := c.connectPlainly()
	if err != nil {
		return func() {}, err
	}
	var stores []*store.Store
	for _, b := range c.buckets() {
		s, err := endpoint.Store(core.Store(b.Name), b)
		if err != nil {
			return endpoint.Close, err
		}
		stores = append(stores, s)
	}
	home, key := stores[0], r.Cluster.ID+"/"+store.ProbePrefix+strings.ToLower(rand.Text())
	release = func() {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), outageWithin) // Also after a signal.
		defer cancel()
		_, _ = home.Delete(ctx, []string{key}) // If it stays, a later probe deletes it.
		endpoint.Close()
	}
	err = retry.Policy{Tries: answerTries, Within: outageWithin}.Do(ctx, func(ctx context.Context) (bool, error) {
		create := core.Create(core.Obj{Store: home.Name(), Key: key}, core.LiteralBody("x"), c.Dials.NotAfter(WallClock()))
		reply, err := home.Do(ctx, create, &driver.Body{N: 1, Open: func() io.ReadCloser { return io.NopCloser(strings.NewReader("x")) }})
		if reply.Outcome == core.Exists {
			err = nil
		}
		return err == nil, err
	})
	if err != nil {
		return release, fmt.Errorf("write %s: %w", key, err)
	}
	return release, awaitAlone(ctx, stores, r.Cluster, named)
}

// awaitAlone waits for the other first starts in the first store to withdraw. Those that do not were killed, and
// it withdraws them. One that was only stalled then finds its object gone, and does not serve.
func awaitAlone(ctx context.Context, stores []*store.Store, own format.Cluster, named bool) error {
	for check := 0; ; check++ {
		rivals, err := bareRivals(ctx, stores, own, named)
		switch {
		case err != nil || len(rivals) == 0:
			return err
		case check < rivalChecks:
			_ = retry.Sleep(ctx, rivalPause) // The next request reports the end of ctx.
			continue
		case check > rivalChecks:
			return errRivalStart
		}
		for _, rival := range rivals {
			if rival.Name != own.Name { // This may be the second bucket of a cluster that is in use.
				return fmt.Errorf("%s also holds %s: give --cluster with the id of the one that is meant", stores[0].Place(), rival)
			}
			m := format.Membership{Cluster: rival, Upgrade: format.Upgrade{To: format.Newest()}}
			if err := errors.Join(deleteIdentity(ctx, stores[:1], rival), keepIfAdopted(ctx, stores[:1], m)); err != nil {
				return err
			}
		}
	}
}

// bareRivals returns the other clusters in the first store. It fails if one has more than its object, or if the
// own one is being withdrawn.
func bareRivals(ctx context.Context, stores []*store.Store, own format.Cluster, named bool) (rivals []format.Cluster, _ error) {
	all, err := stores[0].Clusters(ctx)
	if err != nil {
		return nil, err
	}
	if !slices.Contains(all, own) {
		return nil, errRivalStart
	}
	for _, c := range all {
		if c == own || (named && c.Name != own.Name) {
			continue
		}
		switch at, err := stageOf(ctx, stores, c); {
		case err != nil:
			return nil, err
		case at == stageBegun:
			return nil, fmt.Errorf("%w. If this lasts, that start was killed before it stored a record: stop all servers, "+
				"and delete the folder %s/ of %s", errRivalStart, c.ID, stores[0].Place())
		case at > stageBare:
			return nil, errRivalStart
		case at == stageBare:
			rivals = append(rivals, c)
		}
	}
	return rivals, nil
}
