package api_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"nova/internal/testkit/memory"
	"nova/internal/testkit/memstores"
	"nova/prod/access"
	"nova/prod/access/tenant"
	"nova/prod/api"
	"nova/prod/budget"
	"nova/prod/s2"
)

// limitedPair is a leader, and an entry server that forwards to it. All tokens are of one tenant.
type limitedPair struct {
	t       *testing.T
	store   *memory.Service
	servers map[string]*seedServer
	asked   string // the server that the client asks
	client  *http.Transport
	log     strings.Builder
	revoked atomic.Bool
}

var publisher, viewer = access.NewToken("publisher"), access.NewToken("viewer")

type limitedService struct {
	api.Service
	pair  *limitedPair
	leads bool
}

func (s limitedService) TokenRights(_ context.Context, token string) (api.Rights, error) {
	if s.pair.revoked.Load() {
		return api.Rights{}, access.ErrUnknown
	}
	scope := s2.Scope{Basins: &s2.ResourceSet{Exact: new(basin)}, Streams: &s2.ResourceSet{Prefix: new("")}, Ops: []s2.Op{s2.OpRead}}
	if token == publisher {
		scope.Ops = []s2.Op{s2.OpAppend}
	}
	rights := access.RightsOf(s2.TokenInfo{ID: "acme", Scope: scope})
	rights.TrustedUntil = time.Now().Add(4 * time.Second)
	return rights, nil
}

func (s limitedService) Resolve(ctx context.Context, q api.Request) (api.Stream, *api.Destination, error) {
	if !s.leads {
		return nil, &api.Destination{URL: "http://leader"}, nil
	}
	return s.Service.Resolve(ctx, q)
}

// onEveryPath runs a test in simulated time over HTTP/1 and HTTP/2, at the leader and through the other server.
func onEveryPath(t *testing.T, limits api.TenantLimits, test func(*testing.T, *limitedPair)) {
	for _, asked := range []string{"leader", "entry"} {
		for _, version := range []int{1, 2} {
			t.Run(fmt.Sprint(asked, version), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) { test(t, newLimitedPair(t, limits, asked, version)) })
			})
		}
	}
}

func newLimitedPair(t *testing.T, limits api.TenantLimits, asked string, version int) *limitedPair {
	p := &limitedPair{t: t, store: serviceWith(t, "x"), servers: map[string]*seedServer{}, asked: asked}
	dial := func(ctx context.Context, _, address string) (net.Conn, error) {
		return p.servers[strings.TrimSuffix(address, ":80")].listener.Dial(ctx, nil)
	}
	stars := api.StarTransport(nil).(*http.Transport)
	stars.DialContext = dial
	p.client = &http.Transport{DialContext: dial, Protocols: new(http.Protocols)}
	p.client.Protocols.SetHTTP1(version == 1)
	p.client.Protocols.SetUnencryptedHTTP2(version == 2)
	t.Cleanup(func() { time.Sleep(time.Minute) })
	for _, name := range []string{"leader", "entry"} {
		v := &seedServer{listener: memstores.NewListener(nil)}
		v.config = api.Config{Service: limitedService{Service: p.store, pair: p, leads: name == "leader"}, Stars: stars, Tenants: &access.Tenants{}}
		for _, pool := range v.pools() {
			*pool = budget.NewPool(poolSize)
		}
		v.config.Tenants.Limit(t.Context(), limits, nil, slog.New(slog.NewTextHandler(&p.log, nil)))
		v.start()
		server := &http.Server{Handler: v.handler}
		api.Speak(server)
		go func() { _ = server.Serve(v.listener) }()       // It ends only by Close,
		t.Cleanup(func() { v.stop(); _ = server.Close() }) // which cannot fail in memory.
		p.servers[name] = v
	}
	return p
}

// outcome is the answer to a request.
type outcome struct {
	status int
	header http.Header
	body   string
	took   time.Duration
}

func (o outcome) String() string { return fmt.Sprintf("%d after %v: %.300q", o.status, o.took, o.body) }

func (p *limitedPair) begin(token, method, path string, media s2.Media, body io.Reader) (*http.Response, error) {
	r, err := http.NewRequestWithContext(p.t.Context(), method, "http://"+p.asked+"/v1/streams"+path, body)
	if err != nil {
		return nil, err
	}
	r.Header = http.Header{"S2-Basin": {basin}, "Authorization": {"Bearer " + token}, "Content-Type": {media.ContentType()}}
	if body, ok := body.(announced); ok {
		r.ContentLength = body.length
	}
	if media == s2.Events {
		r.Header.Set("Accept", media.ContentType())
	}
	return p.client.RoundTrip(r)
}

func (p *limitedPair) post(media s2.Media, body io.Reader) outcome {
	began := time.Now()
	answer, err := p.begin(publisher, http.MethodPost, "/x/records", media, body)
	if err != nil {
		return outcome{body: err.Error(), took: time.Since(began)}
	}
	text, err := io.ReadAll(answer.Body)
	if err := errors.Join(err, answer.Body.Close()); err != nil {
		p.t.Error(err)
	}
	return outcome{answer.StatusCode, answer.Header, string(text), time.Since(began)}
}

