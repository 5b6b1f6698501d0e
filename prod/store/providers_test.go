package store_test

import (
	"cmp"
	"context"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	sdk "github.com/aws/aws-sdk-go-v2/aws"
	v4 "github.com/aws/aws-sdk-go-v2/aws/signer/v4"

	"nova/core"
	"nova/core/format"
	"nova/internal/testkit/tier"
	"nova/prod/store"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// dialOnly connects to srv, whatever the address.
func dialOnly(srv *httptest.Server) func(context.Context, string, string) (net.Conn, error) {
	return func(ctx context.Context, network, _ string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, network, srv.Listener.Addr().String())
	}
}

// quirk sees a request before the embedded gateway does, and reports whether it has answered.
type quirk func(w http.ResponseWriter, r *http.Request) bool

// refusing answers the requests that match with an error.
func refusing(status int, code string, match func(r *http.Request) bool) quirk {
	return func(w http.ResponseWriter, r *http.Request) bool {
		refused := match(r)
		if refused {
			problem(w, r, status, code)
		}
		return refused
	}
}

// provider returns a new cluster's store on the embedded gateway behind a quirk, and its log.
func provider(t *testing.T, c store.Config, first quirk) (*store.Store, *lines) {
	t.Helper()
	to, err := url.Parse(stack.S3.URL)
	must(t, err)
	gateway := &httputil.ReverseProxy{Rewrite: func(r *httputil.ProxyRequest) { r.SetURL(to); r.Out.Host = r.In.Host }}
	srv := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if !first(w, r) {
			gateway.ServeHTTP(w, r)
		}
	}))
	t.Cleanup(srv.Close)
	log := &lines{}
	c.URL, c.Dial, c.Log = cmp.Or(c.URL, "http://store.test"), dialOnly(srv), slog.New(slog.NewTextHandler(log, nil))
	c.Cluster = format.Cluster{ID: store.NewID(), Name: "test"}
	s := connect(t, c, store.Bucket{Name: "quirks"})
	must(t, s.WriteCluster(t.Context(), c.Cluster, format.Newest()))
	return s, log
}

func connect(t *testing.T, c store.Config, b store.Bucket) *store.Store {
	t.Helper()
	c.AccessKey, c.SecretKey = stack.S3.AccessKey, stack.S3.SecretKey
	e, err := store.Connect(c)
	must(t, err)
	t.Cleanup(e.Close)
	s, err := e.Store("st", b)
	must(t, err)
	return s
}

func TestProbeOfProviders(t *testing.T) {
	tier.Long(t)
	suspended := func(rules string) quirk {
		return func(w http.ResponseWriter, r *http.Request) bool {
			for query, answer := range map[string]string{"versioning": "<Status>Suspended</Status>", "lifecycle": rules} {
				if r.URL.Query().Has(query) {
					_, _ = fmt.Fprintf(w, "<Configuration>%s</Configuration>", answer)
					return true
				}
			}
			return false
		}
	}
	const ofVersions = "<Rule><Status>Enabled</Status><NoncurrentVersionExpiration><NoncurrentDays>7</NoncurrentDays></NoncurrentVersionExpiration></Rule>"
	const ofMarkers = "<Rule><Status>Enabled</Status><Expiration><ExpiredObjectDeleteMarker>true</ExpiredObjectDeleteMarker></Expiration></Rule>"
	var uploads atomic.Int32
	for name, c := range map[string]struct {
		config       store.Config
		quirk        quirk
		fails, warns string
	}{
		"version ids without versions": {quirk: func(w http.ResponseWriter, _ *http.Request) bool {
			w.Header().Set("X-Amz-Version-Id", "7e61")
			return false
		}},
		"MD5 instead of CRC-32C": {warns: "refuses CRC-32C", quirk: refusing(501, "NotImplemented", func(r *http.Request) bool {
			return r.Header.Get("X-Amz-Checksum-Crc32c") != "" || r.Method == http.MethodPut && strings.HasSuffix(r.URL.Path, "/once") && r.Header.Get("Content-Md5") == ""
		})},
		"a reset after the refused complete": {quirk: func(_ http.ResponseWriter, r *http.Request) bool {
			if r.URL.Query().Has("uploads") && uploads.Add(1) == 3 {
				panic(http.ErrAbortHandler)
			}
			return false
		}},
		"a policy against presigned requests": {fails: "signature in the query", quirk: refusing(403, "AccessDenied", func(r *http.Request) bool {
			return r.URL.Query().Has("X-Amz-Signature")
		})},
		"a policy that demands a KMS key": {config: store.Config{KMSKey: "key"}, quirk: demandsKMSKey},
		"a policy that demands the condition": {quirk: refusing(403, "AccessDenied", func(r *http.Request) bool {
			return r.Method == http.MethodPut && !r.URL.Query().Has("uploadId") && r.Header.Get("If-None-Match") == ""
		})},
		"no multipart uploads":                     {fails: "--s3-single-put", quirk: withoutUploads},
		"suspended versioning":                     {warns: "ExpiredObjectDeleteMarker", quirk: suspended(ofVersions)},
		"suspended versioning whose versions stay": {warns: "versioning is suspended", quirk: suspended(ofMarkers)},
		"suspended versioning with both rules":     {quirk: suspended(ofVersions + ofMarkers)},
	} {
		t.Run(name, func(t *testing.T) {
			s, log := provider(t, c.config, c.quirk)
			if _, err := s.Probe(t.Context()); (err != nil) != (c.fails != "") || !strings.Contains(fmt.Sprint(err), c.fails) {
				t.Errorf("%v, want %q", err, c.fails)
			}
			if want := min(len(c.warns), 1); log.saying("level=") != want || want == 1 && log.saying(c.warns) != 1 {
				t.Errorf("%d lines are logged, want %q", log.saying("level="), c.warns)
			}
		})
	}
}

