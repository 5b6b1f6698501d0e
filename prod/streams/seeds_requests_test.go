package streams

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/http/httptrace"
	"net/url"
	"reflect"
	"slices"
	"strings"
	"time"

	"nova/internal/testkit/steptest"
	"nova/prod/s2"
)

// These stand for the two refusals that have no code.
const mismatch, outOfRange s2.Code = "412", "416"

// question is a request, and what the model expects of it. If there are several reasons to refuse it, any will do.
type question struct {
	*seed
	method, target, body string
	header               http.Header
	token                *modelToken // nil: an administrator sends it
	recovery             string
	calm                 bool // no fault is injected

	refusals []s2.Code
	refused  bool        // it must not succeed
	ifDone   s2.Code     // the refusal of a repetition whose earlier try has had its effect
	tookHold func() bool // for a request that must not be repeated then

	repeated bool
	server   int // of the last try
	answer   *httptest.ResponseRecorder
}

// ask draws the sender of a request about the current stream, whose name replaces a * in the target.
func (s *seed) ask(method, target, body string) *question {
	q := &question{seed: s, method: method, body: body, header: http.Header{"S2-Basin": {s.at.Basin}}}
	q.target = "/v1" + strings.Replace(target, "*", url.PathEscape(s.at.Stream), 1)
	if t := s.tokens[steptest.Pick(s.Case, "sender", "", "t0", "", "t1")]; t != nil && t.secret != "" {
		q.token = t
		q.header.Set("Authorization", "Bearer "+t.secret)
		q.refuse(!t.valid, s2.CodeAuthn)
	}
	return q
}

// mayRecover lets a recovery be the sender.
func (q *question) mayRecover() {
	if q.recovers && q.token == nil {
		q.recovery = steptest.Pick(q.Case, "recovery", "", "r1", "r1", "r2")
		q.header.Set(s2.RecoveryHeader, q.recovery)
	}
}

func (q *question) mayRefuse(applies bool, code s2.Code) {
	if applies {
		q.refusals = append(q.refusals, code)
	}
}

func (q *question) refuse(applies bool, code s2.Code) {
	q.mayRefuse(applies, code)
	q.refused = q.refused || applies
}

// needs expects a refusal unless the sender may do all of some operations. An empty name stands for none.
func (q *question) needs(basin, stream string, ops ...s2.Op) {
	for _, op := range ops {
		q.refuse(!q.token.allows(basin, stream, op), s2.CodePermissionDenied)
	}
}

// errs reports whether the client makes a mistake, and expects its refusal.
func (q *question) errs(mistake string, code s2.Code) bool {
	errs := q.Below(mistake, 16) == 9
	q.refuse(errs, code)
	return errs
}

func (q *question) maySpoil(header, value string, code s2.Code) {
	if q.errs("a wrong "+header, code) {
		q.header.Set(header, value)
	}
}

// send reports whether the request has had its effect.
func (q *question) send() bool {
	if q.body != "" {
		q.maySpoil("Content-Type", "image/png", s2.CodeMediaType)
	}
	if strings.HasPrefix(q.target, "/v1/streams") {
		q.maySpoil("S2-Basin", "?", s2.CodeBadHeader)
	}
	if strings.HasPrefix(q.target, "/v1/streams/") && q.errs("too long a name", s2.CodeBadPath) {
		q.target = strings.Replace(q.target, "/streams/", "/streams/"+strings.Repeat("a", 600), 1)
	}
	if q.calm {
		q.try(q.Context())
	} else {
		q.withFault(q.try)
	}
	for q.answer.Code >= 500 && q.answer.Code != http.StatusNotImplemented && q.isShaken() && (!q.repeated || !q.isOneOf(q.refusals...)) {
		time.Sleep(time.Second)
		if q.tookHold != nil {
			time.Sleep(2 * q.longestTry) // The star backs off, also for earlier requests, and may yet write the records.
		}
		q.repeated = true
		if q.tookHold != nil && q.tookHold() {
			if q.refused || q.isOneOf(s2.CodeHotServer) {
				q.Fatalf("the request has had its effect. Reasons against it: %v", q.refusals)
			}
			return true
		}
		q.try(q.Context())
	}
	done := q.succeeded() || q.repeated && !q.refused && q.ifDone != "" && q.isOneOf(q.ifDone)
	if done && q.refused || !done && !q.isOneOf(q.refusals...) {
		q.Fatalf("%s %s: status %d, %.300s; the model's refusals are %v", q.method, q.target, q.answer.Code, q.answer.Body, q.refusals)
	}
	return done
}

