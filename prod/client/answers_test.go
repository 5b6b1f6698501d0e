package client_test

import (
	"errors"
	"fmt"
	"io"
	"math"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"nova/prod/client"
	"nova/prod/s2"
)

// inMemory answers requests by a handler. It passes no sessions of appends.
func inMemory(h http.HandlerFunc) client.Option {
	return client.Over(transportFunc(func(r *http.Request) (*http.Response, error) {
		in, w := r.Clone(r.Context()), httptest.NewRecorder()
		in.RequestURI = r.URL.RequestURI()
		h(w, in)
		answer := w.Result()
		answer.Request = r
		return answer, nil
	}))
}

// replacingAnswer is a client behind a proxy that passes on a write with a number, and then answers it itself.
func (r *rebooting) replacingAnswer(write int, answer http.Handler) *client.Client {
	return connect(r.t, "server.invalid", inMemory(func(w http.ResponseWriter, request *http.Request) {
		w.Header().Set("Server", "nginx")
		if request.Method != http.MethodGet {
			if write--; write == 0 {
				r.api.ServeHTTP(httptest.NewRecorder(), request)
				answer.ServeHTTP(w, request)
				return
			}
		}
		if request.URL.Path == "/maintenance" {
			_, _ = io.WriteString(w, errorPage)
			return
		}
		r.api.ServeHTTP(w, request)
	}))
}

// everyAnswer has each status that leaves a write undecided, with each kind of body and redirect.
func everyAnswer() (all []*ownAnswer) {
	for status := 200; status < 600; status++ {
		if slices.Contains(provesNoEffect, status) {
			continue
		}
		all = append(all, &ownAnswer{status: status, body: errorPage}, &ownAnswer{status: status, body: gatewayJSON})
		if status/100 == 3 {
			all = append(all, &ownAnswer{status: status, redirect: toAPage}, &ownAnswer{status: status, redirect: toSameRequest})
		}
	}
	return all
}

func TestNoStatusInPlaceOfAnAcknowledgementRepeatsARecord(t *testing.T) {
	withRebooting(t, func(t *testing.T, r *rebooting) {
		lines, direct := numbers(0, 5), r.replacingAnswer(0, nil)
		for i, answer := range everyAnswer() {
			for _, isShared := range []bool{false, true} {
				name, write := fmt.Sprint(i, isShared), 2
				if isShared { // Two batches meet a rival's record, and the writer then sends no match.
					write = 6
				}
				if err := direct.Stream(basin, name).Create(t.Context(), s2.StreamConfig{}); err != nil {
					t.Fatal(err)
				}
				w := r.replacingAnswer(write, answer).Stream(basin, name).Writer(t.Context())
				for n, line := range lines {
					_, _ = w.Add(client.Text(line)), w.Flush() // Close has the error.
					if isShared && n < 2 {
						upload(t, direct.Stream(basin, name), []string{"rival"}, 0)
					}
				}
				err, p := w.Close(), w.Progress()
				got := slices.DeleteFunc(bodies(t, direct.Stream(basin, name)), func(body string) bool { return body == "rival" })
				if !slices.Equal(got, lines) || err != nil {
					t.Errorf("%+v, shared %t: %q are stored for %+v: %v", answer, isShared, got, p, err)
				}
			}
		}
	})
}

func TestAProxysAnswerDecidesNoWrite(t *testing.T) {
	withRebooting(t, func(t *testing.T, r *rebooting) {
		ctx := t.Context()
		for name, write := range map[string]func(*client.Client) error{
			"append": func(c *client.Client) error {
				return errorOf(c.Stream(basin, "s").Append(ctx, client.Batch{Records: []client.Record{client.Text("a")}}))
			},
			"fence": func(c *client.Client) error {
				return errorOf(c.Stream(basin, "s").Command(ctx, s2.Command{Name: s2.Fence}, nil))
			},
			"delete a basin": func(c *client.Client) error { return c.DeleteBasin(ctx, "other-basin") },
			"issue a token":  func(c *client.Client) error { return errorOf(c.IssueToken(ctx, s2.TokenInfo{ID: "t"})) },
		} {
			answers := everyAnswer()
			for _, status := range []int{413, 414, 431} {
				answers = append(answers, &ownAnswer{status: status})
			}
			for _, answer := range answers {
				c := r.replacingAnswer(1, answer)
				bodies(t, c.Stream(basin, "s"), client.Last(1))
				if err := write(c); err == nil || errors.Is(err, client.ErrUndecided) == slices.Contains(provesNoEffect, answer.status) {
					t.Errorf("%s, answered by %+v: %v", name, answer, err)
				}
			}
		}
	})
}