// demandsKMSKey wants the key "key" in each request that creates an object, and in no other. The gateway has no
// SSE-KMS, so it gets the request without those headers, and with a new signature.
func demandsKMSKey(w http.ResponseWriter, r *http.Request) bool {
	const sse, keyID = "X-Amz-Server-Side-Encryption", "X-Amz-Server-Side-Encryption-Aws-Kms-Key-Id"
	puts := r.Method == http.MethodPut && !r.URL.Query().Has("uploadId")
	beginsUpload := r.Method == http.MethodPost && r.URL.Query().Has("uploads")
	namesKey := r.Header.Get(sse) == "aws:kms" && r.Header.Get(keyID) == "key"
	if namesKey != (puts || beginsUpload) {
		problem(w, r, 403, "AccessDenied")
		return true
	}
	if !namesKey {
		return false
	}
	r.Header.Del(sse)
	r.Header.Del(keyID)
	if err := signAgain(r); err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
		return true
	}
	return false
}

// signAgain signs a request that a quirk has changed. A presigned request keeps its time and its expiry.
func signAgain(r *http.Request) error {
	keys := sdk.Credentials{AccessKeyID: stack.S3.AccessKey, SecretAccessKey: stack.S3.SecretKey}
	signer := v4.NewSigner(func(o *v4.SignerOptions) { o.DisableURIPathEscaping, o.DisableHeaderHoisting = true, true })
	query := r.URL.Query()
	if !query.Has("X-Amz-Signature") {
		return signer.SignHTTP(r.Context(), keys, r, r.Header.Get("X-Amz-Content-Sha256"), "s3", stack.S3.Region, time.Now())
	}
	signedAt, err := time.Parse("20060102T150405Z", query.Get("X-Amz-Date"))
	if err != nil {
		return err
	}
	query.Del("X-Amz-Signature")
	r.URL.RawQuery = query.Encode()
	signed, _, err := signer.PresignHTTP(r.Context(), keys, r, "UNSIGNED-PAYLOAD", "s3", stack.S3.Region, signedAt)
	if err == nil {
		r.URL, err = url.Parse(signed)
	}
	return err
}

func TestAStoreWithoutKMSIsRefusedWithTheRemedy(t *testing.T) {
	s := connect(t, store.Config{URL: stack.S3.URL, KMSKey: "key"}, store.Bucket{Name: "quirks"})
	if _, err := s.Probe(t.Context()); err == nil || !strings.Contains(err.Error(), "leave out --s3-kms-key") {
		t.Errorf("the probe returns %v", err)
	}
}

var withoutUploads = refusing(501, "NotImplemented", func(r *http.Request) bool {
	return r.URL.Query().Has("uploads") || r.URL.Query().Has("uploadId")
})

func TestSinglePutNeedsNoMultipartUploads(t *testing.T) {
	s, _ := provider(t, store.Config{SinglePut: true}, withoutUploads)
	if can, err := s.Probe(t.Context()); err != nil || can.Copyable || s.Copies("st") {
		t.Error(can, err)
	}
	do(t, s, core.ListUploads(obj), nil, core.OK)
	_, err := s.Uploads(t.Context(), func(it core.Item) { t.Error(it) })
	must(t, err)
}

func TestAStoreWithoutConditionsIsNamedAsTheCause(t *testing.T) {
	s := dialect(t, refusing(501, "NotImplemented", func(r *http.Request) bool { return r.Method == http.MethodPut }))
	err := s.WriteCluster(t.Context(), mine, format.Newest())
	if !errors.Is(err, store.ErrAbility) || !strings.Contains(err.Error(), "If-None-Match") || strings.Contains(err.Error(), "policies") {
		t.Error(err)
	}
}

