package restore

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"nova/core"
	"nova/core/format"
	copies "nova/core/mirror"
	"nova/prod/cluster"
	"nova/prod/mirror"
	"nova/prod/store"
)

// checkUploaded refuses to restore from a bucket that is given under a wrong name, or that may lack
// records. Slots that a copy or an upload lacks would look like the end of their chain.
func (from *source) checkUploaded(ctx context.Context, cl *cluster.Buckets, c *cluster.Config, m format.Membership, o *Options) error {
	given, renamed := cl.StoreNames(), c.S3.Renamed
	if !slices.ContainsFunc(given, func(s core.Store) bool { return slices.Contains(m.Stores, s) }) {
		return misnamed(cl, m, given[0], cmp.Or(renamed[string(given[0])], string(given[0])))
	}
	r, name := mirror.Request{Use: copies.ToRestore}, given[0]
	bucket := renamed[cluster.LocalStore]
	needsReceipt := m.Home() == cluster.LocalStore && bucket != "" && bucket != cluster.LocalStore && cl.Routes[cluster.LocalStore] != nil
	from.mayBeUpload = needsReceipt && o.AcceptLoss
	if needsReceipt && !o.AcceptLoss {
		r.Receipt, name = copies.MovesPrefix, cluster.LocalStore // That of any move will do.
	} else if len(given) > 1 {
		return nil
	}
	if o.ReplaceSetBack { // Any other restore needs an empty metastore.
		r.Progress = func(ctx context.Context) (copies.Progress, error) {
			return cluster.ReadProgress(ctx, c.Meta, cl.Identity().Cluster)
		}
	}
	s, err := cl.Endpoint.Store(name, store.Bucket{Name: string(name)})
	if err != nil {
		return err
	}
	facts, err := mirror.Check(ctx, s, r)
	from.unused = err == nil && facts.Decide() == copies.Unused
	switch {
	case !from.unused:
		return err
	case len(given) > 1:
		return fmt.Errorf("%s holds a copy: restore it without other buckets", s.Place())
	}
	from.state = facts.State
	return checkCopy(cl, s, from.began(), o)
}

// misnamed says how to give a store, whose bucket holds a cluster that does not know the store's name.
func misnamed(c *cluster.Buckets, m format.Membership, given core.Store, bucket string) error {
	store, err := c.Endpoint.Store(given, store.Bucket{Name: string(given)})
	switch {
	case err != nil:
		return err
	case c.Endpoint.Backend() != nil:
		return fmt.Errorf("%s lives in a bucket: upload the files in %s/local to an empty one, and give --bucket %s=s3://NAME with a new --data", m.Cluster, store.Place(), m.Home())
	case bucket == string(m.Home()):
		return fmt.Errorf("%s knows its bucket by the name %s: give --bucket %[2]s, or %s, without %s=", m.Cluster, bucket, store.Place(), given)
	}
	return fmt.Errorf("%s knows its bucket by the name %s: give it as %[2]s=%s", m.Cluster, m.Home(), store.Place())
}

func checkCopy(cl *cluster.Buckets, s *store.Store, began core.Ms, o *Options) error {
	at := time.UnixMilli(int64(began)).UTC().Format(time.RFC3339)
	switch {
	case began == 0 && o.AcceptLoss:
	case began == 0:
		return fmt.Errorf("%s holds no whole copy, since nova backup copy has never finished there or its state is damaged: run it again. If the source is lost, give --accept-loss, which gives up what the copy lacks", s.Place())
	case !o.FromCopy && !o.AcceptLoss:
		return fmt.Errorf("%s holds a copy of %s, without later records. To move a server there, first start it with its --data and this bucket. If it is lost, start once with a new --data and --restore alone, or give --accept-loss: both give up the later records", s.Place(), at)
	case o.Until > began: // A recovery has no report of a restore.
		cl.Log.Warn("this is a copy from before the time to recover: it lacks what was acknowledged later", "in", s.Place(), "of", at)
	}
	return nil
}
