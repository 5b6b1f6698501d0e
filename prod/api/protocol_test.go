package api_test

import (
	"context"
	"io"
	"net/http"
	"net/http/httptrace"
	"net/textproto"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"nova/prod/api"
)

// remote delays the first byte of a body, as a distant client does.
type remote struct{}

func (remote) Read([]byte) (int, error) {
	time.Sleep(300 * time.Millisecond)
	return 0, io.EOF
}

func TestAppendsThatExpect100ContinueGetIt(t *testing.T) {
	for protocol, set := range protocols {
		for _, client := range []string{"a", "b"} {
			for name, u := range everyUse(t) {
				if u.method != http.MethodPost {
					continue
				}
				runSimulated(t, protocol+"/"+client+"/"+name, func(t *testing.T) {
					p, began := newPair(t), time.Now()
					transport := &http.Transport{Protocols: new(http.Protocols), DialContext: p.servers[client].dial, ExpectContinueTimeout: time.Minute}
					set(transport.Protocols)
					defer transport.CloseIdleConnections()
					ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
					defer cancel()
					var continues atomic.Int32
					ctx = httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{Got1xxResponse: func(int, textproto.MIMEHeader) error {
						continues.Add(1)
						return nil
					}})
					r, _ := http.NewRequestWithContext(ctx, u.method, "http://127.0.0.1/v1"+u.path("x"), io.MultiReader(remote{}, strings.NewReader(u.body)))
					r.Header = http.Header{"S2-Basin": {basin}, "Expect": {"100-continue"}, u.fields[0]: {u.fields[1]}}
					answer, err := transport.RoundTrip(r)
					if err != nil {
						t.Fatal(err)
					}
					defer func() { _ = answer.Body.Close() }()
					if _, err := io.ReadAll(answer.Body); err != nil || answer.StatusCode != 200 || answer.Header.Get("Nova-Stream-Id") == "" || time.Since(began) >= time.Second {
						t.Errorf("after %v: status %d, %v, %v", time.Since(began), answer.StatusCode, answer.Header, err)
					}
					if n := continues.Load(); n != 1 {
						t.Errorf("%d times 100 Continue: a client may send its body for each", n)
					}
					p.expectStored("x\n")
				})
			}
		}
	}
}

func TestHeadOfAFollowLeavesItsConnectionFree(t *testing.T) {
	for _, client := range []string{"a", "b"} {
		for _, fields := range [][2]string{{"Accept", "text/event-stream"}, {"Accept", "text/plain"}, {"Accept", "application/x-ndjson"}, {"Content-Type", "s2s/proto"}} {
			runSimulated(t, client+"/"+fields[1], func(t *testing.T) {
				p, began := newPair(t), time.Now()
				p.appendToStore("one")
				transport := &http.Transport{DialContext: p.servers[client].dial, MaxConnsPerHost: 1}
				defer transport.CloseIdleConnections()
				for _, c := range []struct {
					query  string
					status int
				}{{"seq_num=0&wait=60", 200}, {"seq_num=0&wait=60", 200}, {"seq_num=9", 416}} {
					r, _ := http.NewRequestWithContext(t.Context(), http.MethodHead, "http://127.0.0.1/v1/streams/x/records?"+c.query, nil)
					r.Header = http.Header{"S2-Basin": {basin}, fields[0]: {fields[1]}}
					answer, err := transport.RoundTrip(r)
					if err != nil {
						t.Fatal(err)
					}
					_ = answer.Body.Close() // It is empty.
					if answer.StatusCode != c.status || c.status == 200 && !strings.HasPrefix(answer.Header.Get("Content-Type"), fields[1]) || time.Since(began) >= time.Second {
						t.Errorf("%s: after %v: status %d, %v", c.query, time.Since(began), answer.StatusCode, answer.Header)
					}
				}
			})
		}
	}
}

func TestAnEmptyNameLeadsToNoOtherResource(t *testing.T) {
	t.Parallel()
	s := serve(t, api.Config{})
	s.creates("records", "x")
	for _, path := range []string{
		"/streams//records", "/streams/./records", "/streams/../records", "/streams//records/tail", "/streams/y/../x",
		"/streams/.", "/streams/./", "/streams//", "/streams//x", "/basins//" + basin, "/access-tokens/./x",
	} {
		for _, method := range []string{"GET", "POST", "DELETE"} {
			s.does(method, path, "", 400, "has an empty name")
		}
	}
	s.does("GET", "/streams", "", 200, `"name":"records"`)
}
