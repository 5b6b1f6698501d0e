package conformance_test

import (
	"encoding/json"
	"io"
	"log"
	"maps"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/s3"

	"nova/internal/testkit/embeddedtest"
	"nova/internal/testkit/tier"
	"nova/prod/conformance"
	"nova/prod/store"
)

func TestCheck(t *testing.T) {
	tier.Processes(t)
	stack := embeddedtest.Start(t, "bucket")
	to, err := url.Parse(stack.S3.URL)
	if err != nil {
		t.Fatal(err)
	}
	gateway := &httputil.ReverseProxy{Rewrite: func(r *httputil.ProxyRequest) { r.SetURL(to); r.Out.Host = r.In.Host }, ErrorLog: log.New(io.Discard, "", 0)}
	direct := store.Config{URL: stack.S3.URL, AccessKey: stack.S3.AccessKey, SecretKey: stack.S3.SecretKey}
	answer := func(w http.ResponseWriter, status int, text string) {
		w.WriteHeader(status)
		_, _ = io.WriteString(w, text)
	}
	// The condition is signed, so a store that ignores it is one whose refusals turn into successes.
	ignoring := func(method string) func(http.ResponseWriter, *http.Request, *httptest.ResponseRecorder) bool {
		return func(w http.ResponseWriter, r *http.Request, honest *httptest.ResponseRecorder) bool {
			ignored := r.Method == method && honest.Code == http.StatusPreconditionFailed
			if ignored {
				w.Header().Set("Etag", "tag")
				answer(w, 200, "<Result><Key>"+strings.TrimPrefix(r.URL.Path, "/bucket/")+"</Key></Result>") // Ceph 16 gives no tag.
			}
			return ignored
		}
	}
	for name, c := range map[string]struct {
		quirk       func(w http.ResponseWriter, r *http.Request, honest *httptest.ResponseRecorder) (answered bool)
		need, cause string
		result      conformance.Result
	}{
		"unsafe uploads": {ignoring(http.MethodPost), "create-once on complete", "in one request", conformance.Unused},
		"overwrites":     {ignoring(http.MethodPut), "create-once on put", "a second put of a key was answered", conformance.Failed},
		"omits keys": {func(w http.ResponseWriter, r *http.Request, _ *httptest.ResponseRecorder) bool {
			after := r.URL.Query().Has("start-after")
			if after {
				answer(w, 200, "<ListBucketResult><IsTruncated>false</IsTruncated></ListBucketResult>")
			}
			return after
		}, "complete listings", `a listing after "a/1" gave the keys []`, conformance.Failed},
		"403 for a missing key": {func(w http.ResponseWriter, r *http.Request, honest *httptest.ResponseRecorder) bool {
			missing := honest.Code == http.StatusNotFound && r.URL.Path != "/bucket"
			if missing {
				answer(w, 403, "<Error><Code>AccessDenied</Code></Error>")
			}
			return missing
		}, "what is absent", "answered 403, not 404", conformance.Failed},
		"a wrong clock": {func(_ http.ResponseWriter, _ *http.Request, honest *httptest.ResponseRecorder) bool {
			honest.Header().Set("Date", time.Now().Add(-2*time.Minute).UTC().Format(http.TimeFormat))
			return false
		}, "clocks", "synchronize", conformance.Failed},
	} {
		t.Run(name, func(t *testing.T) {
			front := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				honest := httptest.NewRecorder()
				if gateway.ServeHTTP(honest, r); !c.quirk(w, r, honest) {
					maps.Copy(w.Header(), honest.Header())
					answer(w, honest.Code, honest.Body.String())
				}
			}))
			defer front.Close()
			config := direct
			config.URL = front.URL
			r, err := conformance.Check(t.Context(), config, "bucket")
			if err != nil || r.Passed != (c.result != conformance.Failed) || !slices.ContainsFunc(r.Needs, func(n conformance.Need) bool {
				return strings.Contains(n.Name, c.need) && n.Result == c.result && strings.Contains(n.Cause, c.cause)
			}) {
				t.Errorf("%v: %+v", err, r)
			}
			if r.Passed && (len(r.Latencies) != 4 || r.SkewMs == nil) {
				t.Errorf("the report lacks latencies or the skew: %+v", r)
			}
			if text, _ := json.Marshal(r); strings.Contains(string(text), direct.SecretKey) || strings.Contains(string(text), "Signature=") {
				t.Errorf("the report has a secret: %s", text)
			}
			left, err := stack.S3.Client().ListObjectsV2(t.Context(), &s3.ListObjectsV2Input{Bucket: new("bucket")})
			if err != nil || len(left.Contents) > 0 {
				t.Fatalf("objects are left: %v %+v", err, len(left.Contents))
			}
			if left, err := stack.S3.Client().ListMultipartUploads(t.Context(), &s3.ListMultipartUploadsInput{Bucket: new("bucket")}); err != nil || len(left.Uploads) > 0 {
				t.Fatalf("uploads are left: %v %+v", err, left.Uploads)
			}
		})
	}
	if r, err := conformance.Check(t.Context(), direct, "absent"); err != nil || r.Passed || !strings.Contains(r.Needs[0].Cause, "there is no bucket") {
		t.Errorf("%v: %+v", err, r)
	}
}
