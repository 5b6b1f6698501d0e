package access

import (
	"context"
	"errors"
	"math"
	"slices"
	"time"

	"nova/core"
	"nova/prod/access/tenant"
)

const (
	mebibyte    = 1 << 20
	longestHold = 2 * time.Second
	flood       = 20 // refusals a second
)

func duration(ms core.Ms) time.Duration { return time.Duration(ms) * time.Millisecond }

// millisecond returns the time as the limits see it. Each client has its own instant within one.
func millisecond() time.Time { return time.Now().Truncate(time.Millisecond) }

type modelTenant struct {
	modelRate
	id               tenant.ID
	open             [3]int64
	admitted, stored int64
	waiting          int         // bodies of lines
	refusals         []time.Time // since the last second without one
	logged           map[tenant.Limit][]time.Time
}

type modelBody struct {
	tenant.Body
	sent, charged, mayRead int64
}

// modelRate has a tenant's bytes that are ahead of its rate. That is a multiple of 10,000, so nothing is rounded.
type modelRate struct {
	perSecond, all, small int64
	at                    time.Time
	turns                 []*modelTurn
}

type modelTurn struct {
	stream        uint64
	bytes         int64
	due, answered time.Time
}

// debts returns for how long all batches, and the small ones, are more than a second ahead of their rates.
func (m *modelRate) debts() (all, small time.Duration) {
	if m.perSecond == 0 {
		return 0, 0
	}
	now := millisecond()
	for _, t := range slices.Clone(m.turns) {
		if now.Sub(t.due) > 3*time.Second {
			m.refund(t)
		}
	}
	drain := func(bytes *int64, perMs int64) time.Duration {
		*bytes = max(0, *bytes-perMs*millisecond().Sub(m.at).Milliseconds())
		return duration(core.Ms(max(0, *bytes/perMs-999)))
	}
	all, small = drain(&m.all, m.perSecond/1000), drain(&m.small, m.perSecond/10_000)
	m.at = millisecond()
	return all, small
}

func (m *modelRate) refund(t *modelTurn) {
	m.all, m.turns = m.all-t.bytes, slices.DeleteFunc(m.turns, func(other *modelTurn) bool { return other == t })
}

func (m *modelRate) isSmall(bytes int64) bool { return bytes <= 16<<10 && 10*bytes <= m.perSecond }

// offer returns when a batch may come again, or 0 if it passes. It is then charged, unless it is still unread.
func (m *modelRate) offer(stream uint64, bytes int64, isRead bool) time.Duration {
	debt, ofSmall := m.debts()
	var own *modelTurn
	for _, t := range slices.Backward(m.turns) {
		fits := bytes-t.bytes <= 64<<10 && (m.isSmall(t.bytes) || !m.isSmall(bytes))
		if t.stream == stream && fits && millisecond().Sub(t.answered) >= 0 {
			own = t
		}
	}
	inTurn, asSmall := own != nil && millisecond().Sub(own.due) >= 0, m.isSmall(bytes) && ofSmall == 0
	switch {
	case debt > 0 && !inTurn && !asSmall:
		return m.putOff(own, stream, bytes)
	case !isRead:
		return 0
	case inTurn:
		m.refund(own)
	case debt > 0:
		m.small += bytes
	}
	m.all += bytes
	return 0
}

// putOff gives a refused batch a turn, unless it has one, or that would be too late or one too many.
func (m *modelRate) putOff(own *modelTurn, stream uint64, bytes int64) time.Duration {
	debt, ofSmall := m.debts()
	if own == nil && debt <= 5*time.Second && len(m.turns) < 32 {
		own = &modelTurn{stream: stream, bytes: bytes, due: millisecond().Add(debt)}
		m.all, m.turns = m.all+bytes, append(m.turns, own)
	}
	switch {
	case own != nil:
		own.answered = millisecond().Add(min(own.due.Sub(millisecond()), longestHold))
		return own.due.Sub(millisecond())
	case m.isSmall(bytes):
		return min(debt, ofSmall)
	}
	return debt
}

func (m *modelRate) portion() int64 {
	if m.perSecond == 0 {
		return math.MaxInt32
	}
	return m.perSecond / 4
}

// floods reports whether the tenant's clients may count as not pausing, and whether they must.
func (m *modelTenant) floods() (may, must bool) {
	if n := len(m.refusals); n > 0 && millisecond().Sub(m.refusals[n-1]) > time.Second {
		m.refusals = nil
	}
	n := len(m.refusals)
	return n >= flood, n >= flood && millisecond().Sub(m.refusals[n-flood]) == 0
}

// The following methods make one call, and judge it. The mutex is held.

// noteRefusal returns the zero value if there is none.
func (s *tenantSeed) noteRefusal(m *modelTenant, err error) tenant.Refusal {
	e, isRefusal := errors.AsType[*LimitError](err)
	if !isRefusal {
		return tenant.Refusal{}
	}
	s.coverage.Event(s.Case, string(e.Limit), true)
	if may, must := m.floods(); e.Insistent != may && e.Insistent != must {
		s.Errorf("only a flood of refusals is insistent: %+v follows %d", e.Refusal, len(m.refusals))
	}
	if e.Logged {
		m.logged[e.Limit] = append(m.logged[e.Limit], millisecond())
	}
	logged := m.logged[e.Limit]
	if n := len(logged); (n == 0 && len(s.refused) == 0) || (n > 2 && logged[n-1].Sub(logged[n-3]) < time.Minute) {
		s.Errorf("the log must have the first refusal, and then one a minute: it has %v", logged)
	}
	if e.Value == 0 || e.Value != tenant.PerLimit(s.limits).Of(e.Limit) || time.Since(e.At) != 0 {
		s.Errorf("a refusal must have a limit that is in force, and its time: %+v at %v", e.Refusal, e.At)
	}
	m.refusals = append(m.refusals, millisecond())
	s.refused[e.Limit]++
	return e.Refusal
}

