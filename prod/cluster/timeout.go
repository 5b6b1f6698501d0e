package cluster

import (
	"context"
	"errors"
	"fmt"
	"time"
)

// timeout bounds Open or Init, except for work whose time grows with the cluster. Its zero value bounds nothing.
type timeout struct {
	timer  *time.Timer
	length time.Duration
}

// run calls work with a context that ends after length, unless that is 0.
func (t *timeout) run(ctx context.Context, length time.Duration, work func(context.Context) error) error {
	if length <= 0 {
		return work(ctx)
	}
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	*t = timeout{time.AfterFunc(length, func() { cancel(context.DeadlineExceeded) }), length}
	defer t.timer.Stop()
	err := work(ctx)
	if cause := context.Cause(ctx); errors.Is(err, context.Canceled) && errors.Is(cause, context.DeadlineExceeded) {
		return fmt.Errorf("%w: %w", cause, err)
	}
	return err
}

// suspend stops the time. The function that it returns starts it anew.
func (t timeout) suspend() (restart func()) {
	if t.timer == nil || !t.timer.Stop() {
		return func() {}
	}
	return func() { t.timer.Reset(t.length) }
}
