package usage

import (
	"context"
	"math"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
)

// Reader reads ranges of the metastore; see cluster.Cluster. Rows and Count visit every row of their range.
type Reader interface {
	Rows(ctx context.Context, rev int64, from, end string, f func(core.Row) error) (int64, error)
	FirstRows(ctx context.Context, from, end string, limit int) (core.Reply, error)
	Count(ctx context.Context, from, end string) (int64, error)
}

const (
	// fewStreams is up to how many streams rows are counted exactly.
	fewStreams = 20_000
	// A section has an eighth of the ids that are above it, so a billion ids make 120 sections.
	sectionPart = 8
	// Between minProbe and maxProbe ids of a section are counted: more where few streams are left.
	minProbe, maxProbe = 256, 16_384
)

// Census is about how many streams exist, and at which ids.
//
// Ids are given out in ascending order and never again, so deletions thin out the low ones. A census
// divides the ids into sections, which grow from the newest downwards, and counts a few ids of each.
type Census struct {
	LastID   uint64
	streams  float64
	sections []section // the highest ids first; none if few ids were ever given out
}

type section struct {
	from, end uint64
	streams   float64
}

// Window is the ids [From, End). Each of their rows represents Share rows.
type Window struct {
	From, End uint64
	Share     float64
}

// allIDs is the window of an exact figure.
var allIDs = Window{End: math.MaxUint64, Share: 1}

// TakeCensus visits a number of rows that grows with the logarithm of the highest id.
func TakeCensus(ctx context.Context, meta Reader) (Census, error) {
	var c Census
	from, end := keys.StreamCountersRange()
	_, err := meta.Rows(ctx, 0, from, end, func(r core.Row) error {
		if id, err := format.DecodeNumber(r.Val); err == nil { // nova verify reports damaged rows.
			c.LastID = max(c.LastID, id)
		}
		return nil
	})
	if err != nil || c.LastID <= fewStreams {
		return c, err
	}
	for end, probe := c.LastID+1, uint64(minProbe); end > 0; {
		ids := min(max((c.LastID+1-end)/sectionPart, probe), end)
		probe = min(probe, ids)
		first := end - (ids+probe)/2
		n, err := meta.Count(ctx, keys.Stream(first), keys.Stream(first+probe))
		if err != nil {
			return c, err
		}
		s := section{end - ids, end, float64(n) * float64(ids) / float64(probe)}
		c.sections = append(c.sections, s)
		c.streams += s.streams
		end = s.from
		probe = min(probe*minProbe/uint64(max(n, minProbe/4)), maxProbe)
		probe = max(probe, minProbe)
	}
	return c, nil
}

// Large reports whether there are too many streams to visit them all for a display.
func (c Census) Large() bool { return c.streams > fewStreams }

// Sample is the windows from which the figures of a large cluster are estimated.
func (c Census) Sample() []Window { return c.windows(16, 128) }

// windows spreads n windows evenly over the streams. Each has about the given number of them.
func (c Census) windows(n int, streams float64) (all []Window) {
	step := c.streams / float64(n)
	for i := range n {
		newer := (float64(i)+.5)*step - streams/2
		if w := (Window{c.idBelow(newer + streams), c.idBelow(newer), step / streams}); w.From < w.End {
			all = append(all, w)
		}
	}
	return all
}

// idBelow is the id above which a number of streams exist.
func (c Census) idBelow(streams float64) uint64 {
	for _, s := range c.sections {
		if streams < s.streams {
			return s.end - uint64(streams/s.streams*float64(s.end-s.from))
		}
		streams -= s.streams
	}
	return 0
}

// StreamsIn counts the streams of a basin, or estimates them if they are many.
func StreamsIn(ctx context.Context, meta Reader, basin string) (n int64, estimated bool, err error) {
	c, err := TakeCensus(ctx, meta)
	streams := 0.0
	if err == nil && c.Large() {
		err = c.sampleRows(ctx, meta, keys.Stream, func(r core.Row, share float64) {
			if _, s, live := liveStream(r); live && s.Bucket == basin {
				streams += share
			}
		})
	}
	if err != nil || streams > fewStreams {
		return int64(streams), true, err
	}
	from, end := keys.BucketNamesRange(basin)
	n, err = meta.Count(ctx, from, end)
	return n, false, err
}

// sampleRows calls f for the sample's rows of one kind. Key returns a stream's first.
func (c Census) sampleRows(ctx context.Context, meta Reader, key func(id uint64) string, f func(r core.Row, share float64)) error {
	for _, w := range c.Sample() {
		if _, err := meta.Rows(ctx, 0, key(w.From), key(w.End), func(r core.Row) error {
			f(r, w.Share)
			return nil
		}); err != nil {
			return err
		}
	}
	return nil
}

// liveStream decodes a descriptor. nova verify reports damaged rows.
func liveStream(r core.Row) (id uint64, s format.Stream, live bool) {
	id, badKey := keys.ParseStream(r.Key)
	s, badValue := format.DecodeStream(r.Val)
	return id, s, badKey == nil && badValue == nil && !s.Deleted
}
