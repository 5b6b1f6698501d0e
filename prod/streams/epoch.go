package streams

import (
	"context"

	"nova/core/format"
	"nova/core/keys"
	"nova/prod/api"
)

// Epoch implements api.Stream. It is the epoch of the chain that the stream's writer record names, until that chain is
// swept. No other chain can claim the stream before, and that one takes no record afterwards.
func (s *stream) Epoch(ctx context.Context) (uint64, error) {
	epoch, err := s.service.readEpoch(ctx, s.known.id)
	return epoch, s.tell(err, api.ToRead, "find the write-ahead log of")
}

func (s *Service) readEpoch(ctx context.Context, id uint64) (uint64, error) {
	rows, err := s.Session.Get(ctx, keys.Writer(id))
	if err != nil || rows[0].Rev == 0 {
		return 0, err
	}
	writer, err := format.DecodeWriter(rows[0].Val)
	if err != nil || writer.Epoch == 0 {
		return 0, err
	}
	rows, err = s.Session.Get(ctx, keys.ChainHead(writer.Star, writer.Epoch))
	if err != nil || rows[0].Rev == 0 { // The star was decommissioned.
		return 0, err
	}
	head, err := format.DecodeChainHead(rows[0].Val)
	if err != nil || head.State >= format.ChainSwept {
		return 0, err
	}
	return writer.Epoch, nil
}
