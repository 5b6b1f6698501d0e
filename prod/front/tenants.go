package front

import (
	"context"
	"io"
	"math/rand/v2"
	"net/http"
	"strconv"
	"time"

	"nova/internal/wait"
	"nova/prod/front/internal/duplex"
	"nova/prod/front/internal/forward"
	"nova/prod/internal/access"
	"nova/prod/internal/tenant"
	"nova/prod/s2"
)

// TenantLimits are what each tenant may use of one server: OpenRequests, BytesPerSecond, StreamsPerMinute
// and StoredBytes. Zero is no limit.
type TenantLimits = tenant.Limits

// The refusals of a tenant whose clients do not pause by themselves wait one to two times insistentPause. After
// equal pauses they would all come back at once.
const insistentPause = 500 * time.Millisecond

// counted is a route whose requests count as open for their tenant.
func (h *handler) counted(serve route) route {
	return func(w http.ResponseWriter, r *http.Request) error {
		if _, issued := access.IDOf(bearer(r)); !issued {
			return serve(w, r)
		}
		rights, err := h.Authenticate(r)
		if err != nil {
			return err
		}
		if err := h.Tenants.Open(rights.Tenant); err != nil {
			return h.refuseUnread(w, r, err)
		}
		defer h.Tenants.Close(rights.Tenant)
		return serve(w, r)
	}
}

// refuseUnread refuses a request whose body is unread, and discards that for a moment. An HTTP/1 connection
// that ends with unread bytes is reset, and its client would not learn that nothing was done.
func (h *handler) refuseUnread(w http.ResponseWriter, r *http.Request, refusal error) error {
	if r.ProtoMajor > 1 || r.ContentLength == 0 {
		return refusal
	}
	duplex.Enable(w, r)
	h.refuse(w, r, refusal)
	if http.NewResponseController(w).SetReadDeadline(time.Now().Add(duplex.LastWords)) == nil {
		_, _ = io.Copy(io.Discard, r.Body) // The connection ends anyway.
	}
	return nil
}

// paceTenant is delayRefusal for a tenant at its limit, who must not delay the refusals of others.
func paceTenant(w http.ResponseWriter, r *http.Request, refusal tenant.Refusal) {
	if refusal.Limit != tenant.StoredBytes {
		w.Header().Set("Retry-After", strconv.FormatInt(max(1, int64(refusal.RetryIn+999)/1000), 10))
	}
	if refusal.Insistent && !forward.IsForwarded(r) {
		_ = wait.Sleep(r.Context(), insistentPause+rand.N(insistentPause)) // An error means that the client has gone.
	}
}

// AdmitStream counts a stream that a request is about to create for its tenant, or refuses it. One that exists is free.
func (c *Config) AdmitStream(ctx context.Context, rights Rights, at Address) error {
	if c.Tenants == nil || !c.Tenants.LimitsCreates(rights.Tenant) {
		return nil
	}
	if _, err := c.Service.StreamConfig(ctx, at); err == nil {
		return nil
	}
	return c.Tenants.Create(rights.Tenant)
}

// tenantAppender holds batches to the limits of their tenant.
type tenantAppender struct {
	to      Appender
	tenants *access.Tenants
	id      *tenant.ID
}

// Add implements Appender.
func (a *tenantAppender) Add(ctx context.Context, batch *s2.AppendInput) (Promise, error) {
	bytes := int64(meteredSize(batch) + int(batch.Skip)*s2.SkippedSize)
	_, trims := trimPoint(batch)
	if err := a.tenants.Append(a.id, bytes, trims && len(batch.Records) == 1 && batch.Skip == 0); err != nil {
		return nil, err
	}
	promise, err := a.to.Add(ctx, batch)
	if err != nil {
		a.tenants.NotStored(*a.id, bytes)
		return nil, err
	}
	return func(ctx context.Context) (s2.AppendAck, error) {
		ack, err := promise(ctx)
		if err != nil && !s2.Undecided(err) {
			a.tenants.NotStored(*a.id, bytes)
		}
		return ack, err
	}, nil
}
