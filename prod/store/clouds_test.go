package store_test

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"nova/core"
	"nova/internal/retry"
	"nova/prod/driver"
	"nova/prod/store"
	"nova/prod/store/azure"
	"nova/prod/store/gcs"
)

// cloudStore is a store of gs or az whose requests a handler on loopback answers.
func cloudStore(t *testing.T, scheme string, c store.Config, h http.HandlerFunc) *store.Store {
	t.Setenv("GOOGLE_APPLICATION_CREDENTIALS", "")
	t.Setenv("AZURE_STORAGE_ACCOUNT", "account")
	t.Setenv("AZURE_STORAGE_KEY", "a2V5")
	srv := httptest.NewServer(h)
	t.Cleanup(srv.Close)
	var err error
	if scheme == "gs" {
		c.Cloud, err = gcs.Connect(t.Context(), srv.URL, nil)
	} else {
		c.Cloud, err = azure.Connect(t.Context(), "", srv.URL, nil)
	}
	must(t, err)
	return connect(t, c, store.Bucket{Name: "bucket"})
}

// cloudError answers in the form of both providers. Without a code it is a proxy's answer.
func cloudError(w http.ResponseWriter, status int, code, message string) {
	w.Header().Set("X-Ms-Error-Code", code)
	if w.WriteHeader(status); code != "" {
		_, _ = fmt.Fprintf(w, `{"error": {"message": %q, "errors": [{"reason": %q}]}}`, message, code)
	}
}

// Spec G10, C5, C41.
func TestOutcomesOfClouds(t *testing.T) {
	create, read, list := core.Create(obj, nil, soon()), core.ReadRange(obj, 0, 1), core.List(obj.Store, "", "", 1)
	for _, c := range []struct {
		scheme        string
		op            core.Op
		status        int
		code, message string
		want          core.Outcome
		throttled     bool
	}{
		{"gs", create, 412, "conditionNotMet", "A Pre-Condition has failed.", core.Exists, false},
		{"gs", create, 412, "conditionNotMet", "This token needs uniform access.", core.Refused, false},
		{"gs", create, 412, "orgPolicyConstraintFailed", "", core.Refused, false},
		{"gs", create, 412, "", "", core.Unknown, false},
		{"gs", create, 400, "invalid", `Provided CRC32C "a" doesn't match`, core.Damaged, false},
		{"gs", create, 404, "notFound", "The specified bucket does not exist.", core.Refused, false},
		{"gs", create, 401, "authError", "", core.Refused, false},
		{"gs", create, 408, "requestTimeout", "", core.Unknown, false},
		{"gs", create, 503, "backendError", "", core.Unknown, true},
		{"gs", create, 403, "rateLimitExceeded", "", core.Unknown, true},
		{"gs", create, 200, "", "", core.Unknown, false},
		{"gs", read, 404, "notFound", "No such object", core.Absent, false},
		{"gs", read, 404, "notFound", "The specified bucket does not exist.", core.Refused, false},
		{"gs", read, 404, "", "", core.Unknown, false},
		{"gs", read, 416, "", "", core.OutOfRange, false},
		{"gs", read, 429, "rateLimitExceeded", "", core.Unknown, true},
		{"gs", core.Delete(obj), 404, "notFound", "", core.OK, false},
		{"gs", core.Delete(obj), 404, "", "", core.Unknown, false},
		{"gs", list, 404, "notFound", "", core.Refused, false},
		{"gs", list, 200, "other JSON", "", core.Unknown, false},
		{"az", create, 409, "BlobAlreadyExists", "", core.Exists, false},
		{"az", create, 412, "ConditionNotMet", "", core.Exists, false},
		{"az", create, 409, "BlobImmutableDueToPolicy", "", core.Refused, false},
		{"az", create, 409, "", "", core.Unknown, false},
		{"az", create, 400, "Md5Mismatch", "", core.Damaged, false},
		{"az", create, 403, "AuthenticationFailed", "", core.Refused, false},
		{"az", create, 500, "OperationTimedOut", "", core.Unknown, true},
		{"az", create, 503, "ServerBusy", "", core.Unknown, true},
		{"az", create, 200, "", "", core.Unknown, false},
		{"az", read, 404, "BlobNotFound", "", core.Absent, false},
		{"az", read, 404, "ContainerNotFound", "", core.Refused, false},
		{"az", read, 404, "", "", core.Unknown, false},
		{"az", read, 416, "InvalidRange", "", core.OutOfRange, false},
		{"az", core.Stat(obj), 404, "BlobNotFound", "", core.Absent, false},
		{"az", core.Delete(obj), 404, "BlobNotFound", "", core.OK, false},
		{"az", list, 200, "", "", core.Unknown, false},
	} {
		s := cloudStore(t, c.scheme, store.Config{}, func(w http.ResponseWriter, _ *http.Request) { cloudError(w, c.status, c.code, c.message) })
		r, err := s.Do(retry.Once(t.Context()), c.op, body("x"))
		f, _ := errors.AsType[*store.Fault](err)
		if r.Outcome != c.want || (f != nil && f.Throttled()) != c.throttled {
			t.Errorf("%s: %s answered %d %s: %s, want %s: %v", c.scheme, c.op.Kind, c.status, c.code, r.Outcome, c.want, err)
		}
	}
}

// Spec G3.
func TestGoogleGetsNoWholeRequestThatIsLateOrShort(t *testing.T) {
	var skew atomic.Int64
	var whole atomic.Int32
	now := func() core.Ms { return core.Ms(time.Now().UnixMilli() + skew.Load()) }
	t.Cleanup(func() { // The server has closed by now.
		if whole.Load() > 0 {
			t.Error("a request has arrived with its last boundary")
		}
	})
	s := cloudStore(t, "gs", store.Config{Now: now}, func(_ http.ResponseWriter, r *http.Request) {
		if sent, _ := io.ReadAll(r.Body); strings.HasSuffix(string(sent), "--\r\n") {
			whole.Add(1)
		}
	})
	large := strings.Repeat("x", 1<<20)
	short := body(large)
	short.N++
	do(t, s, core.Create(obj, nil, soon()), short, core.Unknown)
	suspended := bodyFrom(large, func(r io.Reader) io.Reader { skew.Store(time.Hour.Milliseconds()); return r })
	do(t, s, core.Create(obj, nil, soon()), suspended, core.Unknown)
	if r, err := s.Do(t.Context(), core.Create(obj, nil, soon()), body("x")); r.Outcome != core.Refused || !errors.Is(err, driver.ErrNotSent) {
		t.Error(r.Outcome, err)
	}
}

// Spec A2, G3.
func TestAzureSignsOneBlobUntilNotAfter(t *testing.T) {
	until := soon()
	s := cloudStore(t, "az", store.Config{}, func(_ http.ResponseWriter, r *http.Request) {
		q := r.URL.Query()
		if q.Get("se") != time.UnixMilli(int64(until)).UTC().Format(time.RFC3339) || q.Get("sr")+q.Get("sp") != "bw" || !q.Has("st") || r.Header.Get("Content-Md5") == "" {
			t.Error(r.URL, r.Header)
		}
		panic(http.ErrAbortHandler)
	})
	if _, err := s.Do(t.Context(), core.Create(obj, nil, until), body("x")); err == nil || strings.Contains(err.Error(), "sig=") {
		t.Error(err)
	}
}
