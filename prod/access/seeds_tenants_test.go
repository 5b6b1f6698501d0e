package access

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"

	"nova/internal/retry"
	"nova/internal/testkit/steptest"
	"nova/prod/access/tenant"
	"nova/prod/s2"
)

const leftWhilePaced = "a client leaves while its lines are paced"

// Tenants meet every limit, try again, and leave while they wait, and measurements fail. A model judges each decision
// and each count. Once their records are gone and their debts have lapsed, they are served as new ones are.
func TestSeedsOfTenants(t *testing.T) {
	events := []string{leftWhilePaced}
	for _, limit := range tenant.AllLimits {
		events = append(events, string(limit))
	}
	coverage := steptest.Cover(t, events...)
	rapid.Check(t, steptest.Property(func(c *steptest.Case) {
		s := &tenantSeed{Case: c, coverage: coverage, refused: map[tenant.Limit]int64{}, limits: tenant.Limits{
			OpenRequests: steptest.Pick[int64](c, "open", 0, 2, 0), BytesPerSecond: steptest.Pick[int64](c, "rate", 200_000, 10_000, 5_000_000, 0),
			StreamsPerMinute: steptest.Pick[int64](c, "streams", 0, 2), StoredBytes: steptest.Pick[int64](c, "stored", 0, 500_000, 0),
		}}
		steptest.Options(coverage, c, &s.limits)
		s.tenants.Limit(c.Context(), s.limits, s.measure, c.Logger())
		watch := steptest.NewWatch(c, &s.tenants, "len(Accounts.byID)", "Accounts.idle", "Accounts.refused", "Use", "bucket",
			"account.id", "account.used", "account.stored", "account.unmeasured", "account.wanted", "account.measured", "account.measuredAt")
		for _, basin := range []string{"a", "b"} {
			m := &modelTenant{id: tenant.ID{Basin: basin}, logged: map[tenant.Limit][]time.Time{}}
			m.perSecond, m.at = s.limits.BytesPerSecond, time.Now()
			s.models = append(s.models, m)
		}
		if err := s.tenants.CheckRate(&s.models[0].id, 0, 0); err != nil { // The milliseconds count from the first call.
			c.Fatal(err)
		}
		c.Steps = 45
		c.Step("append", 6, s.startAppends)
		c.Pauses(4, 10*time.Millisecond, 300*time.Millisecond, time.Second, 3*time.Second, 30*time.Second)
		c.Step("another request", 2, s.startOther)
		c.Faults(1, "measure")
		c.Run(s.checkCounts)
		c.Locked(func() { s.models[0].stored, s.models[1].stored = 0, 0 })
		for _, isLast := range []bool{false, true} { // The first request asks for a measurement.
			time.Sleep(3 * time.Minute)
			for _, m := range s.models {
				if err := s.serve(c.Context(), tenantRequest{of: m, creates: true, batches: []int64{900}}); err != nil && isLast {
					c.Errorf("every refusal must end: %v", err)
				}
			}
		}
		watch.CheckAsNew(&s.tenants)
	}))
}

type tenantSeed struct {
	*steptest.Case
	coverage *steptest.Coverage
	limits   tenant.Limits
	tenants  Tenants
	models   []*modelTenant
	clients  int
	refused  map[tenant.Limit]int64
}

type tenantRequest struct {
	of                        *modelTenant
	stream                    uint64
	batches                   []int64
	length                    int64 // negative: unknown
	lines, short              bool
	creates, trims, isChecked bool
}

func (s *tenantSeed) either(label string) bool { return steptest.Pick(s.Case, label, false, true) }

func (s *tenantSeed) drawTenant() *modelTenant {
	return s.models[steptest.Pick(s.Case, "tenant", 0, 0, 0, 1)]
}

func (s *tenantSeed) measure(ctx context.Context, id tenant.ID) (int64, error) {
	i := slices.IndexFunc(s.models, func(m *modelTenant) bool { return m.id == id })
	return steptest.Call(ctx, s.Case, "measure", func() int64 { return s.models[i].stored })
}

