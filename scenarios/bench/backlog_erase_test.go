package bench

import (
	"flag"
	"net/http"
	"strings"
	"sync/atomic"
	"time"

	"nova/core/keys"
	waiting "nova/internal/testkit/backlog"
	"nova/internal/testkit/poll"
	"nova/prod/client"
	"nova/scenarios/internal/fleet"
)

var backlogCgroup = flag.String("backlog-cgroup", "", "directory of a cgroup, with a limit on memory, for the server of BenchmarkBacklog/erase and of BenchmarkLargestBacklog")

const (
	roundAppends = 1000 // a second
	roundP99     = 500 * time.Millisecond
)

// erase has a default server delete a stream, and rewrite the backlog beside appends to all other streams. The
// backlog is older than the erasure delay, so nothing waits for that. Rewrites are paused until the server leads
// every stream. The appends end with the round.
func (c *backlogged) erase() {
	server := c.Server("server", "--bucket", "nova-standard", "--erasure-delay=30m")
	server.Cgroup = *backlogCgroup
	c.run("pause", "denorm", "--for=1h", "--reason=benchmark")
	check(c.b, server.Start(c.nova))
	defer server.Stop()
	c.leadAll(server)
	steady := c.meter(server)
	c.offer(server, func() bool { return false })
	steady("a minute without rewrites")

	erasure, round := c.meter(server), c.meter(server)
	check(c.b, c.Client(time.Minute, server).Stream(client.DefaultBasin, c.waiting.Name(c.streams)).Delete(c.b.Context()))
	c.run("resume", "denorm")
	markers, _ := keys.ChainBatchesRange(keys.ShardOfChain(waiting.Star, waiting.Epoch, c.waiting.Shards), waiting.Star, waiting.Epoch)
	c.rewriteBesideAppends(server, round, func() bool { return c.Rows(markers) == 0 })

	object, _ := c.waiting.Object(c.streams)
	settled := object[:strings.LastIndexByte(object, '/')+1]
	poll.Within(2*time.Hour).Until(c.b, "the stream's bytes are gone", func() bool {
		return c.store.First(c.store.root+keys.StarPrefix(waiting.Star))+c.store.First(c.store.root+settled) == ""
	})
	c.b.ReportMetric(erasure("the erasure").Seconds(), "erasure-s")
	c.b.ReportMetric(float64(server.PeakMiB()), "MiB")
}

// leadAll has a server claim every stream.
func (c *backlogged) leadAll(server *fleet.Process) {
	load := c.appends()
	load.Count = int(c.streams)
	first, err := load.Run(server.URL)
	check(c.b, err)
	c.report("first appends: %+v", first)
}

// rewriteBesideAppends offers appends until the round has ended.
func (c *backlogged) rewriteBesideAppends(server *fleet.Process, round func(string) time.Duration, hasEnded func() bool) {
	var ended atomic.Bool
	offered := make(chan time.Duration, 1)
	go func() { offered <- c.offer(server, func() bool { return !ended.Load() }) }()
	defer func() {
		ended.Store(true)
		c.b.ReportMetric(float64((<-offered).Milliseconds()), "highest-p99-ms")
	}()
	for !hasEnded() {
		time.Sleep(5 * time.Second)
	}
	c.b.ReportMetric(round("the round").Seconds(), "round-s")
}

// appends is a load on all streams but the last, in turn.
func (c *backlogged) appends() fleet.Unary {
	var sent atomic.Uint64
	body := `{"records":[{"body":"` + waiting.Record + `"}]}`
	return fleet.Unary{Clients: roundAppends, Rate: roundAppends, MayBeRefused: true, Request: func(int) fleet.Request {
		return fleet.Request{Method: http.MethodPost, Path: "/streams/" + c.waiting.Name(1+sent.Add(1)%(c.streams-1)) + "/records", Body: body}
	}}
}

// offer appends a minute at a time, at least once, and returns the highest p99.
func (c *backlogged) offer(server *fleet.Process, again func() bool) (highest time.Duration) {
	load := c.appends()
	load.For = time.Minute
	for more := true; more; more = again() {
		minute, err := load.Run(server.URL)
		c.report("%s: %+v; so far %v", time.Now().Format(time.TimeOnly), minute, server.Requests())
		if err != nil || minute.Refused > 0 || minute.P99 >= roundP99 {
			c.b.Errorf("%d appends were refused, the p99 is %v, and the error %v; want none, and less than %v", minute.Refused, minute.P99, err, roundP99)
		}
		if err != nil {
			break
		}
		highest = max(highest, minute.P99)
	}
	return highest
}

// meter begins a measurement. Its result ends and reports it.
func (c *backlogged) meter(server *fleet.Process) func(what string) time.Duration {
	began, before := time.Now(), server.Requests()
	used, database := c.ProcessorTime(server.PID()), c.EtcdProcessorTime()
	return func(what string) time.Duration {
		took, requests := time.Since(began), server.Requests()
		for kind, n := range before {
			requests[kind] -= n
		}
		c.report("%s took %.0f s, %.0f s of processor and %.0f s of PostgreSQL's, %d MiB so far; requests: %v", what, took.Seconds(),
			(c.ProcessorTime(server.PID()) - used).Seconds(), (c.EtcdProcessorTime() - database).Seconds(), server.PeakMiB(), requests)
		return took
	}
}
