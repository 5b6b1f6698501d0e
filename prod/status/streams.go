package status

import (
	"context"
	"errors"
	"strings"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/prod/client"
)

// Stream is one stream of a list.
type Stream struct {
	Name    string // bucket/stream
	Birth   core.Ms
	Records uint64 // that are absorbed and not trimmed
	Last    core.Ms
}

// Streams lists the first streams whose names begin with a text: bucket, or bucket/str. If there is
// none, the text is the beginning of a name in the default bucket. More says that there are others.
func (o *Overview) Streams(ctx context.Context, begin string, most int) (all []Stream, more bool, err error) {
	var names []format.Name
	for _, prefix := range namePrefixes(begin) {
		_, err = o.Rows(ctx, 0, prefix, keys.PrefixEnd(prefix), func(r core.Row) error {
			if len(all) == most {
				more = true
				return errEnough
			}
			bucket, name, err := keys.ParseName(r.Key)
			of, bad := format.DecodeName(r.Val)
			if err == nil && bad == nil { // nova verify reports it
				all, names = append(all, Stream{Name: bucket + "/" + name, Birth: of.Birth}), append(names, of)
			}
			return nil
		})
		if err != nil && !errors.Is(err, errEnough) {
			return nil, false, err
		}
		if len(all) > 0 {
			break
		}
	}
	for i, of := range names {
		w, _, err := decoded(ctx, o, keys.Writer(of.ID), format.DecodeWriter)
		if err != nil {
			return nil, false, err
		}
		mark, _, err := decoded(ctx, o, keys.Trim(of.ID), format.DecodeNumber)
		if err != nil {
			return nil, false, err
		}
		all[i].Records, all[i].Last = w.End-min(mark, w.End), w.Newest
	}
	return all, more, nil
}

// namePrefixes is where the rows of names begin that a text may mean.
func namePrefixes(begin string) []string {
	if begin == "" {
		from, _ := keys.NamesRange()
		return []string{from}
	}
	first := strings.TrimSuffix(keys.Name(begin, ""), "/")
	if bucket, name, found := strings.Cut(begin, "/"); found {
		first = keys.Name(bucket, name)
	}
	return []string{first, keys.Name(client.DefaultBasin, begin)}
}
