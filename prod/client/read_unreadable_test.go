package client_test

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"

	"nova/internal/testkit/memfs"
	"nova/internal/testkit/memory"
	"nova/internal/testkit/steptest"
	"nova/prod/api"
	"nova/prod/client"
	"nova/prod/s2"
)

// The object with record 0 vanishes while the servers are down, after a worker and a follower have passed that record.
func TestAMissingObjectBlocksNoConsumerThatHasPassedIt(t *testing.T) {
	rapid.MakeFuzz(steptest.Property(func(c *steptest.Case) {
		cl, disk := newCluster(c), memfs.New(1<<20)
		defer cl.kill(serverNames...)
		var followed, worked, warnings []string
		through, err := client.New(strings.Join(serverNames, ","), client.Over(&http.Transport{DialContext: cl.dial, DisableKeepAlives: true}),
			client.OnWarning(func(text string) { c.Locked(func() { warnings = append(warnings, text) }) }))
		cl.must(err)
		s := through.Stream(client.DefaultBasin, "s")
		cl.must(s.Create(c.Context(), s2.StreamConfig{}))
		go func() {
			for r, err := range s.Read(c.Context(), client.Follow(), client.Count(2)) {
				c.Locked(func() { followed = append(followed, fmt.Sprint(string(r.Body), " ", err)) })
			}
		}()
		deliver := func(body string) {
			cl.must(errorOf(s.Append(c.Context(), client.Batch{Records: []client.Record{client.Text(body)}})))
			time.Sleep(11 * time.Second)
			cl.must(through.WorkOn(c.Context(), disk.Start(func(memfs.Call, string) error { return nil }), client.Worker{
				Basin: client.DefaultBasin, Positions: "/nova-positions",
				Report: func(n client.Notice) { worked = append(worked, fmt.Sprint(n.Kind == client.Unchecked && !n.Missed)) },
				Handle: func(_ s2.StreamTail, records []s2.SequencedRecord) error {
					worked = append(worked, string(records[0].Body))
					return nil
				},
			}))
		}
		deliver("old")
		cl.kill(serverNames...)
		c.Locked(func() {
			maps.DeleteFunc(cl.bucket.Objects, func(key, object string) bool {
				return (strings.Contains(key, "/chain/") || strings.Contains(key, "/data/")) && strings.Contains(object, "old")
			})
		})
		cl.startAll()
		time.Sleep(3 * time.Minute) // That is far beyond the follower's patience.
		deliver("new")
		c.Locked(func() {
			isWarned := len(warnings) == 1 && strings.Contains(warnings[0], "record 0") && strings.Contains(warnings[0], "missing")
			if !slices.Equal(followed, []string{"old <nil>", "new <nil>"}) || !isWarned || !slices.Equal(worked, []string{"old", "true", "new"}) {
				c.Errorf("the follower gets %q with the warnings %q, and the worker %q", followed, warnings, worked)
			}
		})
	}))(t, make([]byte, 1<<16))
}

// failingLast is a stream whose record 0 fails once a consumer has passed it.
type failingLast struct {
	failure    http.Handler
	failures   int    // of reads from record 0; then it can be read again
	generation uint32 // from then on; it was 2
	nextIsLost bool
	want       string // the records, and "?" for a warning that the position cannot be checked
}

func refusal(err error) http.Handler {
	status, body := s2.EncodeError(err)
	return &ownAnswer{status: status, body: string(body)}
}

var failingLasts = map[string]failingLast{
	"missing":              {failure: refusal(errMissing), failures: 1e6, generation: 2, want: "0 ? 1 2"},
	"malformed":            {failure: refusal(s2.Errorf(s2.CodeStorage, "no")), failures: 1e6, generation: 2, want: "0 ? 1 2"},
	"before a lost record": {failure: refusal(errMissing), failures: 1e6, generation: 2, nextIsLost: true, want: "0 ? lost"},
	"a short outage":       {failure: refusal(errMissing), failures: 1, generation: 2, want: "0 1 2"},
	"after a restore":      {failure: refusal(errMissing), failures: 1e6, generation: 3, want: "0 fails"},
	"a proxy's 503":        {failure: &ownAnswer{status: http.StatusServiceUnavailable, body: errorPage}, failures: 1e6, generation: 2, want: "0 fails"},
}

type listedIn struct {
	listed
	generation *uint32
}

func (l listedIn) Origin() (string, uint32) { return "cluster", *l.generation }

