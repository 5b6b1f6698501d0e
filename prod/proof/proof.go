// Package proof answers whether deleted streams are erased, by the cluster's erasure time (core/witness).
package proof

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/core/witness"
	"nova/prod/auditlog"
	"nova/prod/cluster"
	"nova/prod/s2"
	"nova/prod/usage"
)

// ErasedBefore returns the erasure time, or 0.
func ErasedBefore(ctx context.Context, c *cluster.Metadata) (core.Ms, error) {
	row, err := c.Row(ctx, keys.ErasedKey)
	return witness.TimeIn(row, c.Now()+c.Dials.Skew), err
}

// Time returns the erasure time, and what holds it.
func Time(ctx context.Context, c *cluster.Metadata) (s2.ErasureTime, error) {
	before, err := ErasedBefore(ctx, c)
	if err != nil {
		return s2.ErasureTime{}, err
	}
	holds, err := holdsOf(ctx, c)
	return s2.ErasureTime{ErasedBefore: int64(before), HeldBy: holds}, err
}

func holdsOf(ctx context.Context, c *cluster.Metadata) (holds []s2.ErasureHold, _ error) {
	membership, _, err := c.ReadMembership(ctx)
	if err != nil {
		return nil, err
	}
	reports, err := usage.Reports(ctx, c.Meta)
	if err != nil {
		return nil, err
	}
	from, end := keys.RestoredRange()
	restores, err := c.Count(ctx, from, end)
	if slices.ContainsFunc(reports, func(r usage.Report) bool {
		return slices.ContainsFunc(membership.Stores, func(s core.Store) bool { return r.Versioned[s] })
	}) {
		holds = append(holds, s2.HeldByVersions)
	}
	if restores > 0 {
		holds = append(holds, s2.HeldByRestore)
	}
	if len(membership.Retired) > 0 {
		holds = append(holds, s2.HeldByRetired)
	}
	return holds, err
}

// Ask answers a query. A stream passes from its name to its tombstone, and from there to an auditor's audit log, so
// Ask reads them in that order. The audit logs can lack the last deletion, so only the query's own time proves anything.
func Ask(ctx context.Context, c *cluster.Metadata, q s2.ErasureQuery) (answer s2.Erasure, err error) {
	answer.ErasureQuery = q
	answer.ErasureTime, err = Time(ctx, c)
	if err != nil {
		return answer, err
	}
	from, end := keys.Name(q.Basin, q.Prefix), keys.PrefixEnd(keys.Name(q.Basin, q.Prefix))
	if q.Stream != "" {
		from, end = keys.Name(q.Basin, q.Stream), keys.Name(q.Basin, q.Stream)+"\x00"
	}
	answer.Streams, err = c.Count(ctx, from, end)
	if err != nil || answer.Streams > 0 {
		answer.State = s2.ErasureExists
		return answer, err
	}
	if q.DeletedAt != 0 && q.DeletedAt >= answer.ErasedBefore { // Whoever polls need not search all teardowns.
		answer.State = s2.ErasurePending
		return answer, nil
	}
	inTombstone, hasTombstone, err := lastTombstone(ctx, c, q)
	if err != nil {
		return answer, err
	}
	inLog, err := lastLogged(ctx, c, q)
	answer.DeletedAt = max(q.DeletedAt, int64(inTombstone), int64(inLog))
	switch {
	case hasTombstone, answer.DeletedAt != 0 && answer.DeletedAt >= answer.ErasedBefore:
		answer.State = s2.ErasurePending
	case q.DeletedAt == 0:
		answer.State = s2.ErasureUnconfirmed
	default:
		answer.State = s2.ErasureGone
	}
	return answer, err
}

func asksAbout(q s2.ErasureQuery, basin, stream string) bool {
	if q.Stream != "" {
		return basin == q.Basin && stream == q.Stream
	}
	return basin == q.Basin && strings.HasPrefix(stream, q.Prefix)
}

// teardown is a deleted stream that still has rows.
type teardown struct {
	stream    uint64
	deletedAt core.Ms
}

// teardowns returns them with the last deletion first.
func teardowns(ctx context.Context, c *cluster.Metadata) (all []teardown, err error) {
	note := func(row core.Row) error {
		due, value, err := witness.MarkerIn(row)
		if err != nil || due.Queue != keys.Teardown {
			return err
		}
		marker, err := format.DecodeTeardownMarker(value)
		all = append(all, teardown{due.Stream, marker.DeletedAt})
		return err
	}
	from, _ := keys.MarkersRange(keys.Teardown, 0)
	_, end := keys.MarkersRange(keys.Teardown, c.Dials.Shards-1)
	if _, err := c.Rows(ctx, 0, from, end, note); err != nil {
		return nil, err
	}
	from, end = keys.ParkRange()
	_, err = c.Rows(ctx, 0, from, end, note)
	slices.SortFunc(all, func(a, b teardown) int { return cmp.Compare(b.deletedAt, a.deletedAt) })
	return all, err
}

// lastTombstone returns when the last of the streams was deleted that still have a tombstone.
func lastTombstone(ctx context.Context, c *cluster.Metadata, q s2.ErasureQuery) (at core.Ms, found bool, _ error) {
	all, err := teardowns(ctx, c)
	if err != nil || len(all) == 0 {
		return 0, false, err
	}
	session, err := c.BeginSession()
	if err != nil {
		return 0, false, err
	}
	defer func() { _ = session.Close(ctx) }() // It has only read.
	for some := range slices.Chunk(all, core.TxnOps) {
		rowKeys := make([]string, len(some))
		for i := range some {
			rowKeys[i] = keys.Stream(some[i].stream)
		}
		rows, err := session.Get(ctx, rowKeys)
		if err != nil {
			return 0, false, err
		}
		for i := range rows {
			stream, _ := format.DecodeStream(rows[i].Val) // A row that has just gone has no name.
			if asksAbout(q, stream.Bucket, stream.Name) {
				return stream.DeletedAt, true, nil
			}
		}
	}
	return 0, false, nil
}

// lastLogged returns when the last of the streams was deleted that an audit log names, or 0.
func lastLogged(ctx context.Context, c *cluster.Metadata, q s2.ErasureQuery) (last core.Ms, _ error) {
	entries, _, err := auditlog.Deleted(ctx, c.Meta, 0)
	for _, entry := range entries {
		for i, address := range entry.Streams {
			if basin, stream, _ := strings.Cut(address, "/"); asksAbout(q, basin, stream) {
				last = max(last, entry.DeletionOf(i))
			}
		}
	}
	return last, err
}
