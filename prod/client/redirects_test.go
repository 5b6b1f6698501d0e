package client_test

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"time"

	"nova/prod/client"
	"nova/prod/s2"
)

// redirecting is a client whose requests to proxy.invalid are redirected to a star, after before has seen them.
func (r *rebooting) redirecting(addresses string, before func(*http.Request)) *client.Client {
	return connect(r.t, addresses, inMemory(func(w http.ResponseWriter, request *http.Request) {
		if request.URL.Host != "proxy.invalid" {
			r.api.ServeHTTP(w, request)
			return
		}
		before(request)
		http.Redirect(w, request, "http://backup.invalid"+request.RequestURI, http.StatusTemporaryRedirect)
	}))
}

func TestAUsualRedirectInPlaceOfAnAcknowledgementRepeatsNoRecord(t *testing.T) {
	withRebooting(t, func(t *testing.T, r *rebooting) {
		w := r.redirecting("proxy.invalid", func(request *http.Request) {
			if request.Method == http.MethodPost {
				r.api.ServeHTTP(httptest.NewRecorder(), request)
			}
		}).Stream(basin, "s").Writer(t.Context())
		_ = w.Add(client.Text("a")) // Close has the error.
		err := w.Close()
		if got := bodies(t, r.stream()); len(got) != 1 || err != nil {
			t.Errorf("%q are stored: %v", got, err)
		}
	})
}

func TestARedirectedAppendTellsAnothersRecordFromItsOwn(t *testing.T) {
	withRebooting(t, func(t *testing.T, r *rebooting) {
		upload(t, r.stream(), []string{"equal"}, 0)
		s := r.redirecting("proxy.invalid", func(*http.Request) {}).Stream(basin, "s")
		for _, body := range []string{"equal", "other"} {
			w := s.Writer(t.Context(), client.Match(0))
			_ = w.Add(client.Text(body)) // Close has the error.
			if err := w.Close(); !errors.As(err, new(*client.Moved)) || errors.Is(err, client.ErrUndecided) {
				t.Errorf("%s, by a Writer: %v", body, err)
			}
			_, err := s.Append(t.Context(), client.Batch{Records: []client.Record{client.Text(body)}, Match: client.At(0)})
			if err == nil || errors.Is(err, client.ErrUndecided) != (body == "equal") {
				t.Errorf("%s: %v", body, err)
			}
		}
	})
}

func TestEachAddressHasItsOwnRedirects(t *testing.T) {
	withRebooting(t, func(t *testing.T, r *rebooting) {
		isDown := false
		s := connect(t, "direct.invalid,proxy.invalid", inMemory(func(w http.ResponseWriter, request *http.Request) {
			switch {
			case request.URL.Host == "proxy.invalid":
				http.Redirect(w, request, "http://backup.invalid"+request.RequestURI, http.StatusPermanentRedirect)
			case request.URL.Host == "direct.invalid" && isDown:
				w.WriteHeader(http.StatusBadGateway)
			default:
				r.api.ServeHTTP(w, request)
			}
		})).Stream(basin, "s")
		for _, isDown = range []bool{false, true} {
			bodies(t, s)
			if _, err := s.Append(t.Context(), client.Batch{Records: []client.Record{client.Text("a")}}); err != nil {
				t.Error(err)
			}
		}
	})
}

func TestAWithdrawnRouteIsAnOutage(t *testing.T) {
	for _, address := range []string{"proxy.invalid", "redirecting.invalid"} {
		for _, body := range []string{errorPage, gatewayJSON} {
			withRebooting(t, func(t *testing.T, r *rebooting) {
				var back time.Time
				s := connect(t, address, inMemory(func(w http.ResponseWriter, request *http.Request) {
					w.Header().Set("Server", "gateway")
					switch {
					case request.URL.Host == "redirecting.invalid":
						http.Redirect(w, request, "http://proxy.invalid"+request.RequestURI, http.StatusPermanentRedirect)
					case time.Now().Before(back):
						(&ownAnswer{status: http.StatusNotFound, body: body}).ServeHTTP(w, request)
					default:
						r.api.ServeHTTP(w, request)
					}
				})).Stream(basin, "s")
				bodies(t, s)
				back = time.Now().Add(10 * time.Second)
				if _, err := s.Tail(t.Context()); err != nil {
					t.Errorf("%s: %v", address, err)
				}
			})
		}
	}
}

func TestARedirectThatRemovesDotSegmentsIsFinal(t *testing.T) {
	behind(t, habits{}, func(t *testing.T, p *proxy, _ func() *client.Stream) {
		c := connect(t, "server.invalid", client.Over(p.transport()))
		bodies(t, c.Stream(basin, "s"))
		p.cleansPaths.Store(true)
		for _, name := range []string{"../x", "../../x", "x/../.."} {
			began := time.Now()
			if err := firstError(c.Stream(basin, name).Read(t.Context())); !strings.Contains(fmt.Sprint(err), "A proxy changes") || time.Since(began) > 0 {
				t.Errorf("%s, after %v: %v", name, time.Since(began), err)
			}
		}
	})
}

// The proxy ends two of three sessions after their header, and the third after its first frame.
func TestASessionWithoutFramesNeverLooksComplete(t *testing.T) {
	withRebooting(t, func(t *testing.T, r *rebooting) {
		lines, start := numbers(0, 2500), client.Until(time.Now())
		upload(t, r.stream(), lines, 0)
		time.Sleep(time.Minute)
		end, sessions := client.Until(time.Now()), 0
		upload(t, r.stream(), []string{"later"}, 0)
		s := connect(t, "server.invalid", inMemory(func(w http.ResponseWriter, request *http.Request) {
			ctx, cancel := context.WithTimeout(request.Context(), time.Second) // A follower's response may never end.
			defer cancel()
			whole := httptest.NewRecorder()
			r.api.ServeHTTP(whole, request.WithContext(ctx))
			body := whole.Body.Bytes()
			if whole.Header().Get("Content-Type") == s2.Session.ContentType() {
				if sessions++; sessions%3 == 0 {
					_, _ = s2.ReadFrame(whole.Body, nil) // The response may be empty.
				}
				body = body[:len(body)-whole.Body.Len()]
			}
			w.Header().Set("Content-Type", whole.Header().Get("Content-Type"))
			w.WriteHeader(whole.Code)
			_, _ = w.Write(body)
		})).Stream(basin, "s")
		for want, options := range map[int][][]client.ReadOption{2501: {nil}, 2500: {{end}, {end, client.Follow()}}, 0: {{start}, {start, client.Follow()}}} {
			for _, o := range options {
				sessions = 0
				if got := bodies(t, s, o...); !slices.Equal(got, append(lines, "later")[:want]) {
					t.Errorf("a read gives %d records of %d", len(got), want)
				}
			}
		}
	})
}

func TestAFollowerThatIsCutOffAtTheTailWaitsForItsEnd(t *testing.T) {
	behind(t, habits{}, func(t *testing.T, p *proxy, stream func() *client.Stream) {
		s, end := stream(), client.Until(time.Now().Add(2*time.Minute))
		time.AfterFunc(time.Minute, func() { upload(t, s, []string{"a", "b", "later"}, 40*time.Second) })
		p.cutsRead.Store(new("s"))
		if got := bodies(t, s, end, client.Follow()); !slices.Equal(got, []string{"a", "b"}) {
			t.Errorf("the follower has got %q", got)
		}
		time.Sleep(time.Hour) // The upload ends.
	})
}
