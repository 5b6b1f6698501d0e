package bench

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"nova/prod/client"
	"nova/prod/s2"
	"nova/scenarios/internal/fleet"
)

var (
	probed  = fleet.Streams{Prefix: "probe", Count: 1}
	history = fleet.Streams{Prefix: "history", Count: 1}
	uploads = fleet.Streams{Prefix: "upload", Count: 300}
	chats   = fleet.Streams{Prefix: "chat", Count: 200}
)

// crowdRow is many clients that do the same.
type crowdRow struct {
	name    string
	clients int
	lead    time.Duration // before the probes begin; 0: the server is restarted first, and each client finishes
	client  func(c *crowd, i int) error
}

var crowdRows = []crowdRow{
	{"nobody", 0, time.Second, nil},
	{"replays-4", 4, 5 * time.Second, replaying(1e6)},
	{"replays-100", 100, 5 * time.Second, replaying(500e3)},
	{"phones", 200, 5 * time.Second, replaying(20e3)},
	{"uploads", 300, 5 * time.Second, uploading(50, 20e3)},
	{"bulk", 64, time.Second, uploading(250, 0)},
	{"sessions", 4200, 5 * time.Second, (*crowd).holdSession},
	{"reloads", chats.Count, 0, func(c *crowd, i int) error { return c.read(chats.Records(i)+"?seq_num=0&wait=0", 0) }},
}

// BenchmarkCrowds measures an ordinary client beside each crowd: 100 times it appends a record and
// reads it, and gives up after 4 s.
func BenchmarkCrowds(b *testing.B) {
	for _, v := range versions(b) {
		for _, role := range []string{"star", "serve"} {
			b.Run(v.name+"-"+role, func(b *testing.B) {
				server := startCrowded(b, v, role)
				for _, row := range crowdRows {
					b.Run(row.name, func(b *testing.B) {
						results := samples{}
						for b.Loop() {
							if row.lead == 0 {
								server.Restart(v.nova)
							}
							row.sample(b, server, results)
						}
						results.report(b)
					})
				}
			})
		}
	}
}

func startCrowded(b *testing.B, v version, role string) (server *fleet.Process) {
	if role == "star" {
		f := startFleet(b, v.nova, fleet.Config{})
		server = f.Star(v.nova, "star")
		f.Auditor(v.nova, "auditor")
	} else {
		f := startFleet(b, v.nova, fleet.Config{Buckets: []string{"crowd"}})
		server = f.Server("serve", "--data", filepath.Join(b.TempDir(), "data"), "--bucket", "crowd")
		check(b, server.Start(v.nova))
	}
	for _, s := range []fleet.Streams{probed, history, uploads, chats} {
		offer(b, server.URL, s.Creates())
	}
	offer(b, server.URL, fleet.Unary{Clients: 600, Rate: 2000, Count: 300 * chats.Count, Request: chats.Append(1, 100)})
	offer(b, server.URL, fleet.Unary{Clients: 1, Count: 60, Request: history.Append(250, 4000)})
	return server
}

// crowd is the clients of one sample.
type crowd struct {
	until context.Context
	url   string
	over  *http.Transport
	bytes atomic.Int64 // that links have carried
}

func (r *crowdRow) sample(b *testing.B, server *fleet.Process, results samples) {
	until, stop := context.WithCancel(b.Context())
	defer stop()
	c := &crowd{until: until, url: server.URL, over: &http.Transport{DisableCompression: true, MaxIdleConnsPerHost: 500}}
	defer c.over.CloseIdleConnections()
	var clients sync.WaitGroup
	var mu sync.Mutex
	var failed int
	var lasted, slowestFailure time.Duration
	began, gets := time.Now(), server.Requests().Sum("GET")
	for i := range r.clients {
		clients.Go(func() {
			time.Sleep(r.lead / 2 * time.Duration(i) / time.Duration(r.clients))
			asked := time.Now()
			err := r.client(c, i)
			mu.Lock()
			defer mu.Unlock()
			if lasted = time.Since(began); err != nil && until.Err() == nil {
				failed, slowestFailure = failed+1, max(slowestFailure, time.Since(asked))
			}
		})
	}
	time.Sleep(r.lead)
	before, probing := c.bytes.Load(), time.Now()
	served := c.probe()
	results.add("crowd-MB/s", rate(c.bytes.Load()-before, time.Since(probing))/1e6)
	if r.lead > 0 {
		stop()
	}
	clients.Wait()
	if r.lead == 0 {
		results.add("crowd-s", lasted.Seconds())
	}
	if results.add("crowd-failed", float64(failed)); failed > 0 {
		results.add("slowest-failure-ms", milliseconds(slowestFailure))
	}
	if results.add("served", float64(len(served))); len(served) > 0 {
		results.add("p50-ms", milliseconds(median(served)))
	}
	results.add("GETs", float64(server.Requests().Sum("GET")-gets))
	results.add("peak-MiB", float64(server.PeakMiB()))
}

