package restore

import (
	"context"
	"fmt"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/core/serve"
	"nova/prod/admin"
	"nova/prod/star"
	"nova/prod/star/records"
)

// Read is Session.Read up to a sequence number, and may stop earlier. Records without an intact copy count as
// lost at once: the rows of the past never learn that an operator has accepted their loss.
func (p *Past) Read(ctx context.Context, id, next, end uint64, f func(*records.Record) error) (uint64, error) {
	for {
		at, err := p.Session.Read(ctx, id, next, end-next, f)
		if !isUnreadable(err) {
			return at, err
		}
		object, partEnd, failed := p.partAt(ctx, id, at)
		switch {
		case failed != nil:
			return at, failed
		case partEnd <= at:
			return at, err
		case partEnd >= end:
			lost := &star.RecordsError{First: at, Last: end - 1, Object: object, Err: records.ReasonError(serve.Lost)}
			return at, fmt.Errorf("no store has an intact copy: %w", lost)
		}
		next, end = at, partEnd // The failure may have been of later records.
	}
}

func isUnreadable(err error) bool {
	return records.Reason(err) == serve.Missing || records.Reason(err) == serve.Damaged
}

// partAt returns the object of a record, and where its chunk ends. Without an intact footer that is the object's end.
func (p *Past) partAt(ctx context.Context, id, record uint64) (object string, end uint64, _ error) {
	page, err := admin.PlacesAt(ctx, p.cluster.Metadata, p.cluster.Stores, id, record, 1)
	if err != nil || len(page.Places) == 0 {
		return "", 0, err
	}
	object, end = page.Places[0].Replicas[0].Key, page.Places[0].End
	switch plan, err := p.Session.PlanRead(ctx, id, record, 1); {
	case err == nil && len(plan.Extents) > 0:
		end = plan.Extents[0].End()
	case !isUnreadable(err):
		return "", 0, err
	}
	return object, end, nil
}

// Size returns about how many bytes a stream's records take from a sequence number on, as they are stored and
// before compression.
func (p *Past) Size(ctx context.Context, id, from uint64) (stored, plain int64, err error) {
	add := func(first, end uint64, size, plainSize int64) {
		if end > from {
			share := float64(end-max(first, from)) / float64(end-first)
			stored, plain = stored+int64(float64(size)*share), plain+int64(float64(plainSize)*share)
		}
	}
	first, end := keys.RefRange(id, from)
	_, err = p.cluster.Rows(ctx, 0, first, end, func(r core.Row) error {
		ref, _ := format.DecodeRef(r.Val) // The read reports a damaged one.
		for _, s := range ref.Spans {
			add(s.Chunk.First, s.Chunk.End(), s.Chunk.Len, s.Chunk.PlainLen())
		}
		for _, e := range ref.Entries {
			add(e.First, e.End(), e.Footer.Off, e.PlainLen())
		}
		return nil
	})
	return stored, plain, err
}
