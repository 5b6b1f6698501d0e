package etcd

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"net/url"
	"os"
	"strings"
	"sync/atomic"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc"
	"google.golang.org/grpc/backoff"
)

// ClientConfig says how a process of production reaches etcd at the addresses of its
// members. The client spreads its requests over the members that can reach a majority. If one
// is frozen or cut off from its peers, requests, watches and leases move to the others within
// about a second.
func ClientConfig(addresses []string) clientv3.Config {
	return LoggedClientConfig(addresses, slog.New(slog.DiscardHandler))
}

// LoggedClientConfig is ClientConfig with a log of the members that go out of use and come back.
// A configuration serves one client.
func LoggedClientConfig(addresses []string, log *slog.Logger) clientv3.Config {
	m := newMonitor(log)
	reconnect := backoff.DefaultConfig
	reconnect.MaxDelay = 3 * time.Second // In a rolling restart, a member is needed soon after it returns.
	return clientv3.Config{
		Endpoints: addresses, DialTimeout: 5 * time.Second,
		DialKeepAliveTime: 10 * time.Second, DialKeepAliveTimeout: 5 * time.Second, // less than 10 s gRPC does not allow
		DialOptions: []grpc.DialOption{
			grpc.WithContextDialer(m.dialMember),
			grpc.WithConnectParams(grpc.ConnectParams{Backoff: reconnect, MinConnectTimeout: 10 * time.Second}),
			grpc.WithStaticStreamWindowSize(receiveWindow), grpc.WithStaticConnWindowSize(receiveWindow),
			grpc.WithDisableServiceConfig(), // etcd's resolver asks for plain round robin.
			grpc.WithDefaultServiceConfig(`{"loadBalancingPolicy": "` + balancerName + `"}`),
			grpc.WithChainUnaryInterceptor(m.interceptCall), grpc.WithChainStreamInterceptor(m.interceptStream),
		},
	}
}

const (
	// receiveWindow is fixed, because gRPC measures an adaptive one with a ping after every answer.
	receiveWindow = 4 << 20
	// answerWithin is how long a connection may be silent after a request, until the member
	// is asked whether it lives.
	answerWithin = time.Second
	// liveWithin is how long a member has for a sign of life.
	liveWithin = 2 * time.Second
	// redialAfter lets a process that was suspended see all of its broken connections before it
	// replaces the first.
	redialAfter = 50 * time.Millisecond
)

// memberConn is a connection to one member. It closes itself when the member is frozen, which
// the monitor cannot see if all members are behind one address.
type memberConn struct {
	net.Conn
	monitor *monitor
	address string
	waiting atomic.Bool // something was written since the last byte was read
	late    *time.Timer // runs while waiting is set
}

// dialMember connects to a member.
func (m *monitor) dialMember(ctx context.Context, address string) (net.Conn, error) {
	m.mu.Lock()
	wait := time.Until(m.broke.Add(redialAfter))
	m.mu.Unlock()
	sleepFor(ctx, wait)
	conn, err := dial(ctx, address)
	if err != nil {
		return nil, err
	}
	c := &memberConn{Conn: conn, monitor: m, address: address}
	c.late = time.AfterFunc(answerWithin, c.closeIfFrozen)
	m.mu.Lock()
	defer m.mu.Unlock()
	if len(m.conns) == 0 {
		m.connection.Add(1)
	}
	m.conns[c] = struct{}{}
	return c, nil
}

func dial(ctx context.Context, address string) (net.Conn, error) {
	network := "tcp"
	if path, ok := strings.CutPrefix(address, "unix:"); ok {
		network, address = "unix", strings.TrimPrefix(path, "//")
		// The address is a URL, but a path that exists as it is written is taken as well.
		_, absent := os.Lstat(address)
		if plain, err := url.PathUnescape(address); err == nil && absent != nil {
			address = plain
		}
	}
	return new(net.Dialer).DialContext(ctx, network, address)
}

// Write sends, and begins to wait for an answer.
func (c *memberConn) Write(p []byte) (int, error) {
	if c.waiting.CompareAndSwap(false, true) {
		c.late.Reset(answerWithin)
	}
	return c.Conn.Write(p)
}

// Read takes an answer. Whatever it answers, the member lives.
func (c *memberConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	if n > 0 && c.waiting.CompareAndSwap(true, false) {
		c.late.Stop()
	}
	if err != nil && !errors.Is(err, net.ErrClosed) {
		c.monitor.mu.Lock()
		c.monitor.broke = time.Now()
		c.monitor.mu.Unlock()
	}
	return n, err
}

// Close closes the connection.
func (c *memberConn) Close() error {
	c.late.Stop()
	c.monitor.mu.Lock()
	delete(c.monitor.conns, c)
	c.monitor.mu.Unlock()
	return c.Conn.Close()
}

// closeIfFrozen closes the connection unless the member shows a sign of life. A member
// that lives may be slow to answer: without a majority it answers no write for seconds.
func (c *memberConn) closeIfFrozen() {
	if !c.waiting.Load() {
		return
	}
	if answersAnything(c.address) {
		c.waiting.Store(false)
	} else if c.waiting.Load() {
		_ = c.Close()
	}
}

// greeting is how a client of HTTP/2 begins, with its empty settings. A server answers with
// its own settings. One that expects TLS sends an alert, or hangs up.
const greeting = "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n" + "\x00\x00\x00\x04\x00\x00\x00\x00\x00"

// answersAnything reports whether the process at an address answers anything at all, or hangs up. The
// kernel of a frozen process still takes connections, and what is written into them.
func answersAnything(address string) bool {
	ctx, cancel := context.WithTimeout(context.Background(), liveWithin)
	defer cancel()
	conn, err := dial(ctx, address)
	if err != nil {
		return false
	}
	defer func() { _ = conn.Close() }()
	defer context.AfterFunc(ctx, func() { _ = conn.Close() })()
	_, _ = conn.Write([]byte(greeting)) // if it fails, so does the read
	n, _ := conn.Read(make([]byte, 1))
	return n > 0 || ctx.Err() == nil
}

// loginTries is how often Connect logs in.
const loginTries = 3

// Connect makes a client, with a new configuration for each try. It tries again if the login fails
// before its timeout, and not for its password.
func Connect(config func() clientv3.Config) (*clientv3.Client, error) {
	for try := 1; ; try++ {
		cfg := config()
		c, err := clientv3.New(cfg)
		if err == nil || cfg.Username == "" || try == loginTries || errors.Is(err, rpctypes.ErrAuthFailed) || errors.Is(err, context.DeadlineExceeded) {
			return c, err
		}
	}
}
