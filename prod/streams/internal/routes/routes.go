// Package routes serves the six HTTP routes of the first release, which prod/format0/client lists.
// Appends, reads and deletions become requests to today's handler, and so share its tokens, its
// memory bounds and its forwarding to other stars.
package routes

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"net/http"
	"slices"
	"strconv"

	"nova/core/keys"
	"nova/core/serve"
	"nova/internal/format0"
	"nova/prod/daemon"
	"nova/prod/format0/client"
	"nova/prod/front"
	"nova/prod/internal/access"
	"nova/prod/internal/unfinished"
	"nova/prod/s2"
)

type handler struct {
	config  front.Config
	today   http.Handler
	session *daemon.Session
}

type route = func(*handler, http.ResponseWriter, *http.Request) error

var routes = map[string]route{
	"GET /v1/streams":    counted((*handler).list),
	"POST /v1/streams":   counted((*handler).create),
	"DELETE /v1/streams": (*handler).remove,
	"GET /v1/records":    (*handler).read,
	"POST /v1/records":   (*handler).append,
	"POST /v1/trim":      counted((*handler).trim),
}

// counted is a route that is not relayed, and so must count its requests as open for their tenant.
func counted(serve route) route {
	return func(h *handler, w http.ResponseWriter, r *http.Request) error {
		rights, err := h.authenticate(r)
		kind := rights.KindOf()
		if err == nil {
			err = h.config.Tenants.Open(rights.Tenant, kind)
		}
		if err != nil {
			return err
		}
		defer h.config.Tenants.Close(rights.Tenant, kind)
		return serve(h, w, r)
	}
}

// Patterns returns the method and path of each old route.
func Patterns() []string { return slices.Sorted(maps.Keys(routes)) }

// New returns front.New(config) with the old routes added.
func New(config front.Config, session *daemon.Session) http.Handler {
	config.Tenants, config.Log = cmp.Or(config.Tenants, &access.Tenants{}), cmp.Or(config.Log, slog.New(slog.DiscardHandler))
	h := &handler{config: config, today: front.New(config), session: session}
	honoured := map[string][]string{"GET /v1/records": {"from", "limit"}, "POST /v1/trim": {"before"}}
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		route := routes[r.Method+" "+r.URL.Path]
		if route == nil || h.isS2(r) {
			h.today.ServeHTTP(w, r)
			return
		}
		r.Header.Del(access.ClientHeader) // No server forwards these routes, and their senders are not checked.
		w.Header().Set("Cache-Control", "no-store")
		r.Pattern = r.Method + " " + r.URL.Path // Metrics are labelled with it.
		if _, token, ok := r.BasicAuth(); ok {  // Old clients know no tokens, but send the password of their URL.
			r.Header.Set("Authorization", "Bearer "+token)
		}
		err := s2.CheckConditions(r, append([]string{"bucket", "name"}, honoured[r.Pattern]...)...)
		if err == nil {
			err = route(h, w, r)
		}
		if err != nil {
			if r.ProtoMajor == 1 && r.ContentLength < 0 { // The answer must not wait for an idle body.
				w.Header().Set("Connection", "close")
			}
			status, p := problem(err)
			answer(w, status, p)
		}
	})
}

// isS2 tells a request of the S2 API from an old one with the same path.
func (h *handler) isS2(r *http.Request) bool {
	_, noBasin := s2.RequestBasin(r, h.config.Domain)
	q := r.URL.Query()
	return noBasin == nil || r.Header.Get("S2-Basin") != "" || q.Has("prefix") || q.Has("start_after") || r.URL.Path == "/v1/streams" && q.Has("limit")
}

// authenticate returns what the sender of a request may do.
func (h *handler) authenticate(r *http.Request) (front.Rights, error) {
	rights, err := h.config.Authenticate(r)
	if err == nil && rights.AutoPrefix != "" {
		err = s2.Errorf(s2.CodePermissionDenied, "a token with auto_prefix_streams works only with the S2 API: send the header S2-Basin to /v1/streams")
	}
	return rights, err
}

