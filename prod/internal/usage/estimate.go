package usage

import (
	"cmp"
	"context"
	"slices"
	"unique"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
)

// sizedStream is what a measurement knows of one stream.
type sizedStream struct {
	id          uint64
	basin       unique.Handle[string]
	bytes, live int64 // that its refs name; the second without trimmed records

	// Only an estimate reads these.
	end, watermark uint64
	absorbed       int64
}

// sizedStreams ascend by id.
type sizedStreams []sizedStream

func (all sizedStreams) find(id uint64) *sizedStream {
	if i, ok := slices.BinarySearchFunc(all, id, func(s sizedStream, id uint64) int { return cmp.Compare(s.id, id) }); ok {
		return &all[i]
	}
	return nil
}

func (s *sizedStream) records() uint64 { return s.end - min(s.watermark, s.end) }

// recordBytes is the size of the live records, if they are as large as all that the stream has had.
func (s *sizedStream) recordBytes() int64 {
	return int64(float64(s.absorbed) * float64(s.records()) / float64(max(s.end, 1)))
}

// estimate sizes the streams from an id on by their writer records and watermarks: two rows each, however
// many refs wait for a rewrite. A sample would miss a few large streams among many small ones.
//
// Those rows leave out the footers of settled objects. So each stream also gets the median of what they
// leave out in the earlier streams, whose refs were read.
func (m *measurement) estimate(ctx context.Context, w Window, streams sizedStreams, from uint64) error {
	m.Estimated = true
	err := m.read(ctx, keys.Writer(w.From), keys.Writer(w.End), func(r core.Row) bool {
		id, _ := keys.ParseWriter(r.Key) // nova verify reports damaged rows.
		if s := streams.find(id); s != nil {
			writer, _ := format.DecodeWriter(r.Val)
			s.end, s.absorbed = writer.End, writer.AbsorbedBytes
		}
		return true
	})
	if err != nil {
		return err
	}
	err = m.read(ctx, keys.Trim(w.From), keys.Trim(w.End), func(r core.Row) bool {
		id, _ := keys.ParseTrim(r.Key)
		if s := streams.find(id); s != nil {
			s.watermark, _ = format.DecodeNumber(r.Val)
		}
		return true
	})
	var footers []int64
	for _, s := range streams {
		if s.id < from && s.records() > 0 {
			footers = append(footers, max(s.bytes-s.recordBytes(), 0))
		}
	}
	var median int64
	if slices.Sort(footers); len(footers) > 0 {
		median = footers[len(footers)/2]
	}
	for i := range streams {
		if s := &streams[i]; s.id >= from {
			s.bytes = s.recordBytes() + min(median, int64(s.records())*format.FooterSize(1))
			s.live = s.bytes
		}
	}
	return err
}
