package postgres

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"nova/core"
)

// countTimeout bounds a count, which walks its range.
const countTimeout = time.Minute

// afterAllKeys replaces the empty end of a range.
var afterAllKeys = strings.Repeat("\xff", maxKey+1)

// Get implements meta.Metastore.
func (s *session) Get(ctx context.Context, keys []string) ([]core.Reply, error) {
	var list array
	for _, key := range keys {
		list.addBytes(key)
	}
	rows, err := s.db.call(ctx, s.db.reads, request{function: "get", args: [][]byte{list.encode(ofBytea)}})
	if err != nil {
		return slices.Repeat([]core.Reply{{Outcome: outcome(err)}}, len(keys)), fmt.Errorf("get %d keys: %w", len(keys), err)
	}
	replies := slices.Repeat([]core.Reply{{Outcome: core.Absent}}, len(keys))
	for _, r := range rows[:len(rows)-1] {
		replies[r.number(1)] = core.Reply{Rev: r.number(0), Val: r[2]}
	}
	return replies, nil
}

// Scan implements meta.Metastore.
func (s *session) Scan(ctx context.Context, from, end string, limit int) (core.Reply, error) {
	return s.db.Rows(ctx, 0, from, end, limit)
}

// ScanMany implements meta.Metastore.
func (s *session) ScanMany(ctx context.Context, scans []core.Op) ([]core.Reply, error) {
	rows, err := s.db.call(ctx, s.db.reads, scanRequest(scans))
	if err != nil {
		return nil, fmt.Errorf("scan %d ranges: %w", len(scans), err)
	}
	return pages(scans, rows), nil
}

// Rows implements meta.Database. A read at an old revision keeps that revision from being compacted.
func (d *Database) Rows(ctx context.Context, rev int64, from, end string, limit int) (core.Reply, error) {
	if limit < 1 || end != "" && end <= from {
		return core.Reply{Outcome: core.Refused},
			fmt.Errorf("scan [%s, %s) for %d rows: the range is empty, or the limit is below 1", from, end, limit)
	}
	scans := []core.Op{core.Scan(from, end, min(limit, math.MaxInt32))}
	r := scanRequest(scans)
	if rev != 0 {
		r = request{function: "scan_at", args: [][]byte{
			bigint(rev), []byte(from), []byte(cmp.Or(end, afterAllKeys)), bigint(int64(scans[0].Num) + 1),
		}}
	}
	rows, err := d.call(ctx, d.reads, r)
	if err != nil {
		return core.Reply{Outcome: outcome(err)}, fmt.Errorf("scan [%s, %s): %w", from, end, err)
	}
	d.read.note(rev)
	page := pages(scans, rows)[0]
	page.Rev = cmp.Or(rev, page.Rev)
	return page, nil
}

// scanRequest asks for one row more than each limit, to learn whether there are more.
func scanRequest(scans []core.Op) request {
	var froms, ends, limits array
	for i := range scans {
		froms.addBytes(scans[i].Key)
		ends.addBytes(cmp.Or(scans[i].End, afterAllKeys))
		limits.addNumber(int64(max(scans[i].Num, 1)) + 1)
	}
	return request{function: "scan", args: [][]byte{froms.encode(ofBytea), ends.encode(ofBytea), limits.encode(ofBigint)}}
}

func pages(scans []core.Op, rows []row) []core.Reply {
	last := len(rows) - 1
	replies := slices.Repeat([]core.Reply{{Rev: rows[last].number(0)}}, len(scans))
	for _, r := range rows[:last] {
		i := r.number(1)
		page := &replies[i]
		page.More = len(page.Rows) == int(max(scans[i].Num, 1))
		if !page.More {
			page.Rows = append(page.Rows, core.Row{Version: core.Version{Key: r[3], Rev: r.number(0)}, Val: r[2]})
		}
	}
	return replies
}

// Count implements meta.Database. It walks the range.
func (d *Database) Count(ctx context.Context, from, end string) (int64, error) {
	args := [][]byte{[]byte(from), []byte(cmp.Or(end, afterAllKeys))}
	rows, err := d.call(ctx, d.counts, request{function: "count_rows", args: args, timeout: countTimeout})
	if err != nil {
		return 0, fmt.Errorf("count the rows of [%s, %s): %w", from, end, err)
	}
	return rows[0].number(1), nil
}