func TestARedirectMustKeepTheRequest(t *testing.T) {
	const name = "/logs"
	for _, c := range []struct {
		from, to string // in the request's URI
		want     string // in the error; "": it is followed
	}{
		{"/a/v1/", "/v1/", ""}, {"/a/v1/", "http://other.invalid/v1/b/v1/", ""}, {"/a/v1/streams/%2Fl", "/v1/streams/%2f%6c", ""},
		{"/a/v1/streams/%2F", "/v1/streams/", "A proxy changes"}, {"/a/v1/streams/%2F", "/v1/streams//", "A proxy changes"},
		{"/a/v1/streams/%2F", "/v1/streams/%252F", "A proxy changes"}, {"/a/v1/streams/%2Fl", "/v1/streams/%2FL", "A proxy changes"},
		{"/a/v1/streams/%2Flogs/records?", "/v1/streams/%2Flogs/records?count=1&", "A proxy changes"},
	} {
		withRebooting(t, func(t *testing.T, r *rebooting) {
			direct := r.replacingAnswer(0, nil)
			for _, name := range []string{name, "logs"} {
				if err := direct.Stream(basin, name).Create(t.Context(), s2.StreamConfig{}); err != nil {
					t.Fatal(err)
				}
			}
			s := connect(t, "http://server.invalid/a", client.Patience(math.MaxInt64), inMemory(func(w http.ResponseWriter, request *http.Request) {
				if rest, ok := strings.CutPrefix(request.RequestURI, c.from); ok {
					w.Header().Set("Location", c.to+rest)
					w.WriteHeader(http.StatusTemporaryRedirect)
					return
				}
				w.Header().Set("Server", "envoy")
				prefix := request.URL.Path[:strings.Index(request.URL.Path, "/v1/streams")]
				http.StripPrefix(prefix, r.api).ServeHTTP(w, request)
			})).Stream(basin, name)
			_ = s.Create(t.Context(), s2.StreamConfig{}) // A star refuses it, so that other answers could pass for an outage.
			errs := []error{firstError(s.Read(t.Context()))}
			if !strings.Contains(c.from, "?") {
				w := s.Writer(t.Context())
				_ = w.Add(client.Text("a")) // Close has the error.
				errs = append(errs, w.Close(), s.Trim(t.Context(), 0), s.Delete(t.Context()))
			}
			for _, err := range errs {
				if (err == nil) != (c.want == "") || !strings.Contains(fmt.Sprint(err), c.want) {
					t.Errorf("%+v: %v", c, err)
				}
			}
			if got := bodies(t, direct.Stream(basin, "logs")); len(got) > 0 {
				t.Errorf("%+v: another stream has got %q", c, got)
			}
		})
	}
}

func TestARedirectToAMaintenancePageIsAnOutage(t *testing.T) {
	behind(t, habits{}, func(t *testing.T, p *proxy, stream func() *client.Stream) {
		s := stream()
		bodies(t, s)
		p.own.Store(&ownAnswer{status: http.StatusFound, redirect: toAPage})
		time.AfterFunc(10*time.Second, func() { p.own.Store(nil) })
		if _, err := s.Tail(t.Context()); err != nil {
			t.Error(err)
		}
	})
}

