package fleet

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"nova/internal/loadgen"
	"nova/prod/client"
	"nova/prod/s2"
)

const (
	recordBytes  = 100
	loadRequests = 512 // in flight, at most
)

// NoRetries is the patience of a client that reports every refusal.
const NoRetries time.Duration = -1

// Client is a client of some stars that retries for the given time.
func (f *Fleet) Client(patience time.Duration, stars ...*Process) *client.Client {
	f.tb.Helper()
	var urls []string
	for _, star := range stars {
		urls = append(urls, star.URL)
	}
	transport := &http.Transport{MaxIdleConnsPerHost: loadRequests, DisableCompression: true, IdleConnTimeout: time.Minute}
	c, err := client.New(strings.Join(urls, ","), client.Patience(patience), client.Over(transport))
	must(f.tb, err)
	return c
}

// Load appends single records of 100 bytes to many streams in turn, and remembers every answer.
// A record's body is the number of its append.
type Load struct {
	fleet   *Fleet
	streams []*client.Stream
	offered int // appends so far

	mu        sync.Mutex
	acked     []map[int]uint64 // by stream: the sequence number that each append got
	undecided map[int]bool     // appends that may be in their stream
	results   []result         // in the order of the answers
	failures  []string         // the kinds so far, as Stats.Failed names them
}

// result has no pointer, so that the garbage collector passes over the millions of a long run.
type result struct {
	micros  uint32
	failure uint32 // 1 + its index in Load.failures; 0: acknowledged
}

// NewLoad creates streams, and has a star open each.
func (f *Fleet) NewLoad(c *client.Client, streams int) *Load {
	f.tb.Helper()
	l := &Load{fleet: f, undecided: map[int]bool{}}
	for range streams {
		l.acked = append(l.acked, map[int]uint64{})
	}
	l.ReadFrom(c)
	must(f.tb, l.eachStream(streams, func(ctx context.Context, i int) error {
		if err := l.streams[i].Create(ctx, s2.StreamConfig{}); err != nil {
			return err
		}
		_, err := l.streams[i].Tail(ctx)
		return err
	}))
	return l
}

// ReadFrom replaces the load's client, while no load is offered.
func (l *Load) ReadFrom(c *client.Client) {
	l.streams = nil
	for i := range l.acked {
		l.streams = append(l.streams, c.Stream(client.DefaultBasin, fmt.Sprint("load/", i)))
	}
}

func (l *Load) eachStream(n int, do func(ctx context.Context, i int) error) error {
	group, ctx := errgroup.WithContext(l.fleet.tb.Context())
	group.SetLimit(min(max(64, n/500), loadRequests))
	for i := range min(n, len(l.streams)) {
		group.Go(func() error {
			if err := do(ctx, i); err != nil {
				return fmt.Errorf("stream load/%d: %w", i, err)
			}
			return nil
		})
	}
	return group.Wait()
}

// Offer appends at a fixed rate in the background. stop waits for the appends in flight.
func (l *Load) Offer(perSecond int) (stop func()) {
	return l.offer(perSecond, loadRequests, func(n int) (uint64, error) {
		record := client.Bytes(fmt.Appendf(nil, "%0*d", recordBytes, n))
		ack, err := l.streams[n%len(l.streams)].Append(l.fleet.tb.Context(), client.Batch{Records: []client.Record{record}})
		return ack.Start.SeqNum, err
	})
}

// offer has some senders send the appends. send returns the sequence number that append n has got.
func (l *Load) offer(perSecond, senders int, send func(n int) (uint64, error)) (stop func()) {
	ctx, cancel := context.WithCancel(l.fleet.tb.Context())
	schedule, first := loadgen.Begin(perSecond), l.offered
	var running errgroup.Group
	running.SetLimit(1 + senders)
	running.Go(func() error {
		for ; ctx.Err() == nil; l.offered++ {
			n := l.offered
			due := schedule.Await(n - first)
			running.Go(func() error {
				seq, err := send(n)
				l.note(n, time.Since(due), seq, err)
				return nil
			})
		}
		return nil
	})
	stop = func() { cancel(); _ = running.Wait() } // Failures are noted.
	l.fleet.tb.Cleanup(stop)
	return stop
}

func (l *Load) note(n int, latency time.Duration, seq uint64, err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	var refusal *s2.Error
	failure := ""
	switch {
	case err == nil:
		l.acked[n%len(l.streams)][n] = seq
	case errors.Is(err, client.ErrUndecided) || !errors.As(err, &refusal):
		l.undecided[n], failure = true, "undecided"
	default:
		failure = string(refusal.Code)
	}
	if err != nil && !slices.Contains(l.failures, failure) {
		l.failures = append(l.failures, failure)
	}
	l.results = append(l.results, result{uint32(latency.Microseconds()), uint32(1 + slices.Index(l.failures, failure))})
}

// Stats summarises answers to appends.
type Stats struct {
	Acked               int
	Failed              map[string]int // by error code, or "undecided"
	loadgen.Percentiles                // of all answers
	end                 int            // answers since the load began
}

func (s Stats) String() string {
	return fmt.Sprintf("%d acked, failed %v, p50 %d ms, p99 %d ms, max %d ms", s.Acked, s.Failed, s.P50.Milliseconds(), s.P99.Milliseconds(), s.Max.Milliseconds())
}

// Stats summarises all answers so far.
func (l *Load) Stats() Stats { return l.StatsSince(Stats{}) }

// StatsSince summarises the answers that came after an earlier summary.
func (l *Load) StatsSince(earlier Stats) Stats {
	l.mu.Lock()
	results, failures := l.results, l.failures
	l.mu.Unlock()
	s := Stats{Failed: map[string]int{}, end: len(results)}
	var latencies []time.Duration
	for _, r := range results[earlier.end:] {
		if latencies = append(latencies, time.Duration(r.micros)*time.Microsecond); r.failure == 0 {
			s.Acked++
		} else {
			s.Failed[failures[r.failure-1]]++
		}
	}
	s.Percentiles = loadgen.Summarise(latencies)
	return s
}

// ReadBack reads the first n streams, while no load is offered. Every acknowledged record must be
// at its sequence number, and any other must be of an undecided append, once.
func (l *Load) ReadBack(n int) error {
	return l.eachStream(n, func(ctx context.Context, i int) error {
		missing, seen := len(l.acked[i]), map[int]bool{}
		for r, err := range l.streams[i].Read(ctx, client.From(0)) {
			if err != nil {
				return err
			}
			n, err := strconv.Atoi(string(r.Body))
			seq, acked := l.acked[i][n]
			switch {
			case err != nil || len(r.Body) != recordBytes || n%len(l.streams) != i || !acked && !l.undecided[n]:
				return fmt.Errorf("record %d is %q, which was refused or never sent", r.SeqNum, r.Body)
			case seen[n] || r.SeqNum != uint64(len(seen)) || acked && seq != r.SeqNum:
				return fmt.Errorf("append %d is misplaced: it has number %d, after %d records", n, r.SeqNum, len(seen))
			case acked:
				missing--
			}
			seen[n] = true
		}
		if missing > 0 {
			return fmt.Errorf("%d of %d acknowledged records are missing", missing, len(l.acked[i]))
		}
		return nil
	})
}
