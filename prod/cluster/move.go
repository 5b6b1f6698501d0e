package cluster

import (
	"context"
	"errors"
	"slices"
	"sync/atomic"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	copies "nova/core/mirror"
	"nova/prod/meta"
	"nova/prod/mirror"
	"nova/prod/store"
)

// move is the start of a cluster on a copy of its bucket; see copies.Start.
type move struct {
	store core.Store // that may be a copy; "": none is checked
	// probes says that a copy is probed even by Init, since the cluster cannot return to its source.
	probes      bool
	timeout     timeout
	progress    func(context.Context) (copies.Progress, error) // reads the metastore
	noncePrefix string                                         // names the sites of the open stores
	copy        atomic.Pointer[store.Store]                    // once it has passed the check
}

// soleStore returns the store of a cluster that has only one, or "". No other cluster has copies.
func soleStore(m format.Membership) core.Store {
	if live := slices.DeleteFunc(slices.Clone(m.Stores), m.IsRetired); len(live) == 1 {
		return live[0]
	}
	return ""
}

// expect has the bucket of a cluster checked, if it has only one.
func (m *move) expect(cluster format.Membership, from *Config, progress func(context.Context) (copies.Progress, error)) {
	m.progress = progress
	m.store, m.probes, m.timeout = soleStore(cluster), !from.Unprobed, from.timeout
}

// noncePrefixOf says where the terms of a process with these stores are taken.
func noncePrefixOf(m format.Membership, stores []*store.Store) string {
	var sites []copies.Site
	for _, s := range stores {
		sites = append(sites, copies.SiteOf(s.Place()))
	}
	if soleStore(m) == "" || len(stores) != 1 {
		return copies.NoncePrefixOfSeveral(sites)
	}
	return sites[0].NoncePrefix()
}

// CheckBucket refuses a bucket as Init and Open would, for whoever writes a question there before these. It also
// requires the receipt of a directory's move, unless that is "". It writes nothing.
func CheckBucket(ctx context.Context, c Config, m format.Membership, receipt string) error {
	name, r := soleStore(m), mirror.Request{}
	if receipt != "" && c.Buckets[core.Standard][0] == LocalStore {
		name, r.Receipt = LocalStore, copies.MovesPrefix+receipt
	}
	if !slices.Contains(c.Buckets[core.Standard], string(name)) { // Init refuses the wrong name.
		return nil
	}
	c.S3.Cluster = m.Cluster
	s, err := mirror.Connect(c.S3, name)
	if err != nil {
		return err
	}
	defer s.Endpoint().Close()
	asking, cancel := context.WithTimeout(ctx, AdmitWithin)
	defer cancel()
	if err := s.BelongsTo(asking, m.Cluster); IsUnfit(err) {
		return strayedError(asking, s, err)
	}
	r.Progress = func(ctx context.Context) (copies.Progress, error) { return ReadProgress(ctx, c.Meta, m.Cluster) }
	if _, err = mirror.Check(ctx, s, r); err != nil {
		return UnlessUnfit(err)
	}
	return nil
}

// checkMove refuses a store that lacks what the cluster has written to its copy, or to its source.
func (c *Buckets) checkMove(ctx context.Context, s *store.Store) (needsProbe bool, _ error) {
	if s.Name() != c.move.store {
		return false, nil
	}
	defer c.move.timeout.suspend()() // A copy is listed whole. Each request has its own deadline.
	isCopy, err := mirror.CheckStart(ctx, s, c.move.progress, c.Log)
	if isCopy {
		c.move.copy.Store(s)
	}
	return isCopy && c.move.probes, err
}

func (c *Metadata) readProgress(ctx context.Context) (copies.Progress, error) {
	return ReadProgress(ctx, c.Meta, c.identity.Cluster)
}

// ReadProgress returns the zero value for a metastore that does not hold the cluster. It goes by the stamp and the
// beginnings of chains: a row is logged once its copy for the log is gone.
func ReadProgress(ctx context.Context, db meta.Database, of format.Cluster) (p copies.Progress, err error) {
	var rev int64
	var m format.Membership
	unlogged := map[string]bool{}
	chains, _ := keys.ChainsRange()
	for _, prefix := range []string{keys.TermKey, keys.ClusterKey, keys.GenerationKey, keys.StampKey, chains} { // The first includes the copies.
		rev, err = meta.ScanRows(ctx, db, rev, prefix, keys.PrefixEnd(prefix), func(row core.Row) error {
			switch _, _, part, _ := keys.ParseChain(row.Key); {
			case row.Key == keys.TermKey:
				term, _ := format.DecodeTerm(row.Val) // The start refuses each of these rows if it is damaged.
				p.Term, p.Proposed, p.ProposedIn = term.Current, term.Proposed, copies.SiteIn(term.Nonce)
				if term.Current == term.Proposed {
					p.Nonce = term.Nonce
				}
			case row.Key == keys.ClusterKey:
				m, _ = format.DecodeMembership(row.Val)
			case row.Key == keys.GenerationKey:
				generation, _ := format.DecodeNumber(row.Val)
				p.Generation = uint32(generation)
			case prefix == keys.TermKey:
				unlogged[row.Key] = true
			case (row.Key == keys.StampKey || part == keys.PartConst) && !unlogged[keys.ChangePrefix+row.Key]:
				p.Logged = max(p.Logged, row.Rev)
			}
			return nil
		})
		if err != nil {
			return p, FailedRead{Err: err}
		}
	}
	if m.ID != of.ID {
		return copies.Progress{}, nil
	}
	p.Several = soleStore(m) == ""
	return p, nil
}

// finishMove makes a copy the cluster's own bucket. The term comes first: it is what shuts out the source,
// and a marked copy is checked only by its term.
func (c *Cluster) finishMove(ctx context.Context) {
	s := c.move.copy.Load()
	if s == nil {
		return
	}
	err := errors.New("the start of this process could not be recorded in the buckets")
	if c.Gate.TakeTerm(ctx) {
		err = mirror.MarkTaken(ctx, s, copies.Moved)
	}
	if err != nil {
		c.Log.Warn("the move to a copy is not recorded there: the next start does that", "err", err)
		return
	}
	c.Log.Info("the cluster has moved to a copy of its bucket, which is no backup any more", "to", mirror.Shown(s.Place()))
}

// LocalStore is the name of a directory's store.
const LocalStore = "local"

// markBegunInBucket spares a new cluster whose bucket is given as local=s3://NAME the check of an upload.
func (c *Buckets) markBegunInBucket(ctx context.Context) error {
	if c.Identity().Home() != LocalStore || c.Endpoint.Backend() != nil {
		return nil
	}
	home, err := c.Endpoint.Store(LocalStore, store.Bucket{Name: LocalStore})
	if err != nil {
		return err
	}
	return mirror.MarkTaken(ctx, home, "began-here")
}
