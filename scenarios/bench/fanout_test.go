package bench

import (
	"bufio"
	"net/http"
	"slices"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"nova/scenarios/internal/fleet"
)

// BenchmarkFanOut measures the time from an append to its delivery to each of 1,000 followers of one
// stream. The versions take turns, with 30 appends each.
func BenchmarkFanOut(b *testing.B) {
	const followers, appends = 1000, 30
	one, all := fleet.Streams{Prefix: "s", Count: 1}, versions(b)
	urls, events := make([]string, len(all)), make([][]*bufio.Reader, len(all))
	for i, v := range all {
		urls[i] = startFleet(b, v.nova, fleet.Config{}).Star(v.nova, "star").URL
		offer(b, urls[i], one.Creates())
		offer(b, urls[i], one.FirstAppends())
		for range followers {
			c, err := fleet.Dial(urls[i])
			check(b, err)
			b.Cleanup(func() { _ = c.Close() })
			answer, err := c.Send(fleet.Request{Method: http.MethodGet, Path: one.Records(0) + "?seq_num=1"}, "text/event-stream")
			check(b, err)
			events[i] = append(events[i], bufio.NewReader(answer.Body))
		}
	}
	results := samples{}
	for b.Loop() {
		for i, v := range all {
			var delays []time.Duration
			for range appends {
				delays = append(delays, deliver(b, urls[i], one, events[i])...)
			}
			slices.Sort(delays)
			results.add(v.name+"-p50-ms", milliseconds(delays[len(delays)/2]))
			results.add(v.name+"-p99-ms", milliseconds(delays[len(delays)*99/100]))
		}
	}
	results.report(b, "p50-ms", "p99-ms")
}

// deliver appends a record, and returns when each follower has got it.
func deliver(b *testing.B, url string, stream fleet.Streams, events []*bufio.Reader) []time.Duration {
	var followers errgroup.Group
	delays, began := make([]time.Duration, len(events)), time.Now()
	for i, from := range events {
		followers.Go(func() error {
			err := awaitBatch(from)
			delays[i] = time.Since(began)
			return err
		})
	}
	offer(b, url, stream.FirstAppends())
	check(b, followers.Wait())
	return delays
}
