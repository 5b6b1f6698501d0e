package pebble

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"nova/core"
	"nova/internal/remedy"
)

// checkEvery is how many rows a count visits before it asks whether its result is still wanted.
const checkEvery = 4096

var unknown = core.Reply{Outcome: core.Unknown}

// read calls f with the newest view.
func (d *Database) read(ctx context.Context, f func(*view) error) error {
	if err := admit(ctx); err != nil {
		return err
	}
	v, err := d.views.newest()
	if err != nil {
		return err
	}
	defer v.done()
	return f(v)
}

// Get implements meta.Metastore.
func (d *Database) Get(ctx context.Context, keys []string) ([]core.Reply, error) {
	var replies []core.Reply
	err := d.read(ctx, func(v *view) (err error) {
		replies, err = d.get(v, keys)
		return err
	})
	if err != nil {
		return slices.Repeat([]core.Reply{unknown}, len(keys)), fmt.Errorf("get %d keys: %w", len(keys), err)
	}
	return replies, nil
}

// pair is the result of a Get of two keys. A star confirms each slot and each batch of tails with the same two,
// and most of these reads find no commit since the last. A view never changes, so it keeps its last pair.
type pair struct {
	keys    [2]string
	replies [2]core.Reply
}

func (d *Database) get(v *view, keys []string) ([]core.Reply, error) {
	last := v.lastPair.Load()
	if last != nil && slices.Equal(last.keys[:], keys) {
		return slices.Clone(last.replies[:]), nil
	}
	replies := slices.Repeat([]core.Reply{{Outcome: core.Absent}}, len(keys))
	err := lookUp(v.snapshot, keys, func(i int, entry []byte) {
		row := d.rowOf(keys[i], entry)
		replies[i] = core.Reply{Rev: row.Rev, Val: row.Val}
	})
	if err == nil && len(keys) == 2 {
		v.lastPair.Store(&pair{[2]string(keys), [2]core.Reply(replies)})
	}
	return replies, err
}

// Scan implements meta.Metastore. Unlike Rows, it does not keep its revision readable.
func (d *Database) Scan(ctx context.Context, from, end string, limit int) (page core.Reply, err error) {
	if err := checkRange(from, end, limit); err != nil {
		return core.Reply{Outcome: core.Refused}, err
	}
	err = d.read(ctx, func(v *view) (err error) {
		page, err = d.page(v, from, end, limit)
		return err
	})
	if err != nil {
		return unknown, fmt.Errorf("scan [%s, %s): %w", from, end, err)
	}
	return page, nil
}

// ScanMany implements meta.Metastore.
func (d *Database) ScanMany(ctx context.Context, scans []core.Op) ([]core.Reply, error) {
	pages := make([]core.Reply, len(scans))
	err := d.read(ctx, func(v *view) (err error) {
		for i := 0; i < len(scans) && err == nil; i++ {
			pages[i], err = d.page(v, scans[i].Key, scans[i].End, int(max(scans[i].Num, 1)))
		}
		return err
	})
	if err != nil {
		return nil, fmt.Errorf("scan %d ranges: %w", len(scans), err)
	}
	return pages, nil
}

// Rows implements meta.Database. It reads the newest revision, one that it has named before, or that of a backup.
// Any other revision is Refused.
func (d *Database) Rows(ctx context.Context, rev int64, from, end string, limit int) (core.Reply, error) {
	if err := checkRange(from, end, limit); err != nil {
		return core.Reply{Outcome: core.Refused}, err
	}
	page, err := d.pageAt(ctx, rev, from, end, limit)
	switch {
	case err == nil:
		return page, nil
	case errors.Is(err, ErrNotKept):
		err = remedy.KeepHistory.After("retry, or").Errorf("the rows took longer to read than the metastore keeps its history: %w", err)
		page = core.Reply{Outcome: core.Refused}
	case errors.Is(err, ErrFuture):
		page = core.Reply{Outcome: core.Refused}
	default:
		page = unknown
	}
	return page, fmt.Errorf("scan [%s, %s): %w", from, end, err)
}

func (d *Database) pageAt(ctx context.Context, rev int64, from, end string, limit int) (core.Reply, error) {
	if err := cmp.Or(admit(ctx), d.checkDisk()); err != nil {
		return unknown, err
	}
	v, err := d.views.at(rev, from)
	if err != nil {
		return unknown, err
	}
	defer v.done()
	return d.page(v, from, end, limit)
}

func checkRange(from, end string, limit int) error {
	if limit < 1 || (end != "" && end <= from) {
		return fmt.Errorf("scan [%s, %s) for %d rows: the range is empty, or the limit is below 1", from, end, limit)
	}
	return nil
}

func (d *Database) page(v *view, from, end string, limit int) (core.Reply, error) {
	page := core.Reply{Rev: v.revision}
	err := walk(v.snapshot, bounds(rowKind, from, end), func(key, entry []byte) bool {
		page.More = len(page.Rows) == limit
		if !page.More {
			page.Rows = append(page.Rows, d.rowOf(string(key), entry))
		}
		return !page.More
	})
	return page, err
}

// Count implements meta.Database. It walks the range.
func (d *Database) Count(ctx context.Context, from, end string) (rows int64, err error) {
	err = d.read(ctx, func(v *view) error {
		var stopped error
		failed := walk(v.snapshot, bounds(rowKind, from, end), func(_, _ []byte) bool {
			if rows++; rows%checkEvery == 0 {
				stopped = cmp.Or(ctx.Err(), d.closed())
			}
			return stopped == nil
		})
		return cmp.Or(failed, stopped)
	})
	if err != nil {
		return 0, fmt.Errorf("count the rows of [%s, %s): %w", from, end, err)
	}
	return rows, nil
}

func (d *Database) closed() error {
	select {
	case <-d.closing:
		return errClosed
	default:
		return nil
	}
}
