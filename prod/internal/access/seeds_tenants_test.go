package access

import (
	"context"
	"errors"
	"testing"
	"time"

	"pgregory.net/rapid"

	"nova/internal/testkit/steptest"
	"nova/internal/wait"
	"nova/prod/internal/tenant"
)

const leftWhilePaced = "a client leaves while its lines are paced"

// Tenants meet every limit, and leave while they wait, and measurements fail. Once their records are gone and their
// debts have lapsed, they are served as new ones are.
func TestSeedsOfTenants(t *testing.T) {
	events := []string{leftWhilePaced}
	for _, limit := range tenant.AllLimits {
		events = append(events, string(limit))
	}
	coverage := steptest.Cover(t, events...)
	rapid.Check(t, steptest.Property(func(c *steptest.Case) {
		limits := tenant.Limits{
			OpenRequests: steptest.Pick[int64](c, "open", 0, 2), BytesPerSecond: steptest.Pick[int64](c, "rate", 1000, 0),
			StreamsPerMinute: steptest.Pick[int64](c, "streams", 0, 2), StoredBytes: steptest.Pick[int64](c, "stored", 0, 20_000),
		}
		steptest.Options(coverage, c, &limits)
		s := &tenantSeed{Case: c, stored: map[tenant.ID]int64{}}
		s.tenants.Limit(c.Context(), limits, s.measure, c.Logger())
		watch := steptest.NewWatch(c, &s.tenants, "len(Accounts.byID)", "Accounts.idle", "Accounts.refused", "Use", "bucket",
			"account.id", "account.used", "account.stored", "account.unmeasured", "account.wanted", "account.measured", "account.measuredAt")
		ids := []tenant.ID{{Basin: "a"}, {Basin: "b"}}
		c.Step("append", 6, func() {
			r := tenantRequest{id: steptest.Pick(c, "tenant", ids...), creates: c.Below("creates", 4) == 3, batches: 1 + c.Below("batches", 3)}
			r.Stream, r.Bytes = uint64(c.Below("stream", 3)), steptest.Pick[int64](c, "bytes", 10, 900, 5000)
			if steptest.Pick(c, "lines", false, true) {
				r.Of = &tenant.Body{Length: steptest.Pick(c, "length", 0, int64(r.batches)*r.Bytes), Short: steptest.Pick(c, "short", false, true)}
			}
			ctx, cancel := context.WithTimeout(c.Context(), steptest.Pick(c, "patience", 24*time.Hour, 500*time.Millisecond))
			c.Go(func() {
				defer cancel()
				err := s.serve(ctx, r)
				coverage.Event(c, leftWhilePaced, errors.Is(err, context.DeadlineExceeded))
				if refusal, ok := errors.AsType[*LimitError](err); ok {
					coverage.Event(c, string(refusal.Limit), true)
				}
			})
		})
		c.Pauses(4, 10*time.Millisecond, time.Second, 10*time.Second)
		c.Faults(1, "measure")
		c.Run(func() {})
		c.Locked(func() { clear(s.stored) })
		for _, isLast := range []bool{false, true} { // The first request asks for a measurement.
			time.Sleep(10 * time.Minute)
			for _, id := range ids {
				if err := s.serve(c.Context(), tenantRequest{id: id, creates: true, batches: 1, Batch: tenant.Batch{Bytes: 900}}); err != nil && isLast {
					c.Errorf("every refusal must end: %v", err)
				}
			}
		}
		watch.CheckAsNew(&s.tenants)
	}))
}

type tenantSeed struct {
	*steptest.Case
	tenants Tenants
	stored  map[tenant.ID]int64
}

type tenantRequest struct {
	tenant.Batch
	id      tenant.ID
	creates bool
	batches int
}

func (s *tenantSeed) measure(ctx context.Context, id tenant.ID) (int64, error) {
	return steptest.Call(ctx, s.Case, "measure", func() int64 { return s.stored[id] })
}

// serve makes the calls of the front.
func (s *tenantSeed) serve(ctx context.Context, r tenantRequest) (err error) {
	if err := s.tenants.Open(&r.id, tenant.Other); err != nil {
		return err
	}
	defer s.tenants.Close(&r.id, tenant.Other)
	if r.creates {
		err = s.tenants.Create(&r.id)
	}
	for i := 0; i < r.batches && err == nil; i++ {
		if err := s.tenants.Append(&r.id, r.Batch); err != nil {
			return err
		}
		if wait.Sleep(ctx, 200*time.Millisecond) != nil {
			s.tenants.NotStored(r.id, r.Bytes)
			return steptest.ErrFault
		}
		s.Locked(func() { s.stored[r.id] += r.Bytes })
		if r.Of != nil {
			err = s.tenants.Pace(ctx, r.id, r.Of)
		}
	}
	return err
}