// startAppends starts some clients with the same request.
func (s *tenantSeed) startAppends() {
	r := tenantRequest{of: s.drawTenant(), stream: uint64(s.Below("stream", 3)), lines: s.either("lines"), short: s.either("short")}
	r.creates, r.trims, r.isChecked = s.Below("creates", 4) == 3, s.Below("trims", 4) == 3, s.either("is checked unread") && !r.lines
	rate := max(s.limits.BytesPerSecond, 10_000)
	for range 1 + s.Below("batches", 3) {
		bytes := min(steptest.Pick(s.Case, "bytes", rate/20, 2*rate, 10, rate/10, rate/10+1, rate/2, 5*rate), mebibyte)
		r.batches, r.length = append(r.batches, bytes), r.length+bytes
	}
	r.length = steptest.Pick(s.Case, "length", r.length, -1)
	patience, tries := steptest.Pick(s.Case, "patience", time.Minute, 500*time.Millisecond), steptest.Pick(s.Case, "tries", 3, 1)
	backoff := steptest.Pick(s.Case, "backoff", 0, 150*time.Millisecond, 3*time.Second)
	for range steptest.Pick(s.Case, "clients", 1, 1, 1, 5, 1, 40, 1) {
		s.clients++
		offset := time.Duration(s.clients) // No two act at once, so the model sees their calls in the same order.
		s.Go(func() {
			time.Sleep(offset)
			ctx, cancel := context.WithTimeout(s.Context(), patience)
			defer cancel()
			for range tries {
				refusal, ok := errors.AsType[*LimitError](s.serve(ctx, r))
				if !ok || retry.Sleep(ctx, min(duration(refusal.RetryIn), longestHold)+backoff) != nil {
					return
				}
			}
		})
	}
}

// startOther holds a request open that appends nothing, by a token with any two operations.
func (s *tenantSeed) startOther() {
	m, want := s.drawTenant(), tenant.OfReader
	ops := []s2.Op{steptest.Pick(s.Case, "operation", s2.AllOps()...), steptest.Pick(s.Case, "and", s2.OpRead, s2.OpCheckTail, s2.OpListStreams)}
	verb, _, _ := strings.Cut(string(ops[0]), "-")
	if slices.Contains([]string{"append", "trim", "fence", "create", "delete", "reconfigure", "issue", "revoke", "set"}, verb) {
		want = tenant.Other
	}
	kind := RightsOf(s2.TokenInfo{Scope: s2.Scope{Ops: ops}}).KindOf()
	if kind != want {
		s.Errorf("only a token that changes nothing counts as a reader: %v is of kind %d", ops, kind)
	}
	kind = steptest.Pick(s.Case, "kind", kind, tenant.Read)
	if s.open(m, kind) == nil {
		s.Go(func() {
			time.Sleep(20 * time.Second)
			s.Locked(func() { s.close(m, kind) })
		})
	}
}

// serve makes the calls of the front. It holds the mutex except while it waits.
func (s *tenantSeed) serve(ctx context.Context, r tenantRequest) (err error) {
	s.Lock()
	defer s.Unlock()
	m := r.of
	if err := s.open(m, tenant.Other); err != nil {
		return err
	}
	defer s.close(m, tenant.Other)
	if r.creates {
		err = s.tenants.Create(&m.id)
		s.noteRefusal(m, err)
	}
	if r.isChecked && err == nil {
		err = s.checkRate(r)
	}
	var body *modelBody
	if r.lines {
		body = &modelBody{Body: tenant.Body{Length: max(r.length, 0), Short: r.short}}
	}
	for i := 0; i < len(r.batches) && err == nil; i++ {
		if err := s.append(r, r.batches[i], body); err != nil {
			return err
		}
		s.Unlock()
		err = retry.Sleep(ctx, 200*time.Millisecond)
		s.Lock()
		if err != nil {
			s.tenants.NotStored(m.id, r.batches[i])
			return err
		}
		m.stored += r.batches[i]
		if r.lines && i+1 < len(r.batches) {
			err = s.pace(ctx, r, body)
		}
	}
	return err
}
