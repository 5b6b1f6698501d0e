package directory

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"nova/prod/client"
	"nova/prod/s2"
	"nova/scenarios/internal/fleet"
)

// tenant sends requests with an issued token, and repeats none.
type tenant struct {
	url, token       string
	over             *http.Transport
	created, refused atomic.Int64
}

func (r *rig) newTenant(server *fleet.Process, prefix string) *tenant {
	return r.issueTenant(r.client(server), server.URL, &http.Transport{MaxIdleConnsPerHost: 256}, prefix)
}

// issueTenant returns a tenant that has the stream "1".
func (r *rig) issueTenant(admin *client.Client, url string, over *http.Transport, prefix string) *tenant {
	scope := s2.Scope{
		Basins: &s2.ResourceSet{Exact: new(client.DefaultBasin)}, Streams: &s2.ResourceSet{Prefix: &prefix},
		Ops: []s2.Op{s2.OpAppend, s2.OpCreateStream, s2.OpRead},
	}
	token, err := admin.IssueToken(r.t.Context(), s2.TokenInfo{ID: prefix, Scope: scope, AutoPrefixStreams: true})
	must(r.t, err)
	t := &tenant{url: url, token: token, over: over}
	must(r.t, t.create(r.t.Context()))
	return t
}

func (t *tenant) post(ctx context.Context, path string, media s2.Media, body io.Reader) error {
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, t.url+"/v1/streams"+path, body)
	if err != nil {
		return err
	}
	request.Header = http.Header{"Authorization": {"Bearer " + t.token}, "S2-Basin": {client.DefaultBasin}}
	request.Header.Set("Content-Type", media.ContentType())
	answer, err := t.over.RoundTrip(request)
	if err != nil {
		return err
	}
	defer func() { _ = answer.Body.Close() }()
	text, err := io.ReadAll(answer.Body)
	if answer.StatusCode >= http.StatusMultipleChoices {
		t.refused.Add(1)
		return s2.DecodeError(answer.StatusCode, text)
	}
	return err
}

func (t *tenant) create(ctx context.Context) error {
	return t.post(ctx, "", s2.JSON, strings.NewReader(fmt.Sprintf(`{"stream":"%d"}`, t.created.Add(1))))
}

func (t *tenant) appender(size int) func(context.Context) error {
	batch := (&s2.AppendInput{Records: []s2.AppendRecord{{Record: s2.Record{Body: make([]byte, size)}}}}).EncodeProto()
	return func(ctx context.Context) error { return t.post(ctx, "/1/records", s2.Protobuf, bytes.NewReader(batch)) }
}

var megabyteOfLines = strings.Repeat(strings.Repeat("x", 999)+"\n", 1000)

func (t *tenant) postLines(ctx context.Context) error {
	return t.post(ctx, "/1/records", s2.Text, strings.NewReader(megabyteOfLines))
}

// holdSession keeps a session open for a second.
func (t *tenant) holdSession(ctx context.Context) error {
	body, to := io.Pipe()
	time.AfterFunc(time.Second, func() { _ = to.Close() })
	return t.post(ctx, "/1/records", s2.Session, body)
}

// flood has clients send requests without a pause. They begin within a second: all at once, they would stall
// the process that also measures.
func (t *tenant) flood(ctx context.Context) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	var clients sync.WaitGroup
	for n, send := range map[int]func(context.Context) error{32: t.appender(256 << 10), 64: t.holdSession, 16: t.create, 12: t.postLines} {
		for i := range n {
			clients.Go(func() {
				time.Sleep(time.Second * time.Duration(i) / time.Duration(n))
				for ctx.Err() == nil {
					_ = send(ctx) // Refusals are counted.
				}
			})
		}
	}
	return func() { cancel(); clients.Wait() }
}

// work opens a session, creates a stream, and returns the latencies of 100 appends a second. None may fail.
func (t *tenant) work(b *testing.B) []time.Duration {
	var requests sync.WaitGroup
	start := func(send func(context.Context) error, took *time.Duration) {
		time.Sleep(10 * time.Millisecond)
		began := time.Now()
		requests.Go(func() {
			if err := send(b.Context()); err != nil {
				b.Error(err)
			}
			*took = time.Since(began)
		})
	}
	start(t.holdSession, new(time.Duration))
	start(t.create, new(time.Duration))
	latencies, send := make([]time.Duration, 700), t.appender(100)
	for i := range latencies {
		start(send, &latencies[i])
	}
	requests.Wait()
	return latencies
}

// BenchmarkFloodingTenant compares a tenant's appends alone, and while another floods bytes, lines, sessions and
// creates. It also reports the live heap during the flood, and the peak of all memory.
func BenchmarkFloodingTenant(b *testing.B) {
	r := newRig(b)
	server := r.start(r.server("data", "--tenant-limits", "open-requests=50,bytes-per-second=1MiB,streams-per-minute=10,stored-bytes=1GiB"))
	quiet, flooder := r.newTenant(server, "quiet/"), r.newTenant(server, "flooder/")
	quiet.work(b) // It uses up the slots that an idle server has saved.
	var alone, beside []time.Duration
	var liveAlone, liveBeside int64
	for range 3 {
		alone = append(alone, quiet.work(b)...)
		liveAlone = max(liveAlone, server.LiveMiB())
		stop := flooder.flood(b.Context())
		beside = append(beside, quiet.work(b)...)
		liveBeside = max(liveBeside, server.LiveMiB())
		stop()
	}
	status := r.run(true, "busy tenants  nova-default/flooder/*", "status", "--data", r.path("data"))
	b.Log(status[strings.Index(status, "\nlargest"):])
	p99 := func(all []time.Duration) float64 {
		slices.Sort(all)
		return all[len(all)*99/100].Seconds() * 1000
	}
	b.ReportMetric(p99(alone), "alone-p99-ms")
	b.ReportMetric(p99(beside), "beside-p99-ms")
	b.ReportMetric(p99(beside)/p99(alone), "beside/alone")
	b.ReportMetric(float64(flooder.refused.Load()), "refusals")
	b.ReportMetric(float64(liveAlone), "alone-live-MiB")
	b.ReportMetric(float64(liveBeside), "beside-live-MiB")
	b.ReportMetric(float64(server.PeakMiB()), "peak-MiB")
	b.ReportMetric(0, "ns/op")
}