func (s *tenantSeed) open(m *modelTenant, kind tenant.Kind) error {
	err := s.tenants.Open(&m.id, kind)
	isFull := s.limits.OpenRequests > 0 && m.open[kind] == s.limits.OpenRequests
	if isFull != (s.noteRefusal(m, err).Limit == tenant.OpenRequests) {
		s.Errorf("each kind of request must have its own places: %v are open, and kind %d gets %v", m.open, kind, err)
	}
	if err == nil {
		m.open[kind]++
	}
	return err
}

func (s *tenantSeed) close(m *modelTenant, kind tenant.Kind) {
	s.tenants.Close(&m.id, kind)
	m.open[kind]--
}

func (s *tenantSeed) expectRetry(got tenant.Refusal, want time.Duration, bytes int64) {
	if duration(got.RetryIn) != want || (got.Limit == tenant.BytesPerSecond) != (want > 0) {
		s.Errorf("a batch must wait exactly for the debt or its turn: %d bytes get %+v, want %v", bytes, got, want)
	}
}

// checkRate requires that a batch of unknown length is refused unread only in a flood.
func (s *tenantSeed) checkRate(r tenantRequest) error {
	m, want := r.of, time.Duration(0)
	err := s.tenants.CheckRate(&m.id, r.stream, r.length)
	if r.length >= 0 {
		want = m.offer(r.stream, min(r.length, mebibyte), false)
	} else if may, must := m.floods(); must || (may && err != nil) {
		want = m.offer(r.stream, mebibyte, false)
	}
	s.expectRetry(s.noteRefusal(m, err), want, r.length)
	return err
}

func (s *tenantSeed) append(r tenantRequest, bytes int64, body *modelBody) error {
	m, batch := r.of, tenant.Batch{Stream: r.stream, Bytes: bytes, MakesRoom: r.trims}
	if body != nil {
		batch.Of = &body.Body
	}
	err := s.tenants.Append(&m.id, batch)
	switch got := s.noteRefusal(m, err); {
	case got.Limit == tenant.StoredBytes && (r.trims || m.admitted < got.Value):
		s.Errorf("only a full tenant may be refused as such, and no trim: it has sent %d bytes", m.admitted)
	case got.Limit == tenant.StoredBytes:
	case body == nil:
		s.expectRetry(got, m.offer(r.stream, bytes, true), bytes)
	default:
		s.expectRetry(got, m.offerLines(r.stream, bytes, body), bytes)
	}
	if err == nil {
		m.admitted += bytes
	}
	return err
}

// offerLines refuses only the first batch of a body, which pays for the first portion.
func (m *modelTenant) offerLines(stream uint64, bytes int64, body *modelBody) time.Duration {
	debt, _ := m.debts()
	isFirst := body.sent == 0
	body.sent += bytes
	switch {
	case !isFirst:
		m.all, body.charged = m.all+max(0, body.sent-body.charged), max(body.sent, body.charged)
		return 0
	case m.waiting >= 4 && !body.Short:
		return max(debt, time.Second)
	}
	body.mayRead = min(body.Length, m.portion(), mebibyte)
	body.charged = max(body.mayRead, bytes)
	return m.offer(stream, body.charged, true)
}

// pace comes between two batches of lines.
func (s *tenantSeed) pace(ctx context.Context, r tenantRequest, body *modelBody) error {
	m := r.of
	isLong := m.perSecond > 0 && (r.length < 0 || r.length > min(m.portion(), mebibyte))
	if body.MustWait() != (body.sent >= body.mayRead) || s.tenants.MayPace(&m.id, r.length) != isLong {
		s.Errorf("a body must wait after each portion, and only then: %+v", body)
	}
	if !body.MustWait() {
		return nil
	}
	debt, _ := m.debts()
	body.mayRead = body.sent + m.portion()
	began := millisecond()
	m.waiting++
	s.Unlock()
	err := s.tenants.Pace(ctx, m.id, &body.Body)
	s.Lock()
	m.waiting--
	s.coverage.Event(s.Case, leftWhilePaced, err != nil)
	if waited := millisecond().Sub(began); waited > debt || (waited < debt && (err == nil || ctx.Err() == nil)) {
		s.Errorf("a body must wait until the debt of %v is paid, or its client leaves: after %v it gets %v", debt, waited, err)
	}
	return err
}

func (s *tenantSeed) checkCounts() {
	want := tenant.Totals{Values: tenant.PerLimit(s.limits), Refused: tenant.PerLimit{
		OpenRequests: s.refused[tenant.OpenRequests], BytesPerSecond: s.refused[tenant.BytesPerSecond],
		StreamsPerMinute: s.refused[tenant.StreamsPerMinute], StoredBytes: s.refused[tenant.StoredBytes],
	}}
	if got := s.tenants.Totals(); got != want {
		s.Errorf("every refusal must be counted: %+v, want %+v", got, want)
	}
	uses := map[string]tenant.Use{}
	for _, u := range s.tenants.Busiest() {
		uses[u.Tenant] = u
	}
	for _, m := range s.models {
		u := uses[m.id.String()]
		refused := u.RefusedBy.OpenRequests + u.RefusedBy.BytesPerSecond + u.RefusedBy.StreamsPerMinute + u.RefusedBy.StoredBytes
		if u.Open != m.open[0]+m.open[1]+m.open[2] || u.Refused != refused {
			s.Errorf("a tenant's use must add up: %v are open, and it is %+v", m.open, u)
		}
	}
}
