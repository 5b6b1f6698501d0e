package access

import (
	"cmp"
	"context"
	"log/slog"
	"sync"
	"time"

	"nova/core"
	"nova/internal/retry"
	"nova/internal/streak"
	"nova/prod/access/tenant"
	"nova/prod/s2"
)

const (
	measureWithin = 5 * time.Minute
	// After a measurement the server rests for restFactor times as long, up to longestRest.
	restFactor, longestRest = 9, time.Minute
)

// Tenants is tenant.Accounts for concurrent requests. The zero value counts, and has no limits. The methods
// neither count nor refuse a nil tenant.
type Tenants struct {
	mu       sync.Mutex
	accounts tenant.Accounts
	epoch    time.Time // of the first request of a tenant
	measurer func()    // starts then; or nil
	log      *slog.Logger
}

// Measure returns the bytes that a tenant stores.
type Measure func(context.Context, tenant.ID) (int64, error)

// Limit sets the limits before the first request. Measurements end with life.
func (t *Tenants) Limit(life context.Context, limits tenant.Limits, measure Measure, log *slog.Logger) {
	t.accounts.Limits, t.log = limits, cmp.Or(log, slog.New(slog.DiscardHandler))
	var inForce []slog.Attr
	for _, limit := range tenant.AllLimits {
		if value := tenant.PerLimit(limits).Of(limit); value > 0 {
			inForce = append(inForce, slog.Int64(string(limit), value))
		}
	}
	if inForce != nil {
		t.log.LogAttrs(life, slog.LevelInfo, "each tenant is limited", inForce...)
	}
	if limits.StoredBytes > 0 {
		t.measurer = func() { t.keepMeasuring(life, measure, t.log) }
	}
}

// LimitError is the refusal of a tenant's request. It wraps the *s2.Error for the client.
type LimitError struct {
	tenant.Refusal
	At      time.Time // from which RetryIn counts
	Answer  error
	Relayed bool // another server has refused and counted it, and only RetryIn is known
}

func (e *LimitError) Error() string { return e.Answer.Error() }
func (e *LimitError) Unwrap() error { return e.Answer }

func newLimitError(id tenant.ID, r tenant.Refusal) error {
	code, advice := s2.CodeRateLimited, "try again later"
	switch r.Limit {
	case tenant.OpenRequests:
		advice = "end a request of the same kind (readers count apart from writers), and try again"
	case tenant.StoredBytes:
		code, advice = s2.CodeQuotaExhausted, "delete or trim streams"
	case tenant.BytesPerSecond, tenant.StreamsPerMinute:
	}
	answer := s2.Errorf(code, "tenant %q has reached its limit %s=%d (--tenant-limits): %s", id, r.Limit, r.Value, advice)
	return &LimitError{Refusal: r, At: time.Now(), Answer: answer}
}

// now is monotonic. t.mu is held.
func (t *Tenants) now() core.Ms { return core.Ms(time.Since(t.epoch).Milliseconds()) }

func (t *Tenants) decide(id *tenant.ID, rule func(tenant.ID, core.Ms) *tenant.Refusal) error {
	if id == nil {
		return nil
	}
	t.mu.Lock()
	if t.epoch.IsZero() {
		t.epoch = time.Now()
		if t.measurer != nil {
			go t.measurer()
		}
	}
	refusal := rule(*id, t.now())
	t.mu.Unlock()
	if refusal == nil {
		return nil
	}
	if refusal.Logged {
		t.log.Warn("a tenant is refused at its limit (--tenant-limits)", "tenant", id.String(), "limit", string(refusal.Limit), "value", refusal.Value)
	}
	return newLimitError(*id, *refusal)
}

// Open counts a request until Close, unless it is refused.
func (t *Tenants) Open(id *tenant.ID, kind tenant.Kind) error {
	return t.decide(id, func(id tenant.ID, now core.Ms) *tenant.Refusal { return t.accounts.Open(id, kind, now) })
}

// Close ends a request that Open has admitted.
func (t *Tenants) Close(id *tenant.ID, kind tenant.Kind) {
	if id != nil {
		t.locked(func() { t.accounts.Close(*id, kind) })
	}
}

// CheckRate refuses a batch that is too early by the length of its request, which is negative if unknown.
func (t *Tenants) CheckRate(id *tenant.ID, stream uint64, length int64) error {
	return t.decide(id, func(id tenant.ID, now core.Ms) *tenant.Refusal { return t.accounts.CheckRate(id, stream, length, now) })
}

// Append counts a batch, unless it is refused.
func (t *Tenants) Append(id *tenant.ID, b tenant.Batch) error {
	return t.decide(id, func(id tenant.ID, now core.Ms) *tenant.Refusal { return t.accounts.Append(id, b, now) })
}

// MayPace reports whether a body of lines may have to wait for its tenant's rate. Its length is negative if unknown.
func (t *Tenants) MayPace(id *tenant.ID, length int64) bool {
	return id != nil && t.accounts.MayWait(length)
}

// Pace waits until the next portion of a body of lines may be read. It fails only if ctx ends.
func (t *Tenants) Pace(ctx context.Context, id tenant.ID, body *tenant.Body) error {
	var debt core.Ms
	t.locked(func() { debt = t.accounts.BeginWait(id, body, t.now()) })
	if debt == 0 {
		return nil
	}
	defer t.locked(func() { t.accounts.EndWait(id) })
	return retry.Sleep(ctx, time.Duration(debt)*time.Millisecond)
}

// NotStored takes a batch that has failed out of the stored bytes.
func (t *Tenants) NotStored(id tenant.ID, bytes int64) {
	t.locked(func() { t.accounts.NotStored(id, bytes) })
}

// LimitsCreates reports whether Create can refuse a tenant.
func (t *Tenants) LimitsCreates(id *tenant.ID) bool {
	return id != nil && (t.accounts.Limits.StreamsPerMinute > 0 || t.accounts.Limits.StoredBytes > 0)
}

// Create counts a new stream, unless it is refused.
func (t *Tenants) Create(id *tenant.ID) error { return t.decide(id, t.accounts.Create) }

// Busiest returns the tenants that use this server most.
func (t *Tenants) Busiest() []tenant.Use {
	var uses []tenant.Use
	t.locked(func() { uses = t.accounts.Uses(t.now()) })
	return tenant.Busiest(uses)
}

// Totals returns the limits and their refusals.
func (t *Tenants) Totals() (totals tenant.Totals) {
	t.locked(func() { totals = t.accounts.Totals() })
	return totals
}

func (t *Tenants) locked(f func()) {
	t.mu.Lock()
	defer t.mu.Unlock()
	f()
}

func (t *Tenants) keepMeasuring(life context.Context, measure Measure, log *slog.Logger) {
	var failures streak.Failures
	for retry.Sleep(life, time.Second) == nil {
		var due []tenant.ID
		t.locked(func() { due = t.accounts.Due(t.now()) })
		for _, id := range due {
			began := time.Now()
			ctx, cancel := context.WithTimeout(life, measureWithin)
			bytes, err := measure(ctx, id)
			cancel()
			if err == nil {
				t.locked(func() { t.accounts.Measured(id, bytes, t.now()) })
			}
			if retry.Sleep(life, min(restFactor*time.Since(began), longestRest)) != nil {
				return
			}
			failures.Log(log, "a tenant's stored bytes cannot be measured, so its limit goes by an estimate", err)
		}
	}
}
