package cluster

import (
	"cmp"
	"errors"
	"fmt"
	"path"

	"nova/core"
	"nova/prod/cache"
	"nova/prod/driver"
	"nova/prod/store"
)

// connectCaches prepares a client for every cache of the tier. The caches are S3
// endpoints with path-style addresses; they see the credentials of the store, or
// others of their own.
func (c *Buckets) connectCaches(from *Config) error {
	if from.S3.Cloud != nil && len(from.Caches) > 0 {
		return errors.New("object caches serve only S3")
	}
	for _, address := range from.Caches {
		cfg := from.S3
		cfg.URL, cfg.HostStyle, cfg.Transport = address, false, nil
		if from.CacheCredentials != nil {
			cfg.Credentials = from.CacheCredentials
		}
		end, err := store.Connect(cfg)
		if err != nil {
			return fmt.Errorf("object cache %s: %w", address, err)
		}
		c.caches = append(c.caches, end)
	}
	return nil
}

// behindCaches is a store whose deletes go through the caches, if there are any.
func (c *Buckets) behindCaches(from *Config, direct driver.ObjectStore, name core.Store, b store.Bucket) (driver.ObjectStore, error) {
	if len(c.caches) == 0 {
		return direct, nil
	}
	var through []cache.Instance
	for i, end := range c.caches {
		s, err := end.Store(name, b)
		if err != nil {
			return nil, fmt.Errorf("object cache %s: %w", from.Caches[i], err)
		}
		through = append(through, cache.Instance{Address: from.Caches[i], Store: s})
	}
	// Which cache has a key depends on the whole key, with the cluster's id before it: the
	// caches' other clients know it in this form.
	place := core.Store(path.Join(cmp.Or(from.S3.Renamed[b.Name], b.Name), from.S3.Prefix, c.identity.ID))
	return cache.NewTier(direct, place, through, c.Log), nil
}

// UncachedStores is the stores without the caches before them. A late store stays down until it is admitted.
func (c *Buckets) UncachedStores() map[core.Store]driver.ObjectStore {
	all := make(map[core.Store]driver.ObjectStore, len(c.Routes))
	for name, b := range c.byName {
		all[name] = b.Uncached
	}
	return all
}

// ReaderRoutes is Routes for the reads of clients. Through an object cache, those are not on this process's bill.
func (c *Buckets) ReaderRoutes() map[core.Store]driver.ObjectStore {
	if len(c.caches) > 0 {
		return c.Routes
	}
	all := make(map[core.Store]driver.ObjectStore, len(c.Routes))
	for name, route := range c.Routes {
		all[name] = c.Endpoint.ForReaders(route)
	}
	return all
}
