package cluster

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"nova/core"
	"nova/core/format"
	"nova/internal/remedy"
	"nova/prod/driver"
	"nova/prod/mirror"
	"nova/prod/store"
)

// openStores opens every bucket of the cluster. A store that answers wrongly keeps the process
// from starting. One that does not answer does not: it counts as down until it has answered.
func (c *Buckets) openStores(ctx context.Context, from *Config) (err error) {
	if err := from.checkClasses(); err != nil {
		return err
	}
	if !from.S3.About().Multipart {
		if err := UseSinglePuts(&c.Dials); err != nil {
			return err
		}
	}
	from.S3.SinglePut = c.Dials.PartCount == 1
	from.S3.Cluster, from.S3.Log = c.identity.Cluster, c.Log
	c.Endpoint, err = store.Connect(from.S3)
	if err != nil {
		return err
	}
	if err := c.connectCaches(from); err != nil {
		return err
	}
	if err := DropRetired(c.identity, from); err != nil {
		return err
	}
	for class, buckets := range from.Buckets {
		if len(buckets) == 0 {
			return fmt.Errorf("no bucket for class %s: give it at least one", core.Class(class))
		}
		for _, b := range buckets {
			c.Stores.ByClass[class] = append(c.Stores.ByClass[class], core.Store(b))
		}
	}
	buckets := from.AllBuckets()
	stores, errs := make([]*store.Store, len(buckets)), make([]error, len(buckets))
	for i, b := range buckets {
		var err error
		if stores[i], err = c.Endpoint.Store(core.Store(b.Name), b); err != nil {
			return err
		}
	}
	if err := c.checkStores(ctx, stores); err != nil {
		return err
	}
	c.move.noncePrefix = noncePrefixOf(c.identity, stores)
	var admitted sync.WaitGroup
	for i, s := range stores {
		admitted.Go(func() { errs[i] = c.admitStore(ctx, s) })
	}
	admitted.Wait()
	for i, s := range stores {
		errs[i] = c.avoidUploads(errs[i])
		if err := errs[i]; IsUnfit(err) || errors.As(err, new(FailedRead)) || ctx.Err() != nil {
			return errors.Join(err, ctx.Err())
		}
		o, err := c.behindCaches(from, s, s.Name(), buckets[i])
		if err != nil {
			return err
		}
		b := Bucket{Store: s, Route: o, Uncached: s, IsLate: errs[i] != nil}
		if b.IsLate {
			reached := new(atomic.Bool)
			b.Route, b.Uncached = &lateStore{o, reached}, &lateStore{s, reached}
			c.background.Go(func() { c.awaitStore(reached, s, errs[i]) })
		}
		c.byName[s.Name()], c.Routes[s.Name()] = b, b.Route
	}
	return nil
}

// checkStores refuses stores that etcd does not count among the cluster's.
func (c *Buckets) checkStores(ctx context.Context, stores []*store.Store) error {
	if c.identity.ID == "" {
		return noClusterError(ctx, stores)
	}
	for _, s := range stores {
		if !slices.Contains(c.identity.Stores, s.Name()) {
			return c.strangerError(ctx, s)
		}
	}
	return nil
}

// noClusterError says that there is no cluster in etcd, and names those in the buckets.
func noClusterError(ctx context.Context, stores []*store.Store) error {
	var failed error
	for _, s := range stores {
		others, err := s.Clusters(ctx)
		if len(others) > 0 {
			found := holding(s, others)
			return remedy.AwaitRestore.Errorf("%w", &onlyInBucket{found, "the metastore holds no cluster, but " + found})
		}
		failed = errors.Join(failed, err)
	}
	return errors.Join(failed, errNoCluster)
}

var errNoCluster = remedy.MakeCluster.Errorf("the metastore holds no cluster")

// strangerError says that a bucket is none of the cluster's, and whose it is.
func (c *Buckets) strangerError(ctx context.Context, s *store.Store) error {
	others, _ := s.Clusters(ctx) // if it does not answer, the bucket is refused all the same
	others = slices.DeleteFunc(others, func(o format.Cluster) bool { return o == c.identity.Cluster })
	if len(others) == 0 {
		return remedy.AddBucket.Errorf("bucket %s is none of %s", s.Bucket(), c.identity.Cluster)
	}
	return remedy.ShareBucket.Errorf("bucket %s is none of %s, and holds %s", s.Bucket(), c.identity.Cluster, listClusters(others))
}

// admitStore asks a store whose it is, whether it is a copy, and what it can do.
func (c *Buckets) admitStore(ctx context.Context, s *store.Store) error {
	within := max(AdmitWithin, AdmitRequests*c.Endpoint.Latency())
	asking, cancel := context.WithTimeout(ctx, within)
	defer cancel()
	if err := s.BelongsTo(asking, c.identity.Cluster); IsUnfit(err) {
		return strayedError(asking, s, err)
	} else if err != nil || c.readOnly {
		return err
	}
	needsProbe, unchecked := c.checkMove(ctx, s) // Its time grows with a copy.
	if IsUnfit(unchecked) || (c.unprobed && !needsProbe) {
		return unchecked
	}
	probing, cancel := context.WithTimeout(ctx, within)
	defer cancel()
	_, err := s.Probe(probing)
	endsStart := IsUnfit(err) && !errors.Is(err, store.ErrUploads)
	if unchecked != nil && !endsStart {
		return unchecked
	}
	return err
}

