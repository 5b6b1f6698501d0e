package migrate

import (
	"context"
	"errors"
	"fmt"

	"nova/cmd/internal/format0/stored"
	"nova/core"
	coreadmin "nova/core/admin"
	"nova/core/format"
	"nova/core/keys"
	"nova/prod/admin"
	"nova/prod/cluster"
)

// Only rows that today's code cannot decode are deleted here. Auditors resolve the other markers of
// format 0: they find their streams and objects gone.

// deleteBatch is how many objects one request deletes.
const deleteBatch = 1000

func deleteRecordRows(id uint64) []core.Write {
	return []core.Write{core.DelRange(keys.RefRange(id, 0)), core.Del(keys.Writer(id)), core.Del(keys.Trim(id)), core.Del(keys.Producer(id))}
}

// deleteStreamRows goes by each row's own format: a stream of format 1 may have the same id.
func (m *migration) deleteStreamRows(ctx context.Context) error {
	if err := m.rows.Each(ctx, keys.Writer(0), keys.Writer(m.plan.Last+1), func(row core.Row) error {
		id, err := keys.ParseWriter(row.Key)
		if _, notOld := stored.DecodeWriter(row.Val); err != nil || notOld != nil {
			return err
		}
		return m.commit(ctx, deleteRecordRows(id)...)
	}); err != nil {
		return err
	}
	if err := deleteDecodable(ctx, m, keys.StreamsRange, stored.DecodeStream); err != nil {
		return err
	}
	return deleteDecodable(ctx, m, keys.NamesRange, format.DecodeNumber)
}

func deleteDecodable[T any](ctx context.Context, m *migration, rows func() (from, end string), decode func(string) (T, error)) error {
	from, end := rows()
	return m.rows.Each(ctx, from, end, func(row core.Row) error {
		if _, notOld := decode(row.Val); notOld != nil {
			return nil
		}
		return m.commit(ctx, core.Del(row.Key))
	})
}

// deleteBatchMarkers resolves the old batch markers as a settle rewrite would. Their schedule rows
// go first, because only the marker tells which format they belong to.
func (m *migration) deleteBatchMarkers(ctx context.Context) error {
	now := cluster.WallClock()
	for _, rows := range []func(keys.Queue, int) (from, end string){keys.SchedulesRange, keys.MarkersRange} {
		from, _ := rows(keys.Denorm, 0)
		_, end := rows(keys.Denorm, keys.MaxShards-1)
		if err := m.rows.Each(ctx, from, end, func(row core.Row) error {
			due, err := keys.ParseDue(row.Key)
			if err != nil {
				return err
			}
			marker, err := m.rows.Get(ctx, keys.DueDenorm(due.Shard, due.Star, due.Epoch, due.Slot))
			if err != nil || !stored.IsBatchMarker(marker.Val) {
				return err
			}
			return m.commit(ctx, core.Del(row.Key), core.Del(keys.Park(keys.Denorm, marker.Key)), m.armTrimCheck(now, due.Star, due.Epoch))
		}); err != nil {
			return err
		}
	}
	return nil
}

func (m *migration) armTrimCheck(at core.Ms, star string, epoch uint64) core.Write {
	shard := keys.ShardOfChain(star, epoch, m.cluster.Dials.Shards)
	return core.Put(keys.DueTrimCheck(shard, at, star, epoch), format.TrimCheckMarker{}.Encode())
}

// finishCuts ends the absorbing of old chains whose settlement was interrupted: the copies have
// their records.
func (m *migration) finishCuts(ctx context.Context) error {
	return m.old.Chains(ctx, func(c stored.Chain) error {
		if c.Head.State != format.ChainCut || c.Head.Checkpoint >= c.Head.Cut {
			return nil
		}
		if _, isOld, err := m.old.Slot(ctx, c, c.Head.Checkpoint); !isOld {
			return err
		}
		c.Head.Checkpoint = c.Head.Cut
		return m.commit(ctx, core.Put(keys.ChainHead(c.Star, c.Epoch), c.Head.Encode()), m.armTrimCheck(cluster.WallClock(), c.Star, c.Epoch))
	})
}

// retryParked brings back the markers that a release of format 1 parked over old rows. A marker
// that was parked for another reason parks again.
func (m *migration) retryParked(ctx context.Context) error {
	_, err := admin.Unpark(ctx, m.session.Cluster, coreadmin.Unparking{})
	return err
}

// deleteObjects deletes the slots, settled objects and unfinished uploads at the buckets' roots.
func (m *migration) deleteObjects(ctx context.Context) error {
	if m.plan.Shared {
		return nil
	}
	if err := m.backUpAndMark(ctx); err != nil {
		return err
	}
	for _, store := range m.cluster.Identity().Stores {
		for _, prefix := range []string{"chain/", "data/"} {
			if err := deleteUnder(ctx, m.old.Buckets, store, prefix); err != nil {
				return err
			}
		}
		if err := abortUploads(ctx, m.old.Buckets, store); err != nil {
			return err
		}
	}
	return nil
}

// isObjectKey tells Nova's keys from whatever else a bucket holds.
func isObjectKey(key string) bool {
	_, _, _, notSlot := keys.ParseSlot(key)
	_, notSettled := keys.ParseSettled(key)
	return notSlot == nil || notSettled == nil
}

func deleteUnder(ctx context.Context, b *stored.Buckets, store core.Store, prefix string) error {
	s, err := b.Store(store)
	if err != nil {
		return err
	}
	for after, more := "", true; more; {
		page, err := b.Do(ctx, core.List(store, prefix, after, deleteBatch), nil)
		if err != nil {
			return err
		}
		var batch []string
		for _, item := range page.Items {
			if after = item.Key; isObjectKey(item.Key) {
				batch = append(batch, item.Key)
			}
		}
		if more = page.More; len(batch) == 0 {
			continue
		}
		if err := stored.Retry(ctx, func(ctx context.Context) error {
			replies, err := s.Delete(ctx, batch)
			for i, reply := range replies {
				if reply.Outcome != core.OK {
					return errors.Join(fmt.Errorf("delete %s in bucket %s: %s", batch[i], store, reply.Outcome), err)
				}
			}
			return err
		}); err != nil {
			return err
		}
	}
	return nil
}

func abortUploads(ctx context.Context, b *stored.Buckets, store core.Store) error {
	s, err := b.Store(store)
	for more := true; more && err == nil; {
		var uploads []core.Item
		more, err = s.Uploads(ctx, func(item core.Item) {
			if isObjectKey(item.Key) {
				uploads = append(uploads, item)
			}
		})
		for _, u := range uploads {
			if _, err := b.Do(ctx, core.Abort(core.Obj{Store: store, Key: u.Key}, u.Upload), nil); err != nil {
				return err
			}
		}
		more = more && len(uploads) > 0
	}
	return err
}
