package store

import (
	"context"
	"errors"
	"slices"
	"time"

	"nova/core"
	"nova/internal/retry"
)

// usual limits a request that may be repeated, unless its caller has limits of its own; see package retry.
var usual = retry.Policy{Tries: 4, Backoff: 50 * time.Millisecond, Throttled: 3 * time.Second}

// isRepeatable reports whether a second request changes nothing that the first would not. A conditional write is
// not: after an undecided one, only its sender can tell whose object exists.
func isRepeatable(kind core.Kind) bool {
	return slices.Contains([]core.Kind{core.KStat, core.KReadRange, core.KReadTail, core.KListUploads, core.KDelete, core.KAbort}, kind)
}

// isFinal reports whether a request that has ended in an error, or in none, would end so again.
func isFinal(kind core.Kind, err error) bool {
	return err == nil || isShutOut(err) || outcome(faultOf(kind, err)) != core.Unknown
}

// isShutOut reports whether the guard has withheld a request or its answer.
func isShutOut(err error) bool {
	return errors.Is(err, errSilent) || errors.Is(err, errStrayed) || errors.As(err, new(*WrongStore))
}

// isHopeless also holds for a store that hangs: the guard, or a new connection, has waited for it already.
func isHopeless(err error) bool { return isShutOut(err) || errors.Is(err, context.DeadlineExceeded) }

// repeat sends a request until its answer is definite.
func repeat(ctx context.Context, kind core.Kind, send func(context.Context) error) error {
	return usual.ByDefault(ctx, func(ctx context.Context) (bool, error) {
		err := send(ctx)
		return isFinal(kind, err), err
	})
}

// repeatFor is repeat for a request that has a result.
func repeatFor[T any](ctx context.Context, kind core.Kind, send func(context.Context) (T, error)) (result T, err error) {
	err = repeat(ctx, kind, func(ctx context.Context) (err error) {
		result, err = send(ctx)
		return err
	})
	return result, err
}

// repeatOp is repeat for an operation of the core.
func repeatOp(ctx context.Context, send func(context.Context) (core.Reply, error)) (reply core.Reply, err error) {
	err = usual.ByDefault(ctx, func(ctx context.Context) (_ bool, err error) {
		reply, err = send(ctx)
		return reply.Outcome != core.Unknown || isHopeless(err), err
	})
	return reply, err
}
