package etcdsocket

import (
	"context"
	"errors"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"nova/core"
	"nova/prod/meta/pebble"
)

var (
	errUnsupported = status.Error(codes.Unimplemented, "this socket serves only the requests of Nova's commands")
	errOtherPrefix = status.Error(codes.InvalidArgument, "the key lacks the prefix of this server's cluster: leave out --etcd-prefix")
)

// errorOf returns etcd's error for a definite refusal. A client takes any other error for an unknown outcome.
func errorOf(err error) error {
	switch {
	case errors.Is(err, pebble.ErrNotKept):
		return rpctypes.ErrGRPCCompacted
	case errors.Is(err, pebble.ErrFuture):
		return rpctypes.ErrGRPCFutureRev
	case errors.Is(err, pebble.ErrSessionClosed):
		return rpctypes.ErrGRPCLeaseNotFound
	case errors.Is(err, core.ErrTxn):
		return rpctypes.ErrGRPCTooManyOps
	case errors.Is(err, context.Canceled), errors.Is(err, context.DeadlineExceeded):
		return status.FromContextError(err).Err()
	}
	return status.Error(codes.Internal, err.Error())
}
