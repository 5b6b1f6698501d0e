package scenarios_test

import (
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	clientv3 "go.etcd.io/etcd/client/v3"

	"nova/internal/testkit/embeddedtest"
	"nova/internal/testkit/tier"
	"nova/prod/meta"
	"nova/prod/meta/etcd"
	"nova/prod/meta/pebble"
	"nova/prod/meta/pebble/etcdsocket"
)

func openPebble(t *testing.T) *pebble.Database {
	db, err := pebble.Open(pebble.Config{
		Dir: "pebble", FS: vfs.NewMem(), Create: true, MemoryBytes: 1 << 20, History: time.Hour, Quota: 1 << 30,
		Exit: func(err error) { panic(err) }, Log: slog.New(slog.DiscardHandler),
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = db.Close() })
	return db
}

func openPebbleBySocket(t *testing.T) meta.Database {
	dir, err := os.MkdirTemp("", "socket") // The path of t.TempDir can be too long for a socket.
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = os.RemoveAll(dir) })
	listener, err := net.Listen("unix", filepath.Join(dir, "etcd"))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(etcdsocket.Serve(listener, openPebble(t), "/conform/").Close)
	client, err := clientv3.New(etcd.ClientConfig([]string{"unix://" + listener.Addr().String()}))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = client.Close() })
	return etcd.Database{Client: client, Prefix: "/conform/"}
}

func TestPebbleConforms(t *testing.T) {
	tier.Processes(t)
	for name, open := range map[string]func(*testing.T) meta.Database{
		"direct": func(t *testing.T) meta.Database { return openPebble(t) },
		"socket": openPebbleBySocket,
	} {
		t.Run(name, func(t *testing.T) {
			runMetastoreCases(t, open(t))
			t.Run("random", func(t *testing.T) {
				etcd := etcd.Database{Client: embeddedtest.Start(t).Client(), Prefix: "/conform/"}
				pebble := newMetastore(t, open(t), longTTL)
				pebble.keepsNamedOnly = true
				compareAtRandom(t, newMetastore(t, etcd, longTTL), pebble)
			})
		})
	}
}
