package seeds

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"

	"nova/core"
	"nova/internal/retry"
	"nova/internal/testkit/memstores"
	"nova/internal/testkit/steptest"
	"nova/prod/cluster"
	"nova/prod/restore"
	"nova/prod/store"
)

// Servers with --take-over start on one empty bucket, each with its own metastore. Their requests are delayed, and
// one may be killed. No two of them serve different clusters, and a later server takes that cluster over.
func TestSeedsOfFirstStarts(t *testing.T) {
	rapid.Check(t, steptest.Property(func(c *steptest.Case) {
		s := &firstStarts{Case: c, objects: map[string]string{}}
		c.Latency = time.Millisecond
		var ends []context.CancelFunc
		for i := range steptest.Pick(c, "servers", 3, 3, 4, 2) {
			ctx, end := context.WithCancel(c.Context())
			server := s.newServer(fmt.Sprint(i), end)
			ends = append(ends, end)
			c.Go(func() { s.start(ctx, server) })
		}
		c.AwaitClients()
		s.start(c.Context(), &firstServer{name: "last", kill: func() {}})
		if s.served == "" && !s.killed {
			c.Errorf("a cluster must come to be served: the last error is %v", s.failure)
		}
		if s.served != "" && !s.lastServes {
			c.Errorf("a later server must take over the cluster that was served: %v", s.failure)
		}
		c.Locked(s.checkLeftovers)
		for _, end := range ends {
			end()
		}
	}))
}

type firstStarts struct {
	*steptest.Case
	objects            map[string]string
	served             string // the id of the cluster
	killed, lastServes bool
	stalled            bool  // a request has timed out
	failure            error // the last of any server
}

// firstServer is the fate of one server. Its requests are counted from 0.
type firstServer struct {
	name     string
	delays   map[int]time.Duration
	killedAt int // 0: it is not
	kill     context.CancelFunc
	requests int
}

// newServer delays some of the requests by which a first start is decided. Those are its first thirty or so.
func (s *firstStarts) newServer(name string, kill context.CancelFunc) *firstServer {
	server := &firstServer{name: name, delays: map[int]time.Duration{}, kill: kill}
	lengths := []time.Duration{2, 5, 10, 20, 50, 300, 11_000}
	server.delays[0] = steptest.Pick[time.Duration](s.Case, "begins after", 0, 0, 4, 8, 12, 16, 24) * time.Millisecond
	for range 3 {
		server.delays[1+evenlyBelow(s.Case, "request", 30)] = lengths[evenlyBelow(s.Case, "delay", len(lengths))] * time.Millisecond
	}
	if !s.killed && s.Below("is killed", 8) == 5 {
		s.killed, server.killedAt = true, 1+evenlyBelow(s.Case, "request", 40)
	}
	return server
}

func (s *firstStarts) configOf(server *firstServer) cluster.Config {
	call := func(ctx context.Context, name string, effect func() core.Reply) (core.Reply, error) {
		var delay time.Duration
		var isDead bool
		s.Locked(func() {
			delay, isDead = server.delays[server.requests], server.killedAt > 0 && server.requests >= server.killedAt
			server.requests++
		})
		if isDead {
			server.kill()
			return core.Reply{}, steptest.ErrFault
		}
		if retry.Sleep(ctx, delay) != nil && delay > 0 {
			s.Locked(func() { s.stalled = true })
		}
		return steptest.Call(ctx, s.Case, server.name+" "+name, effect)
	}
	dials := cluster.Brisk()
	dials.Shards = 1
	return cluster.Config{
		Meta: memstores.NewTable(&dials, call), Dials: dials, Log: slog.New(slog.DiscardHandler), Unprobed: true,
		S3:      store.Config{Backend: &memstores.Directory{Name: "std", Call: call, Objects: s.objects}},
		Buckets: [core.Classes][]string{{"std"}, {"std"}},
	}
}

// start tries a few times to make or take over the cluster, as a server does.
func (s *firstStarts) start(ctx context.Context, server *firstServer) {
	config := s.configOf(server)
	for try := 0; try < 3 && ctx.Err() == nil; try++ {
		_, err := cluster.Init(ctx, config, cluster.InitOptions{Name: "std"})
		if errors.Is(err, cluster.ErrOnlyInBucket) || errors.Is(err, cluster.ErrRestoring) {
			o := restore.Options{Serves: true}
			o.Quick = true
			_, err = restore.Restore(ctx, config, o)
		}
		var c *cluster.Cluster
		if err == nil {
			c, err = cluster.Open(ctx, config)
		}
		if err == nil {
			c.Close()
			s.Locked(func() { s.noteServed(server, c.Identity().ID) })
			return
		}
		if strings.Contains(err.Error(), "another first start") && !restore.IsTransient(err) {
			s.Errorf("a server that meets a rival must try again: %v", err)
		}
		s.Locked(func() { s.failure = err })
		s.Logf("server %s: %s", server.name, strings.ReplaceAll(err.Error(), "\n", "; "))
		time.Sleep(time.Second)
	}
}

func (s *firstStarts) noteServed(server *firstServer, id string) {
	if s.served != "" && s.served != id {
		s.Errorf("one bucket must have one cluster: server %s serves a second", server.name)
	}
	s.served, s.lastServes = id, server.name == "last"
}

func (s *firstStarts) checkLeftovers() {
	for key := range s.objects {
		if strings.Contains(key, store.ProbePrefix) && !s.killed && !s.stalled {
			s.Error("a start must release its reservation")
		}
	}
}
