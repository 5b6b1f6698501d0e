package restore

import (
	"cmp"
	"context"
	"fmt"

	"nova/core"
	"nova/core/format"
	"nova/prod/cluster"
	"nova/prod/store"
)

// openUnfinished opens a cluster whose creation was interrupted before its first backup, and makes up the manifest
// that the server's own Init would have written. For any other cluster it returns why, the error that led here.
//
// Another cluster's second bucket can look the same, and a generation there would end that cluster. So the cluster
// must be named after the first standard bucket, as nova serve names it.
func (r *Restored) openUnfinished(ctx context.Context, c cluster.Config, o *Options, why error) (*cluster.Buckets, error) {
	identity, err := cluster.FindCluster(ctx, &c, o.Cluster)
	if err != nil {
		return nil, err
	}
	endpoint, err := store.Connect(c.S3)
	if err != nil {
		return nil, err
	}
	defer endpoint.Close()
	m := format.Membership{Cluster: identity, Agreement: format.AgreementOf(&c.Dials), Upgrade: format.Upgrade{To: format.Newest()}}
	var stores []*store.Store
	for _, b := range c.AllBuckets() {
		s, err := endpoint.Store(core.Store(b.Name), b)
		if err != nil {
			return nil, err
		}
		switch used, err := cluster.WasUsed(ctx, s, identity.ID); {
		case err != nil && o.Serves:
			return nil, err
		case err != nil, used:
			return nil, why
		}
		stores, m.Stores = append(stores, s), append(m.Stores, s.Name())
	}
	home := string(m.Home())
	if !o.Serves || len(o.Lost) > 0 || identity.Name != home || cmp.Or(c.S3.Renamed[home], home) != home {
		return nil, fmt.Errorf("%w. %s has no record there either: if its creation was interrupted, repeat that on the same metastore, or delete the objects in %s/%s",
			why, identity, stores[0].Place(), identity.ID)
	}
	for _, s := range stores[1:] {
		if err := cluster.CheckUnused(ctx, s, identity); err != nil {
			return nil, err
		}
		if err := s.WriteCluster(ctx, identity, m.Format()); err != nil {
			return nil, err
		}
	}
	o.NewCluster = m.Encode()
	r.Cluster, r.membership, r.manifest = identity, m, format.Manifest{Cluster: o.NewCluster}
	c.Buckets[core.Express], c.Unprobed = nil, true
	return cluster.OpenBuckets(ctx, c, identity)
}
