package server

import (
	"context"

	"nova/prod/cluster"
	"nova/prod/proof"
	"nova/prod/s2"
	"nova/prod/usage"
)

// storage implements api.Storage.
type storage struct{ on *cluster.Cluster }

func (s storage) StoredBytes(ctx context.Context, basin string, streams []string) ([]int64, error) {
	return usage.MeasureStreams(ctx, s.on, basin, streams)
}

func (s storage) Erasure(ctx context.Context, q s2.ErasureQuery) (s2.Erasure, error) {
	return proof.Ask(ctx, s.on.Metadata, q)
}
