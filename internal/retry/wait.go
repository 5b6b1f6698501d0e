package retry

import (
	"context"
	"time"
)

// Sleep returns after some time, or sooner with the cause for which ctx has ended.
func Sleep(ctx context.Context, d time.Duration) error {
	select {
	case <-time.After(d):
	case <-ctx.Done():
	}
	return context.Cause(ctx)
}
