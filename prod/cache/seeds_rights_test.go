package cache

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"testing/iotest"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/credentials"
	"pgregory.net/rapid"

	"nova/internal/testkit/steptest"
)

// A configuration or a request is put together from parts, of which a few may be wrong. It is accepted if none
// is, and a request that is refused does not reach the store.
func TestSeedsOfRights(t *testing.T) {
	rapid.Check(t, steptest.Property(func(c *steptest.Case) {
		s := &rightsSeed{Case: c, prefix: steptest.Pick(c, "prefix", "id/", "team/nova/id/")}
		auditors := aws.CredentialsProviderFunc(func(context.Context) (aws.Credentials, error) {
			return aws.Credentials{AccessKeyID: "auditor", SecretAccessKey: "secret"}, s.noCredentials
		})
		config := Config{
			Prefix: s.prefix, Transport: s, Log: slog.New(slog.DiscardHandler), Region: steptest.Pick(c, "region", "", "r"),
			Auditors: auditors, Readers: credentials.NewStaticCredentialsProvider("reader", "secret", ""),
		}
		var proxy *Proxy
		for proxy == nil {
			s.flawed = false
			config.URL = part(s, "URL", steptest.Pick(c, "scheme", "http", "https")+"://store.invalid/",
				":", "store.invalid", "ftp://store.invalid", "http://store.invalid/bucket", "http://store.invalid?a")
			config.Credentials = part[aws.CredentialsProvider](s, "pair", seedPair, nil)
			config.Buckets = part(s, "buckets", []string{"bucket"}, nil)
			config.Bytes = part[int64](s, "bytes", 1<<20, 1<<20-1)
			var err error
			proxy, err = New(config)
			if (err != nil) != s.flawed {
				c.Fatalf("%+v: %v", config, err)
			}
		}
		for range 20 {
			s.request(proxy)
		}
	}))
}

// rightsSeed is also a store without objects.
type rightsSeed struct {
	*steptest.Case
	prefix        string
	flawed        bool
	reached       []string
	noCredentials error
}

// part is mostly the right value.
func part[V any](s *rightsSeed, label string, right V, wrong ...V) V {
	if s.Below(label, 8) != 3 {
		return right
	}
	s.flawed = true
	return steptest.Pick(s.Case, "wrong "+label, wrong...)
}

func (s *rightsSeed) RoundTrip(r *http.Request) (*http.Response, error) {
	s.reached = append(s.reached, r.Method+" "+r.URL.Path)
	if !strings.Contains(r.Header.Get("Authorization"), "Credential=id/") {
		s.Errorf("the store gets %q", r.Header.Get("Authorization"))
	}
	return &http.Response{StatusCode: http.StatusNotFound, Body: http.NoBody, Header: http.Header{}}, nil
}

func (s *rightsSeed) drawRequest() (_ *http.Request, who string) {
	method, who := steptest.Pick(s.Case, "method", "DELETE", "GET", "POST", "HEAD"), part(s, "who", "auditor", "reader", "id")
	isRead := method == "GET" || method == "HEAD"
	s.flawed = who == "id" || who == "reader" && !isRead
	object := steptest.Pick(s.Case, "object", "data/k", "chain/nova/k", "nova/cluster")
	key := part(s, "key", s.prefix+object, "other/k", s.prefix+"../k", "")
	s.flawed = s.flawed || !isRead && strings.HasSuffix(key, "/cluster")
	var body io.Reader
	if method == "POST" {
		text := fmt.Sprintf("<Delete><Object><Key>%sdata/k</Key></Object><Object><Key>%s</Key></Object></Delete>", s.prefix, key)
		body = part[io.Reader](s, "body", strings.NewReader(text), strings.NewReader(text[:40]), iotest.ErrReader(io.ErrUnexpectedEOF))
		key = part(s, "query", "?delete", "?uploads", s.prefix+"k?delete")
	} else {
		key += part(s, "query", "?x-id=1", "?acl", "?uploadId=1")
	}
	bucket := part(s, "bucket", "bucket", "other")
	return httptest.NewRequest(part(s, "verb", method, "PUT"), "http://cache.invalid/"+bucket+"/"+key, body), who
}

func (s *rightsSeed) request(proxy *Proxy) {
	r, who := s.drawRequest()
	s.reached, s.noCredentials = nil, part(s, "credentials", nil, steptest.ErrFault)
	r.Header.Set("X-Amz-Content-Sha256", "UNSIGNED-PAYLOAD")
	signed := &signature{region: "r", hash: "UNSIGNED-PAYLOAD", date: time.Now().Add(part(s, "skew", time.Minute, time.Hour, -time.Hour))}
	pair := aws.Credentials{AccessKeyID: who, SecretAccessKey: part(s, "secret", "secret", "old")}
	if err := signed.resign(s.Context(), r, pair); err != nil {
		s.Fatal(err)
	}
	wrong := part(s, "signature", [2]string{},
		[][2]string{{"AWS4-"}, {"/r"}, {"/2000", "/1999"}, {"/s3", "/s4"}, {"_request"}, {"host;"}}...)
	r.Header.Set("Authorization", strings.Replace(r.Header.Get("Authorization"), wrong[0], wrong[1], 1))
	r.Header.Set(part(s, "header", "Accept", "X-Amz-Date", "X-Amz-Content-Sha256", "X-Amz-Unsigned"), "")
	w := httptest.NewRecorder()
	proxy.ServeHTTP(w, r)
	isRefused := s.reached == nil && w.Code >= 400 && w.Code != http.StatusNotFound
	isPassed := slices.Equal(s.reached, []string{r.Method + " " + r.URL.Path}) && w.Code == http.StatusNotFound
	if s.flawed && !isRefused || !s.flawed && !isPassed {
		s.Fatalf("%s %s by %s gets %d %s, and the store %q; flawed: %t", r.Method, r.URL, who, w.Code, w.Body, s.reached, s.flawed)
	}
}
