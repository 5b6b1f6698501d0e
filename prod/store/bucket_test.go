package store_test

import (
	"bytes"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"regexp"
	"strings"
	"sync"
	"testing"

	"nova/core"
	"nova/internal/testkit/tier"
	"nova/prod/store"
)

// aws is the embedded gateway with what AWS does differently.
type aws struct {
	t   *testing.T
	url string

	mu        sync.Mutex
	sizes     map[string]int64 // of objects that were put, by path
	sent      int64            // bytes of all bodies
	copies    int              // parts that were to be copied
	copiesNot bool             // it copies none
	version   string           // of every object that is put
	lifecycle string           // the bucket's rules, or the code of an error
	aged      bool             // every object is from last year
}

func newAWS(t *testing.T) *aws {
	t.Helper()
	to, err := url.Parse(stack.S3.URL)
	if err != nil {
		t.Fatal(err)
	}
	a := &aws{t: t, sizes: map[string]int64{}, lifecycle: "NoSuchLifecycleConfiguration"}
	gateway := &httputil.ReverseProxy{Rewrite: func(r *httputil.ProxyRequest) {
		r.SetURL(to)
		r.Out.Host = r.In.Host // it is signed
	}, ModifyResponse: a.answer}
	srv := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if !a.first(w, r) {
			gateway.ServeHTTP(w, r)
		}
	}))
	t.Cleanup(srv.Close)
	a.url = srv.URL
	return a
}

// first answers what the gateway would answer in another way.
func (a *aws) first(w http.ResponseWriter, r *http.Request) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.sent += max(0, r.ContentLength)
	q := r.URL.Query()
	if r.Method == http.MethodPut && !q.Has("uploadId") {
		a.sizes[r.URL.Path] = r.ContentLength
	}
	if from := r.Header.Get("X-Amz-Copy-Source"); from != "" {
		a.copies++
		switch size := a.sizes["/"+strings.TrimPrefix(from, "/")]; {
		case a.copiesNot:
			problem(w, r, 501, "NotImplemented")
			return true
		case size <= 5_000_000: // "You can copy a range only if the source object is greater than 5 MB."
			problem(w, r, 400, "InvalidRequest")
			return true
		}
	}
	if q.Has("lifecycle") {
		if strings.HasPrefix(a.lifecycle, "<") {
			fmt.Fprintf(w, `<LifecycleConfiguration>%s</LifecycleConfiguration>`, a.lifecycle)
			return true
		}
		problem(w, r, map[string]int{"AccessDenied": 403, "NoSuchLifecycleConfiguration": 404}[a.lifecycle], a.lifecycle)
		return true
	}
	return false
}

var modified = regexp.MustCompile(`<LastModified>20\d\d`)

// answer changes what the gateway answers.
func (a *aws) answer(resp *http.Response) error {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.version != "" && resp.Request.Method == http.MethodPut {
		resp.Header.Set("X-Amz-Version-Id", a.version)
	}
	if a.version != "" && resp.Request.Method == http.MethodDelete {
		resp.Header.Set("X-Amz-Delete-Marker", "true")
	}
	if a.aged && resp.Request.URL.Query().Has("list-type") {
		b, err := io.ReadAll(resp.Body)
		if err != nil {
			return err
		}
		b = modified.ReplaceAll(b, []byte("<LastModified>2001"))
		resp.Body = io.NopCloser(bytes.NewReader(b))
		resp.ContentLength = int64(len(b))
		resp.Header.Set("Content-Length", fmt.Sprint(len(b)))
	}
	return nil
}

// probe probes bucket "aws" as a new process does.
func (a *aws) probe() (store.Abilities, string, error) {
	a.t.Helper()
	var log strings.Builder
	e, err := store.Connect(store.Config{URL: a.url, Region: stack.S3.Region, AccessKey: stack.S3.AccessKey, SecretKey: stack.S3.SecretKey,
		Log: slog.New(slog.NewTextHandler(&log, nil))})
	if err != nil {
		a.t.Fatal(err)
	}
	defer e.Close()
	s, err := e.Store("aws", store.Bucket{Name: "aws"})
	if err != nil {
		a.t.Fatal(err)
	}
	can, err := s.Probe(a.t.Context())
	if err == nil && can.Copyable != s.Copies("aws") {
		a.t.Errorf("the probe says %v, and the store %v", can.Copyable, s.Copies("aws"))
	}
	return can, log.String(), err
}

// forget deletes what the probes have written down of bucket "aws".
func (a *aws) forget() {
	a.t.Helper()
	e, err := store.Connect(store.Config{URL: a.url, Region: stack.S3.Region, AccessKey: stack.S3.AccessKey, SecretKey: stack.S3.SecretKey})
	if err != nil {
		a.t.Fatal(err)
	}
	defer e.Close()
	s, _ := e.Store("aws", store.Bucket{Name: "aws"})
	do(a.t, s, core.Delete(core.Obj{Store: "aws", Key: store.CopiesKey}), nil, core.OK)
}

// Spec B6: AWS copies ranges only out of large objects. The probe sends one, and keeps the answer in
// the bucket until it is old
func TestProbeCopiesOutOfALargeObjectOnce(t *testing.T) {
	tier.Long(t)
	a := newAWS(t)
	defer a.forget()
	ask := func(what string, copyable, asked bool) {
		t.Helper()
		a.sent, a.copies = 0, 0
		can, _, err := a.probe()
		if err != nil || can.Copyable != copyable || (a.copies > 0) != asked || (a.sent > 1<<20) != asked {
			t.Errorf("%s: %+v, %v; %d parts were to be copied and %d bytes sent, want copyable %v, asked %v", what, can, err, a.copies, a.sent, copyable, asked)
		}
	}
	ask("the first process", true, true)
	ask("the second process", true, false)
	a.copiesNot = true
	ask("the answer has changed, and nobody knows", true, false)
	a.forget()
	ask("the answer was deleted", false, true)
	ask("the process after that", false, false)
	a.copiesNot, a.aged = false, true
	ask("the answer is old: this process drops it", false, false)
	a.aged = false
	ask("the process after that asks", true, true)
}

