package client_test

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"pgregory.net/rapid"

	"nova/internal/testkit/memfs"
	"nova/internal/testkit/memory"
	"nova/internal/testkit/steptest"
	"nova/prod/api"
	"nova/prod/client"
	"nova/prod/s2"
)

// listed is a cluster of generation 2 that can list the tail of its stream s.
type listed struct{ *memory.Service }

func (listed) Origin() (string, uint32) { return "cluster", 2 }

func (l listed) ListTails(ctx context.Context, _ string, _ s2.List, _ s2.Tails) ([]s2.StreamTail, bool, error) {
	stream, err := l.Open(ctx, api.Address{Basin: basin, Stream: "s"}, api.ToRead)
	if err != nil {
		return nil, false, err
	}
	tail, err := stream.Tail(ctx)
	return []s2.StreamTail{{StreamInfo: s2.StreamInfo{Name: "s"}, ID: stream.ID(), MinTail: &tail.SeqNum, LastTimestamp: tail.Timestamp}}, false, err
}

// withTimestamps returns a cluster whose stream has records of a size with some timestamps. Reads from a number are refused.
func withTimestamps(t *testing.T, size int, timestamps []uint64, refusals map[string]error) *client.Client {
	api := api.New(api.Config{Service: listed{memory.New(basin)}})
	c := connect(t, "server.invalid", inMemory(func(w http.ResponseWriter, r *http.Request) {
		if refusal := refusals[r.URL.Query().Get("seq_num")]; refusal != nil {
			status, body := s2.EncodeError(refusal)
			http.Error(w, string(body), status)
			return
		}
		api.ServeHTTP(w, r)
	}))
	s := c.Stream(basin, "s")
	err := s.Create(t.Context(), s2.StreamConfig{})
	for _, timestamp := range timestamps {
		record := client.Record{Record: s2.Record{Body: make([]byte, size)}, Timestamp: &timestamp}
		err = errors.Join(err, errorOf(s.Append(t.Context(), client.Batch{Records: []client.Record{record}})))
	}
	if err != nil {
		t.Fatal(err)
	}
	return c
}

// A copy has three records. The worker has had five more from one restore of it, and meets another of the same generation.
func TestAWorkerNoticesARestoreThatRepeatsItsGeneration(t *testing.T) {
	first, other := []uint64{1, 2, 3, 4, 5, 6, 7, 8}, []uint64{1, 2, 3, 11, 12, 13, 14, 15, 16, 17, 18}
	grown, lost := append(slices.Clip(first), 9, 10), &s2.Error{Status: http.StatusGone, Code: s2.CodeLost, Lost: &s2.LostRange{First: 7, Last: 7}}
	for name, c := range map[string]struct {
		size         int
		second, want []uint64
		ofLast       error // refuses the last delivered record
		diverges     bool
	}{
		"another restore":          {second: other, want: other, diverges: true},
		"another, of full records": {size: s2.MaxBatchSize - 8, second: other, want: other, diverges: true},
		"grown":                    {second: grown, want: grown[8:]},
		"grown by full records":    {size: s2.MaxBatchSize - 8, second: grown, want: grown[8:]},
		"the last is lost":         {second: grown, want: grown[8:], ofLast: lost},
		"the last has another key": {second: grown, want: grown[8:], ofLast: s2.Errorf(s2.CodeDecryptionFailed, "no")},
	} {
		positions := filepath.Join(t.TempDir(), "positions")
		synctest.Test(t, func(t *testing.T) {
			var got []uint64
			var notices []client.Notice
			w := client.Worker{
				Basin: basin, Positions: positions, Report: func(n client.Notice) { notices = append(notices, n) },
				Handle: func(_ s2.StreamTail, records []s2.SequencedRecord) error {
					for _, r := range records {
						got = append(got, r.Timestamp)
					}
					return nil
				},
			}
			err := errors.Join(withTimestamps(t, c.size, first, nil).Work(t.Context(), w), withTimestamps(t, c.size, c.second, map[string]error{"7": c.ofLast}).Work(t.Context(), w))
			isReported := len(notices) == 1 && notices[0].Kind == client.Diverged && notices[0].Missed
			if err != nil || !slices.Equal(got, slices.Concat(first, c.want)) || isReported != c.diverges || (len(notices) > 0) != c.diverges {
				t.Errorf("%s: the worker gets %v, and reports %v: %v", name, got, notices, err)
			}
		})
	}
}