func (p *limitedPair) postBatch(size int) outcome {
	return p.post(s2.Protobuf, bytes.NewReader(batch(strings.Repeat("x", size)).EncodeProto()))
}

func (p *limitedPair) stored() (bodies []string) {
	stream, err := p.store.Open(p.t.Context(), api.Address{Basin: basin, Stream: "x"}, api.ToRead)
	if err == nil {
		_, _, err = stream.Read(p.t.Context(), 0, func(r s2.RawRecord) bool { bodies = append(bodies, string(r.Body)); return true })
	}
	if err != nil {
		p.t.Error(err)
	}
	return bodies
}

// lent returns the bytes in use of all pools.
func (p *limitedPair) lent() (sum int64) {
	for _, v := range p.servers {
		for _, pool := range v.pools() {
			sum += (*pool).UsedBytes()
		}
	}
	return sum
}

func (p *limitedPair) refusals() tenant.PerLimit {
	return p.servers["leader"].config.Tenants.Totals().Refused.Plus(p.servers["entry"].config.Tenants.Totals().Refused)
}

// numberedLines returns lines of 1,000 bytes.
func numberedLines(n int) string {
	var text strings.Builder
	for i := range n {
		fmt.Fprintf(&text, "%0999d\n", i)
	}
	return text.String()
}

func TestAPostOfLinesIsSlowedDownAndStoredOnce(t *testing.T) {
	text := numberedLines(3000)
	onEveryPath(t, api.TenantLimits{BytesPerSecond: 1 << 20}, func(t *testing.T, p *limitedPair) {
		for _, body := range []io.Reader{strings.NewReader(text), io.MultiReader(strings.NewReader(text))} { // The second has no length.
			if got := p.post(s2.Text, body); got.status != http.StatusOK || got.took < 1500*time.Millisecond || got.took > 2*time.Second {
				t.Error(got)
			}
			time.Sleep(time.Minute)
		}
		if stored := p.stored(); strings.Join(stored, "\n")+"\n" != text+text || p.refusals() != (tenant.PerLimit{}) {
			t.Errorf("%d lines are stored, after the refusals %+v", len(stored), p.refusals())
		}
	})
}

func TestTheWaitOfLinesEnds(t *testing.T) {
	for name, c := range map[string]struct {
		cause  func(*limitedPair)
		status int
		within time.Duration
	}{
		"revocation": {func(p *limitedPair) { p.revoked.Store(true) }, http.StatusUnauthorized, 2 * time.Second},
		"shutdown":   {func(p *limitedPair) { p.servers["leader"].stop() }, http.StatusBadGateway, time.Second},
		"recall": {func(p *limitedPair) {
			loan, err := p.servers["leader"].config.Memory.Sessions.Borrow(p.t.Context(), poolSize, poolSize)
			if loan.Return(); err != nil {
				p.t.Error(err)
			}
		}, http.StatusTooManyRequests, budget.Patience + time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			onEveryPath(t, api.TenantLimits{BytesPerSecond: 10}, func(t *testing.T, p *limitedPair) {
				time.AfterFunc(time.Second, func() { c.cause(p) })
				got := p.post(s2.Text, strings.NewReader(numberedLines(200)))
				progress := fmt.Sprintf(`"records":%d,"undecided":0`, len(p.stored()))
				if got.status != c.status || got.took < time.Second || got.took > time.Second+c.within || !strings.Contains(got.body, progress) {
					t.Errorf("%v, want %s", got, progress)
				}
			})
		})
	}
}

func TestFourWaitingBodiesKeepOutAFifth(t *testing.T) {
	onEveryPath(t, api.TenantLimits{BytesPerSecond: 100_000}, func(t *testing.T, p *limitedPair) {
		var posts sync.WaitGroup
		for range 4 {
			body, to := io.Pipe()
			posts.Go(func() {
				if got := p.post(s2.Text, body); got.status != http.StatusOK {
					t.Error(got)
				}
			})
			posts.Go(func() {
				_, first := io.WriteString(to, "first\n")
				time.Sleep(time.Second)
				_, rest := io.WriteString(to, numberedLines(300))
				if err := errors.Join(first, rest, to.Close()); err != nil {
					t.Error(err)
				}
			})
		}
		time.Sleep(2 * time.Second)
		if lent := p.lent(); lent != 4*160<<10 {
			t.Errorf("four waiting bodies hold %d bytes", lent)
		}
		if got := p.post(s2.Text, io.MultiReader(strings.NewReader("fifth\n"))); got.status != http.StatusTooManyRequests {
			t.Errorf("a fifth body: %v", got)
		}
		if got := p.post(s2.Text, strings.NewReader("short\n")); got.status != http.StatusOK || got.took > 100*time.Millisecond {
			t.Errorf("a short body: %v", got)
		}
		if posts.Wait(); len(p.stored()) != 4*301+1 {
			t.Errorf("%d lines are stored", len(p.stored()))
		}
	})
}

