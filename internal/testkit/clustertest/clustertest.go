package clustertest

import (
	"context"
	"io"
	"log/slog"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"nova/core"
	"nova/internal/remedy"
	"nova/internal/shipped"
	"nova/internal/testkit/memstores"
	"nova/prod/cluster"
	"nova/prod/driver"
	"nova/prod/meta"
)

func New(t *testing.T) *cluster.Cluster {
	t.Helper()
	c, _ := On(t, shipped.Dials())
	return c
}

// On opens a new cluster on stores in memory.
func On(t *testing.T, d core.Dials) (*cluster.Cluster, *memstores.Stores) {
	t.Helper()
	stores := memstores.Start(t, d)
	return Open(t, Config(t, stores)), stores
}

func Config(t *testing.T, s *memstores.Stores) cluster.Config {
	log := slog.New(slog.NewTextHandler(t.Output(), &slog.HandlerOptions{Level: slog.LevelError}))
	return cluster.Config{Meta: s.Meta, S3: s.S3, Buckets: s.Buckets, Dials: s.Dials, Log: log, Unprobed: true}
}

// EmptyMetastore returns that of a cluster that does not exist yet.
func EmptyMetastore(t *testing.T) meta.Database { return memstores.Start(t, shipped.Dials()).Meta }

// Open makes the cluster, if it is not there yet, and opens it.
func Open(t *testing.T, cfg cluster.Config) *cluster.Cluster {
	t.Helper()
	if _, err := cluster.Init(t.Context(), cfg, cluster.InitOptions{Name: "test"}); err != nil {
		t.Fatal(err)
	}
	c, err := cluster.Open(t.Context(), cfg)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.Close)
	return c
}

// Eventually looks once a second, for two hours.
func Eventually(t *testing.T, what string, holds func() bool) {
	t.Helper()
	for began := time.Now(); !holds(); time.Sleep(time.Second) {
		if time.Since(began) > 2*time.Hour {
			t.Fatalf("timeout: %s", what)
		}
	}
}

// WantRefusal fails unless an error says what it should.
func WantRefusal(t *testing.T, err error, says ...string) {
	t.Helper()
	err = remedy.Fleet.Error(err)
	for _, s := range says {
		if err == nil || !strings.Contains(err.Error(), s) {
			t.Errorf("%v: it should say %q", err, s)
		}
	}
	t.Log(err)
}

// Log is a log that a test listens to, line by line.
type Log chan string

func (s Log) Write(p []byte) (int, error) {
	select {
	case s <- string(p):
	default: // nobody listens any more
	}
	return len(p), nil
}

// AwaitLine waits for the next line with a text.
func (s Log) AwaitLine(t *testing.T, text string) {
	t.Helper()
	late := time.After(30 * time.Second)
	for {
		select {
		case line := <-s:
			if strings.Contains(line, text) {
				return
			}
		case <-late:
			t.Fatalf("no line says %q", text)
		}
	}
}

// ReadCounter counts the GETs of a store.
type ReadCounter struct {
	driver.ObjectStore
	Gets *atomic.Int64
}

func (s ReadCounter) Do(ctx context.Context, op core.Op, body *driver.Body) (core.Reply, error) {
	if op.Kind == core.KReadRange || op.Kind == core.KReadTail {
		s.Gets.Add(1)
	}
	return s.ObjectStore.Do(ctx, op, body)
}

func (s ReadCounter) Open(ctx context.Context, key string, off, n int64) (io.ReadCloser, core.Reply, error) {
	s.Gets.Add(1)
	return s.ObjectStore.Open(ctx, key, off, n)
}