// The proxy does not name itself, and ends each response after its first frame.
func TestAReadThatIsCutOffNeverLooksComplete(t *testing.T) {
	withRebooting(t, func(t *testing.T, r *rebooting) {
		lines := numbers(0, 3500)
		upload(t, r.stream(), lines, 0)
		time.Sleep(time.Minute)
		end := client.Until(time.Now())
		upload(t, r.stream(), []string{"later"}, 0)
		s := connect(t, "server.invalid", inMemory(func(w http.ResponseWriter, request *http.Request) {
			whole := httptest.NewRecorder()
			r.api.ServeHTTP(whole, request)
			body := whole.Body.Bytes()
			if whole.Header().Get("Content-Type") == s2.Session.ContentType() {
				_, _ = s2.ReadFrame(whole.Body, nil) // The response may be empty.
				body = body[:len(body)-whole.Body.Len()]
			}
			w.Header().Set("Content-Type", whole.Header().Get("Content-Type"))
			w.WriteHeader(whole.Code)
			_, _ = w.Write(body)
		})).Stream(basin, "s")
		for want, options := range map[int][][]client.ReadOption{3501: {nil}, 3500: {{end}, {end, client.Follow()}}, 3001: {{client.Count(3001)}}} {
			for _, o := range options {
				if got := bodies(t, s, o...); !slices.Equal(got, append(lines, "later")[:want]) {
					t.Errorf("a read gives %d records of %d", len(got), want)
				}
			}
		}
	})
}

// Each session ends before the tail, as a star ends that of a slow client.
func TestAReadDoesNotChaseAMovingTail(t *testing.T) {
	withRebooting(t, func(t *testing.T, r *rebooting) {
		upload(t, r.stream(), numbers(0, 10), 0)
		s := connect(t, "server.invalid", inMemory(func(w http.ResponseWriter, request *http.Request) {
			if query := request.URL.Query(); query.Has("seq_num") && query.Get("count") != "1" {
				query.Set("count", "2")
				request.URL.RawQuery = query.Encode()
			}
			r.api.ServeHTTP(w, request)
		})).Stream(basin, "s")
		read := 0
		for _, err := range s.Read(t.Context()) {
			if read++; err != nil || read > 30 {
				t.Fatalf("after %d records: %v", read, err)
			}
			upload(t, r.stream(), []string{"more"}, 0)
		}
		if read < 10 {
			t.Errorf("the read ends after %d records", read)
		}
	})
}

// The healthy server passes appends on to the frozen leader, until it takes over. Meanwhile another request of the
// client leaves the frozen server.
func TestAnAppendDoesNotReturnToAFrozenServer(t *testing.T) {
	withRebooting(t, func(t *testing.T, r *rebooting) {
		over, takeover := &http.Transport{DialContext: r.dial}, time.Now().Add(10*time.Second)
		var frozenAppends atomic.Int64
		s := connect(t, "healthy.invalid,frozen.invalid", client.Over(transportFunc(func(request *http.Request) (*http.Response, error) {
			isAppend, isFrozen := request.Method == http.MethodPost, request.URL.Host == "frozen.invalid"
			if isAppend && isFrozen {
				frozenAppends.Add(1)
			}
			if isFrozen || (isAppend && time.Now().Before(takeover)) {
				return frozenServer{}.RoundTrip(request)
			}
			return over.RoundTrip(request)
		}))).Stream(basin, "s")
		w := s.Writer(t.Context(), client.Match(0))
		_ = w.Add(client.Text("a")) // Close has the error.
		for range 20 {
			time.Sleep(5 * time.Second)
			if _, err := s.Config(t.Context()); err != nil {
				t.Error(err)
			}
		}
		if err := w.Close(); err != nil || frozenAppends.Load() != 1 {
			t.Errorf("after %d appends to the frozen server: %v", frozenAppends.Load(), err)
		}
	})
}

func TestOnlyTheStarsOwnViaLeavesSessionsOn(t *testing.T) {
	for via, want := range map[string]int64{"1.1 proxy": 1, "1.1 proxy;1.1 Caddy": 0, "1.1 Caddy;1.1 proxy": 0, "1.1 proxy, 1.1 squid": 0} {
		behind(t, habits{}, func(t *testing.T, p *proxy, stream func() *client.Stream) {
			p.reverse.ModifyResponse = func(answer *http.Response) error {
				answer.Header["Via"] = strings.Split(via, ";")
				return nil
			}
			if upload(t, stream(), []string{"a"}, 0); p.sessions.Load() != want {
				t.Errorf("%q: %d sessions", via, p.sessions.Load())
			}
		})
	}
}
