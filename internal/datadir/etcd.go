// Package datadir is what nova serve and nova dev keep in their directory: a lock, an etcd that runs
// in the process, and the settings of nova serve.
package datadir

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/url"
	"path/filepath"
	"strings"
	"sync/atomic"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/server/v3/embed"
	"go.etcd.io/etcd/server/v3/etcdserver/api/v3client"
	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"
)

const (
	// TickMs and ElectionMs are etcd's timers. One member elects itself, so they can be short: it is
	// ready within a quarter of a second, and honours leases of one second. Each tick costs an idle
	// process some processor time.
	TickMs, ElectionMs = 50, 250
	// KeepHistory is how long revisions stay readable: far longer than a watcher lags, and short
	// enough that etcd does not fill up.
	KeepHistory = 5 * time.Minute
	// goAway is how long connected clients get to end their calls.
	goAway = 50 * time.Millisecond
)

// EtcdConfig says how an etcd runs.
type EtcdConfig struct {
	Dir        string  // the data directory; etcd has the folder EtcdDir(Dir)
	Listen     url.URL // for clients in other processes. It listens for no peers.
	QuotaBytes int64   // 0: etcd's default
	NoFsync    bool
	SlowTimers bool         // etcd wakes a quarter as often, is ready within a second, and makes leases last at least two
	Log        *slog.Logger // gets etcd's errors; nil: only fatal ones are printed
}

// EtcdDir is etcd's folder in a data directory.
func EtcdDir(dir string) string { return filepath.Join(dir, "etcd") }

// Etcd is an etcd server in this process.
type Etcd struct {
	server  *embed.Etcd
	lost    chan error
	closing *atomic.Bool
}

// StartEtcd starts a cluster of one member, and waits until it serves or ctx ends.
func StartEtcd(ctx context.Context, c EtcdConfig) (*Etcd, error) {
	e := &Etcd{lost: make(chan error, 1), closing: new(atomic.Bool)}
	cfg := embed.NewConfig()
	cfg.Name, cfg.Dir = "nova", EtcdDir(c.Dir)
	cfg.TickMs, cfg.ElectionMs = TickMs, ElectionMs
	if c.SlowTimers { // Writes reach etcd's log at once, whatever the batch interval.
		cfg.TickMs, cfg.ElectionMs, cfg.BackendBatchInterval = 4*TickMs, 4*ElectionMs, 400*time.Millisecond
	}
	cfg.Logger, cfg.LogLevel, cfg.LogOutputs = "zap", "fatal", []string{"stderr"}
	if c.Log != nil {
		encoder := zapcore.NewConsoleEncoder(zapcore.EncoderConfig{MessageKey: "msg", ConsoleSeparator: " "})
		cfg.ZapLoggerBuilder = embed.NewZapLoggerBuilder(zap.New(zapcore.NewCore(encoder, zapcore.AddSync(errorLog{c.Log, e.closing}), zap.ErrorLevel)))
	}
	cfg.QuotaBackendBytes, cfg.UnsafeNoFsync, cfg.EnableGRPCGateway = c.QuotaBytes, c.NoFsync, false
	cfg.AutoCompactionMode, cfg.AutoCompactionRetention = embed.CompactorModePeriodic, KeepHistory.String()
	cfg.ListenClientUrls, cfg.AdvertiseClientUrls = []url.URL{c.Listen}, []url.URL{c.Listen}
	cfg.ListenPeerUrls, cfg.AdvertisePeerUrls = nil, []url.URL{{Scheme: "http", Host: "127.0.0.1:0"}}
	cfg.InitialCluster = cfg.InitialClusterFromName(cfg.Name)

	var err error
	if e.server, err = embed.StartEtcd(cfg); err != nil {
		return nil, fmt.Errorf("start etcd on %s in %s: %w", c.Listen.Host+c.Listen.Path, cfg.Dir, err)
	}
	go e.watch()
	select {
	case <-e.server.Server.ReadyNotify():
		return e, nil
	case err = <-e.lost:
	case <-ctx.Done():
		err = ctx.Err()
	}
	e.Close()
	return nil, fmt.Errorf("wait for etcd in %s to serve: %w", cfg.Dir, err)
}

// errorLog passes on etcd's errors, except those with which it reports its own orderly end, and
// one of a first start: etcd may look for its storage version before its first commit, and looks again.
type errorLog struct {
	log     *slog.Logger
	closing *atomic.Bool
}

func (l errorLog) Write(line []byte) (int, error) {
	if text := string(line); !l.closing.Load() && !strings.Contains(text, "cannot detect storage schema version: missing term information") {
		l.log.Error("etcd reports an error", "err", strings.TrimSpace(text))
	}
	return len(line), nil
}

func (e *Etcd) watch() {
	var cause error
	select {
	case cause = <-e.server.Err():
	case <-e.server.Server.StopNotify():
	}
	if cause == nil {
		cause = errors.New("it stopped by itself")
	}
	if !e.closing.Load() {
		e.lost <- cause
	}
}

// Lost delivers one error if the server stops although nobody has called Close.
func (e *Etcd) Lost() <-chan error { return e.lost }

// Addr is the address at which the server listens.
func (e *Etcd) Addr() string { return e.server.Clients[0].Addr().String() }

// NewClient returns a client that calls the server without a socket. The caller closes it.
func (e *Etcd) NewClient() *clientv3.Client { return v3client.New(e.server.Server) }

// Close stops the server and frees its directory. Clients that are still connected are first told
// to go away, then their watches are ended: in any other order they open new ones, which
// embed.Etcd.Close waits five seconds for.
func (e *Etcd) Close() {
	e.closing.Store(true)
	closed := make(chan struct{})
	go func() {
		defer close(closed)
		e.server.Close()
	}()
	select {
	case <-closed:
	case <-time.After(goAway):
		e.server.Server.Stop()
		<-closed
	}
}
