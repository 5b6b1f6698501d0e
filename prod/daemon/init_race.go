package daemon

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/internal/wait"
	"nova/prod/exec"
	"nova/prod/s3store"
)

// Two first starts on one bucket each write their cluster's object, and then look for another. So at
// least one sees the other, and withdraws. If both do, the one with the lower id waits for that.
const (
	rivalChecks = 40
	rivalPause  = 250 * time.Millisecond
)

// checkAlone refuses a bucket in which another cluster has begun since checkUnused.
func (i *initialization) checkAlone(ctx context.Context, s *s3store.Store, own format.Cluster) error {
	for range rivalChecks {
		all, err := s.Clusters(ctx)
		if err != nil || i.Beside || len(all) <= 1 {
			return err
		}
		if slices.ContainsFunc(all, func(c format.Cluster) bool { return c.ID < own.ID }) {
			break
		}
		_ = wait.Sleep(ctx, rivalPause)
	}
	return i.checkUnused(ctx, s, own)
}

// withdraw removes a cluster whose row names no bucket yet. The row goes first, so that no other
// Init on this etcd finishes the cluster. If a bucket has more of the cluster than its one object,
// the row is from an old snapshot, and nothing is removed.
func (i *initialization) withdraw(ctx context.Context, meta exec.Session, own format.Membership, row core.Version) error {
	var stores []*s3store.Store
	object := own.ID + "/" + identityKey
	for _, b := range i.buckets() {
		s, err := i.endpoint.Store(core.Store(b.Name), b)
		if err != nil {
			return err
		}
		if bare, err := isBare(ctx, s, own.ID); !bare {
			return err
		}
		stores = append(stores, s)
	}
	reply, err := meta.Txn(ctx, []core.Write{core.If(row), core.Del(keys.ClusterKey), core.Del(keys.GenerationKey)})
	if reply.Outcome != core.OK { // It may have landed all the same.
		if m, _, unread := readMembership(ctx, meta); unread != nil || m.ID == own.ID {
			return errors.Join(err, unread)
		}
		err = nil
	}
	for _, s := range stores {
		if _, failed := s.Delete(ctx, []string{object}); failed != nil {
			err = errors.Join(err, fmt.Errorf("the unused object %s stays in bucket %s, and can be deleted: %w", object, s.Bucket(), failed))
		}
	}
	return errors.Join(err, keepIfAdopted(i.whole, stores, own))
}

// keepIfAdopted writes a withdrawn cluster's objects again if a takeover has begun to finish it meanwhile. That writes
// its generation and then reads the cluster's object, so it serves only if its generation has preceded the deletes.
func keepIfAdopted(ctx context.Context, stores []*s3store.Store, m format.Membership) (err error) {
	adopted := slices.ContainsFunc(stores, func(s *s3store.Store) bool {
		bare, unlisted := isBare(ctx, s, m.ID)
		err = errors.Join(err, unlisted)
		return !bare && unlisted == nil
	})
	if adopted {
		for _, s := range stores {
			err = errors.Join(err, s.WriteClusterIn(ctx, m.Cluster, m.Format()))
		}
	}
	return err
}

// identityKey is the object that says whose a bucket is.
const identityKey = s3store.Reserved + "cluster"

// isBare reports whether a bucket has nothing of a cluster beyond that object.
func isBare(ctx context.Context, s *s3store.Store, id string) (bool, error) {
	page, err := s.Do(ctx, core.List(s.Name(), id+"/"+keys.ManifestsPrefix, "", 1), nil) // This passes no deleted slot.
	if page.Outcome == core.OK && len(page.Items) == 0 {
		page, err = s.Do(ctx, core.List(s.Name(), id+"/", "", 2), nil)
	}
	return page.Outcome == core.OK && !slices.ContainsFunc(page.Items, func(item core.Item) bool { return item.Key != id+"/"+identityKey }), err
}

// withoutLosers leaves out the clusters of first starts that were killed before they could withdraw. If no
// cluster has more than its object, the one with the lowest id stays.
func withoutLosers(ctx context.Context, stores []*s3store.Store, all []format.Cluster) (left []format.Cluster, _ error) {
	for _, c := range all {
		for _, s := range stores {
			bare, err := isBare(ctx, s, c.ID)
			if err != nil {
				return nil, err
			} else if !bare {
				left = append(left, c)
				break
			}
		}
	}
	if len(left) == 0 {
		left = append(left, slices.MinFunc(all, func(a, b format.Cluster) int { return strings.Compare(a.ID, b.ID) }))
	}
	return left, nil
}