// A worker reads its last record again. That costs nothing while it is in a server's memory.
func TestWhatAWorkersComparisonCosts(t *testing.T) {
	rapid.MakeFuzz(steptest.Property(func(c *steptest.Case) {
		cl, disk := newCluster(c), memfs.New(1<<20)
		defer cl.kill(serverNames...)
		through, err := client.New(strings.Join(serverNames, ","), client.Over(&http.Transport{DialContext: cl.dial, DisableKeepAlives: true}))
		cl.must(err)
		s := through.Stream(client.DefaultBasin, "s")
		cl.must(s.Create(c.Context(), s2.StreamConfig{}))
		deliverOne := func() (fetches int64) {
			cl.must(errorOf(s.Append(c.Context(), client.Batch{Records: []client.Record{client.Text("r")}})))
			time.Sleep(11 * time.Second)
			before, got := cl.recordsFetched.Load(), 0
			cl.must(through.WorkOn(c.Context(), disk.Start(func(memfs.Call, string) error { return nil }), client.Worker{
				Basin: client.DefaultBasin, Positions: "/nova-positions", Report: func(n client.Notice) { c.Error(n) },
				Handle: func(_ s2.StreamTail, records []s2.SequencedRecord) error { got += len(records); return nil },
			}))
			if got != 1 {
				c.Errorf("the worker gets %d records for one", got)
			}
			const forTails = 2 // The list looks for a further slot, and for one that would prove that slot lost.
			return cl.recordsFetched.Load() - before - forTails
		}
		deliverOne()
		warm := deliverOne()
		cl.kill(serverNames...)
		cl.startAll()
		time.Sleep(2 * time.Minute)
		if cold := deliverOne(); warm != 0 || cold != 1 {
			c.Errorf("a read costs %d GETs, and %d after a restart", warm, cold)
		}
	}))(t, make([]byte, 1<<16))
}

// A follower's first session ends after record 0. The second begins with that record.
func TestAFollowerGoesOnAfterItsLastRecord(t *testing.T) {
	lost := &s2.Error{Status: http.StatusGone, Code: s2.CodeLost, Lost: &s2.LostRange{}}
	for name, c := range map[string]struct {
		second func(w http.ResponseWriter, r *http.Request, api http.Handler)
		want   string
	}{
		"it is lost": {want: "0 0 1", second: func(w http.ResponseWriter, _ *http.Request, _ http.Handler) {
			status, body := s2.EncodeError(lost)
			http.Error(w, string(body), status)
		}},
		"it fills the response": {want: "0 0 1", second: func(w http.ResponseWriter, r *http.Request, api http.Handler) {
			r.URL.RawQuery = "seq_num=0&count=1"
			api.ServeHTTP(w, r)
		}},
		"it comes with the next": {want: "0 0", second: func(w http.ResponseWriter, r *http.Request, api http.Handler) { api.ServeHTTP(w, r) }},
	} {
		withRebooting(t, func(t *testing.T, r *rebooting) {
			upload(t, r.stream(), numbers(0, 3), 0)
			var starts []string
			s := connect(t, "server.invalid", inMemory(func(w http.ResponseWriter, request *http.Request) {
				switch starts = append(starts, request.FormValue("seq_num")); len(starts) {
				case 1:
					request.URL.RawQuery = "seq_num=0&count=1"
				case 2:
					c.second(w, request, r.api)
					return
				}
				r.api.ServeHTTP(w, request)
			})).Stream(basin, "s")
			if got := bodies(t, s, client.Follow(), client.Count(3)); !slices.Equal(got, numbers(0, 3)) || strings.Join(starts, " ") != c.want {
				t.Errorf("%s: the follower gets %q from %q", name, got, starts)
			}
		})
	}
}

func TestAFollowerThatGetsOnlyItsLastRecordLosesPatience(t *testing.T) {
	withRebooting(t, func(t *testing.T, r *rebooting) {
		upload(t, r.stream(), numbers(0, 2), 0)
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		s := connect(t, "server.invalid", inMemory(func(w http.ResponseWriter, request *http.Request) {
			request.URL.RawQuery = "seq_num=0&count=1"
			r.api.ServeHTTP(w, request)
			_, _ = w.Write(s2.EncodeEnd(s2.Errorf(s2.CodeUnavailable, "no store has the next")))
		})).Stream(basin, "s")
		var got []string
		for record, err := range s.Read(ctx, client.Follow()) {
			got = append(got, fmt.Sprint(string(record.Body), s2.HasCode(err, s2.CodeUnavailable)))
		}
		if !slices.Equal(got, []string{"0false", "true"}) || ctx.Err() != nil {
			t.Errorf("%q, %v", got, ctx.Err())
		}
	})
}
