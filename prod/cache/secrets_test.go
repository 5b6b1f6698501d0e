package cache

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/credentials"

	"nova/core"
	"nova/prod/driver"
	"nova/prod/store"
)

// signatures remembers how the requests that pass were signed.
type signatures struct {
	mu   sync.Mutex
	seen []string
}

var signatureOf = regexp.MustCompile(`Signature=([0-9a-f]{64})`)

func (s *signatures) RoundTrip(r *http.Request) (*http.Response, error) {
	s.mu.Lock()
	if m := signatureOf.FindStringSubmatch(r.URL.RawQuery + " " + r.Header.Get("Authorization")); m != nil {
		s.seen = append(s.seen, m[1])
	}
	s.mu.Unlock()
	return http.DefaultTransport.RoundTrip(r)
}

// Every operation, in every way to fail, of a store and of a cache before one.
//
// Spec A2: Whoever reads a log or an error cannot send again what it tells of: it has no
// signature, no key and no session token
func TestNoErrorTellsHowARequestWasSigned(t *testing.T) {
	const token, secret = "the-session-token", "the-secret-key"
	pair := credentials.NewStaticCredentialsProvider("the-access-key", secret, token)
	answer := func(status int, body string) func(w http.ResponseWriter, r *http.Request) {
		return func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Content-Type", "application/xml")
			w.WriteHeader(status)
			_, _ = io.WriteString(w, body)
		}
	}
	obj := core.Obj{Store: "std", Key: "data/x"}
	from := core.Piece{Kind: core.Range, From: core.Obj{Store: "std", Key: "from"}, Len: 10}
	for name, serve := range map[string]http.HandlerFunc{
		"a server that hangs up":  func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) },
		"a server that is slow":   func(http.ResponseWriter, *http.Request) { time.Sleep(200 * time.Millisecond) },
		"a refusal":               answer(403, `<Error><Code>SignatureDoesNotMatch</Code><Message>no</Message></Error>`),
		"an error without a code": answer(500, ""),
		"a redirection": func(w http.ResponseWriter, r *http.Request) {
			http.Redirect(w, r, r.URL.String(), http.StatusTemporaryRedirect)
		},
		"an answer that makes no sense": answer(200, "<nonsense"),
		"an answer that breaks off early": func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Content-Length", "99")
			w.WriteHeader(200)
		},
		"no server": nil,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			back := httptest.NewUnstartedServer(serve)
			back.Config.ErrorLog = slog.NewLogLogger(slog.DiscardHandler, slog.LevelError)
			back.Start()
			defer back.Close()
			var told lockedBuffer
			signed := &signatures{}
			p, err := New(Config{URL: back.URL, Buckets: []string{"bucket"}, Credentials: pair, Bytes: 1 << 20, Transport: signed, Log: slog.New(slog.NewTextHandler(&told, nil))})
			if err != nil {
				t.Fatal(err)
			}
			front := httptest.NewServer(p)
			defer front.Close()
			if serve == nil { // Any earlier, the cache could get this port and call itself.
				back.Close()
			}
			failed := 0
			for _, url := range []string{back.URL, front.URL} {
				e, err := store.Connect(store.Config{URL: url, Credentials: pair, Transport: signed})
				if err != nil {
					t.Fatal(err)
				}
				defer e.Close()
				s, _ := e.Store("std", store.Bucket{Name: "bucket"})
				until := core.Ms(time.Now().UnixMilli()) + 20_000
				for _, op := range []core.Op{
					core.Stat(obj), core.ReadRange(obj, 0, 8), core.ReadTail(obj, 8), core.Create(obj, nil, until), core.CreateUpload(obj, until),
					core.UploadPart(obj, "u", 1, nil, until), core.CopyPart(obj, "u", 1, from, until), core.Complete(obj, "u", []string{`"t"`}, until),
					core.Abort(obj, "u"), core.ListUploads(obj), core.List("std", "data/", "", 10), core.Delete(obj),
				} {
					ctx, cancel := t.Context(), func() {}
					if name == "a server that is slow" {
						ctx, cancel = shortly(t)
					}
					_, err := s.Do(ctx, op, &driver.Body{N: 3, Open: func() io.ReadCloser { return io.NopCloser(strings.NewReader("abc")) }})
					if err != nil {
						failed++
						fmt.Fprintln(&told, err)
						for ; err != nil; err = errors.Unwrap(err) {
							fmt.Fprintf(&told, "%+v\n", err)
						}
					}
					cancel()
				}
				ctx, cancel := shortly(t)
				_, err = s.Delete(ctx, []string{"a", "b"})
				fmt.Fprintln(&told, err)
				_, err = s.Probe(ctx)
				fmt.Fprintln(&told, err)
				cancel()
			}
			if failed < 12 || len(signed.seen) < 12 {
				t.Errorf("%d requests failed, and %d were signed: the test looks at nothing", failed, len(signed.seen))
			}
			for _, private := range append(signed.seen, token, secret, "X-Amz-Signature", "X-Amz-Credential", "X-Amz-Security-Token") {
				if at := strings.Index(told.String(), private); at >= 0 {
					text := told.String()
					t.Fatalf("%q is told:\n%s", private, text[max(0, at-300):min(len(text), at+100)])
				}
			}
		})
	}
}

func shortly(t *testing.T) (context.Context, context.CancelFunc) {
	return context.WithTimeout(t.Context(), 20*time.Millisecond)
}

// lockedBuffer is written by many.
type lockedBuffer struct {
	mu sync.Mutex
	b  bytes.Buffer
}

func (l *lockedBuffer) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.b.Write(p)
}

func (l *lockedBuffer) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.b.String()
}
