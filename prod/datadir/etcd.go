// Package datadir is what nova serve and nova dev keep in their directory: a lock, settings, the folder of the
// metastore, and the etcd that nova dev runs in its process.
package datadir

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/url"
	"path/filepath"
	"sync"
	"time"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/server/v3/embed"
	"go.etcd.io/etcd/server/v3/etcdserver/api/v3client"
	"go.etcd.io/etcd/server/v3/etcdserver/api/v3rpc"
	"go.etcd.io/etcd/server/v3/proxy/grpcproxy/adapter"
	"go.etcd.io/etcd/server/v3/storage"
	"go.uber.org/zap"
	"google.golang.org/grpc"
)

const (
	// TickMs and ElectionMs are etcd's timers. One member elects itself, so they can be short: it is
	// ready within a quarter of a second, and honours leases of one second. Each tick costs an idle
	// process some processor time.
	TickMs, ElectionMs = 50, 250
	// KeepHistory is how long revisions stay readable by default: far longer than a watcher lags, and short
	// enough that etcd does not fill up.
	KeepHistory = 5 * time.Minute
	// slowStart is how often a start that has not ended is reported.
	slowStart = 20 * time.Second
	// goAway is how long connected clients get to end their calls.
	goAway = 50 * time.Millisecond
)

// EtcdConfig says how an etcd runs.
type EtcdConfig struct {
	Dir        string        // the data directory; etcd has the folder EtcdDir(Dir)
	Listen     url.URL       // for clients in other processes; zero: there are none. It listens for no peers.
	QuotaBytes int64         // 0: etcd's default
	History    time.Duration // how long revisions stay readable while there is room; 0: KeepHistory
	StaysFull  bool          // lack of space is left to an operator, as with an external etcd
	NoFsync    bool
	SlowTimers bool         // etcd wakes a quarter as often, is ready within a second, and makes leases last at least two
	Log        *slog.Logger // gets etcd's errors; nil: only fatal ones are printed
}

// EtcdDir is etcd's folder in a data directory.
func EtcdDir(dir string) string { return filepath.Join(dir, "etcd") }

// Etcd is an etcd server in this process. It frees its own space: see maintenance.
type Etcd struct {
	server *embed.Etcd
	errors errorLog
	pins   pins
	lost   chan error

	endMaintenance func()
}

// StartEtcd starts a cluster of one member, and waits until it serves or ctx ends. After an error
// about its files the process should end, since etcd may keep them open.
func StartEtcd(ctx context.Context, c EtcdConfig) (*Etcd, error) {
	c.History, c.QuotaBytes = cmp.Or(c.History, KeepHistory), cmp.Or(c.QuotaBytes, storage.DefaultQuotaBytes)
	e, err := launch(ctx, c)
	if err != nil {
		return nil, err
	}
	m := e.newMaintenance(c)
	if err := m.start(ctx); err != nil { // Reads are served without space.
		m.warn(err)
	}
	var running sync.WaitGroup
	life, end := context.WithCancel(context.Background())
	running.Go(func() { m.run(life) })
	e.endMaintenance = func() {
		end()
		running.Wait()
		_ = m.client.Close() // It reports its own cancellation.
	}
	return e, nil
}

func (e *Etcd) newMaintenance(c EtcdConfig) *maintenance {
	log := cmp.Or(c.Log, slog.New(slog.DiscardHandler))
	return &maintenance{config: c, server: e.server.Server, client: e.NewClient(), pins: &e.pins, log: log}
}

// launch is StartEtcd without the maintenance.
func launch(ctx context.Context, c EtcdConfig) (*Etcd, error) {
	if err := checkFiles(c.Dir); err != nil {
		return nil, err
	}
	log := cmp.Or(c.Log, slog.Default())
	e := &Etcd{
		errors: errorLog{log: log, dir: c.Dir, fatal: make(chan error), started: make(chan struct{})},
		pins:   pins{byRevision: map[int64]*pin{}},
		lost:   make(chan error, 1), endMaintenance: func() {},
	}
	ready := make(chan error, 1)
	go func() { ready <- e.serve(ctx, c) }()
	for slow := time.Tick(slowStart); ; {
		select {
		case err := <-ready:
			close(e.errors.started)
			return e, err
		case err := <-e.errors.fatal:
			return nil, err
		case <-slow:
			log.Warn("etcd is still starting. If its disk is idle, the end of its log is missing: " + aboutRestore(c.Dir))
		}
	}
}

