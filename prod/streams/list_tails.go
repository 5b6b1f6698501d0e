package streams

import (
	"cmp"
	"context"
	"fmt"
	"strconv"

	"nova/core/format"
	"nova/core/keys"
	"nova/prod/front"
	"nova/prod/s2"
)

var _ front.Tails = (*Service)(nil)

// Origin implements front.Tails.
func (s *Service) Origin() (cluster string, generation uint32) { return s.Session.Origin() }

// ListTails implements front.Tails. It reads names and writer records, and opens no stream.
func (s *Service) ListTails(ctx context.Context, basin string, l s2.List) (page []s2.StreamTail, more bool, err error) {
	defer func() { err = tell(err, front.ToRead, "list the streams of basin %s", basin) }()
	if _, err := s.basin(ctx, basin); err != nil {
		return nil, false, err
	}
	_, end := keys.BucketNamesRange(basin)
	rows, more, err := s.page(ctx, keys.Name(basin, ""), end, l)
	if err != nil {
		return nil, false, err
	}
	page, writers := make([]s2.StreamTail, len(rows)), make([]string, len(rows))
	for i, row := range rows {
		_, name, badKey := keys.ParseName(row.Key)
		of, badValue := format.DecodeName(row.Val)
		if err := cmp.Or(badKey, badValue); err != nil { // A worker would take a stream that is left out for deleted.
			return nil, false, fmt.Errorf("row %s: %w", row.Key, err)
		}
		page[i].StreamInfo = s2.StreamInfo{Name: name, CreatedAt: timeOf(of.Birth), Cipher: cipherName(of.Cipher)}
		page[i].ID, writers[i] = strconv.FormatUint(of.ID, 10), keys.Writer(of.ID)
	}
	if rows, err = s.Session.Get(ctx, writers...); err != nil {
		return nil, false, err
	}
	for i, row := range rows {
		if row.Rev == 0 {
			continue
		}
		writer, err := format.DecodeWriter(row.Val)
		if err != nil {
			return nil, false, fmt.Errorf("row %s: %w", row.Key, err)
		}
		page[i].MinTail, page[i].LastTimestamp = new(writer.End), writer.Timestamp
	}
	return page, more, nil
}
