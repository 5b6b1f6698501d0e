package etcd_test

import (
	"context"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/server/v3/embed"
	"go.uber.org/zap"

	"nova/core"
	"nova/internal/testkit/tier"
	"nova/prod/api"
	"nova/prod/cluster"
	"nova/prod/meta/etcd"
	"nova/prod/s2"
	"nova/prod/star"
	"nova/prod/store"
	"nova/prod/streams"
)

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// trio is three etcd members with default timing. Its peers reach each through a proxy.
type trio struct {
	servers []*embed.Etcd
	proxies []*member
	client  *clientv3.Client
	log     clientLog

	isolated string // the address of the member that is cut off
}

// clientLog is what the client has logged of its members.
type clientLog struct {
	mu   sync.Mutex
	text strings.Builder
}

func (l *clientLog) Write(b []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.Write(b)
}

func (l *clientLog) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.String()
}

func startTrio(t testing.TB) *trio {
	dir, err := os.MkdirTemp("", "trio") // short enough for a socket's name
	must(t, err)
	t.Cleanup(func() { _ = os.RemoveAll(dir) })
	c := &trio{}
	var peers, addresses []string
	for i := range 3 {
		c.proxies = append(c.proxies, newMember(t, "unix", filepath.Join(dir, fmt.Sprint("peer", i))))
		peers = append(peers, fmt.Sprintf("%d=http://%s", i, c.proxies[i].Addr()))
	}
	for i, proxy := range c.proxies {
		cfg := embed.NewConfig()
		cfg.Name, cfg.InitialCluster = fmt.Sprint(i), strings.Join(peers, ",")
		cfg.Dir, cfg.UnsafeNoFsync, cfg.EnableGRPCGateway = filepath.Join(dir, cfg.Name), true, false
		cfg.ZapLoggerBuilder = embed.NewZapLoggerBuilder(zap.NewNop())
		cfg.ListenPeerUrls = []url.URL{{Scheme: "unix", Host: proxy.to}}
		cfg.AdvertisePeerUrls = []url.URL{{Scheme: "http", Host: proxy.Addr().String()}}
		cfg.ListenClientUrls = []url.URL{{Scheme: "http", Host: "127.0.0.1:0"}}
		cfg.AdvertiseClientUrls = cfg.ListenClientUrls
		e, err := embed.StartEtcd(cfg)
		must(t, err)
		t.Cleanup(func() { e.Server.HardStop(); e.Close() })
		c.servers, addresses = append(c.servers, e), append(addresses, "http://"+e.Clients[0].Addr().String())
	}
	for _, e := range c.servers {
		<-e.Server.ReadyNotify()
	}
	cfg := etcd.LoggedClientConfig(addresses, slog.New(slog.NewTextHandler(&c.log, nil)))
	cfg.Logger = zap.NewNop()
	c.client, err = clientv3.New(cfg)
	must(t, err)
	t.Cleanup(func() { _ = c.client.Close() })
	return c
}

// cutOff silently drops the raft messages of the leader or a follower, and all that its peers send
// to it. Clients still reach the member.
func (c *trio) cutOff(role string) {
	i := max(0, slices.IndexFunc(c.servers, func(e *embed.Etcd) bool {
		return (e.Server.Leader() == e.Server.MemberID()) == (role == "leader")
	}))
	c.isolated = c.servers[i].Clients[0].Addr().String()
	c.proxies[i].frozen.Store(true)
	for _, e := range c.servers {
		e.Server.CutPeer(c.servers[i].Server.MemberID())
		c.servers[i].Server.CutPeer(e.Server.MemberID())
	}
}

// job is one operation of a client; n counts its attempts.
type job func(ctx context.Context, n int) error

// longestGaps repeats the jobs from before a member is cut off until a lease would have expired. It
// returns the longest time that each went without a success.
func (c *trio) longestGaps(t testing.TB, role string, jobs map[string]job) map[string]time.Duration {
	ctx, cancel := context.WithTimeout(t.Context(), 9*time.Second)
	defer cancel()
	gaps := map[string]time.Duration{}
	var mu sync.Mutex
	var all sync.WaitGroup
	for name, run := range jobs {
		all.Go(func() {
			last := time.Now()
			for n := 0; ctx.Err() == nil; n++ {
				err := run(ctx, n)
				mu.Lock()
				gaps[name] = max(gaps[name], time.Since(last))
				mu.Unlock()
				if err == nil {
					last = time.Now()
				} else if ctx.Err() == nil {
					t.Logf("%s: %v", name, err)
				}
				time.Sleep(50 * time.Millisecond)
			}
		})
	}
	time.Sleep(time.Second + rand.N(time.Second)) // at any phase of the checks
	c.cutOff(role)
	all.Wait()
	return gaps
}