func TestARoleThatIsLimitedToAPrefix(t *testing.T) {
	prefix := "team/" + store.NewID()
	s, _ := provider(t, store.Config{Prefix: prefix}, refusing(403, "AccessDenied", func(r *http.Request) bool {
		return !r.URL.Query().Has("delete") && !strings.Contains(r.URL.Path+r.URL.Query().Get("prefix"), prefix+"/")
	}))
	if can, err := s.Probe(t.Context()); err != nil || !can.Copyable {
		t.Error(can, err)
	}
	if all, err := s.Clusters(t.Context()); err != nil || len(all) != 1 {
		t.Error(all, err)
	}
	_, err := s.Uploads(t.Context(), func(it core.Item) { t.Error("an upload is left:", it) })
	must(t, err)
	for _, bad := range []string{"/", "/a", "a//b", "a/../b", "a b", "a\n", strings.Repeat("a", 129)} {
		if _, err := (store.Config{Prefix: bad}).Root(); err == nil {
			t.Errorf("prefix %q is accepted", bad)
		}
	}
}

func TestUploadsOnAStoreThatListsNoneByPrefix(t *testing.T) {
	s, _ := provider(t, store.Config{}, func(w http.ResponseWriter, r *http.Request) bool {
		byPrefix := r.URL.Query().Get("prefix") != ""
		if byPrefix {
			_, _ = io.WriteString(w, "<ListMultipartUploadsResult><IsTruncated>false</IsTruncated></ListMultipartUploadsResult>")
		}
		return byPrefix
	})
	do(t, s, core.CreateUpload(obj, soon()), nil, core.OK)
	var found []core.Item
	if _, err := s.Uploads(t.Context(), func(it core.Item) { found = append(found, it) }); err != nil || len(found) != 1 || found[0].Key != obj.Key {
		t.Error(found, err)
	}
}

func TestAPartThatIsDamagedOnTheWire(t *testing.T) {
	s, _ := provider(t, store.Config{}, func(_ http.ResponseWriter, r *http.Request) bool {
		if r.URL.Query().Get("partNumber") == "2" {
			r.Body = io.NopCloser(strings.NewReader("bytez"))
		}
		return false
	})
	_, err := s.Probe(t.Context())
	must(t, err)
	upload := do(t, s, core.CreateUpload(obj, soon()), nil, core.OK).Val
	do(t, s, core.UploadPart(obj, upload, 1, nil, soon()), body("bytes"), core.OK)
	do(t, s, core.UploadPart(obj, upload, 2, nil, soon()), body("bytes"), core.Unknown)
}

func TestRefusedPartsNameTheRemedy(t *testing.T) {
	s, log := provider(t, store.Config{}, refusing(400, "InvalidPart", func(r *http.Request) bool { return r.Method == http.MethodPost }))
	for range 2 {
		do(t, s, core.Complete(obj, "u", []string{"a", "b"}, soon()), nil, core.Refused)
	}
	if n := log.saying("--s3-single-put"); n != 1 {
		t.Errorf("the flag is named %d times", n)
	}
}

func TestAnExpiredTokenIsNoWrongStore(t *testing.T) {
	s := fakeStore(t, func(w http.ResponseWriter, r *http.Request) { problem(w, r, 400, "ExpiredToken") })
	if err := s.BelongsTo(t.Context(), format.Cluster{ID: "id"}); err == nil || errors.As(err, new(*store.WrongStore)) {
		t.Error(err)
	}
}

func TestADamagedAnswerIsNoWrongStore(t *testing.T) {
	for _, damaged := range []int64{core.DamagedReads - 1, core.DamagedReads} {
		var reads atomic.Int64
		s := fakeStore(t, func(w http.ResponseWriter, _ *http.Request) {
			id := "id"
			if reads.Add(1) <= damaged {
				id = "ix"
			}
			_, _ = fmt.Fprintf(w, `{"id": %q}`, id)
		})
		if err := s.BelongsTo(t.Context(), format.Cluster{ID: "id"}); (err == nil) != (damaged < core.DamagedReads) {
			t.Errorf("after %d damaged answers: %v", damaged, err)
		}
	}
}

func TestARedirectNamesTheRegion(t *testing.T) {
	s := fakeStore(t, func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("X-Amz-Bucket-Region", "eu-west-1")
		problem(w, r, 301, "PermanentRedirect")
	})
	if err := s.BelongsTo(t.Context(), format.Cluster{ID: "id"}); !strings.Contains(fmt.Sprint(err), `--s3-region to "eu-west-1"`) {
		t.Error(err)
	}
}

