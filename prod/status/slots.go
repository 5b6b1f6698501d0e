package status

import (
	"context"
	"slices"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
)

// mostListings is how many listings one look may ask stores for: each costs money.
const (
	mostListings = 8
	listed       = 1000 // objects of one listing
)

// endOfDead is where the dead slots of a chain end. They were rewritten and are not deleted yet: from
// Trimmed up to the first one that waits for its rewrite. What was rewritten behind that one has to wait with it.
func (o *Overview) endOfDead(ctx context.Context, id chainID, c *chain) (end uint64, err error) {
	from, to := keys.ChainBatchesRange(keys.ShardOfChain(id.star, id.epoch, o.Dials.Shards), id.star, id.epoch)
	end = c.head.Checkpoint
	_, err = o.Rows(ctx, 0, from, to, func(r core.Row) error {
		k, err := keys.ParseDue(r.Key)
		if err == nil {
			end = min(end, k.Slot)
		}
		return errEnough
	})
	return max(end, c.trim.Trimmed), unlessEnough(err)
}

// deadSlots adds up the slots whose records were all rewritten, and returns the endOfDead of each chain.
func (o *Overview) deadSlots(ctx context.Context, now core.Ms, s *Space) (dead Garbage, ends map[chainID]uint64, err error) {
	dead.What, dead.Duty = "shared objects whose records were compacted", keys.TrimCheck.String()
	order, all, err := o.chains(ctx, rangeFrom(keys.ChainsRange()), rangeEnd(keys.ChainsRange()))
	if err != nil {
		return dead, nil, err
	}
	ends = map[chainID]uint64{}
	for _, id := range order {
		if c := all[id]; c.trim.Trimmed < c.head.Checkpoint {
			if ends[id], err = o.endOfDead(ctx, id, c); err != nil {
				return dead, nil, err
			}
		}
	}
	garbage := func(id chainID) int64 { return max(int64(ends[id])-int64(all[id].trim.Trimmed), 0) }
	// The chains with the most garbage are asked for its size; the others are taken for alike.
	slices.SortStableFunc(order, func(a, b chainID) int { return int(garbage(b) - garbage(a)) })
	listings, mean := mostListings, -1.0
	for _, id := range order {
		n, c := garbage(id), all[id]
		if n == 0 {
			break
		}
		size, counted, whole := o.slotSizes(ctx, id, c, ends[id], &listings)
		if counted > 0 {
			mean = float64(size) / float64(counted)
		}
		if !whole {
			size, s.Exact = int64(mean*float64(n)), false
		}
		first := now + o.Dials.ReadGrace
		if c.trim.Trimmed < c.trim.Rewritten {
			first = max(c.trim.RewrittenAt+o.Dials.ReadGrace, now)
		}
		last := first
		if int64(c.trim.Rewritten-c.trim.Trimmed) < n { // the others are noted then, and go one grace later
			last += o.Dials.ReadGrace
		}
		replicas := int64(max(len(c.consts.Stores), 1))
		dead.add(n*replicas, max(size*replicas, -1), first, last)
	}
	return dead, ends, nil
}

// missingSlots counts the slots that are in no store. Of very many batches it looks at the oldest of
// each shard: nova lost ls looks at all.
func (o *Overview) missingSlots(ctx context.Context, s *Space) (n int64, err error) {
	for shard := range o.Dials.Shards {
		from, end := keys.MarkersRange(keys.Denorm, shard)
		exact, err := o.sample(ctx, from, end, max(mostMarkers/o.Dials.Shards, 1), func(r core.Row, _ float64) {
			if m, err := format.DecodeBatchMarker(r.Val); err == nil && m.Missing != 0 {
				for _, x := range m.Slots {
					if x.State == format.SlotMissing || x.State == format.SlotAccepted {
						n++
					}
				}
			}
		})
		if err != nil {
			return 0, err
		}
		s.Exact = s.Exact && exact
	}
	return n, nil
}

// slotSizes adds up the dead slots of a chain, as one store lists them. whole reports whether the
// listings sufficed for all of them.
func (o *Overview) slotSizes(ctx context.Context, id chainID, c *chain, end uint64, listings *int) (size, counted int64, whole bool) {
	last := keys.Slot(id.star, id.epoch, end)
	for _, name := range c.consts.Stores {
		store := o.stores[name]
		if store == nil || o.noStores != nil {
			continue
		}
		after := ""
		if c.trim.Trimmed > 0 {
			after = keys.Slot(id.star, id.epoch, c.trim.Trimmed-1)
		}
		for *listings > 0 {
			*listings--
			within, cancel := context.WithTimeout(ctx, storeWithin)
			r, err := store.Do(within, core.List(name, keys.ChainPrefix(id.star, id.epoch), after, listed), nil)
			cancel()
			if err != nil {
				break
			}
			for _, item := range r.Items {
				if after = item.Key; after < last {
					size, counted = size+item.Size, counted+1
				}
			}
			if !r.More || after >= last {
				return size, counted, true
			}
		}
		if counted > 0 {
			break
		}
	}
	return size, counted, false
}
