package streams

import (
	"cmp"
	"context"
	"fmt"
	"strconv"

	"nova/core/format"
	"nova/core/keys"
	"nova/core/serve"
	"nova/prod/api"
	"nova/prod/s2"
	"nova/prod/star/records"
)

var _ api.Tails = (*Service)(nil)

// Origin implements api.Tails.
func (s *Service) Origin() (cluster string, generation uint32) { return s.Session.Origin() }

// ListTails implements api.Tails. It opens no stream, and writes nothing.
func (s *Service) ListTails(ctx context.Context, basin string, l s2.List, which s2.Tails) (page []s2.StreamTail, more bool, err error) {
	defer func() { err = tell(err, api.ToRead, "list the streams of basin %s", basin) }()
	if _, err := s.basin(ctx, basin); err != nil {
		return nil, false, err
	}
	_, end := keys.BucketNamesRange(basin)
	rows, more, err := s.page(ctx, keys.Name(basin, ""), end, l)
	if err != nil {
		return nil, false, err
	}
	page, ids := make([]s2.StreamTail, len(rows)), make([]uint64, len(rows))
	for i, row := range rows {
		_, name, badKey := keys.ParseName(row.Key)
		of, badValue := format.DecodeName(row.Val)
		if err := cmp.Or(badKey, badValue); err != nil { // A worker would take a stream that is left out for deleted.
			return nil, false, fmt.Errorf("row %s: %w", row.Key, err)
		}
		page[i].StreamInfo = s2.StreamInfo{Name: name, CreatedAt: timeOf(of.Birth), Cipher: cipherName(of.Cipher)}
		page[i].ID, ids[i] = strconv.FormatUint(of.ID, 10), of.ID
	}
	read := s.writers
	if which == s2.CurrentTails {
		read = s.currentWriters
	}
	writers, err := read(ctx, ids)
	if err != nil {
		return nil, false, err
	}
	for i, id := range ids {
		if writer, exists := writers[id]; exists {
			page[i].MinTail, page[i].LastTimestamp = new(writer.End), writer.Timestamp
		}
	}
	return page, more, nil
}

// writers returns the writer records of those streams that have one, by id.
func (s *Service) writers(ctx context.Context, ids []uint64) (map[uint64]format.Writer, error) {
	rowKeys := make([]string, len(ids))
	for i, id := range ids {
		rowKeys[i] = keys.Writer(id)
	}
	rows, err := s.Session.Get(ctx, rowKeys...)
	if err != nil {
		return nil, err
	}
	writers := make(map[uint64]format.Writer, len(rows))
	for i, row := range rows {
		if row.Rev == 0 {
			continue
		}
		if writers[ids[i]], err = format.DecodeWriter(row.Val); err != nil {
			return nil, fmt.Errorf("row %s: %w", row.Key, err)
		}
	}
	return writers, nil
}

// currentWriters is writers, with the ends that the records will have once the committed slots are absorbed.
//
// An acknowledged record is either below the end in its stream's writer record, or in an unabsorbed slot of the chain
// that this names: a stream leaves a chain only after that is absorbed. An absorb may run meanwhile, so the writer
// records are read again after the slots. They then cover every slot that was passed over as absorbed.
func (s *Service) currentWriters(ctx context.Context, ids []uint64) (map[uint64]format.Writer, error) {
	writers, err := s.writers(ctx, ids)
	if err != nil {
		return nil, err
	}
	var chains []chain
	streamsOf := map[chain][]uint64{}
	for _, id := range ids {
		c := chain{writers[id].Star, writers[id].Epoch}
		if c.epoch == 0 {
			continue
		}
		if streamsOf[c] == nil {
			chains = append(chains, c)
		}
		streamsOf[c] = append(streamsOf[c], id)
	}
	if chains, err = s.unswept(ctx, chains); err != nil {
		return nil, err
	}
	var footers []format.Footer
	for _, c := range chains {
		found, err := s.unabsorbedSlots(ctx, streamsOf[c])
		if err != nil {
			return nil, s2.Errorf(s2.CodeUnavailable, "the newest records of server %s cannot be found, so the tails are unknown: %v", c.star, err)
		}
		footers = append(footers, found...)
	}
	if writers, err = s.writers(ctx, ids); err != nil {
		return nil, err
	}
	for _, footer := range footers {
		for i := range footer.Len() {
			chunk := footer.Chunk(i)
			if writer, isListed := writers[chunk.Stream]; isListed && chunk.End() > writer.End {
				writer.End, writer.Timestamp = chunk.End(), chunk.LastTimestamp
				writers[chunk.Stream] = writer
			}
		}
	}
	return writers, nil
}

// unswept returns those chains that can have unabsorbed slots. Idle streams name many that have ended long ago.
func (s *Service) unswept(ctx context.Context, chains []chain) (unswept []chain, _ error) {
	heads := make([]string, len(chains))
	for i, c := range chains {
		heads[i] = keys.ChainHead(c.star, c.epoch)
	}
	rows, err := s.Session.Get(ctx, heads...)
	if err != nil {
		return nil, err
	}
	for i, row := range rows {
		if row.Rev == 0 {
			continue
		}
		head, err := format.DecodeChainHead(row.Val)
		if err != nil {
			return nil, fmt.Errorf("row %s: %w", row.Key, err)
		}
		if head.State == format.ChainOpen || head.State == format.ChainCut {
			unswept = append(unswept, chains[i])
		}
	}
	return unswept, nil
}

// unabsorbedSlots returns the footers that some streams of one chain share. Any of them that still exists leads there.
func (s *Service) unabsorbedSlots(ctx context.Context, ids []uint64) ([]format.Footer, error) {
	for _, id := range ids {
		footers, err := s.Session.UnabsorbedSlots(ctx, id)
		if reason := records.Reason(err); reason != serve.Deleted && reason != serve.NoStream {
			return footers, err
		}
	}
	return nil, nil
}