// No call waits for etcd's timeout of seven seconds, no write is applied twice, and a short lease
// survives.
func TestAMemberIsCutOffFromItsPeers(t *testing.T) {
	tier.Idle(t)
	for _, role := range []string{"follower", "leader"} {
		t.Run(role, func(t *testing.T) {
			t.Parallel()
			c := startTrio(t)
			s, err := etcd.Open(etcd.Config{Client: c.client, SessionTTL: 5000})
			must(t, err)
			defer func() { must(t, s.Close(t.Context())) }()
			txn(t, s, core.OK, core.PutLeased("lease", "me"))
			written := make(chan struct{}, 1000)
			go s.Watch(t.Context(), "row/", "row0", func(string) { written <- struct{}{} })
			gaps := c.longestGaps(t, role, map[string]job{
				"write": func(ctx context.Context, n int) error {
					key := fmt.Sprint("row/", n)
					r, err := s.Txn(ctx, []core.Write{core.IfMissing(key), core.Put(key, "")})
					if r.Outcome != core.OK && r.Outcome != core.Unknown {
						t.Errorf("the only write of %s: %s, %v", key, r.Outcome, err)
					}
					return err
				},
				"read": func(ctx context.Context, _ int) error {
					_, err := s.Get(ctx, []string{"lease"})
					return err
				},
				"watch": func(ctx context.Context, _ int) error {
					select {
					case <-written:
					case <-ctx.Done():
					}
					return ctx.Err()
				},
			})
			t.Log(gaps)
			for name, gap := range gaps {
				if gap > 6500*time.Millisecond {
					t.Errorf("no %s succeeded for %v", name, gap)
				}
			}
			if get(t, s, "lease").Val != "me" {
				t.Error("the lease is lost")
			}
			warning := regexp.MustCompile(`level=WARN .*cut off from its peers.* member=\S*` + regexp.QuoteMeta(c.isolated) + `\b`)
			if log := c.log.String(); !warning.MatchString(log) {
				t.Errorf("no warning names the member %s:\n%s", c.isolated, log)
			}
		})
	}
}

// BenchmarkAppendsWhileAMemberIsCutOff reports the longest time without an acknowledgement, for
// appends to one stream and for creating a stream and appending to it.
func BenchmarkAppendsWhileAMemberIsCutOff(b *testing.B) {
	for _, role := range []string{"follower", "leader"} {
		b.Run(role, func(b *testing.B) {
			const basin = "test-basin"
			c := startTrio(b)
			service := c.startStar(b)
			_, _, err := service.EnsureBasin(b.Context(), basin, s2.EnsureBasin{})
			must(b, err)
			appendTo := func(ctx context.Context, name string, create bool) error {
				if create {
					if _, err := service.CreateStream(ctx, basin, s2.CreateStream{Stream: name}, ""); err != nil {
						return err
					}
				}
				stream, _, err := service.Resolve(ctx, api.Request{At: api.Address{Basin: basin, Stream: name}, Purpose: api.ToAppend})
				if err != nil {
					return err
				}
				ack, err := stream.Appender(ctx).Add(ctx, &s2.AppendInput{Records: []s2.AppendRecord{{Record: s2.Record{Body: []byte("x")}}}})
				if err == nil {
					_, err = ack(ctx)
				}
				return err
			}
			for name, gap := range c.longestGaps(b, role, map[string]job{
				"append":       func(ctx context.Context, n int) error { return appendTo(ctx, "one", n == 0) },
				"first-append": func(ctx context.Context, n int) error { return appendTo(ctx, fmt.Sprint(n), true) },
			}) {
				b.ReportMetric(gap.Seconds(), "s/"+name)
			}
		})
	}
}

func (c *trio) startStar(t testing.TB) *streams.Service {
	config := cluster.Config{
		Meta:    etcd.Database{Client: c.client, Prefix: "nova/"},
		S3:      store.Config{URL: stack.S3.URL, AccessKey: stack.S3.AccessKey, SecretKey: stack.S3.SecretKey},
		Buckets: [core.Classes][]string{{"nova-standard"}, {"nova-express"}},
		Dials:   core.SpecDials(), Log: slog.New(slog.DiscardHandler),
	}
	_, err := cluster.Init(t.Context(), config, cluster.InitOptions{Name: fmt.Sprint("test-", runs.Add(1)), Beside: true})
	must(t, err)
	cluster, err := cluster.Open(t.Context(), config)
	must(t, err)
	t.Cleanup(cluster.Close)
	session, err := star.NewSession(cluster, nil)
	must(t, err)
	s, err := star.Start(cluster, star.Config{ID: "star"})
	must(t, err)
	t.Cleanup(func() { s.Kill(); _ = session.Close(context.Background()) })
	return streams.New(session, func(core.Class) *star.Star { return s })
}
