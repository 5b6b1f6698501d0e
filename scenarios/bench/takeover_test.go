package bench

import (
	"flag"
	"net/http"
	"os"
	"path/filepath"
	"testing"
	"time"

	"nova/internal/testkit/novabin"
	"nova/prod/client"
	"nova/prod/s2"
	"nova/scenarios/internal/fleet"
)

var (
	s2Program       = flag.String("s2", "", "path of S2's command-line program: BenchmarkTable and BenchmarkTakeover then also measure s2-lite")
	takeoverStreams = flag.Int("takeover-streams", 20_000, "streams of BenchmarkTakeover")
	takeoverLoad    = flag.Duration("takeover-load", 50*time.Second, "length of its load before each kill; a backup is due after a minute")
)

// newDataDir returns a short path, because that of etcd's socket is bounded.
func newDataDir(b *testing.B) string {
	dir, err := os.MkdirTemp("", "serve")
	check(b, err)
	b.Cleanup(func() { check(b, os.RemoveAll(dir)) })
	return filepath.Join(dir, "data")
}

// BenchmarkTakeover kills a server under 1,000 appends a second, and removes its directory. It measures
// the time from the start of the next process until an append and a read have succeeded. The last sample
// follows a clean stop instead.
func BenchmarkTakeover(b *testing.B) {
	b.Run("nova", func(b *testing.B) {
		nova, dir := current(b), newDataDir(b)
		f := startFleet(b, nova, fleet.Config{NoInit: true})
		measureTakeovers(b, f, f.Server("serve", "--data", dir, "--bucket", "nova-standard", "--take-over"), nova, dir)
	})
	b.Run("s2-lite", func(b *testing.B) {
		if *s2Program == "" {
			b.Skip("needs s2-lite: pass -s2")
		}
		f := startFleet(b, "", fleet.Config{NoInit: true})
		measureTakeovers(b, f, f.Lite("nova-standard"), novabin.Binary(*s2Program), newDataDir(b))
	})
}

func measureTakeovers(b *testing.B, f *fleet.Fleet, server *fleet.Process, program novabin.Binary, dir string) {
	check(b, server.Start(program))
	c, streams := f.Client(time.Minute, server), fleet.Streams{Prefix: "s", Count: *takeoverStreams}
	if err := c.CreateBasin(b.Context(), client.DefaultBasin, s2.BasinConfig{}); !s2.HasCode(err, s2.CodeExists) {
		check(b, err)
	}
	offer(b, server.URL, streams.Creates())
	offer(b, server.URL, streams.FirstAppends())
	results := samples{}
	replace := func(how string, end func()) {
		failed := make(chan error)
		go func() {
			_, err := fleet.Unary{Clients: 500, Rate: 1000, For: time.Hour, Request: streams.Append(1, 100)}.Run(server.URL)
			failed <- err
		}()
		select {
		case err := <-failed:
			b.Fatal(err)
		case <-time.After(*takeoverLoad):
		}
		end()
		<-failed //nolint:errcheck // The load fails, since its server has ended.
		check(b, os.RemoveAll(dir))
		began := time.Now()
		check(b, server.Start(program))
		offer(b, server.URL, fleet.Unary{Clients: 1, Count: 1, Request: streams.Append(1, 100)})
		offer(b, server.URL, fleet.Unary{Clients: 1, Count: 1, Request: func(i int) fleet.Request {
			return fleet.Request{Method: http.MethodGet, Path: streams.Records(i) + "?seq_num=0"}
		}})
		results.add(how+"-s", time.Since(began).Seconds())
		results.add(how+"-cpu-s", f.ProcessorTime(server.PID()).Seconds())
	}
	for b.Loop() {
		replace("killed", server.Kill)
	}
	replace("stopped", server.Stop)
	b.Log(results)
	results.report(b)
}

// BenchmarkIdleRequests counts the requests that idle servers send to their buckets in five minutes, side by
// side: the last release, the working tree, and that with --take-over.
func BenchmarkIdleRequests(b *testing.B) {
	all := append(versions(b), version{"take-over", current(b)})
	f := startFleet(b, all[0].nova, fleet.Config{NoInit: true, Buckets: []string{"old", "new", "take-over"}})
	var servers []*fleet.Process
	var counted []time.Time // Each count begins as long after its server's start, and between its timers.
	for _, v := range all {
		flags := []string{"--data", newDataDir(b), "--bucket", v.name}
		if v.name == "take-over" {
			flags = append(flags, "--take-over")
		}
		server := f.Server(v.name, flags...)
		check(b, server.Start(v.nova))
		servers, counted = append(servers, server), append(counted, time.Now().Add(15*time.Second))
	}
	count := func() (sums []int64) {
		for i, server := range servers {
			time.Sleep(time.Until(counted[i]))
			sums, counted[i] = append(sums, server.Requests().Sum("")), counted[i].Add(5*time.Minute)
		}
		return sums
	}
	results, before := samples{}, count()
	for b.Loop() {
		after := count()
		for i, server := range servers {
			results.add(server.Name+"-requests", float64(after[i]-before[i]))
		}
		before = after
	}
	results.report(b, "requests")
}
