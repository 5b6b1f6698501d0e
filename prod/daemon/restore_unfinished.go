package daemon

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/prod/store"
)

// openUnfinished opens a cluster whose creation was interrupted before its first backup, and makes up the manifest
// that the server's own Init would have written. For any other cluster it returns why, the error that led here.
//
// Another cluster's second bucket can look the same, and a generation there would end that cluster. So the cluster
// must be named after the first standard bucket, as nova serve names it.
func (r *Restored) openUnfinished(ctx context.Context, c Config, o *RestoreOptions, why error) (*Buckets, error) {
	cluster, err := findCluster(ctx, &c, o.Cluster)
	if err != nil {
		return nil, err
	}
	endpoint, err := store.Connect(c.S3)
	if err != nil {
		return nil, err
	}
	defer endpoint.Close()
	m := format.Membership{Cluster: cluster, Agreement: format.AgreementOf(&c.Dials), Upgrade: format.Upgrade{To: format.Newest()}}
	var stores []*store.Store
	for _, b := range c.buckets() {
		s, err := endpoint.Store(core.Store(b.Name), b)
		if err != nil {
			return nil, err
		}
		switch used, err := wasUsed(ctx, s, cluster.ID); {
		case err != nil && o.Serves:
			return nil, err
		case err != nil, used:
			return nil, why
		}
		stores, m.Stores = append(stores, s), append(m.Stores, s.Name())
	}
	home := string(m.Home())
	if !o.Serves || len(o.Lost) > 0 || cluster.Name != home || cmp.Or(c.S3.Renamed[home], home) != home {
		return nil, fmt.Errorf("%w. %s has no record there either: if its creation was interrupted, repeat that on the same metastore, or delete the objects in %s/%s",
			why, cluster, stores[0].Place(), cluster.ID)
	}
	for _, s := range stores[1:] {
		if err := checkUnused(ctx, s, cluster); err != nil {
			return nil, err
		}
		if err := s.WriteCluster(ctx, cluster, m.Format()); err != nil {
			return nil, err
		}
	}
	o.NewCluster = m.Encode()
	r.Cluster, r.membership, r.manifest = cluster, m, format.Manifest{Cluster: o.NewCluster}
	c.Buckets[core.Express], c.Unprobed = nil, true
	return openBuckets(ctx, c, cluster)
}

// wasUsed reports whether a bucket has more of a cluster than Init, a question and a restore write before the first
// manifest. The store is of no cluster, so its keys begin with the id.
func wasUsed(ctx context.Context, s *store.Store, id string) (bool, error) {
	page, err := s.Do(ctx, core.List(s.Name(), id+"/", "", 1000), nil)
	if page.Outcome != core.OK || page.More {
		return true, err
	}
	for _, item := range page.Items {
		key := strings.TrimPrefix(item.Key, id+"/")
		isIn := func(prefixes ...string) bool {
			return slices.ContainsFunc(prefixes, func(p string) bool { return strings.HasPrefix(key, p) })
		}
		if isIn(keys.GenerationsPrefix, keys.AnswersPrefix, store.ProbePrefix) {
			continue
		} else if !isIn(identityKey, keys.LogsPrefix, keys.PartsPrefix) {
			return true, nil
		}
		read, err := s.Do(ctx, core.ReadTail(core.Obj{Store: s.Name(), Key: item.Key}, format.MaxSealed), nil)
		if read.Outcome != core.OK || showsUse(key, read.Val) {
			return true, err
		}
	}
	return false, nil
}

// showsUse reports whether the cluster's object is of an earlier format, which may have had no backups, or
// whether a part or a log object has a basin, which every server creates.
func showsUse(key, object string) bool {
	if key == identityKey {
		return !strings.Contains(object, format.Newest().Notice())
	}
	val, unsealed := format.Unseal(key, object)
	rows, undecoded := format.DecodeRows(val)
	return unsealed != nil || undecoded != nil || slices.ContainsFunc(rows, func(row core.Row) bool {
		return isListed(strings.TrimPrefix(row.Key, keys.ChangePrefix))
	})
}