func (e *Etcd) serve(ctx context.Context, c EtcdConfig) error {
	cfg := e.config(c)
	err := e.open(cfg)
	if _, listening := errors.AsType[*net.OpError](err); listening || err != nil && cfg.Validate() != nil {
		return fmt.Errorf("start etcd on %s in %s: %w", c.Listen.Host+c.Listen.Path, EtcdDir(c.Dir), err)
	} else if err != nil {
		return unreadable(c.Dir, EtcdDir(c.Dir), err)
	}
	go e.watch()
	select {
	case <-e.server.Server.ReadyNotify():
		return nil
	case err = <-e.lost:
	case <-ctx.Done():
		err = ctx.Err()
	}
	e.Close()
	return fmt.Errorf("wait for etcd in %s to serve: %w", EtcdDir(c.Dir), err)
}

func (e *Etcd) config(c EtcdConfig) *embed.Config {
	cfg := embed.NewConfig()
	cfg.Name, cfg.Dir = "nova", EtcdDir(c.Dir)
	cfg.TickMs, cfg.ElectionMs = TickMs, ElectionMs
	if c.SlowTimers { // Writes reach etcd's log at once, whatever the batch interval.
		cfg.TickMs, cfg.ElectionMs, cfg.BackendBatchInterval = 4*TickMs, 4*ElectionMs, 400*time.Millisecond
	}
	cfg.Logger, cfg.LogLevel, cfg.LogOutputs = "zap", "fatal", []string{"stderr"}
	level := zap.ErrorLevel
	if c.Log == nil {
		level = zap.FatalLevel
	}
	cfg.ZapLoggerBuilder = embed.NewZapLoggerBuilder(e.errors.logger(level))
	cfg.QuotaBackendBytes, cfg.UnsafeNoFsync, cfg.EnableGRPCGateway = c.QuotaBytes, c.NoFsync, false
	cfg.SnapshotCatchUpEntries = 1 // By default 5,000 transactions stay in memory, for followers.
	cfg.GRPCAdditionalServerOptions = []grpc.ServerOption{grpc.ChainUnaryInterceptor(e.intercept)}
	cfg.ListenClientUrls, cfg.AdvertiseClientUrls = nil, nil
	if c.Listen != (url.URL{}) {
		cfg.ListenClientUrls, cfg.AdvertiseClientUrls = []url.URL{c.Listen}, []url.URL{c.Listen}
	}
	cfg.ListenPeerUrls, cfg.AdvertisePeerUrls = nil, []url.URL{{Scheme: "http", Host: "127.0.0.1:0"}}
	cfg.InitialCluster = cfg.InitialClusterFromName(cfg.Name)
	return cfg
}

func (e *Etcd) open(cfg *embed.Config) (err error) {
	defer panicAsError(&err)
	e.server, err = embed.StartEtcd(cfg)
	return err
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
	if !e.errors.closing.Load() {
		e.lost <- cause
	}
}

// Lost delivers one error if the server stops although nobody has called Close.
func (e *Etcd) Lost() <-chan error { return e.lost }

// Addr is the address at which the server listens.
func (e *Etcd) Addr() string { return e.server.Clients[0].Addr().String() }

// NewClient returns a client that calls the server without a socket. The caller closes it.
func (e *Etcd) NewClient() *clientv3.Client {
	client := v3client.New(e.server.Server)
	kv := pinningKV{v3rpc.NewQuotaKVServer(e.server.Server), &e.pins}
	client.KV = clientv3.NewKVFromKVClient(adapter.KvServerToKvClient(kv), client)
	return client
}

// intercept passes the requests of other processes through the pins. It must be the
// last interceptor.
func (e *Etcd) intercept(ctx context.Context, request any, to *grpc.UnaryServerInfo, next grpc.UnaryHandler) (any, error) {
	if server, ok := to.Server.(etcdserverpb.KVServer); ok {
		kv := pinningKV{server, &e.pins}
		switch r := request.(type) {
		case *etcdserverpb.RangeRequest:
			return kv.Range(ctx, r)
		case *etcdserverpb.TxnRequest:
			return kv.Txn(ctx, r)
		}
	}
	return next(ctx, request)
}

// Close stops the server and frees its directory. Clients that are still connected are first told
// to go away, then their watches are ended: in any other order they open new ones, which
// embed.Etcd.Close waits five seconds for.
func (e *Etcd) Close() {
	e.errors.closing.Store(true)
	e.endMaintenance()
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