// IsUnfit reports whether a store was refused for what it is. Any other error says that
// it did not answer, and may do so later.
func IsUnfit(err error) bool {
	return errors.As(err, new(*store.WrongStore)) || errors.Is(err, store.ErrAbility) || errors.Is(err, mirror.ErrIncomplete)
}

const (
	// AdmitWithin bounds one try to admit a store that answers. One that hangs costs the
	// start of a process a few seconds: the first question has less time.
	AdmitWithin = 45 * time.Second
	// AdmitRequests is the same bound for a store that is known to be slow, in its latencies.
	AdmitRequests = 60
	// admitEvery is the pause between two tries.
	admitEvery = time.Second
)

// lateStore is a store that was away when the process started. Until it was reached, and
// found to be the cluster's and able, it is down: every answer is Unknown.
type lateStore struct {
	driver.ObjectStore
	reached *atomic.Bool
}

var errNotReached = errors.New("the store has not been reached since the start of the process")

// Do performs one operation; see driver.ObjectStore.
func (a *lateStore) Do(ctx context.Context, op core.Op, body *driver.Body) (core.Reply, error) {
	if !a.reached.Load() {
		return core.Reply{Outcome: core.Unknown}, errNotReached
	}
	return a.ObjectStore.Do(ctx, op, body)
}

// Delete removes objects; see driver.ObjectStore.
func (a *lateStore) Delete(ctx context.Context, keys []string) ([]core.Reply, error) {
	if a.reached.Load() {
		return a.ObjectStore.Delete(ctx, keys)
	}
	replies := make([]core.Reply, len(keys))
	for i := range replies {
		replies[i].Outcome = core.Unknown
	}
	return replies, errNotReached
}

// Open begins to read an object; see driver.ObjectStore.
func (a *lateStore) Open(ctx context.Context, key string, off, n int64) (io.ReadCloser, core.Reply, error) {
	if !a.reached.Load() {
		return nil, core.Reply{Outcome: core.Unknown}, errNotReached
	}
	return a.ObjectStore.Open(ctx, key, off, n)
}

// awaitStore tries to admit a store until it is here, or the cluster is closed.
func (c *Buckets) awaitStore(reached *atomic.Bool, s *store.Store, why error) {
	log := c.Log.With("store", string(s.Name()))
	log.Warn("a store does not answer: the process starts without it", "err", why)
	for said := false; ; {
		select {
		case <-time.After(admitEvery):
		case <-c.life.Done():
			return
		}
		err := c.admitStore(c.life, s)
		switch {
		case err == nil:
			reached.Store(true)
			log.Info("the store that was unavailable at the start answers now")
			return
		case IsUnfit(err) && !said:
			log.Error("the store that was unavailable at the start cannot be used, and stays down", "err", err)
			said = true
		}
	}
}

// CheckAllNamed is for whoever judges the buckets: one that is not open would look empty.
func (c *Buckets) CheckAllNamed() error {
	for _, store := range c.identity.Stores {
		if c.Routes[store] == nil && !c.IsRetired(store) {
			return fmt.Errorf("the cluster also has the bucket %s: name it with --standard-bucket or --express-bucket, or retire it if it is gone", store)
		}
	}
	return nil
}

// StoreNames is the cluster's stores, in order.
func (c *Buckets) StoreNames() []core.Store {
	all := make([]core.Store, 0, len(c.Routes))
	for name := range c.Routes {
		all = append(all, name)
	}
	slices.Sort(all)
	return all
}

// IsGone reports whether a bucket or its contents are absent. One that denies access may be intact.
func IsGone(err error) bool {
	var wrong *store.WrongStore
	return errors.As(err, &wrong) && !wrong.Denied
}

// UnlessUnfit makes the failure of a store one that may pass, unless the store is the wrong one.
func UnlessUnfit(err error) error {
	if IsUnfit(err) {
		return err
	}
	return fmt.Errorf("%w: %w", ErrStoreUnavailable, err)
}

func (c *Buckets) StandardStores() (all []*store.Store, _ error) {
	for _, name := range c.Stores.ByClass[core.Standard] {
		s, err := c.Endpoint.Store(name, store.Bucket{Name: string(name)})
		if err != nil {
			return nil, err
		}
		all = append(all, s)
	}
	return all, nil
}

// NameStore calls a store "bucket NAME", or "directory DIR", for messages.
func (c *Buckets) NameStore(store core.Store) string { return nameIn(c.Endpoint, string(store)) }

func nameIn(e *store.Endpoint, bucket string) string {
	if local := e.Backend(); local != nil {
		_, dir := local.Location()
		return "directory " + dir
	}
	return "bucket " + bucket
}
