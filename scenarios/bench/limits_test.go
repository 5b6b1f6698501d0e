package bench

import (
	"bufio"
	"cmp"
	"flag"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"nova/scenarios/internal/fleet"
)

func offer(b *testing.B, url string, load fleet.Unary) fleet.Timing {
	b.Helper()
	timing, err := load.Run(url)
	check(b, err)
	return timing
}

// BenchmarkUnansweredPUT reports the slowest append of a steady load, during which the store never
// answers one PUT of a slot.
func BenchmarkUnansweredPUT(b *testing.B) {
	nova, streams, results := current(b), fleet.Streams{Prefix: "s", Count: 16}, samples{}
	star := startFleet(b, nova, fleet.Config{}).Star(nova, "star")
	offer(b, star.URL, streams.Creates())
	offer(b, star.URL, streams.FirstAppends())
	for b.Loop() {
		stalled := star.Requests()[fleet.Stalled]
		time.AfterFunc(*sampleTime/2, star.StallNextSlot)
		results.add("slowest-ms", milliseconds(offer(b, star.URL, appends(100, 200, 3*time.Second, streams.Append(1, 100))).Max))
		if star.Requests()[fleet.Stalled] != stalled+1 {
			b.Fatal("no PUT was stalled")
		}
	}
	results.report(b)
}

var manyStreams = flag.Int("streams", 0, "streams of BenchmarkSustained, and of BenchmarkFollowers (at least 10,000), instead of their own")

// BenchmarkFollowers gives a star of 1 GiB many streams with a record each, and 10,000 followers on
// connections of their own. An iteration sends each follower a record. Then more followers come,
// until one is refused.
func BenchmarkFollowers(b *testing.B) {
	const memoryMiB = 1024
	nova := current(b)
	star := startFleet(b, nova, fleet.Config{}).Star(nova, "star", "--memory-mib", fmt.Sprint(memoryMiB))
	all, followed := fleet.Streams{Prefix: "s", Count: cmp.Or(*manyStreams, 100_000)}, fleet.Streams{Prefix: "s", Count: 10_000}
	for _, load := range []fleet.Unary{all.Creates(), all.FirstAppends()} {
		load.Clients = 1000
		offer(b, star.URL, load)
	}
	follow := func(i int) (*http.Response, error) {
		c, err := fleet.Dial(star.URL)
		if err != nil {
			return nil, err
		}
		b.Cleanup(func() { _ = c.Close() })
		return c.Send(fleet.Request{Method: http.MethodGet, Path: all.Records(i) + "?seq_num=1"}, "text/event-stream")
	}
	events := make([]*bufio.Reader, followed.Count)
	var connecting errgroup.Group
	connecting.SetLimit(64)
	for i := range events {
		connecting.Go(func() error {
			answer, err := follow(i)
			if err == nil {
				events[i] = bufio.NewReader(answer.Body)
			}
			return err
		})
	}
	check(b, connecting.Wait())
	results := samples{}
	for b.Loop() {
		profiled, began := profile(b, star, time.Second), time.Now()
		offer(b, star.URL, followed.FirstAppends())
		for _, from := range events {
			check(b, awaitBatch(from))
		}
		results.add("all-served-ms", milliseconds(time.Since(began)))
		profiled()
	}
	for n := len(events); results["limit"] == nil; n++ {
		began := time.Now()
		answer, err := follow(n)
		if check(b, err); answer.StatusCode == http.StatusServiceUnavailable {
			results.add("limit", float64(n))
			results.add("503-ms", milliseconds(time.Since(began)))
		} else if answer.StatusCode != http.StatusOK {
			b.Fatalf("follower %d: %s", n, answer.Status)
		}
	}
	for _, path := range []string{"/healthz", "/readyz"} {
		answer, err := http.Get(star.URL + path)
		check(b, err)
		if check(b, answer.Body.Close()); answer.StatusCode != http.StatusOK {
			b.Errorf("%s at the limit: %s", path, answer.Status)
		}
	}
	if results.add("peak-MiB", float64(star.PeakMiB())); star.PeakMiB() > memoryMiB {
		b.Errorf("the star took %d MiB", star.PeakMiB())
	}
	results.report(b)
}

// awaitBatch reads server-sent events up to the next one with records.
func awaitBatch(events *bufio.Reader) error {
	for {
		line, err := events.ReadString('\n')
		if err != nil {
			return fmt.Errorf("a follower's answer ends with %q: %w", line, err)
		}
		if strings.Contains(line, `"body"`) {
			return nil
		}
	}
}