// probe returns the times of the ordinary client's rounds that succeeded.
func (c *crowd) probe() (served []time.Duration) {
	var rounds sync.WaitGroup
	var mu sync.Mutex
	for range 100 {
		rounds.Go(func() {
			until, cancel := context.WithTimeout(c.until, 4*time.Second)
			defer cancel()
			one, began := &crowd{until: until, url: c.url, over: c.over}, time.Now()
			if one.append(probed.Append(1, 100)(0), 0) == nil && one.read(probed.Records(0)+"?tail_offset=1&count=1", 0) == nil {
				mu.Lock()
				defer mu.Unlock()
				served = append(served, time.Since(began))
			}
		})
		time.Sleep(100 * time.Millisecond)
	}
	rounds.Wait()
	return served
}

func replaying(perSecond int) func(*crowd, int) error {
	return func(c *crowd, _ int) error { return c.read(history.Records(0)+"?seq_num=0", perSecond) }
}

func uploading(records, perSecond int) func(*crowd, int) error {
	request := uploads.Append(records, 4000)
	return func(c *crowd, i int) (err error) {
		for err == nil {
			err = c.append(request(i), perSecond)
		}
		return err
	}
}

// holdSession appends a record every three seconds.
func (c *crowd) holdSession(i int) error {
	in := s2.AppendInput{Records: []s2.AppendRecord{{Record: s2.Record{Body: []byte("x")}}}}
	frame, err := s2.EncodeFrame(in.EncodeProto(), s2.NoCompression, false)
	if err != nil {
		return err
	}
	body, to := io.Pipe()
	context.AfterFunc(c.until, func() { _ = body.Close() })
	go func() {
		for err := error(nil); err == nil; time.Sleep(3 * time.Second) {
			_, err = to.Write(frame)
		}
	}()
	return c.send(http.MethodPost, uploads.Records(i), body, -1, "Content-Type", s2.Session, 0)
}

func (c *crowd) read(path string, perSecond int) error {
	return c.send(http.MethodGet, path, nil, 0, "Accept", s2.Events, perSecond)
}

func (c *crowd) append(r fleet.Request, perSecond int) error {
	body := &link{crowd: c, from: strings.NewReader(r.Body), perSecond: perSecond}
	return c.send(r.Method, r.Path, body, len(r.Body), "Content-Type", s2.JSON, 0)
}

// send sends a request, and takes its answer at so many bytes a second.
func (c *crowd) send(method, path string, body io.Reader, length int, header string, m s2.Media, perSecond int) error {
	r, err := http.NewRequestWithContext(c.until, method, c.url+"/v1"+path, body)
	if err != nil {
		return err
	}
	r.ContentLength = int64(length)
	r.Header.Set("S2-Basin", client.DefaultBasin)
	r.Header.Set(header, m.ContentType())
	answer, err := c.over.RoundTrip(r)
	if err != nil {
		return err
	}
	defer func() { _ = answer.Body.Close() }()
	if answer.StatusCode != http.StatusOK {
		return fmt.Errorf("%s %s: %s", method, path, answer.Status)
	}
	_, err = io.Copy(io.Discard, &link{crowd: c, from: answer.Body, perSecond: perSecond})
	return err
}

// link carries so many bytes a second; 0: all at once.
type link struct {
	crowd     *crowd
	from      io.Reader
	perSecond int
	carried   int // since the last pause
}

func (l *link) Read(p []byte) (int, error) {
	if burst := l.perSecond / 10; burst > 0 {
		if l.carried == burst {
			l.carried = 0
			time.Sleep(time.Second / 10)
		}
		p = p[:min(len(p), burst-l.carried)]
	}
	n, err := l.from.Read(p)
	l.carried += n
	l.crowd.bytes.Add(int64(n))
	return n, err
}
