package client_test

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"

	"nova/core"
	"nova/internal/shipped"
	"nova/internal/testkit/memstores"
	"nova/internal/testkit/servertest"
	"nova/internal/testkit/steptest"
	"nova/prod/api"
	"nova/prod/auditor"
	"nova/prod/cluster"
	"nova/prod/restore"
	"nova/prod/server"
	"nova/prod/star"
	"nova/prod/store"
)

// processes are the two servers that clients dial.
type processes struct {
	*steptest.Case
	start     func(name string)
	kills     map[string]func() // of those that run
	listeners sync.Map          // *memstores.Listener by address
}

// seedCluster is two servers with the dials of production, on stores in memory.
type seedCluster struct {
	processes
	meta   *memstores.Stores
	bucket *memstores.Directory
	lives  int

	recordsFetched, streamRowsWritten atomic.Int64
}

var serverNames = []string{"a", "b"}

func newCluster(c *steptest.Case) *seedCluster {
	cl := &seedCluster{}
	cl.Case, cl.kills, cl.start = c, map[string]func(){}, cl.startServer
	cl.useStores(map[string]string{})
	_, err := cluster.Init(c.Context(), cl.config(), cluster.InitOptions{Name: "test"})
	cl.must(err)
	cl.startAll()
	return cl
}

func (cl *processes) must(err error) {
	cl.Helper()
	if err != nil {
		cl.Fatal(err)
	}
}

// caseTB is as much of a testing.TB as memstores needs.
type caseTB struct {
	testing.TB
	c *steptest.Case
}

func (t caseTB) Cleanup(f func())                  { t.c.Cleanup(f) }
func (t caseTB) Errorf(format string, args ...any) { t.c.Errorf(format, args...) }

// useStores takes an empty metastore, and a bucket with some objects.
func (cl *seedCluster) useStores(objects map[string]string) {
	dials := shipped.Dials()
	dials.Shards = 1
	cl.meta = memstores.Start(caseTB{c: cl.Case}, dials)
	cl.meta.AllowDamage() // Its judge does not see the bucket.
	cl.meta.BeforeMetaRequest(func(op *core.Op) {
		for _, w := range op.Txn {
			switch kind, _, _ := strings.Cut(w.Version.Key, "/"); kind {
			case "writer", "lease", "ref", "stream", "name":
				cl.streamRowsWritten.Add(1)
			}
		}
	})
	cl.bucket = &memstores.Directory{Name: "std", Objects: objects, Call: func(ctx context.Context, name string, effect func() core.Reply) (core.Reply, error) {
		fetches := strings.HasPrefix(name, "std read") || strings.HasPrefix(name, "std open")
		if fetches && (strings.Contains(name, "/chain/") || strings.Contains(name, "/data/")) {
			cl.recordsFetched.Add(1)
		}
		return steptest.Call(ctx, cl.Case, name, effect)
	}}
}

func (cl *seedCluster) config() cluster.Config {
	return cluster.Config{
		Meta: cl.meta.Meta, Dials: cl.meta.Dials, Log: cl.Logger(), Unprobed: true,
		S3: store.Config{Backend: cl.bucket}, Buckets: [core.Classes][]string{{"std"}, {"std"}},
	}
}

func (cl *processes) dial(ctx context.Context, _, address string) (net.Conn, error) {
	if listener, ok := cl.listeners.Load(address); ok {
		if conn, err := listener.(*memstores.Listener).Dial(ctx, nil); err == nil {
			return conn, nil
		}
	}
	return nil, &net.OpError{Op: "dial", Err: syscall.ECONNREFUSED}
}

func (cl *processes) transport() *http.Transport {
	return &http.Transport{DialContext: cl.dial, DisableCompression: true}
}

// startAll starts the servers that do not run.
func (cl *processes) startAll() {
	for _, name := range serverNames {
		if cl.kills[name] == nil {
			cl.start(name)
		}
	}
}

// startServer gives the star a new name, so that it settles nothing of the old one.
func (cl *seedCluster) startServer(name string) {
	config := cl.config()
	config.Log = config.Log.With("server", name)
	on, err := cluster.Open(cl.Context(), config)
	cl.must(err)
	cl.lives++
	id, parts, peers := fmt.Sprint(name, cl.lives), server.New(on.Log), api.StarTransport(nil).(*http.Transport)
	peers.DialContext = cl.dial
	running, err := servertest.Start(context.Background(), on, server.Roles{
		Process: parts,
		Stars:   []star.Config{{ID: id}}, Auditors: []auditor.Config{{ID: id}}, API: api.Config{Stars: peers},
		Listen: func(api *http.ServeMux) (string, error) {
			listener := memstores.NewListener(nil)
			server := parts.NewServer(listener, api)
			go func() { _ = server.Serve(listener) }() // It ends with the process.
			cl.listeners.Store(name+":80", listener)
			return "http://" + name, nil
		},
	})
	cl.kills[name] = func() {
		running.Kill()
		on.Close()
		peers.CloseIdleConnections()
	}
	cl.must(err)
}

func (cl *processes) kill(names ...string) {
	for _, name := range names {
		if kill := cl.kills[name]; kill != nil {
			kill()
			delete(cl.kills, name)
		}
	}
}

// restore loses the servers and the metastore, and restores the cluster from some objects.
func (cl *seedCluster) restore(objects map[string]string) {
	cl.kill(serverNames...)
	cl.useStores(objects)
	_, err := restore.Restore(cl.Context(), cl.config(), restore.Options{})
	cl.must(err)
	cl.startAll()
}
