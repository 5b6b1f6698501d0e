package restore

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/prod/cluster"
	"nova/prod/store"
)

// IdentityOptions say which bucket gets the cluster's object again, and from where.
type IdentityOptions struct {
	Bucket     string
	FromBackup bool   // read the identity from a backup in the standard buckets, and send nothing to etcd
	Cluster    string // with FromBackup: name or id; may be empty if the buckets hold only one
}

// RepairIdentity writes the object that says whose a bucket is, if that is missing or damaged. It
// refuses a bucket that has nothing else of the cluster: its answers would condemn every record.
func RepairIdentity(ctx context.Context, c cluster.Config, o IdentityOptions) (_ format.Cluster, written bool, err error) {
	endpoint, err := store.Connect(c.S3)
	if err != nil {
		return format.Cluster{}, false, err
	}
	defer endpoint.Close()
	var m format.Membership
	if o.FromBackup {
		m, err = backedUpMembership(ctx, &c, endpoint, o.Cluster)
	} else {
		if m, err = cluster.StoredMembership(ctx, &c); err != nil {
			err = fmt.Errorf("%w; --from-backup needs no metastore", err)
		}
	}
	name := core.Store(o.Bucket)
	switch {
	case err != nil:
		return m.Cluster, false, err
	case m.Format() > format.Newest():
		return m.Cluster, false, cluster.ErrUnknownFormat
	case !slices.Contains(m.Stores, name) || m.IsRetired(name):
		return m.Cluster, false, fmt.Errorf("%s does not use bucket %s", m.Cluster, name)
	}
	store, err := endpoint.Store(name, c.Bucket(name))
	if err == nil {
		err = store.BelongsTo(ctx, m.Cluster)
	}
	if !cluster.IsGone(err) {
		return m.Cluster, false, err
	}
	err = store.RewriteCluster(ctx, m.Cluster, m.Format())
	return m.Cluster, err == nil, err
}

// backedUpMembership reads the cluster's row from the newest intact manifest. The endpoint is of no
// cluster, so it asks no bucket whose it is, and its keys begin with the cluster's id.
func backedUpMembership(ctx context.Context, c *cluster.Config, endpoint *store.Endpoint, which string) (newest format.Membership, err error) {
	identity, err := cluster.FindCluster(ctx, c, which)
	if err != nil {
		return newest, err
	}
	folder, newestKey, failed := identity.ID+"/", "", cluster.ErrNoBackupFound
	for _, bucket := range c.Buckets[core.Standard] {
		store, err := endpoint.Store(core.Store(bucket), store.Bucket{Name: bucket})
		if err != nil {
			return newest, err
		}
		page, err := store.Do(ctx, core.List(store.Name(), folder+keys.ManifestsPrefix, "", 1000), nil)
		items := page.Items
		for page.More && err == nil { // A long undo window keeps many.
			page, err = store.Do(ctx, core.List(store.Name(), folder+keys.ManifestsPrefix, items[len(items)-1].Key, 1000), nil)
			items = append(items, page.Items...)
		}
		failed = errors.Join(failed, err)
		for _, item := range slices.Backward(items) {
			if item.Key <= newestKey {
				break
			}
			for range core.DamagedReads {
				read, err := store.Do(ctx, core.ReadTail(core.Obj{Store: store.Name(), Key: item.Key}, format.MaxSealed), nil)
				failed = errors.Join(failed, err)
				m, intact := membershipIn(item.Key[len(folder):], read.Val)
				if intact && m.ID == identity.ID && item.Key > newestKey {
					newest, newestKey = m, item.Key
				}
				if intact || err != nil {
					break
				}
			}
		}
	}
	if newestKey == "" {
		return newest, failed
	}
	return newest, nil
}

func membershipIn(key, sealedManifest string) (_ format.Membership, intact bool) {
	val, badSeal := format.Unseal(key, sealedManifest)
	manifest, badManifest := format.DecodeManifest(val)
	m, badRow := format.DecodeMembership(manifest.Cluster)
	return m, errors.Join(badSeal, badManifest, badRow) == nil
}
