package usage

import (
	"context"
	"errors"
	"time"
	"unique"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
)

const (
	// measuredStreams is up to how many streams all are measured. Of more, a sample is.
	measuredStreams              = 100_000
	sampleWindows, windowStreams = 256, 128
	// measuredRefs is how many waiting refs a measurement reads in one scan. A sizer takes the streams that
	// are left then, with the same budget.
	measuredRefs = 200_000
	// A sample says little about a small basin. So basins of up to smallBasin streams are measured by
	// their names, until that has taken smallBasinReads requests and rows. The next measurement goes on there.
	smallBasin      = 500
	smallBasinReads = 10_000
	// smallBasinRefs is the sizer's budget for one such basin.
	smallBasinRefs = 100_000
)

// Stored is the size of each basin that has a stream.
type Stored struct {
	At        time.Time // zero: nothing was measured
	Bytes     map[string]int64
	Estimated bool // from a sample, which may miss a basin; or some waiting refs were skipped
	Largest   Largest
	rows      int  // that were read
	unsampled bool // no stream was left out

	small  map[string]size // by basin, also from earlier measurements; immutable
	resume string          // the key of the next basin to measure by its names; "": the first
}

type size struct {
	bytes int64
	at    time.Time
}

// Of returns the size of a basin, and whether it is known.
func (s *Stored) Of(basin string) (bytes int64, known bool) {
	found := s.sizeOf(basin)
	return found.bytes, !found.at.IsZero()
}

func (s *Stored) sizeOf(basin string) size {
	if bytes, found := s.Bytes[basin]; found || !s.Estimated || s.unsampled {
		return size{bytes, s.At}
	}
	return s.small[basin]
}

// measurement is one run of Measure.
type measurement struct {
	Stored
	meta    Reader
	streams map[string]float64 // by basin
}

// Measure adds up the live bytes of each basin's streams. Trimmed records count until retention has dropped them.
func Measure(ctx context.Context, meta Reader) (Stored, error) {
	return measureAfter(ctx, meta, Stored{})
}

// Measurer returns a Measure whose calls take the small basins in turn. They must not overlap.
func Measurer(meta Reader) func(context.Context) (Stored, error) {
	var last Stored
	return func(ctx context.Context) (Stored, error) {
		stored, err := measureAfter(ctx, meta, last)
		if err == nil {
			last = stored
		}
		return stored, err
	}
}

func measureAfter(ctx context.Context, meta Reader, last Stored) (Stored, error) {
	m := measurement{Stored{At: time.Now(), Bytes: map[string]int64{}}, meta, map[string]float64{}}
	c, err := TakeCensus(ctx, meta)
	if err != nil {
		return m.Stored, err
	}
	if c.streams <= measuredStreams {
		m.unsampled = true
		err = m.addWindow(ctx, allIDs, measuredRefs)
		return m.Stored, err
	}
	m.Estimated = true
	for _, w := range c.windows(sampleWindows, windowStreams) {
		if err := m.addWindow(ctx, w, measuredRefs/sampleWindows); err != nil {
			return m.Stored, err
		}
	}
	err = m.measureSmallBasins(ctx, last)
	return m.Stored, err
}

var errEnough = errors.New("enough rows were read")

// read calls f for the rows of a range, until it returns false.
func (m *measurement) read(ctx context.Context, from, end string, f func(core.Row) bool) error {
	_, err := m.meta.Rows(ctx, 0, from, end, func(r core.Row) error {
		m.rows++
		if !f(r) {
			return errEnough
		}
		return nil
	})
	if errors.Is(err, errEnough) {
		return nil
	}
	return err
}

// addWindow measures the streams of a window, with a budget of waiting refs.
func (m *measurement) addWindow(ctx context.Context, w Window, budget int) error {
	var streams sizedStreams
	err := m.read(ctx, keys.Stream(w.From), keys.Stream(w.End), func(r core.Row) bool {
		if id, s, live := liveStream(r); live {
			streams = append(streams, &sizedStream{id: id, basin: unique.Make(s.Bucket)})
		}
		return true
	})
	if err != nil {
		return err
	}
	unread, waiting := w.End, 0 // the first stream whose refs are not all read
	err = m.read(ctx, firstRef(w.From), firstRef(w.End), func(r core.Row) bool {
		id, _, badKey := keys.ParseRef(r.Key)
		if badKey != nil {
			return true
		}
		if waiting >= budget {
			unread = id
			return false
		}
		if s := streams.find(id); s == nil || s.add(r) { // The refs of a deleted stream count as waiting.
			waiting++
		}
		return true
	})
	if err != nil {
		return err
	}
	for _, s := range streams {
		s.done = s.id < unread
	}
	err = m.finish(ctx, streams, budget)
	byBasin := map[string]int64{}
	for _, s := range streams {
		byBasin[s.basin.Value()] += s.bytes
		m.streams[s.basin.Value()] += w.Share
		m.Largest.add(s.id, s.bytes)
	}
	for basin, sum := range byBasin {
		m.Bytes[basin] += int64(float64(sum) * w.Share)
	}
	return err
}

func (m *measurement) finish(ctx context.Context, streams sizedStreams, budget int) error {
	z := sizer{meta: m.meta}
	estimated, err := z.finish(ctx, streams, budget)
	m.rows, m.Estimated = m.rows+int(z.rows.Load()), m.Estimated || estimated
	return err
}

func (m *measurement) measureSmallBasins(ctx context.Context, last Stored) error {
	var basins []string
	from, end := keys.BasinsRange()
	from = max(from, last.resume)
	err := m.read(ctx, from, end, func(r core.Row) bool {
		if name, err := keys.ParseBasin(r.Key); err == nil && m.streams[name] <= fewStreams {
			basins = append(basins, name)
		}
		return len(basins) <= smallBasinReads
	})
	m.small = map[string]size{}
	for i, before := 0, m.rows; err == nil && i < len(basins); i++ {
		if i+m.rows-before >= smallBasinReads {
			m.resume = keys.Basin(basins[i])
			end = m.resume
			break
		}
		err = m.measureIfSmall(ctx, basins[i])
	}
	for basin, earlier := range last.small {
		if key := keys.Basin(basin); key < from || key >= end {
			m.small[basin] = earlier
		}
	}
	return err
}

func (m *measurement) measureIfSmall(ctx context.Context, basin string) error {
	var ids []uint64
	from, end := keys.BucketNamesRange(basin)
	err := m.read(ctx, from, end, func(r core.Row) bool {
		if name, err := format.DecodeName(r.Val); err == nil {
			ids = append(ids, name.ID)
		}
		return len(ids) <= smallBasin
	})
	if err != nil || len(ids) > smallBasin {
		return err
	}
	streams := streamsOf(ids)
	if err := m.finish(ctx, streams, smallBasinRefs); err != nil {
		return err
	}
	var bytes int64
	for _, s := range streams {
		bytes += s.bytes
	}
	m.Bytes[basin], m.small[basin] = bytes, size{bytes, m.At}
	return nil
}
