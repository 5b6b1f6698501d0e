package api_test

import (
	"bytes"
	"compress/gzip"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"nova/prod/s2"
)

// innerProxy is a proxy between the servers of a pair.
type innerProxy func(r *http.Request, leader http.RoundTripper) (*http.Response, error)

// changingAnswers is a proxy that drops trailers, and changes each answer.
func changingAnswers(change func(*http.Response) error) innerProxy {
	return func(r *http.Request, leader http.RoundTripper) (*http.Response, error) {
		answer, err := leader.RoundTrip(r)
		if err != nil {
			return nil, err
		}
		answer = new(*answer) // The transport adds trailers to the original.
		return answer, change(answer)
	}
}

func replaceBody(answer *http.Response, change func([]byte) []byte) error {
	body, err := io.ReadAll(answer.Body)
	body = change(body)
	answer.Body, answer.ContentLength = io.NopCloser(bytes.NewReader(body)), int64(len(body))
	answer.Header.Set("Content-Length", strconv.Itoa(len(body)))
	return err
}

func acceptField(m s2.Media) string {
	if m == s2.Session {
		return "Content-Type"
	}
	return "Accept"
}

func TestAReadGoesOnBehindAProxyBetweenServers(t *testing.T) {
	for name, proxy := range map[string]innerProxy{
		"drops trailers": changingAnswers(func(*http.Response) error { return nil }),
		"buffers":        changingAnswers(func(a *http.Response) error { return replaceBody(a, slices.Clone) }),
		"compresses text": changingAnswers(func(a *http.Response) error {
			if a.Request.Header.Get("Accept-Encoding") != "gzip" || !strings.HasPrefix(a.Header.Get("Content-Type"), "text/") {
				return nil
			}
			a.Header.Set("Content-Encoding", "gzip")
			return replaceBody(a, func(plain []byte) []byte {
				var packed bytes.Buffer
				w := gzip.NewWriter(&packed)
				_, _ = w.Write(plain) // A buffer never fails.
				_ = w.Close()
				return packed.Bytes()
			})
		}),
	} {
		for _, m := range []s2.Media{s2.Events, s2.Session, s2.Text, s2.Lines} {
			runSimulated(t, name+"/"+m.ContentType(), func(t *testing.T) {
				p := newPair(t)
				p.proxy = proxy
				p.appendToStore("record-0")
				time.AfterFunc(time.Second, func() { p.stop["a"](); p.moveTo("b") })
				time.AfterFunc(3*time.Second, func() { p.appendToStore("record-1") })
				answer := p.servers["b"].send("GET", "/streams/x/records?seq_num=0&count=2&wait=900", "", acceptField(m), m.ContentType(), "Accept-Encoding", "gzip")
				body, err := io.ReadAll(answer.Body)
				if got := fmt.Sprintf("%s", recordBody.FindAll(body, -1)); got != "[record-0 record-1]" || err != nil {
					t.Errorf("%q, %v", body, err)
				}
			})
		}
	}
}

// A proxy may end its answer properly although that of the leader has broken off.
func TestAReadThatLacksItsEndFails(t *testing.T) {
	const whole = len("D....record-0\nE....")
	for length := range whole + 1 {
		runSimulated(t, strconv.Itoa(length), func(t *testing.T) {
			p := newPair(t)
			p.proxy = changingAnswers(func(a *http.Response) error {
				time.Sleep(time.Second)
				return replaceBody(a, func(b []byte) []byte { return b[:length] })
			})
			p.appendToStore("record-0")
			r, _ := http.NewRequestWithContext(t.Context(), http.MethodGet, "http://b/v1/streams/x/records?seq_num=0", nil) // The URL is valid.
			r.Header = http.Header{"S2-Basin": {basin}, "Accept": {"text/plain"}}
			var body []byte
			answer, err := p.stars.RoundTrip(r)
			if err == nil {
				body, err = io.ReadAll(answer.Body)
				err = errors.Join(err, answer.Body.Close())
			}
			if (err == nil) != (length == whole) || !strings.HasPrefix("record-0\n", string(body)) {
				t.Errorf("%q, %v", body, err)
			}
		})
	}
}

func TestOnlyTheSenderCanAskForPieces(t *testing.T) {
	for sender, asks := range map[string][]string{"b": {"", "1", "true", "a"}, "": {"", "1", "a", "b"}} {
		for _, value := range asks {
			runSimulated(t, sender+"/"+value, func(t *testing.T) {
				p := newPair(t)
				p.appendToStore("one")
				got := p.servers["a"].does("GET", "/streams/x/records?seq_num=0", "", 200, "", "Accept", "text/plain", "Nova-Forwarded", sender, "Nova-Pieces", value)
				if got != "one\n" {
					t.Errorf("the answer is %q", got)
				}
			})
		}
	}
}

func TestAPageBetweenServersLeavesAnAppendUndecided(t *testing.T) {
	runSimulated(t, "every status", func(t *testing.T) {
		p, want := newPair(t), ""
		for status := 200; status < 600; status++ {
			if slices.Contains(ownRefusals, status) {
				continue
			}
			p.proxy = changingAnswers(func(a *http.Response) error {
				a.StatusCode, a.Header = status, http.Header{}
				return replaceBody(a, func([]byte) []byte { return []byte("<html>") })
			})
			line := fmt.Sprintln(status)
			p.servers["b"].does("POST", "/streams/x/records", line, 500, fmt.Sprint("has answered with status ", status), "Content-Type", "text/plain")
			want += line
		}
		p.proxy = nil
		p.expectStored(want)
	})
}

// A forwarded request has its client's token, so neither the server nor that client may follow a redirect of it.
func TestARedirectBetweenServersIsNotFollowed(t *testing.T) {
	runSimulated(t, "a read", func(t *testing.T) {
		p := newPair(t)
		p.appendToStore("record-0")
		p.proxy = changingAnswers(func(a *http.Response) error {
			if a.Request.URL.Query().Has("redirected") {
				t.Errorf("%s is requested", a.Request.URL)
			}
			a.StatusCode, a.Header = http.StatusTemporaryRedirect, http.Header{"Location": {"?redirected"}}
			return nil
		})
		p.servers["b"].does("GET", "/streams/x/records?seq_num=0", "", 503, "has answered with status 307")
	})
}