func TestTheRefusalOfABatchIsHeldWithoutMemory(t *testing.T) {
	for _, size := range []int{50_000, 300_000} { // The second is refused unread.
		onEveryPath(t, api.TenantLimits{BytesPerSecond: 100_000}, func(t *testing.T, p *limitedPair) {
			if got := p.postBatch(400_000); got.status != http.StatusOK || got.took > 100*time.Millisecond {
				t.Errorf("the first batch: %v", got)
			}
			time.AfterFunc(time.Second, func() {
				if lent := p.lent(); lent != 0 {
					t.Errorf("a held refusal has %d bytes", lent)
				}
				if got := p.postBatch(10); got.status != http.StatusOK || got.took > 100*time.Millisecond {
					t.Errorf("a small batch: %v", got)
				}
			})
			got := p.postBatch(size)
			ms, _ := strconv.Atoi(got.header.Get("retry-after-ms"))
			if got.status != http.StatusTooManyRequests || got.took.Round(100*time.Millisecond) != 2*time.Second || ms < 900 || ms > 1010 {
				t.Errorf("%v, with %v", got, got.header)
			}
			time.Sleep(time.Duration(ms) * time.Millisecond)
			if got := p.postBatch(size); got.status != http.StatusOK || got.took > 100*time.Millisecond || len(p.stored()) != 3 {
				t.Errorf("the next try: %v", got)
			}
			const line = `tenant=nova-default/* limit=bytes-per-second value=100000`
			if p.refusals() != (tenant.PerLimit{BytesPerSecond: 1}) || strings.Count(p.log.String(), line) != 1 {
				t.Errorf("the refusals are %+v, and the log has:\n%s", p.refusals(), &p.log)
			}
		})
	}
}

// The sessions send more than the window of their HTTP/2 connection, which a small batch shares.
func TestHeldSessionsHaveTheirAcknowledgementsAndBlockNobody(t *testing.T) {
	frame, err := s2.EncodeFrame(batch(strings.Repeat("x", 400_000)).EncodeProto(), s2.NoCompression, false)
	if err != nil {
		t.Fatal(err)
	}
	onEveryPath(t, api.TenantLimits{BytesPerSecond: 100_000}, func(t *testing.T, p *limitedPair) {
		var sessions sync.WaitGroup
		var acks atomic.Int64
		for range 6 {
			sessions.Go(func() {
				began := time.Now()
				answer, err := p.begin(publisher, http.MethodPost, "/x/records", s2.Session, io.MultiReader(bytes.NewReader(bytes.Repeat(frame, 4))))
				for err == nil {
					var f s2.Frame
					if f, err = s2.ReadFrame(answer.Body, nil); f.Status != 0 {
						err = errors.Join(s2.DecodeError(f.Status, f.Body), answer.Body.Close())
					} else if err == nil {
						acks.Add(1)
					}
				}
				if took := time.Since(began); !s2.HasCode(err, s2.CodeRateLimited) || took.Round(100*time.Millisecond) != 2*time.Second {
					t.Errorf("a session ends after %v with %v", took, err)
				}
			})
			time.Sleep(100 * time.Millisecond)
		}
		if acks.Load() != 1 || p.lent() != 0 {
			t.Errorf("during the hold there are %d acknowledgements, and %d bytes are lent", acks.Load(), p.lent())
		}
		if got := p.postBatch(10); got.status != http.StatusOK || got.took > 100*time.Millisecond {
			t.Errorf("a small batch: %v", got)
		}
		if sessions.Wait(); len(p.stored()) != 2 {
			t.Errorf("%d records are stored", len(p.stored()))
		}
	})
}

func TestAShutdownEndsAHold(t *testing.T) {
	onEveryPath(t, api.TenantLimits{BytesPerSecond: 1000}, func(t *testing.T, p *limitedPair) {
		p.postBatch(50_000)
		time.AfterFunc(time.Second, p.servers[p.asked].stop)
		if got := p.postBatch(50_000); got.status != http.StatusTooManyRequests || got.took != time.Second {
			t.Error(got)
		}
	})
}

func TestViewersCannotLockOutTheirPublisher(t *testing.T) {
	onEveryPath(t, api.TenantLimits{OpenRequests: 50}, func(t *testing.T, p *limitedPair) {
		stalled, to := io.Pipe()
		defer func() { _ = to.Close() }() // It never fails.
		for i := range 51 {
			answer, err := p.begin(viewer, http.MethodGet, "/x/records?seq_num=0", s2.Events, nil)
			if err != nil || (answer.StatusCode == http.StatusTooManyRequests) != (i == 50) {
				t.Fatalf("viewer %d: %+v, %v", i+1, answer, err)
			}
		}
		for range 50 { // A viewer may not create streams, but learns that only once its body has come.
			go func() { _, _ = p.begin(viewer, http.MethodPost, "", s2.JSON, io.MultiReader(stalled)) }()
		}
		time.Sleep(100 * time.Millisecond)
		if got := p.postBatch(10); got.status != http.StatusOK {
			t.Errorf("the publisher: %v", got)
		}
	})
}
