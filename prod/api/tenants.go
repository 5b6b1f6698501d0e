package api

import (
	"context"
	"hash/fnv"
	"net/http"

	"nova/prod/access"
	"nova/prod/access/tenant"
	"nova/prod/s2"
)

// TenantLimits are what each tenant may use of one server: OpenRequests, BytesPerSecond, StreamsPerMinute
// and StoredBytes. Zero is no limit.
type TenantLimits = tenant.Limits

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
		kind := rights.KindOf()
		if err := h.Tenants.Open(rights.Tenant, kind); err != nil {
			return h.refuseUnread(w, r, err)
		}
		defer h.Tenants.Close(rights.Tenant, kind)
		return serve(w, r)
	}
}

// checkRate refuses a single batch before it takes memory and time from others, unless it is short.
func (h *handler) checkRate(r *http.Request, q *request) error {
	length := r.ContentLength
	if unpackingSize(r) > 0 {
		length = -1
	}
	if q.rights.Tenant == nil || (length >= 0 && length <= s2.SmallBody) {
		return nil
	}
	return h.Tenants.CheckRate(q.rights.Tenant, hashOf(q.At), length)
}

func hashOf(at Address) uint64 {
	hash := fnv.New64a()
	_, _ = hash.Write([]byte(at.Basin + "/" + at.Stream)) // It never fails.
	return hash.Sum64()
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
	stream  uint64
	body    *tenant.Body // nil unless the batches are made of lines
}

func (h *handler) limitAppends(r *http.Request, q *request, to Appender) *tenantAppender {
	a := &tenantAppender{to: to, tenants: h.Tenants, id: q.rights.Tenant, stream: hashOf(q.At)}
	if q.media == s2.Text || q.media == s2.Lines {
		a.body = &tenant.Body{Length: max(r.ContentLength, 0), Short: hasShortLines(r)}
	}
	return a
}

// Add implements Appender.
func (a *tenantAppender) Add(ctx context.Context, batch *s2.AppendInput) (Promise, error) {
	bytes := int64(meteredSize(batch) + int(batch.Skip)*s2.SkippedSize)
	_, trims := trimPoint(batch)
	makesRoom := trims && len(batch.Records) == 1 && batch.Skip == 0
	if err := a.tenants.Append(a.id, tenant.Batch{Stream: a.stream, Bytes: bytes, MakesRoom: makesRoom, Of: a.body}); err != nil {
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
