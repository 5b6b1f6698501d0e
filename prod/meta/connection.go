package meta

import "context"

type connectionCheckKey struct{}

// WithConnectionCheck returns a context for requests to the metastore; see MayUseConnection.
func WithConnectionCheck(ctx context.Context, mayUse func(connection uint64) bool) context.Context {
	return context.WithValue(ctx, connectionCheckKey{}, mayUse)
}

// MayUseConnection is asked by a Database just before it sends a request, which fails if the answer
// is no. The number begins at 1, and rises whenever all connections to the metastore were lost:
// from then on an older copy of the metastore may be answering.
func MayUseConnection(ctx context.Context, connection uint64) bool {
	mayUse, ok := ctx.Value(connectionCheckKey{}).(func(uint64) bool)
	return !ok || mayUse(connection)
}
