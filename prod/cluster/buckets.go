package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"

	"nova/core"
	"nova/core/format"
	"nova/prod/driver"
	"nova/prod/store"
)

// Buckets is the object stores of a cluster, without its metastore.
type Buckets struct {
	*Base
	Stores     core.Stores
	Generation uint32

	Endpoint  *store.Endpoint
	caches    []*store.Endpoint
	byName    map[core.Store]Bucket
	Routes    map[core.Store]driver.ObjectStore // the Route of each
	Incidents driver.Incidents                  // of all that runs in this process
	// ForMachine returns a context that ends when a machine must forget what it has read.
	ForMachine func(context.Context) (context.Context, context.CancelFunc)

	readOnly bool // nothing is written
	unprobed bool // the stores are not asked what they can do
	move     move
}

// Bucket is one open store.
type Bucket struct {
	*store.Store
	// Route leads through the object caches, and Uncached past them. Both are down until the store is admitted.
	Route, Uncached driver.ObjectStore
	IsLate          bool // it has not answered at the start
}

// newBuckets fills in the defaults of c, and returns buckets to which nothing was sent yet.
func newBuckets(c *Config) (*Buckets, error) {
	if c.Log == nil {
		c.Log = slog.Default()
	}
	if err := c.Dials.Check(); err != nil {
		return nil, fmt.Errorf("open the cluster: %w", err)
	}
	c.Dials = c.Dials.InProduction()
	b := &Buckets{Base: newBase(c.Dials, c.Log), byName: map[core.Store]Bucket{}, Routes: map[core.Store]driver.ObjectStore{}}
	b.Spell, b.readOnly, b.unprobed = c.Spell, c.ReadOnly, c.Unprobed
	b.ForMachine = func(ctx context.Context) (context.Context, context.CancelFunc) { return ctx, func() {} }
	if c.Clock != nil {
		b.clock = c.Clock
	}
	if c.S3.Now == nil {
		c.S3.Now = b.Now
	}
	return b, nil
}

// Bucket returns an open store. Its Store is nil for any other name.
func (c *Buckets) Bucket(name core.Store) Bucket { return c.byName[name] }

// Close drops the connections to the stores. Nothing may be using them any more.
func (c *Buckets) Close() {
	c.Base.Close()
	for _, end := range append(c.caches, c.Endpoint) {
		if end != nil {
			end.Close()
		}
	}
}

// FindCluster returns the cluster with a name or id, or else the only one, in the standard buckets
// that answer.
func FindCluster(ctx context.Context, c *Config, which string) (format.Cluster, error) {
	endpoint, err := c.ConnectPlainly()
	if err != nil {
		return format.Cluster{}, err
	}
	defer endpoint.Close()
	var all []format.Cluster
	var stores []*store.Store
	var failed error
	for _, name := range c.Buckets[core.Standard] {
		s, err := endpoint.Store(core.Store(name), store.Bucket{Name: name})
		if err != nil {
			return format.Cluster{}, err
		}
		found, err := s.Clusters(ctx)
		stores, failed = append(stores, s), errors.Join(failed, err)
		for _, f := range found {
			if i := slices.IndexFunc(all, func(x format.Cluster) bool { return x.ID == f.ID }); i < 0 {
				all = append(all, f)
			} else if all[i] == store.Unidentified(f.ID) {
				all[i] = f
			}
		}
	}
	meant := slices.DeleteFunc(slices.Clone(all), func(f format.Cluster) bool { return which != "" && which != f.ID && which != f.Name })
	if len(meant) > 1 && failed == nil {
		if meant, err = withoutLosers(ctx, stores, meant); err != nil {
			return format.Cluster{}, err
		}
	}
	switch {
	case len(meant) == 1:
		return meant[0], nil
	case len(all) > 0 && len(meant) == 0 && which != "":
		return format.Cluster{}, fmt.Errorf("--cluster names %q, but the buckets hold %s: correct the bucket, or give --cluster that name or id", which, listClusters(all))
	case len(all) > 0:
		return format.Cluster{}, fmt.Errorf("the buckets hold %s: give --cluster with the id of the one that is meant", listClusters(all))
	}
	return format.Cluster{}, errors.Join(fmt.Errorf("no cluster is found in the buckets %q: check their names, --s3-prefix and --s3", c.Buckets[core.Standard]), failed)
}

// OpenBuckets opens the stores of a cluster without asking etcd. A class without buckets gets the
// standard ones.
func OpenBuckets(ctx context.Context, c Config, cluster format.Cluster) (*Buckets, error) {
	c.Caches = nil
	if len(c.Buckets[core.Express]) == 0 {
		c.Buckets[core.Express] = c.Buckets[core.Standard]
	}
	cl, err := newBuckets(&c)
	if err != nil {
		return nil, err
	}
	cl.identity.Cluster = cluster
	for _, b := range c.AllBuckets() {
		cl.identity.Stores = append(cl.identity.Stores, core.Store(b.Name))
	}
	if err := cl.openStores(ctx, &c); err != nil {
		cl.Close()
		return nil, err
	}
	return cl, nil
}

// OpenBackups opens the standard buckets alone, for Backups and VerifyBackups. It sends nothing to
// etcd. Which is the cluster's name or id; it may be empty if the buckets hold only one.
func OpenBackups(ctx context.Context, c Config, which string) (*Buckets, error) {
	cluster, err := FindCluster(ctx, &c, which)
	if err != nil {
		return nil, err
	}
	c.Buckets[core.Express], c.Unprobed = nil, true
	return OpenBuckets(ctx, c, cluster)
}

var ErrNoBackupFound = errors.New("the standard buckets hold no backup: name all of them; a cluster in format 1 has none before nova upgrade")

// NewestManifest reads the manifest of the newest retained backup that has an intact one.
func (c *Buckets) NewestManifest(ctx context.Context) (format.Manifest, error) {
	list, failed := c.ListBackups(ctx)
	for _, b := range list.Restorable() {
		m, err := c.ReadManifest(ctx, b)
		if err == nil {
			return m, nil
		}
		failed = errors.Join(failed, err)
	}
	return format.Manifest{}, cmp.Or(failed, ErrNoBackupFound)
}
