package usage

import (
	"cmp"
	"context"
	"maps"
	"slices"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/prod/access/tenant"
)

// liveBytes is the plain size of the chunks of a ref's live records, from a sequence number on. It leaves out footers, so a
// rewrite does not change it. Of a partly trimmed chunk or object it counts the live records' share by their number.
func liveBytes(ref *format.Ref, from uint64) (sum int64) {
	add := func(bytes int64, first, count, live uint64) {
		if dead := max(first, live) - first; dead < count {
			sum += bytes - int64(float64(bytes)*float64(dead)/float64(count))
		}
	}
	for i := range ref.Spans {
		c := &ref.Spans[i].Chunk
		add(c.PlainLen(), c.First, uint64(c.Count), from)
	}
	for i := range ref.Entries {
		if e := &ref.Entries[i]; !e.Lost {
			add(e.PlainLen(), e.First, e.Count, max(from, e.LiveFrom))
		}
	}
	return sum
}

// MeasureTenant adds up the live bytes of the streams in a tenant's scope. It goes by their watermarks, since
// the refs of trimmed records stay for minutes. It makes one or two requests for each stream.
func MeasureTenant(ctx context.Context, meta Reader, t tenant.ID) (bytes int64, err error) {
	basins := []string{t.Basin}
	if t.BasinIsPrefix {
		prefix, _ := keys.BasinsRange()
		if t.Basin != "" { // The empty name has a key of its own, which is no prefix of the others.
			prefix = keys.Basin(t.Basin)
		}
		basins, err = collect(ctx, meta, prefix, true, func(r core.Row) (string, error) { return keys.ParseBasin(r.Key) })
	}
	if err != nil {
		return 0, err
	}
	var ids []uint64
	for _, basin := range basins {
		named, err := collect(ctx, meta, keys.Name(basin, t.Stream), t.StreamIsPrefix, func(r core.Row) (uint64, error) {
			name, err := format.DecodeName(r.Val)
			return name.ID, err
		})
		if err != nil {
			return 0, err
		}
		ids = append(ids, named...)
	}
	streams, err := measureLive(ctx, meta, ids)
	for _, s := range streams {
		bytes += s.bytes
	}
	return bytes, err
}

// MeasureStreams returns the live bytes of each of some streams, as MeasureTenant counts them. Their names must ascend.
func MeasureStreams(ctx context.Context, meta Reader, basin string, names []string) ([]int64, error) {
	if len(names) == 0 {
		return nil, nil
	}
	idOf := map[string]uint64{}
	if _, err := meta.Rows(ctx, 0, keys.Name(basin, names[0]), keys.Name(basin, names[len(names)-1])+"\x00", func(r core.Row) error {
		_, name, badKey := keys.ParseName(r.Key)
		of, badValue := format.DecodeName(r.Val)
		if _, isAsked := slices.BinarySearch(names, name); isAsked {
			idOf[name] = of.ID
			return cmp.Or(badKey, badValue)
		}
		return nil
	}); err != nil {
		return nil, err
	}
	streams, err := measureLive(ctx, meta, slices.Collect(maps.Values(idOf)))
	sizes := make([]int64, len(names))
	for i, name := range names {
		if id, exists := idOf[name]; exists && err == nil {
			sizes[i] = streams.find(id).bytes
		}
	}
	return sizes, err
}

func measureLive(ctx context.Context, meta Reader, ids []uint64) (sizedStreams, error) {
	streams, z := streamsOf(ids), sizer{meta: meta}
	if err := z.readEach(ctx, streams, keys.Trim, keys.ParseTrim, func(s *sizedStream, value string) {
		s.watermark, _ = format.DecodeNumber(value)
	}); err != nil {
		return nil, err
	}
	if _, err := z.finish(ctx, streams, measuredRefs); err != nil {
		return nil, err
	}
	return streams, nil
}

// collect decodes the row with a key, or those with a prefix. nova verify reports the damaged ones.
func collect[T any](ctx context.Context, meta Reader, key string, isPrefix bool, decode func(core.Row) (T, error)) (all []T, _ error) {
	end := key + "\x00"
	if isPrefix {
		end = keys.PrefixEnd(key)
	}
	_, err := meta.Rows(ctx, 0, key, end, func(r core.Row) error {
		if v, err := decode(r); err == nil {
			all = append(all, v)
		}
		return nil
	})
	return all, err
}

// mostLargest bounds the streams that Largest keeps.
const mostLargest = 10

// StreamSize is the live bytes of a stream.
type StreamSize struct {
	Name  string `json:"name"` // BASIN/STREAM
	Bytes int64  `json:"bytes"`
	id    uint64
}

// Largest finds the largest streams among refs that come stream by stream. The zero value is ready.
type Largest struct {
	kept []StreamSize // the largest first
	last StreamSize   // whose refs may go on
}

// Add counts a ref of a stream.
func (l *Largest) Add(stream uint64, ref *format.Ref) { l.add(stream, liveBytes(ref, 0)) }

func (l *Largest) add(stream uint64, bytes int64) {
	if stream != l.last.id {
		l.kept, l.last = withSize(l.kept, l.last), StreamSize{id: stream}
	}
	l.last.Bytes += bytes
}

func withSize(sorted []StreamSize, s StreamSize) []StreamSize {
	i, _ := slices.BinarySearchFunc(sorted, s, func(a, b StreamSize) int { return cmp.Compare(b.Bytes, a.Bytes) })
	if s.Bytes == 0 {
		return sorted
	}
	return slices.Insert(sorted, i, s)[:min(len(sorted)+1, mostLargest)]
}

// Named returns those of the largest streams that still exist.
func (l *Largest) Named(ctx context.Context, meta Reader) (all []StreamSize, _ error) {
	for _, size := range withSize(slices.Clone(l.kept), l.last) {
		if _, err := meta.Rows(ctx, 0, keys.Stream(size.id), keys.Stream(size.id+1), func(r core.Row) error {
			if _, s, live := liveStream(r); live {
				all = append(all, StreamSize{Name: s.Bucket + "/" + s.Name, Bytes: size.Bytes})
			}
			return nil
		}); err != nil {
			return nil, err
		}
	}
	return all, nil
}