// address returns the stream that a request names, if the sender may do so with it.
func (h *handler) address(r *http.Request, to s2.Op) (front.Address, error) {
	q := r.URL.Query()
	at := front.Address{Basin: format0.Basin(q.Get("bucket")), Stream: format0.Stream(q.Get("name"))}
	rights, err := h.authenticate(r)
	if err == nil {
		err = rights.Check(at.Basin, at.Stream, to)
	}
	if err == nil && at.Stream == "" {
		err = badRequest("the request names no stream: add name=…")
	}
	return at, err
}

// find is address for a stream that must exist.
func (h *handler) find(r *http.Request, to s2.Op) (at front.Address, info daemon.Info, err error) {
	if at, err = h.address(r, to); err == nil {
		info, err = h.info(r, at)
	}
	if err == nil {
		err = unfinished.Stream(&info.Stream).Admit("", at.Stream)
	}
	if err != nil {
		rights, unchecked := h.authenticate(r) // Only the check of an issued token can fail now.
		unfinished.Count(err, rights.Tenant != nil || unchecked != nil)
	}
	return at, info, err
}

func (h *handler) info(r *http.Request, at front.Address) (daemon.Info, error) {
	id, err := h.session.Lookup(r.Context(), at.Basin, at.Stream)
	if daemon.Reason(err) == serve.NoStream { // The read of the basin fails if the metastore was emptied.
		_, unread := h.session.Get(r.Context(), keys.Basin(at.Basin))
		err = cmp.Or(unread, err)
	}
	if err != nil {
		return daemon.Info{}, err
	}
	return h.session.Info(r.Context(), id)
}

func number(r *http.Request, field string) (uint64, error) {
	text := r.URL.Query().Get(field)
	n, err := strconv.ParseUint(cmp.Or(text, "0"), 10, 64)
	if err != nil {
		return 0, badRequest("%s=%.40q is no sequence number", field, text)
	}
	return n, nil
}

func answer[T client.Stream | client.Appended | *client.Problem](w http.ResponseWriter, status int, body T) {
	w.Header().Set("Content-Type", client.TypeJSON)
	w.WriteHeader(status)
	_ = json.NewEncoder(w).Encode(body) // An error means that the client has gone.
}

func badRequest(text string, args ...any) error {
	return &client.Problem{Code: client.CodeBadRequest, Text: fmt.Sprintf(text, args...)}
}

var statuses = map[client.Code]int{
	client.CodeBadRequest:  http.StatusBadRequest,
	client.CodeNotFound:    http.StatusNotFound,
	client.CodeExists:      http.StatusConflict,
	client.CodeTrimmed:     http.StatusGone,
	client.CodeLost:        http.StatusGone,
	client.CodeUnknown:     http.StatusInternalServerError,
	client.CodeUnavailable: http.StatusServiceUnavailable,
}

// problem returns an error as old clients expect it.
func problem(err error) (status int, p *client.Problem) {
	p, ok := errors.AsType[*client.Problem](err)
	if !ok {
		p = &client.Problem{Code: codeOf(err), Text: err.Error()}
	}
	if e, ok := errors.AsType[*s2.Error](err); ok && (e.Code == s2.CodeAuthn || e.Code == s2.CodePermissionDenied) {
		return e.Status, p
	}
	return statuses[p.Code], p
}

func codeOf(err error) client.Code {
	e, _ := errors.AsType[*s2.Error](err)
	switch reason := daemon.Reason(err); {
	case reason == serve.NoStream || reason == serve.Deleted:
		return client.CodeNotFound
	case reason == serve.Trimmed:
		return client.CodeTrimmed
	case e == nil || e.Code == s2.CodeOther:
		return client.CodeUnknown
	case e.Status == http.StatusNotFound:
		return client.CodeNotFound
	case e.Code == s2.CodeExists:
		return client.CodeExists
	case e.Code == s2.CodeLost:
		return client.CodeLost
	case e.Retryable():
		return client.CodeUnavailable
	}
	return client.CodeBadRequest
}
