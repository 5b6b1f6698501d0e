package usage

import (
	"cmp"
	"context"
	"slices"
	"sync/atomic"
	"unique"

	"golang.org/x/sync/errgroup"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
)

const (
	// fewWaiting is how many waiting refs of each stream are read, whatever the budget.
	fewWaiting = 6
	// usualSettled is how many settled refs a stream's first request has room for.
	usualSettled = 2
	// mostPageRows bounds the answer to one request.
	mostPageRows = 1000
	// nearIDs is how far apart two streams may be for one scan to read a row of both.
	nearIDs = 16
	// readWidth is how many requests a measurement has in flight.
	readWidth = 4
)

// sizedStream is what a measurement knows of one stream. A waiting ref is a span row: its records wait
// for a rewrite.
type sizedStream struct {
	id        uint64
	basin     unique.Handle[string]
	watermark uint64 // 0 unless it was read
	bytes     int64  // of its live records

	lastKey string // of the refs that were read
	end     uint64 // the sequence number after those refs
	done    bool   // it has no other ref

	waitingRefs      int
	waiting, settled extent // of the refs that were read
	absorbed         extent // all that the stream has had, by its writer record
}

// extent is some records, and the bytes of their chunks.
type extent struct {
	records uint64
	bytes   int64
}

func (e extent) recordSize() float64 { return float64(e.bytes) / float64(max(e.records, 1)) }

// add counts the stream's next ref. nova verify reports damaged rows.
func (s *sizedStream) add(r core.Row) (waits bool) {
	s.lastKey = r.Key
	ref, err := format.DecodeRef(r.Val)
	if err != nil {
		return false
	}
	s.bytes += liveBytes(&ref, max(s.watermark, s.end)) // A rewrite between two requests can repeat records.
	s.end = ref.End
	if ref.Kind == format.SpanRow {
		s.waitingRefs++
		s.waiting = extent{s.waiting.records + ref.End - ref.First, s.waiting.bytes + liveBytes(&ref, 0)}
		return true
	}
	for i := range ref.Entries {
		if e := &ref.Entries[i]; !e.Lost && e.LiveFrom <= e.First {
			s.settled = extent{s.settled.records + e.Count, s.settled.bytes + e.PlainLen()}
		}
	}
	return false
}

// sizedStreams ascend by id.
type sizedStreams []*sizedStream

func streamsOf(ids []uint64) (all sizedStreams) {
	for _, id := range slices.Sorted(slices.Values(ids)) {
		all = append(all, &sizedStream{id: id})
	}
	return all
}

func (all sizedStreams) find(id uint64) *sizedStream {
	if i, ok := slices.BinarySearchFunc(all, id, func(s *sizedStream, id uint64) int { return cmp.Compare(s.id, id) }); ok {
		return all[i]
	}
	return nil
}

func (all sizedStreams) unfinished() sizedStreams {
	return slices.DeleteFunc(slices.Clone(all), func(s *sizedStream) bool { return s.done })
}

// sizer measures streams one by one, and skips long runs of waiting refs.
type sizer struct {
	meta Reader
	rows atomic.Int64 // that were read
}

// finish reads the streams' remaining refs, of which about budget may be waiting ones, beyond a few for
// each stream. It estimates the bytes of the refs that it skips, and reports whether there are any.
//
// Half of the budget is shared evenly. The other half is shared by absorbed bytes, since an estimate can
// miss most in the streams that have had most.
func (z *sizer) finish(ctx context.Context, streams sizedStreams, budget int) (estimated bool, err error) {
	streams = streams.unfinished()
	even := max(budget/2/max(len(streams), 1), fewWaiting)
	if err := concurrently(ctx, streams, func(ctx context.Context, s *sizedStream) error { return z.readRefs(ctx, s, even) }); err != nil {
		return false, err
	}
	streams = streams.unfinished()
	if err := z.readEach(ctx, streams, keys.Writer, keys.ParseWriter, func(s *sizedStream, value string) {
		writer, _ := format.DecodeWriter(value)
		s.absorbed = extent{writer.End, writer.AbsorbedBytes + writer.Saved}
	}); err != nil {
		return false, err
	}
	total := 1.0
	for _, s := range streams {
		total += float64(s.absorbed.bytes)
	}
	err = concurrently(ctx, streams, func(ctx context.Context, s *sizedStream) error {
		if share := int(float64(budget/2) * float64(s.absorbed.bytes) / total); share >= fewWaiting {
			if err := z.readRefs(ctx, s, share); err != nil || s.done {
				return err
			}
		}
		skipped, err := z.skippedBytes(ctx, s)
		s.bytes += skipped
		return err
	})
	return len(streams.unfinished()) > 0, err
}