func (q *question) succeeded() bool { return q.answer.Code < 300 }

func (q *question) try(ctx context.Context) {
	r := httptest.NewRequestWithContext(ctx, q.method, q.target, strings.NewReader(q.body))
	r.Header, r.RemoteAddr = q.header.Clone(), "proxy"
	r.Header.Set("X-Forwarded-For", "client")
	if q.body == "" {
		r.Body = http.NoBody
	} else if q.rarely("chunked") {
		r.ContentLength = -1
	}
	began := time.Now()
	q.server = q.Below("server", 2)
	q.answer = record(q.handlers[q.server], r)
	q.longestTry = max(q.longestTry, time.Since(began))
	if q.method == "GET" && ctx.Err() != nil { // Nobody is left to see that the answer breaks off.
		q.answer.Code = brokenOff
	}
	q.Logf("%s %s: %d %.160q, for %v %.300q", q.method, q.target, q.answer.Code, q.answer.Body, q.header, q.body)
}

const brokenOff = 599

func record(h http.Handler, r *http.Request) (w *httptest.ResponseRecorder) {
	w = httptest.NewRecorder()
	defer func() {
		if p := recover(); p == any(http.ErrAbortHandler) {
			w.Code = brokenOff
		} else if p != nil {
			panic(p)
		}
	}()
	h.ServeHTTP(w, r)
	return w
}

// RoundTrip carries a request from one server to the other.
func (s *seed) RoundTrip(r *http.Request) (*http.Response, error) {
	httptrace.ContextClientTrace(r.Context()).WroteHeaders()
	in := r.Clone(r.Context())
	in.RemoteAddr = "peer"
	in.Body = cmp.Or[io.ReadCloser](r.Body, http.NoBody)
	w := record(s.handlers[slices.Index(serverNames, r.URL.Host)], in)
	if w.Code == brokenOff {
		return nil, io.ErrUnexpectedEOF
	}
	answer := w.Result()
	answer.Request = r
	return answer, nil
}

func (q *question) isOneOf(codes ...s2.Code) bool {
	return slices.Contains(codes, cmp.Or(said(s2.DecodeError(q.answer.Code, q.answer.Body.Bytes())), s2.Code(fmt.Sprint(q.answer.Code))))
}

// answers returns the JSON values of an answer.
func answers[T any](q *question) (all []T) {
	for d := json.NewDecoder(q.answer.Body); ; {
		var v T
		err := d.Decode(&v)
		if errors.Is(err, io.EOF) {
			return all
		}
		must(q, err)
		all = append(all, v)
	}
}

func (s *seed) json(v any) string {
	text, err := json.Marshal(v)
	must(s, err)
	return string(text)
}

func (s *seed) same(what string, want, got any) {
	s.Helper()
	if !reflect.DeepEqual(want, got) {
		s.Fatalf("%s: the model has %.1000s, and the server %.1000s", what, s.json(want), s.json(got))
	}
}

// stray asks for what Nova does not have.
func (s *seed) stray() {
	path, method := steptest.Pick(s.Case, "path", "/", "/metrics", "/v1/stream"), steptest.Pick(s.Case, "method", "GET", "DELETE")
	r, browses := httptest.NewRequest(method, path, nil), s.either("a browser")
	unknown, status := steptest.Pick[int64](s.Case, "unknown headers", 0, 1, 101), http.StatusBadRequest
	for i := range unknown {
		r.Header.Set(fmt.Sprint("S2-New-", i), "1")
	}
	if browses {
		r.Header.Set("Accept", "text/html")
	}
	if browses && method == "GET" && path == "/" {
		status = http.StatusFound
	}
	s.same("the status", status, record(s.handlers[0], r).Code)
	s.same("unknown headers", unknown, s.counted.Swap(0))
}
