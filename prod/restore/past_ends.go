package restore

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sort"

	"nova/core"
	"nova/core/backup"
	"nova/core/format"
	"nova/core/keys"
	corerestore "nova/core/restore"
	"nova/prod/cluster"
	"nova/prod/star"
)

// A restore takes the first absent slot of an open chain for its end, so a lost last slot would go unnoticed.
// A later backup that has absorbed the slot shows the loss. Auditors delete only slots that a backup has
// absorbed, even those that ignore holds. So the backups are listed after the slots were read.

// lostEnds returns a loss for each chain that the restore from a backup has ended too early.
func (p *Past) lostEnds(ctx context.Context, h *cluster.Host, from keys.Backup, o *corerestore.Order) (losses []corerestore.SlotLoss, _ error) {
	c := p.cluster
	list, err := c.ListBackups(ctx)
	if err != nil {
		return nil, err
	}
	if list.Answered < len(c.Stores.ByClass[core.Standard]) {
		return nil, errors.New(c.WhoIsAway())
	}
	later := laterBackups{c: c.Buckets, heads: map[keys.Backup]map[string]format.ChainHead{}}
	later.all = slices.DeleteFunc(list.Backups, func(b keys.Backup) bool { return b.Manifest() <= from.Manifest() })
	var consts format.ChainConst
	first, end := keys.ChainsRange()
	_, err = c.Rows(ctx, 0, first, end, func(r core.Row) error {
		star, epoch, part, _ := keys.ParseChain(r.Key) // The restore has reported damaged rows.
		if part == keys.PartConst {
			consts, _ = format.DecodeChainConst(r.Val)
		}
		head, err := format.DecodeChainHead(r.Val)
		if err != nil || head.State != format.ChainCut {
			return nil
		}
		committed, err := later.committed(ctx, r.Key, consts.Birth)
		if err != nil || committed <= head.Cut {
			return err
		}
		slot := keys.Slot(star, epoch, head.Cut)
		absent, err := isAbsent(ctx, c.Buckets, h, slices.DeleteFunc(consts.Stores, func(s core.Store) bool {
			return slices.Contains(o.Lost, s) || slices.Contains(o.Retired, s)
		}), slot)
		if absent {
			what := "shared object " + slot + " is missing in every store: a stream whose last records it held ends before them"
			losses = append(losses, corerestore.SlotLoss{Star: star, Class: consts.Class, Epoch: epoch, Slot: head.Cut, What: what})
		}
		return err
	})
	return losses, err
}

// SlotsBefore returns those of some lost slots that were written before a stream's last record. The stream
// cannot have ended in one of them, and what it had there shows as a gap.
func (p *Past) SlotsBefore(ctx context.Context, in *star.Info, lost []corerestore.SlotLoss) ([]corerestore.SlotLoss, error) {
	var last format.Ref
	first, end := keys.RefRange(in.ID, max(in.End, 1)-1)
	_, err := p.cluster.Rows(ctx, 0, first, end, func(r core.Row) (err error) {
		last, err = format.DecodeRef(r.Val)
		return err
	})
	if err != nil || len(last.Spans) == 0 {
		return nil, err
	}
	slot := last.Spans[len(last.Spans)-1].Slot
	return slices.DeleteFunc(slices.Clone(lost), func(l corerestore.SlotLoss) bool {
		isOrdered := l.Star == last.Star && l.Class == last.Class // A star writes one chain of a class at a time.
		return !isOrdered || cmp.Or(cmp.Compare(l.Epoch, last.Epoch), cmp.Compare(l.Slot, slot)) >= 0
	}), nil
}

// isAbsent reports whether each of some stores says that it lacks an object.
func isAbsent(ctx context.Context, c *cluster.Buckets, h *cluster.Host, stores []core.Store, key string) (absent bool, err error) {
	for _, store := range stores {
		outcome := h.Driver.Do(ctx, core.Stat(core.Obj{Store: store, Key: key})).Outcome
		if outcome == core.OK {
			return false, nil
		}
		if outcome != core.Absent {
			err = c.Incidents.Explain(fmt.Errorf("%s does not say whether it has %s: %w", c.NameStore(store), key, cluster.ErrStoreUnavailable))
		}
	}
	return err == nil, err
}

// laterBackups reads the heads of chains from the backups after that of a restore.
type laterBackups struct {
	c     *cluster.Buckets
	all   []keys.Backup                               // newest first
	heads map[keys.Backup]map[string]format.ChainHead // by the key of the row; nil for a damaged backup
}

// committed returns how many slots a chain has in the last backup that has the chain, which may be removed since.
func (l *laterBackups) committed(ctx context.Context, key string, birth core.Ms) (slots uint64, err error) {
	precedesRemoval := func(i int) bool {
		for ; i < len(l.all) && err == nil; i++ {
			b := l.all[i]
			if _, read := l.heads[b]; !read {
				l.heads[b], err = readHeads(ctx, l.c, b)
			}
			if head, has := l.heads[b][key]; l.heads[b] != nil {
				slots = max(slots, head.Checkpoint)
				return has || b.Began <= birth+l.c.Dials.Skew
			}
		}
		return true
	}
	if !precedesRemoval(0) {
		_ = sort.Search(len(l.all), precedesRemoval) // It reads the backup that it finds.
	}
	return slots, err
}

// readHeads returns the heads of a backup's chains, or nil if it is damaged. Only the basins come before them.
func readHeads(ctx context.Context, c *cluster.Buckets, b keys.Backup) (map[string]format.ChainHead, error) {
	heads := map[string]format.ChainHead{}
	_, end := keys.ChainsRange()
	for part := uint32(0); ; part++ { // The cluster's row comes after them.
		var read backup.Read
		var rows []core.Row
		v, err := c.RunToVerdict(ctx, func(t core.Turn, e *core.Env) (v core.Verdict) {
			rows, v = read.Rows(t, e.Stores.ByClass[core.Standard], b.Part(part))
			return v
		})
		if err == nil && v == core.Again {
			err = c.Incidents.Explain(cluster.ReadError(v, b.Part(part)))
		}
		if err != nil || v == core.Broken {
			return nil, err
		}
		for _, row := range rows {
			if row.Key >= end {
				return heads, nil
			}
			if head, err := format.DecodeChainHead(row.Val); err == nil {
				heads[row.Key] = head
			}
		}
	}
}
