package daemon

import (
	"context"
	"errors"
	"slices"
	"sync/atomic"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	copies "nova/core/mirror"
	"nova/prod/mirror"
	"nova/prod/s3store"
)

// move is the start of a cluster on a copy of its bucket; see copies.Start.
type move struct {
	store core.Store // that may be a copy; "": none is checked
	// probes says that a copy is probed even by Init, since the cluster cannot return to its source.
	probes  bool
	timeout timeout
	copy    atomic.Pointer[s3store.Store] // once it has passed the check
}

// expect has the bucket of a cluster checked, if it has only one. No other cluster has copies.
func (m *move) expect(cluster format.Membership, from *Config) {
	if live := slices.DeleteFunc(slices.Clone(cluster.Stores), cluster.IsRetired); len(live) == 1 && keepsBackups(cluster) {
		m.store, m.probes, m.timeout = live[0], !from.Unprobed, from.timeout
	}
}

// checkMove refuses a store that lacks what the cluster has written to its copy, or to its source.
func (c *Cluster) checkMove(ctx context.Context, s *s3store.Store) (needsProbe bool, _ error) {
	if s.Name() != c.move.store {
		return false, nil
	}
	defer c.move.timeout.suspend()() // A copy is listed whole. Each request has its own deadline.
	isCopy, err := mirror.CheckStart(ctx, s, c.readProgress, c.Log)
	if isCopy {
		c.move.copy.Store(s)
	}
	return isCopy && c.move.probes, err
}

// readProgress goes by the stamp and the beginnings of chains. A row is logged once its copy for the log is gone.
func (c *Cluster) readProgress(ctx context.Context) (p copies.Progress, err error) {
	var rev int64
	unlogged := map[string]bool{}
	chains, _ := keys.ChainsRange()
	for _, prefix := range []string{keys.TermKey, keys.GenerationKey, keys.StampKey, chains} { // The first includes the copies.
		rev, err = c.Rows(ctx, rev, prefix, keys.PrefixEnd(prefix), func(row core.Row) error {
			switch _, _, part, _ := keys.ParseChain(row.Key); {
			case row.Key == keys.TermKey:
				term, _ := format.DecodeTerm(row.Val) // The start refuses either row if it is damaged.
				p.Term = term.Current
				if term.Current == term.Proposed {
					p.Nonce = term.Nonce
				}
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
			return p, failedRead{err}
		}
	}
	return p, nil
}

// finishMove makes a copy the cluster's own bucket. The term comes first: it is what shuts out the source,
// and a marked copy is checked only by its term.
func (c *Cluster) finishMove(ctx context.Context) {
	s := c.move.copy.Load()
	if s == nil {
		return
	}
	err := errors.New("no term could be taken")
	if c.gate.TakeTerm(ctx) {
		err = mirror.MarkTaken(ctx, s, copies.Moved)
	}
	if err != nil {
		c.Log.Warn("the move to a copy is not recorded there: the next start does that", "err", err)
		return
	}
	c.Log.Info("the cluster has moved to a copy of its bucket, which is no backup any more", "to", mirror.Shown(s.Place()))
}
