package admin

import (
	"cmp"
	"context"
	"fmt"
	"sync"
	"time"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/internal/sizes"
	"nova/prod/cluster"
)

const (
	// scrubAhead bounds a lookup: with so many places, it reads no further page of refs.
	scrubAhead = 1024
	// scrubFresh is for how long the places of a lookup are used. It is well within the read grace.
	scrubFresh = time.Minute
)

// streamLookup is the next places of a stream.
//
// Invariant: lookups run concurrently, but only read the metastore. The scrub takes them in the order
// of the names, so its position and its findings do not depend on which ends first.
type streamLookup struct {
	placePage
	basin, name string
	id          uint64
	err         error     // follows the places
	read        time.Time // when the places were read
}

// readNames goes through the names, each page at its own revision: a scrub outlasts any.
func (s *scrub) readNames(ctx context.Context, from, end string) error {
	width := scrubWidth
	if s.options.BytesPerSecond > 0 { // Such a scrub spares the metastore too.
		width = 1
	}
	for {
		page, err := s.c.Meta.Rows(ctx, 0, from, end, width)
		if err != nil || len(page.Rows) == 0 {
			return err
		}
		for i, l := range s.lookUpAll(ctx, page.Rows) {
			if err := s.readStream(ctx, &l); err != nil {
				return fmt.Errorf("row %s: %w", page.Rows[i].Key, err)
			}
		}
		if !page.More {
			return nil
		}
		from = page.Rows[len(page.Rows)-1].Key + "\x00"
	}
}

func (s *scrub) lookUpAll(ctx context.Context, names []core.Row) []streamLookup {
	all := make([]streamLookup, len(names))
	var running sync.WaitGroup
	for i, row := range names {
		running.Go(func() { all[i] = s.lookUp(ctx, row) })
	}
	running.Wait()
	return all
}

func (s *scrub) lookUp(ctx context.Context, nameRow core.Row) streamLookup {
	value, badValue := format.DecodeName(nameRow.Val)
	basin, name, badKey := keys.ParseName(nameRow.Key)
	l := streamLookup{basin: basin, name: name, id: value.ID, err: cmp.Or(badValue, badKey)}
	var record uint64
	if s.isAt(&l) {
		record = s.Record
	}
	l.readFrom(ctx, s.c, record)
	return l
}

func (s *scrub) isAt(l *streamLookup) bool { return l.basin == s.Basin && l.name == s.Stream }

// readFrom replaces the places by those from a record on.
func (l *streamLookup) readFrom(ctx context.Context, c *cluster.Cluster, record uint64) {
	l.placePage = placePage{more: true}
	for l.err == nil && l.more && len(l.Places) < sizes.Limit(scrubAhead, 2) {
		var page placePage
		page, l.err = PlacesAt(ctx, c.Metadata, c.Stores, l.id, record, scrubPage())
		l.more = page.more
		if n := len(page.Places); n > 0 {
			l.stream, l.Places = page.stream, append(l.Places, page.Places...)
			record = page.Places[n-1].End
		}
	}
	l.read = time.Now()
}

func (s *scrub) readStream(ctx context.Context, l *streamLookup) error {
	if !s.isAt(l) {
		s.Basin, s.Stream, s.Record = l.basin, l.name, 0
		s.Streams++
	}
	for {
		for ; len(l.Places) > 0 && time.Since(l.read) <= scrubFresh; l.Places = l.Places[1:] {
			if err := s.add(ctx, scrubbedPlace{l.Places[0], l.id, l.stream}); err != nil {
				return err
			}
		}
		if l.err != nil || (!l.more && len(l.Places) == 0) {
			return l.err
		}
		l.readFrom(ctx, s.c, s.Record)
	}
}
