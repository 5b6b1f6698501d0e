package driver

import (
	"context"

	"nova/prod/budget"
)

// connectionSize is what a fetch into a sink borrows. Readers share a store's connections by the rule
// of a pool, so that a read of one chunk does not queue behind reads of thousands.
const connectionSize = budget.Small

// newConnections returns a pool of n connections, and its reserve.
func newConnections(n int, waits *budget.Meter) *budget.Pool {
	return budget.New(budget.Options{Size: int64(n)*connectionSize*8/7 + 1, Lasting: true, Meter: waits})
}

type fewFetchesKey struct{}

// FewFetches marks the context of a read that fetches few chunks. It may use connections that others cannot.
func FewFetches(ctx context.Context) context.Context {
	return context.WithValue(ctx, fewFetchesKey{}, true)
}

// connect waits until a fetch into a sink may be sent.
func (s *boundedStore) connect(ctx context.Context) (*budget.Reservation, error) {
	if ctx.Value(fewFetchesKey{}) != nil {
		return s.sinkFetches.BorrowSmall(ctx, connectionSize)
	}
	return s.sinkFetches.Borrow(ctx, connectionSize, connectionSize)
}
