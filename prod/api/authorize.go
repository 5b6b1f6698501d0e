package api

import (
	"context"
	"errors"
	"net/http"
	"strings"
	"time"

	"nova/internal/retry"
	"nova/prod/access"
	"nova/prod/api/forward"
	"nova/prod/s2"
)

// Rights is what the sender of a request may do.
type Rights = access.Rights

func bearer(r *http.Request) string {
	if scheme, token, _ := strings.Cut(r.Header.Get("Authorization"), " "); strings.EqualFold(scheme, "Bearer") {
		return strings.TrimSpace(token)
	}
	return ""
}

// Authenticate returns what the sender of a request may do. An issued token keeps its scope even
// without a tokens file, so that applications behave the same in development.
func (c *Config) Authenticate(r *http.Request) (Rights, error) {
	token := bearer(r)
	rights, err := c.Tokens.rights(token)
	if _, issued := access.IDOf(token); issued && (c.Tokens == nil || err != nil) {
		if stored, refusal := c.Service.TokenRights(r.Context(), token); !errors.Is(refusal, errNoTokens) {
			return stored, refusal
		}
	}
	return rights, err
}

// appendOps are the operations that append a record.
var appendOps = []s2.Op{s2.OpAppend, s2.OpTrim, s2.OpFence}

// authorize returns the stream that a request is about, and its sender's rights, if those allow one of the operations.
func (h *handler) authorize(r *http.Request, anyOf ...s2.Op) (at Address, rights Rights, err error) {
	if rights, err = h.Authenticate(r); err != nil {
		return at, rights, err
	}
	if at.Basin, err = s2.RequestBasin(r, h.Domain); err != nil {
		return at, rights, err
	}
	at.Stream = rights.AutoPrefix + r.PathValue("stream")
	if err := s2.CheckStreamName(at.Stream); err != nil {
		return at, rights, s2.Errorf(s2.CodeBadPath, "%v", err)
	}
	return at, rights, rights.Check(at.Basin, at.Stream, anyOf...)
}

// authorizeBatch refuses a batch unless the token, as it is now, allows each of its records.
func (h *handler) authorizeBatch(r *http.Request, at Address, in *s2.AppendInput) error {
	rights, err := h.Authenticate(r)
	if err == nil && in.Skip > 0 {
		err = rights.Check(at.Basin, at.Stream, s2.OpAppend)
	}
	var checked s2.Op
	for i := 0; i < len(in.Records) && err == nil; i++ {
		op := s2.OpAppend
		if c, ok := in.Records[i].Command(); ok && c.Name == s2.Trim {
			op = s2.OpTrim
		} else if ok {
			op = s2.OpFence
		}
		if op != checked {
			checked, err = op, rights.Check(at.Basin, at.Stream, op)
		}
	}
	return err
}

// recheckEvery is how often the token of an open request is checked.
const recheckEvery = time.Second

// whileAllowed returns a context that ends when the request's token no longer allows any of the
// operations, or cannot be confirmed in time. lapsed says why.
func (h *handler) whileAllowed(r *http.Request, anyOf ...s2.Op) (_ context.Context, stop func()) {
	if _, issued := access.IDOf(bearer(r)); !issued && h.Tokens == nil {
		return r.Context(), func() {}
	}
	ctx, cancel := context.WithCancelCause(r.Context())
	r = r.WithContext(ctx) // The handler goes on to change its own copy.
	_, rights, err := h.authorize(r, anyOf...)
	if err != nil {
		cancel(lapse{err})
	}
	timer := time.AfterFunc(recheckEvery, func() {
		_, err := h.recheck(r, anyOf, rights.TrustedUntil)
		cancel(lapse{err})
	})
	return ctx, func() { timer.Stop(); cancel(nil) }
}

// lapseGrace is how long after its token's trust a request may still end in good order.
const lapseGrace = 500 * time.Millisecond

// withinTrust returns the request for all the tries of a read. whileAllowed ends a try that is being
// served, but not one that waits for a leader or for the metastore. So this context ends soon after an issued token
// was last trusted. lapsed says why.
func (h *handler) withinTrust(r *http.Request, rights Rights) (_ *http.Request, stop func()) {
	if rights.TrustedUntil.IsZero() || forward.IsForwarded(r) {
		return r, func() {}
	}
	ctx, cancel := context.WithCancelCause(r.Context())
	checked := r.WithContext(ctx) // The tries change their own copy.
	timer := time.AfterFunc(recheckEvery, func() {
		trustedUntil, err := h.recheck(checked, []s2.Op{s2.OpRead}, rights.TrustedUntil)
		_ = retry.Sleep(ctx, time.Until(trustedUntil)+lapseGrace) // It fails if the request has ended.
		cancel(lapse{err})
	})
	return r.WithContext(ctx), func() { timer.Stop(); cancel(nil) }
}

// recheck checks a request's token again and again. It returns until when that was trusted, and why the request must end.
func (h *handler) recheck(r *http.Request, anyOf []s2.Op, trustedUntil time.Time) (time.Time, error) {
	for {
		ctx, cancel := context.WithDeadline(r.Context(), trustedUntil) // A token of the file waits for nothing.
		_, rights, err := h.authorize(r.WithContext(ctx), anyOf...)
		cancel()
		if err == nil {
			trustedUntil = rights.TrustedUntil
		} else if e, ok := errors.AsType[*s2.Error](err); !ok || !e.Retryable() || time.Until(trustedUntil) < recheckEvery {
			return trustedUntil, err
		}
		select {
		case <-r.Context().Done():
			return trustedUntil, r.Context().Err()
		case <-time.After(recheckEvery):
		}
	}
}

type lapse struct{ error }

// lapsed returns the refusal that ended a context of whileAllowed, or nil.
func lapsed(ctx context.Context) error {
	l, _ := errors.AsType[lapse](context.Cause(ctx))
	return l.error
}
