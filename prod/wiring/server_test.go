package wiring

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"testing"
	"testing/synctest"
	"time"

	"nova/core"
	"nova/prod/s3store"
)

// Spec B9.
func TestAServerWaitsForABucketThatIsAway(t *testing.T) {
	const noAnswer = 0
	for status, waits := range map[int]bool{noAnswer: true, http.StatusServiceUnavailable: true, http.StatusBadRequest: false} {
		synctest.Test(t, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
			defer cancel()
			fault := &s3store.Fault{Op: core.KStat, Status: status, Err: errors.New("injected")}
			s := Server{
				Log:     slog.New(slog.DiscardHandler),
				Unready: func(string) {},
				Connect: func(context.Context) (Connection, error) { return Connection{}, fmt.Errorf("store std: %w", fault) },
			}
			err := s.Run(ctx)
			if waited := ctx.Err() != nil; err == nil || waited != waits {
				t.Errorf("status %d: the server ends with %v; it has waited an hour: %t, want %t", status, err, waited, waits)
			}
		})
	}
}
