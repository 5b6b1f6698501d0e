//go:build unix

package soak

import (
	"fmt"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"nova/internal/testkit/novabin"
	"nova/scenarios/internal/fleet"
)

// BenchmarkFailover kills or freezes a star that leads 200 or 10,000 streams, right after a burst of
// appends to all of them, and with almost five seconds of slots to absorb. It measures the last release ("old") beside the working tree ("new").
func BenchmarkFailover(b *testing.B) {
	versions := map[string]func(testing.TB) novabin.Binary{
		"old": func(tb testing.TB) novabin.Binary { return novabin.Release(tb, novabin.Latest) }, "new": novabin.Current,
	}
	for _, streams := range []int{200, 10_000} {
		for name, signal := range map[string]syscall.Signal{"killed": syscall.SIGKILL, "frozen": syscall.SIGSTOP} {
			for version, nova := range versions {
				b.Run(fmt.Sprintf("%d/%s/%s", streams, name, version), func(b *testing.B) {
					failOver(b, nova(b), fleet.Streams{Prefix: "s", Count: streams}, signal)
				})
			}
		}
	}
}

// failOver reports when another star has acknowledged an append to the first stream, and to the last.
// Each of these appends must get the sequence number after the acknowledged records.
func failOver(b *testing.B, nova novabin.Binary, all fleet.Streams, signal syscall.Signal) {
	f := fleet.Start(b, nova, fleet.Config{})
	leader, other := f.Star(nova, "leader"), f.Star(nova, "other")
	burst := all.FirstAppends()
	burst.Clients = min(1000, all.Count)
	busy := fleet.Streams{Prefix: "busy", Count: 100}
	backlog := fleet.Unary{Clients: 100, Rate: 500, For: 4 * time.Second, Request: busy.Append(1, 100)}
	for _, load := range []fleet.Unary{all.Creates(), busy.Creates(), all.FirstAppends(), backlog, burst} {
		if _, err := load.Run(leader.URL); err != nil {
			b.Fatal(err)
		}
	}
	leader.Signal(signal)
	began := time.Now()
	acknowledged := sync.OnceFunc(func() { b.ReportMetric(time.Since(began).Seconds(), "first-s") })
	var next atomic.Int64
	var clients errgroup.Group
	for range burst.Clients {
		clients.Go(func() error {
			c, err := fleet.Dial(other.URL)
			if err != nil {
				return err
			}
			defer func() { _ = c.Close() }()
			for i := int(next.Add(1)); i <= all.Count; {
				switch err := c.Do(fleet.Request{Method: "POST", Path: all.Records(i), Body: `{"records":[{}],"match_seq_num":2}`}); {
				case err == nil:
					acknowledged()
					i = int(next.Add(1))
				case time.Since(began) > time.Minute:
					return err
				default:
					time.Sleep(100 * time.Millisecond) // as S2's clients do
				}
			}
			return nil
		})
	}
	if err := clients.Wait(); err != nil {
		b.Fatal(err)
	}
	b.ReportMetric(time.Since(began).Seconds(), "all-s")
	b.ReportMetric(0, "ns/op")
}
