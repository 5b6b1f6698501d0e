package etcd_test

import (
	"context"
	"io"
	"log/slog"
	"net"
	"net/url"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
	"google.golang.org/grpc"
	"google.golang.org/grpc/peer"

	"nova/core"
	"nova/internal/testkit/tier"
	"nova/prod/meta/etcd"
)

// member is a way to etcd of its own. Once it is frozen it still takes connections, and
// says nothing any more.
type member struct {
	net.Listener
	network, to string
	frozen      atomic.Bool
}

func newMember(t testing.TB, network, to string) *member {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	m := &member{Listener: l, network: network, to: to}
	t.Cleanup(func() { _ = l.Close() })
	go func() {
		for {
			c, err := l.Accept()
			if err != nil {
				return
			}
			go m.serve(c)
		}
	}()
	return m
}

func (m *member) serve(c net.Conn) {
	defer c.Close()
	far, err := net.Dial(m.network, m.to)
	if err != nil {
		return
	}
	defer far.Close()
	go func() {
		defer far.Close()
		m.carryBytes(far, c)
	}()
	m.carryBytes(c, far)
}

// carryBytes copies bytes until the member freezes; from then on it reads, and drops them.
func (m *member) carryBytes(to io.Writer, from io.Reader) {
	for b := make([]byte, 64<<10); ; {
		n, err := from.Read(b)
		if err == nil && !m.frozen.Load() {
			_, err = to.Write(b[:n])
		}
		if err != nil {
			return
		}
	}
}

// The member of three freezes that keeps the session's lease alive. The lease outlives that,
// and no transaction waits for long.
func TestAFrozenMemberCostsNoLease(t *testing.T) {
	tier.Idle(t)
	u, err := url.Parse(stack.Etcd[0])
	if err != nil {
		t.Fatal(err)
	}
	members, addresses := make([]*member, 3), make([]string, 3)
	for i := range members {
		members[i] = newMember(t, "tcp", u.Host)
		addresses[i] = "http://" + members[i].Addr().String()
	}
	cfg := etcd.ClientConfig(addresses)
	cfg.Logger = zap.NewNop()
	renewsAt := make(chan string, 100)
	cfg.DialOptions = append(cfg.DialOptions, grpc.WithChainStreamInterceptor(
		func(ctx context.Context, d *grpc.StreamDesc, cc *grpc.ClientConn, method string, open grpc.Streamer, o ...grpc.CallOption) (grpc.ClientStream, error) {
			stream, err := open(ctx, d, cc, method, o...)
			if err == nil {
				p, _ := peer.FromContext(stream.Context())
				renewsAt <- p.Addr.String()
			}
			return stream, err
		}))
	c, err := clientv3.New(cfg)
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	s, err := etcd.Open(etcd.Config{Client: c, Prefix: "/frozen/", SessionTTL: 5000, Log: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	txn(t, s, core.OK, core.PutLeased("lease", "me"))
	row, err := tcpClient.Get(t.Context(), "/frozen/lease")
	if err != nil || len(row.Kvs) != 1 {
		t.Fatal(row, err)
	}

	keeper := slices.Index(addresses, "http://"+<-renewsAt)
	time.Sleep(time.Second)
	members[keeper].frozen.Store(true)
	frozen := time.Now()

	var all sync.WaitGroup
	var longest atomic.Int64
	renewed := make(chan struct{})
	all.Go(func() {
		for {
			select {
			case <-renewed:
				return
			case <-time.After(10 * time.Millisecond):
			}
			began := time.Now()
			ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
			_, _ = s.Txn(ctx, []core.Write{core.Put("row", "x")})
			cancel()
			longest.Store(max(longest.Load(), int64(time.Since(began))))
		}
	})
	for last := int64(5); ; time.Sleep(50 * time.Millisecond) {
		left, err := tcpClient.TimeToLive(t.Context(), clientv3.LeaseID(row.Kvs[0].Lease))
		if err != nil || left.TTL < 0 {
			t.Errorf("%s after a member froze, the session's lease is lost (%v)", time.Since(frozen), err)
			break
		}
		if left.TTL > last {
			break // it was renewed by way of another member
		}
		last = left.TTL
	}
	close(renewed)
	all.Wait()
	t.Logf("after %s; the longest transaction took %s", time.Since(frozen), time.Duration(longest.Load()))
	if took := time.Duration(longest.Load()); took > 6*time.Second {
		t.Errorf("a member of three froze, and a transaction took %s", took)
	}
	_ = s.Close(t.Context())
}