// readRefs reads a stream's next refs, until it has no more, or so many of them were waiting ones.
func (z *sizer) readRefs(ctx context.Context, s *sizedStream, waiting int) error {
	for spare := usualSettled; waiting > 0 && !s.done; {
		from := max(keys.Ref(s.id, s.watermark), s.lastKey+"\x00")
		page, err := z.meta.FirstRows(ctx, from, firstRef(s.id+1), min(waiting+spare, mostPageRows))
		if err != nil {
			return err
		}
		z.rows.Add(int64(len(page.Rows)))
		for _, r := range page.Rows {
			if s.add(r) {
				waiting--
			} else {
				spare++
			}
		}
		s.done = !page.More
	}
	return nil
}

// skippedBytes is the size of the records after the refs that were read.
//
// If those refs have every earlier record, the writer record gives it exactly. That fails for a stream
// that was migrated from format 0, whose absorbed bytes begin with the migration.
// Otherwise the records count as the mean of those in the first waiting refs and in the last ref.
func (z *sizer) skippedBytes(ctx context.Context, s *sizedStream) (int64, error) {
	if s.absorbed.records <= s.end {
		return 0, nil
	}
	records, most := s.absorbed.records-s.end, max(s.absorbed.bytes-s.waiting.bytes, 0)
	untrimmed := s.settled.records+s.waiting.records == s.end
	if rest := most - s.settled.bytes; untrimmed && rest >= int64(records) {
		return rest, nil
	}
	page, err := z.meta.FirstRows(ctx, keys.Ref(s.id, s.absorbed.records-1), firstRef(s.id+1), 1)
	z.rows.Add(int64(len(page.Rows)))
	size := s.waiting.recordSize()
	if last := new(sizedStream); len(page.Rows) > 0 && last.add(page.Rows[0]) {
		size = (size + last.waiting.recordSize()) / 2
	}
	return int64(min(size*float64(records), float64(most))), err
}

// readEach calls f with each stream's row of one kind, if it has one. Streams with near ids share a scan.
func (z *sizer) readEach(
	ctx context.Context, streams sizedStreams, key func(uint64) string, parse func(string) (uint64, error), f func(*sizedStream, string),
) error {
	var runs []sizedStreams
	for first, i := 0, 1; i <= len(streams); i++ {
		if i == len(streams) || streams[i].id-streams[i-1].id > nearIDs {
			runs, first = append(runs, streams[first:i]), i
		}
	}
	return concurrently(ctx, runs, func(ctx context.Context, run sizedStreams) error {
		_, err := z.meta.Rows(ctx, 0, key(run[0].id), key(run[len(run)-1].id+1), func(r core.Row) error {
			z.rows.Add(1)
			id, badKey := parse(r.Key)
			if s := run.find(id); s != nil && badKey == nil {
				f(s, r.Val)
			}
			return nil
		})
		return err
	})
}

// concurrently calls f for each item, until one call fails.
func concurrently[T any](ctx context.Context, items []T, f func(context.Context, T) error) error {
	group, running := errgroup.WithContext(ctx)
	group.SetLimit(readWidth)
	for i := 0; i < len(items) && running.Err() == nil; i++ {
		group.Go(func() error { return f(running, items[i]) })
	}
	return cmp.Or(group.Wait(), ctx.Err())
}