// A reset discards what the kernel has not sent yet; an orderly close would deliver it.
func TestAnAbandonedWriteResetsItsConnection(t *testing.T) {
	ctx, abandon := context.WithCancel(t.Context())
	defer abandon()
	ended := make(chan error, 1)
	s := fakeStore(t, func(w http.ResponseWriter, _ *http.Request) {
		conn, _, err := http.NewResponseController(w).Hijack()
		abandon()
		if err == nil {
			_, err = io.Copy(io.Discard, conn)
			_ = conn.Close()
		}
		ended <- err
	})
	r, _ := s.Do(ctx, core.Create(obj, nil, soon()), body("x"))
	if err := <-ended; r.Outcome != core.Unknown || !errors.Is(err, syscall.ECONNRESET) {
		t.Error(r.Outcome, err)
	}
}

// awsHosts serves every host of AWS on loopback, with a certificate of its own.
func awsHosts(t *testing.T, h http.HandlerFunc, names ...string) store.Config {
	public, private, err := ed25519.GenerateKey(nil)
	must(t, err)
	template := &x509.Certificate{DNSNames: names, NotAfter: time.Now().Add(time.Hour)}
	der, err := x509.CreateCertificate(rand.Reader, template, template, public, private)
	must(t, err)
	srv := httptest.NewUnstartedServer(h)
	srv.TLS = &tls.Config{Certificates: []tls.Certificate{{Certificate: [][]byte{der}, PrivateKey: private}}}
	srv.StartTLS()
	t.Cleanup(srv.Close)
	c := store.Config{Dial: dialOnly(srv), RootCAs: x509.NewCertPool()}
	c.RootCAs.AddCert(srv.Certificate())
	return c
}

func TestFIPSAndDualStackHosts(t *testing.T) {
	c := awsHosts(t, func(http.ResponseWriter, *http.Request) {}, "bucket.s3-fips.dualstack.us-east-1.amazonaws.com")
	c.FIPS, c.DualStack = true, true
	put(t, connect(t, c, store.Bucket{Name: "bucket"}), "key", "x")
}

// A directory bucket has its settings at one host, and its objects at another, behind a session.
func TestDirectoryBucketHostsAndSessions(t *testing.T) {
	const control, token = "s3express-control.us-east-1.amazonaws.com", "X-Amz-S3session-Token"
	owner := format.Cluster{ID: store.NewID(), Name: "test"}
	var sessions atomic.Int32
	c := awsHosts(t, func(w http.ResponseWriter, r *http.Request) {
		switch q := r.URL.Query(); {
		case r.TLS.ServerName == control && q.Has("lifecycle"):
			_, _ = io.WriteString(w, "<C><Rule><Status>Enabled</Status><Expiration><Days>1</Days></Expiration></Rule></C>")
		case q.Has("session") && r.Header.Get("Authorization") != "":
			sessions.Add(1)
			_, _ = fmt.Fprintf(w, "<R><Credentials><AccessKeyId>a</AccessKeyId><SecretAccessKey>s</SecretAccessKey><SessionToken>t</SessionToken><Expiration>%s</Expiration></Credentials></R>",
				time.Now().Add(5*time.Minute).UTC().Format(time.RFC3339))
		case r.TLS.ServerName == control || q.Get(token)+r.Header.Get(token) != "t" || q.Has(token) != q.Has("X-Amz-Signature"):
			t.Errorf("%s %s at %s", r.Method, r.URL, r.TLS.ServerName)
			problem(w, r, 403, "AccessDenied")
		case strings.HasSuffix(r.URL.Path, "/nova/cluster"):
			_ = json.NewEncoder(w).Encode(owner)
		}
	}, control, "*.s3express-use1-az4.us-east-1.amazonaws.com")
	c.Cluster = owner
	_, err := connect(t, c, store.Bucket{Name: "nova--use1-az4--x-s3", Express: true}).Probe(t.Context())
	if !strings.Contains(fmt.Sprint(err), "expires objects") || sessions.Load() != 1 {
		t.Errorf("%d sessions: %v", sessions.Load(), err)
	}
}

func TestMinIOsConnectionIsNotReusedAfterA412(t *testing.T) {
	var used sync.Map
	s := fakeStore(t, func(w http.ResponseWriter, r *http.Request) {
		if _, again := used.LoadOrStore(r.RemoteAddr, true); again {
			panic(http.ErrAbortHandler)
		}
		w.Header().Set("Server", "MinIO")
		problem(w, r, 412, "PreconditionFailed")
	})
	do(t, s, core.Create(obj, nil, soon()), body("x"), core.Exists)
	do(t, s, core.Complete(obj, "u", []string{"a"}, soon()), nil, core.Exists)
}
