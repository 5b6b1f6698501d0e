package cluster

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
	"nova/internal/retry"
	"nova/prod/meta"
	"nova/prod/store"
)

// Two first starts on one bucket each write their cluster's object, and then look for another. So at
// least one sees the other, and withdraws. If both do, the one with the lower id waits for that.
const (
	rivalChecks = 40
	rivalPause  = 250 * time.Millisecond
)

// checkAlone refuses a bucket in which another cluster has begun since CheckUnused.
func (i *initialization) checkAlone(ctx context.Context, s *store.Store, own format.Cluster) error {
	for range rivalChecks {
		all, err := s.Clusters(ctx)
		if err != nil || i.Beside || !slices.ContainsFunc(all, func(c format.Cluster) bool { return c.ID != own.ID }) {
			return err
		}
		if slices.ContainsFunc(all, func(c format.Cluster) bool { return c.ID < own.ID }) {
			break
		}
		_ = retry.Sleep(ctx, rivalPause)
	}
	return i.checkUnused(ctx, s, own)
}

// withdraw removes a cluster whose row names no bucket yet. The row goes first, so that no other
// Init on this etcd finishes the cluster. If a bucket has more of the cluster than its one object,
// the row is from an old snapshot, and nothing is removed.
func (i *initialization) withdraw(ctx context.Context, meta meta.Session, own format.Membership, row core.Version) error {
	var stores []*store.Store
	for _, b := range i.AllBuckets() {
		s, err := i.endpoint.Store(core.Store(b.Name), b)
		if err != nil {
			return err
		}
		if onlyObject, err := isBare(ctx, s, own.ID); !onlyObject {
			return err
		}
		stores = append(stores, s)
	}
	reply, err := meta.Txn(ctx, []core.Write{core.If(row), core.Del(keys.ClusterKey), core.Del(keys.GenerationKey)})
	if reply.Outcome != core.OK { // It may have landed all the same.
		if m, _, unread := readMembership(ctx, meta); unread != nil || m.ID == own.ID {
			return errors.Join(err, unread)
		}
	}
	return errors.Join(deleteIdentity(ctx, stores, own.Cluster), keepIfAdopted(i.whole, stores, own))
}

// deleteIdentity removes a cluster of which the buckets have nothing else. keepIfAdopted must follow.
func deleteIdentity(ctx context.Context, stores []*store.Store, c format.Cluster) (err error) {
	object := c.ID + "/" + IdentityKey
	for _, s := range stores {
		if _, failed := s.Delete(ctx, []string{object}); failed != nil {
			err = errors.Join(err, fmt.Errorf("the unused object %s stays in bucket %s, and can be deleted: %w", object, s.Bucket(), failed))
		}
	}
	return err
}

// keepIfAdopted writes a withdrawn cluster's objects again if a takeover has begun to finish it meanwhile. That writes
// its generation and then reads the cluster's object, so it serves only if its generation has preceded the deletes.
func keepIfAdopted(ctx context.Context, stores []*store.Store, m format.Membership) (err error) {
	adopted := slices.ContainsFunc(stores, func(s *store.Store) bool {
		onlyObject, unlisted := isBare(ctx, s, m.ID)
		err = errors.Join(err, unlisted)
		return !onlyObject && unlisted == nil
	})
	if adopted {
		for _, s := range stores {
			err = errors.Join(err, s.WriteCluster(ctx, m.Cluster, m.Format()))
		}
	}
	return err
}

// IdentityKey is the object that says whose a bucket is.
const IdentityKey = store.Reserved + "cluster"

// isBare reports whether a bucket has nothing of a cluster beyond that object.
func isBare(ctx context.Context, s *store.Store, id string) (bool, error) {
	page, err := s.Do(ctx, core.List(s.Name(), id+"/"+keys.ManifestsPrefix, "", 1), nil) // This passes no deleted slot.
	if page.Outcome == core.OK && len(page.Items) == 0 {
		page, err = s.Do(ctx, core.List(s.Name(), id+"/", "", 2), nil)
	}
	return page.Outcome == core.OK && !slices.ContainsFunc(page.Items, func(item core.Item) bool { return item.Key != id+"/"+IdentityKey }), err
}

// stage is how far a cluster has come in some buckets.
type stage int

const (
	stageWithdrawn stage = iota // its object is gone, and a start has left something in its folder
	stageBare                   // they have only its object
	stageBegun                  // a start has written more, and no process has served it
	stageUsed
)

func stageOf(ctx context.Context, stores []*store.Store, c format.Cluster) (stage, error) {
	furthest := stageBare
	for _, s := range stores {
		if onlyObject, err := isBare(ctx, s, c.ID); err != nil {
			return stageUsed, err
		} else if onlyObject {
			continue
		}
		if isUsed, err := WasUsed(ctx, s, c.ID); isUsed {
			return stageUsed, err
		}
		furthest = stageBegun
	}
	if c == store.Unidentified(c.ID) {
		return stageWithdrawn, nil
	}
	return furthest, nil
}

// withoutLosers leaves out the clusters of first starts that have lost, and could not withdraw. If no cluster
// was used, one stays: of those that have come furthest, that with the lowest id.
func withoutLosers(ctx context.Context, stores []*store.Store, all []format.Cluster) ([]format.Cluster, error) {
	var byStage [stageUsed + 1][]format.Cluster
	furthest := stageWithdrawn
	for _, c := range all {
		at, err := stageOf(ctx, stores, c)
		if err != nil {
			return nil, err
		}
		byStage[at], furthest = append(byStage[at], c), max(furthest, at)
	}
	if furthest == stageUsed {
		return byStage[stageUsed], nil
	}
	return []format.Cluster{slices.MinFunc(byStage[furthest], func(a, b format.Cluster) int { return strings.Compare(a.ID, b.ID) })}, nil
}

var ErrRivalStart = errors.New("another first start has begun in the same bucket: try again")

// AwaitAlone waits for the other first starts in the first store to withdraw. Those that do not were killed, and
// it withdraws them. One that was only stalled then finds its object gone, and does not serve.
func AwaitAlone(ctx context.Context, stores []*store.Store, own format.Cluster, named bool) error {
	for check := 0; ; check++ {
		rivals, err := bareRivals(ctx, stores, own, named)
		switch {
		case err != nil || len(rivals) == 0:
			return err
		case check < rivalChecks:
			_ = retry.Sleep(ctx, rivalPause) // The next request reports the end of ctx.
			continue
		case check > rivalChecks:
			return ErrRivalStart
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
		return nil, ErrRivalStart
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
				"and delete the folder %s/ of %s", ErrRivalStart, c.ID, stores[0].Place())
		case at > stageBare:
			return nil, ErrRivalStart
		case at == stageBare:
			rivals = append(rivals, c)
		}
	}
	return rivals, nil
}

// WasUsed reports whether a bucket has more of a cluster than Init, a question and a restore write before the first
// manifest. The store is of no cluster, so its keys begin with the id.
func WasUsed(ctx context.Context, s *store.Store, id string) (bool, error) {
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
		} else if !isIn(IdentityKey, keys.LogsPrefix, keys.PartsPrefix) {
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
	if key == IdentityKey {
		return !strings.Contains(object, format.Newest().Notice())
	}
	val, unsealed := format.Unseal(key, object)
	rows, undecoded := format.DecodeRows(val)
	return unsealed != nil || undecoded != nil || slices.ContainsFunc(rows, func(row core.Row) bool {
		return IsListed(strings.TrimPrefix(row.Key, keys.ChangePrefix))
	})
}
