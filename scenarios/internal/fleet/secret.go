package fleet

import (
	"cmp"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
)

// Secret is the secret that the store demands of one process. The S3 server's own never changes, so
// the process's proxy checks each signature, and replaces it.
type Secret struct {
	AccessKey string

	demanded atomic.Pointer[string]
	ofServer string
	next     http.RoundTripper
}

// DemandSecret is called before the process starts.
func (p *Process) DemandSecret(secret string) *Secret {
	s := &Secret{AccessKey: p.fleet.s3.AccessKey, ofServer: p.fleet.s3.SecretKey, next: p.proxy.forward.Transport}
	s.Change(secret)
	p.proxy.forward.Transport = s
	return s
}

// StoreURL is the address of the S3 server itself, which takes the secret of Run.
func (f *Fleet) StoreURL() string { return f.s3.URL }

// Change has the store refuse the previous secret.
func (s *Secret) Change(secret string) { s.demanded.Store(&secret) }

// RoundTrip implements http.RoundTripper.
func (s *Secret) RoundTrip(r *http.Request) (*http.Response, error) {
	right, header := signature(r, *s.demanded.Load()), r.Header.Get("Authorization")
	if !strings.Contains(header+r.URL.RawQuery, right) {
		if r.Body != nil {
			_, _ = io.Copy(io.Discard, r.Body) // Otherwise the sender may miss the answer.
		}
		refusal := httptest.NewRecorder()
		http.Error(refusal, "<Error><Code>SignatureDoesNotMatch</Code></Error>", http.StatusForbidden)
		return refusal.Result(), nil
	}
	resign := strings.NewReplacer(right, signature(r, s.ofServer)).Replace
	r = r.Clone(r.Context())
	r.URL.RawQuery = resign(r.URL.RawQuery)
	if header != "" {
		r.Header.Set("Authorization", resign(header))
	}
	return s.next.RoundTrip(r)
}

// signature computes AWS's signature of version 4, for a request that has one in its header or its query.
func signature(r *http.Request, secret string) string {
	query := r.URL.Query()
	query.Del("X-Amz-Signature")
	field := func(name string) string {
		_, rest, _ := strings.Cut(r.Header.Get("Authorization"), name+"=")
		value, _, _ := strings.Cut(rest, ",")
		return cmp.Or(value, query.Get("X-Amz-"+name), r.Header.Get("X-Amz-"+name))
	}
	headers := r.Header.Clone()
	headers.Set("Host", r.Host)
	headers.Set("Content-Length", fmt.Sprint(r.ContentLength))
	lines := []string{r.Method, r.URL.EscapedPath(), strings.ReplaceAll(query.Encode(), "+", "%20")}
	for name := range strings.SplitSeq(field("SignedHeaders"), ";") {
		lines = append(lines, name+":"+headers.Get(name))
	}
	lines = append(lines, "", field("SignedHeaders"), cmp.Or(field("Content-Sha256"), "UNSIGNED-PAYLOAD"))
	_, scope, _ := strings.Cut(field("Credential"), "/")
	signed := fmt.Sprintf("AWS4-HMAC-SHA256\n%s\n%s\n%x", field("Date"), scope, sha256.Sum256([]byte(strings.Join(lines, "\n"))))
	key := []byte("AWS4" + secret)
	for _, part := range append(strings.Split(scope, "/"), signed) {
		mac := hmac.New(sha256.New, key)
		mac.Write([]byte(part))
		key = mac.Sum(nil)
	}
	return hex.EncodeToString(key)
}