// The answer that is kept may be out of date: the first part that is refused corrects it
// for the process.
//
// Spec R10.
func TestACopyThatTheServerLacksIsTheLast(t *testing.T) {
	s := fakeStore(t, func(w http.ResponseWriter, r *http.Request) { problem(w, r, 501, "NotImplemented") })
	if !s.Copies("st") {
		t.Error("before")
	}
	do(t, s, core.CopyPart(obj, "u", 1, source, soon()), nil, core.Refused)
	if s.Copies("st") {
		t.Error("after")
	}
}

// Spec B7: A new cluster refuses a versioned bucket, unless a rule is seen to expire old versions or
// `--s3-allow-versioning` is given. If a policy hides the versioning, it only warns
func TestProbeSeesVersionsInTheAnswerToAPut(t *testing.T) {
	a := newAWS(t)
	defer a.forget()
	for version, refused := range map[string]bool{"null": false, "3sL4kqtJlcpXroDTDmJ": true} {
		a.version = version
		if _, _, err := a.probe(); (err != nil) != refused || refused && !strings.Contains(err.Error(), "versioning is on") {
			t.Errorf("version %s: %v", version, err)
		}
	}
}

// Spec B8: A bucket is refused whose lifecycle rules expire live objects, or on S3 archive them,
// unless `--s3-allow-unsafe-lifecycle` is given. A new cluster also refuses rules that it may not read.
// Azure's are never read
func TestProbeReadsLifecycleRules(t *testing.T) {
	tier.Long(t)
	a := newAWS(t)
	defer a.forget()
	rule := func(status, filter, action string) string {
		return fmt.Sprintf(`<Rule><ID>old-logs</ID><Status>%s</Status>%s%s</Rule>`, status, filter, action)
	}
	const expires, moves = `<Expiration><Days>30</Days></Expiration>`, `<Transition><Days>0</Days><StorageClass>GLACIER</StorageClass></Transition>`
	for _, c := range []struct{ rules, refused, warned string }{
		{rule("Enabled", `<Filter/>`, expires), "expires objects", ""},
		{rule("Enabled", `<Prefix></Prefix>`, expires), "expires objects", ""},
		{rule("Enabled", `<Filter><Prefix></Prefix></Filter>`, `<Expiration><Date>2030-01-01T00:00:00Z</Date></Expiration>`), "expires objects", ""},
		{rule("Enabled", `<Filter><ObjectSizeGreaterThan>5</ObjectSizeGreaterThan></Filter>`, expires), "expires objects", ""},
		{rule("Enabled", `<Filter><Prefix>da</Prefix></Filter>`, expires), "expires objects", ""},
		{rule("Enabled", `<Filter><And><Prefix>chain/x</Prefix><ObjectSizeLessThan>5</ObjectSizeLessThan></And></Filter>`, expires), "expires objects", ""},
		{rule("Enabled", `<Filter/>`, moves), "moves objects to class GLACIER", ""},
		{rule("Enabled", `<Filter/>`, strings.Replace(moves, "GLACIER", "STANDARD_IA", 1)), "", "a weekly scrub"},
		{rule("Enabled", `<Filter/>`, strings.Replace(moves, "GLACIER", "INTELLIGENT_TIERING", 1)), "class INTELLIGENT_TIERING,", ""},
		{rule("Enabled", `<Filter/>`, strings.Replace(moves, "GLACIER", "GLACIER_IR", 1)+moves), "class GLACIER,", ""},
		{rule("Disabled", `<Filter/>`, expires), "", ""},
		{rule("Enabled", `<Filter><Prefix>logs/</Prefix></Filter>`, expires), "", ""},
		{rule("Enabled", `<Filter><Tag><Key>k</Key><Value>v</Value></Tag></Filter>`, expires), "", ""},
		{rule("Enabled", `<Filter><And><Prefix></Prefix><Tag><Key>k</Key><Value>v</Value></Tag></And></Filter>`, expires), "", ""},
		{rule("Enabled", `<Filter/>`, `<AbortIncompleteMultipartUpload><DaysAfterInitiation>1</DaysAfterInitiation></AbortIncompleteMultipartUpload>`), "", ""},
		{rule("Enabled", `<Filter/>`, `<Expiration><ExpiredObjectDeleteMarker>true</ExpiredObjectDeleteMarker></Expiration>`), "", ""},
		{rule("Enabled", `<Filter/>`, `<NoncurrentVersionExpiration><NoncurrentDays>1</NoncurrentDays></NoncurrentVersionExpiration>`), "", ""},
		{"NoSuchLifecycleConfiguration", "", ""},
		{"AccessDenied", "", "s3:GetLifecycleConfiguration"},
	} {
		a.lifecycle = c.rules
		_, log, err := a.probe()
		if (err != nil) != (c.refused != "") || err != nil && (!strings.Contains(err.Error(), c.refused) || !strings.Contains(err.Error(), "old-logs")) {
			t.Errorf("%s: %v, want %q", c.rules, err, c.refused)
		}
		if (log != "") != (c.warned != "") || strings.Count(log, c.warned) != 1 && c.warned != "" {
			t.Errorf("%s: the log says %q, want %q", c.rules, log, c.warned)
		}
	}
}