// start returns a client whose second server is down, and a function that begins the failure and appends two records.
func (f failingLast) start(t *testing.T, warn func(string)) (_ *client.Client, fail func()) {
	generation, failures := uint32(2), 0
	api := api.New(api.Config{Service: listedIn{listed{memory.New(basin)}, &generation}})
	direct := connect(t, "server.invalid", inMemory(api.ServeHTTP)).Stream(basin, "s")
	add := func(body string) error {
		return errorOf(direct.Append(t.Context(), client.Batch{Records: []client.Record{client.Text(body)}}))
	}
	if err := errors.Join(direct.Create(t.Context(), s2.StreamConfig{}), add("0")); err != nil {
		t.Fatal(err)
	}
	c := connect(t, "server.invalid,down.invalid", client.OnWarning(warn), inMemory(func(w http.ResponseWriter, r *http.Request) {
		switch from := r.URL.Query().Get("seq_num"); {
		case r.URL.Host == "down.invalid":
			refusal(errMissing).ServeHTTP(w, r)
		case from == "0" && failures > 0:
			failures--
			f.failure.ServeHTTP(w, r)
		case from == "1" && f.nextIsLost:
			refusal(&s2.Error{Status: http.StatusGone, Code: s2.CodeLost, Lost: &s2.LostRange{First: 1, Last: 2}}).ServeHTTP(w, r)
		default:
			ctx, cancel := context.WithTimeout(r.Context(), time.Second) // A follower's response may never end.
			defer cancel()
			api.ServeHTTP(w, r.WithContext(ctx))
		}
	}))
	return c, func() {
		generation, failures = f.generation, f.failures
		if err := errors.Join(add("1"), add("2")); err != nil {
			t.Error(err)
		}
	}
}

func TestAFollowerWhoseLastRecordFails(t *testing.T) {
	for name, f := range failingLasts {
		withRebooting(t, func(t *testing.T, _ *rebooting) {
			var got []string
			c, fail := f.start(t, func(string) { got = append(got, "?") })
			for r, err := range c.Stream(basin, "s").Read(t.Context(), client.Follow(), client.Count(3)) {
				switch {
				case s2.HasCode(err, s2.CodeLost):
					got = append(got, "lost")
				case err != nil:
					got = append(got, "fails")
				default:
					got = append(got, string(r.Body))
				}
				if len(got) == 1 {
					fail()
				}
			}
			if strings.Join(got, " ") != f.want {
				t.Errorf("%s: %q, want %s", name, got, f.want)
			}
		})
	}
}

func TestAWorkerWhoseLastRecordFails(t *testing.T) {
	for name, f := range failingLasts {
		positions := filepath.Join(t.TempDir(), "positions")
		withRebooting(t, func(t *testing.T, _ *rebooting) {
			var got []string
			w := client.Worker{
				Basin: basin, Positions: positions,
				Report: func(n client.Notice) {
					if word := map[client.NoticeKind]string{client.Unchecked: "?", client.Lost: "lost"}[n.Kind]; word != "" {
						got = append(got, word)
					}
				},
				Handle: func(_ s2.StreamTail, records []s2.SequencedRecord) error {
					for _, r := range records {
						got = append(got, string(r.Body))
					}
					return nil
				},
			}
			c, fail := f.start(t, nil)
			for _, then := range []func(){fail, func() {}} {
				if c.Work(t.Context(), w) != nil {
					got = append(got, "fails")
				}
				then()
			}
			if strings.Join(got, " ") != f.want {
				t.Errorf("%s: %q, want %s", name, got, f.want)
			}
		})
	}
}

// A read that is cut off after the stream's last record has all that it asks for.
func TestAReadEndsAtATailThatMatchesItsUnreadableLastRecord(t *testing.T) {
	withRebooting(t, func(t *testing.T, r *rebooting) {
		upload(t, r.stream(), []string{"a"}, 0)
		began, sessions := time.Now(), 0
		s := connect(t, "server.invalid", inMemory(func(w http.ResponseWriter, request *http.Request) {
			if request.FormValue("seq_num") != "0" {
				r.api.ServeHTTP(w, request)
			} else if sessions++; sessions > 1 {
				refusal(errMissing).ServeHTTP(w, request)
			} else {
				request.URL.RawQuery = "seq_num=0&count=1"
				r.api.ServeHTTP(w, request)
			}
		})).Stream(basin, "s")
		got := bodies(t, s, client.FollowUntil(began.Add(time.Minute)))
		if took := time.Since(began); !slices.Equal(got, []string{"a"}) || took != time.Minute || sessions > 70 {
			t.Errorf("%q, after %v and %d sessions", got, took, sessions)
		}
	})
}

func TestAFollowerThatGoesOnUncheckedNoticesAShorterStream(t *testing.T) {
	withRebooting(t, func(t *testing.T, r *rebooting) {
		r.replace(2, "a b c", 0)
		s := connect(t, "server.invalid", client.OnWarning(func(string) { r.replace(2, "a", 0) }), inMemory(func(w http.ResponseWriter, request *http.Request) {
			switch request.URL.Query().Get("seq_num") {
			case "0":
				request.URL.RawQuery = "seq_num=0&count=2"
			case "1":
				refusal(errMissing).ServeHTTP(w, request)
				return
			}
			r.api.ServeHTTP(w, request)
		})).Stream(basin, "s")
		var last error
		for _, last = range s.Read(t.Context(), client.Follow()) {
			continue
		}
		if !errors.Is(last, client.ErrDiverged) {
			t.Errorf("the read ends with %v", last)
		}
	})
}
