package usage

import (
	"context"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
)

// Kind is a kind of rows whose number grows with the use of a cluster.
type Kind struct {
	Name     string
	prefixes []string
}

// Refs is the name of the kind that has both span rows and catalog rows.
const Refs = "refs"

// Kinds lists the rows that can fill etcd.
var Kinds = []Kind{
	{Refs, []string{"ref/"}},
	{"streams", []string{"basin/", "empty/", "lease/", "name/", "notice/", "producer/", "stream/", "trim/", "writer/"}},
	{"markers", []string{"due/", "park/", "sched/"}},
	{"sources", []string{"checked/", "source/", "unchecked/"}},
	{"chains", []string{"chain/"}},
	{"tokens", []string{"token/"}},
	{"audit-log", []string{"diary/"}},
}

// perStream has the rows that grow with the streams, by the prefix of their kind. Those that are not
// ordered by id cannot be sampled, so they are inferred from the descriptors.
var perStream = map[string]struct {
	within string // follows the prefix, if only some of its rows grow
	key    func(id uint64) string
	infer  func(id uint64, s *format.Stream) []core.Row
}{
	"ref/":      {key: firstRef},
	"lease/":    {within: "stream/", key: keys.StreamLease},
	"producer/": {key: keys.Producer},
	"source/":   {key: firstSource},
	"stream/":   {key: keys.Stream},
	"trim/":     {key: keys.Trim},
	"writer/":   {key: keys.Writer},
	"name/":     {infer: nameRows},
	"due/":      {within: "retention/", infer: retentionRows},
}

func firstRef(id uint64) string { return keys.Ref(id, 0) }

func firstSource(id uint64) string { return keys.Source{Stream: id}.Key() }

func nameRows(id uint64, s *format.Stream) []core.Row {
	name := format.Name{ID: id, Birth: s.Birth}
	return []core.Row{{Version: core.Version{Key: keys.Name(s.Bucket, s.Name)}, Val: name.Encode()}}
}

// retentionRows assumes one marker for a stream that expires in any way.
func retentionRows(id uint64, s *format.Stream) []core.Row {
	if s.MaxAge == 0 && s.DeleteOnEmpty == 0 {
		return nil
	}
	return []core.Row{{Version: core.Version{Key: keys.DueRetention(0, s.Birth, id)}, Val: format.RetentionMarker{}.Encode()}}
}

// Range is the keys [From, End). Each of its rows represents Share rows.
type Range struct {
	From, End string
	Share     float64
}

// Ranges returns ranges that represent the rows of a kind, together with the rows that it passes to
// inferred. Unless the census is large, the ranges have every row.
func (k Kind) Ranges(ctx context.Context, meta Reader, c Census, inferred func(r core.Row, share float64)) ([]Range, error) {
	var all []Range
	for _, prefix := range k.prefixes {
		rows, grows := perStream[prefix]
		end := keys.PrefixEnd(prefix)
		if !grows || !c.Large() {
			all = append(all, Range{prefix, end, 1})
			continue
		}
		if rows.within != "" {
			all = append(all, Range{prefix, prefix + rows.within, 1}, Range{keys.PrefixEnd(prefix + rows.within), end, 1})
		}
		if rows.key != nil {
			for _, w := range c.Sample() {
				all = append(all, Range{rows.key(w.From), rows.key(w.End), w.Share})
			}
			continue
		}
		if err := c.sampleRows(ctx, meta, keys.Stream, func(r core.Row, share float64) {
			if id, s, live := liveStream(r); live {
				for _, row := range rows.infer(id, &s) {
					inferred(row, share)
				}
			}
		}); err != nil {
			return nil, err
		}
	}
	return all, nil
}

// rowCounts is the number of rows of each Kind.
type rowCounts struct {
	byKind    map[string]float64
	estimated bool
}

func countKinds(ctx context.Context, meta Reader) (rowCounts, error) {
	c, err := TakeCensus(ctx, meta)
	if err != nil {
		return rowCounts{}, err
	}
	rows := map[string]float64{}
	for _, kind := range Kinds {
		ranges, err := kind.Ranges(ctx, meta, c, func(_ core.Row, share float64) { rows[kind.Name] += share })
		if err != nil {
			return rowCounts{}, err
		}
		for _, r := range ranges {
			n, err := meta.Count(ctx, r.From, r.End)
			if err != nil {
				return rowCounts{}, err
			}
			rows[kind.Name] += float64(n) * r.Share
		}
	}
	return rowCounts{rows, c.Large()}, nil
}
