package transfer

import (
	"context"
	"fmt"
	"log/slog"
	"maps"
	"net/http"
	"slices"
	"strings"
	"time"

	"nova/core"
	"nova/core/keys"
	"nova/internal/shipped"
	"nova/internal/testkit/memstores"
	"nova/internal/testkit/servertest"
	"nova/internal/testkit/steptest"
	"nova/prod/client"
	"nova/prod/cluster"
	"nova/prod/restore"
	"nova/prod/s2"
	"nova/prod/server"
	"nova/prod/star"
	"nova/prod/store"
)

const homeBasin, newBasin, tenantPrefix = "home-basin", "new-basin", "acme/"

// seedCluster is a server without an auditor, so that nothing is deleted. Host seeds recover beside auditors.
type seedCluster struct {
	*steptest.Case
	config cluster.Config
	bucket *memstores.Directory
	on     *cluster.Cluster
	link   link
	api    *client.Client
	tenant string // a token for tenantPrefix
}

func newSeedCluster(c *steptest.Case) *seedCluster {
	dials, call := shipped.Dials(), steptest.Caller[core.Reply](c)
	c.Latency, dials.Shards = 0, 1
	s := &seedCluster{Case: c, bucket: &memstores.Directory{Name: "std", Call: call, Objects: map[string]string{}}}
	s.config = cluster.Config{
		Meta: memstores.NewTable(&dials, call), Dials: dials, Log: slog.New(slog.DiscardHandler), Unprobed: true,
		S3: store.Config{Backend: s.bucket}, Buckets: [core.Classes][]string{{"std"}, {"std"}},
	}
	ctx := c.Context()
	_, err := cluster.Init(ctx, s.config, cluster.InitOptions{Name: "test"})
	must(c, err)
	s.on, err = cluster.Open(ctx, s.config)
	must(c, err)
	running, err := servertest.Start(context.Background(), s.on, server.Roles{
		Stars: []star.Config{{ID: "star"}},
		Listen: func(api *http.ServeMux) (string, error) {
			s.link.api = api
			return "", nil
		},
	})
	c.Cleanup(func() {
		running.Kill()
		s.on.Close()
	})
	must(c, err)
	s.api = s.link.client(0)
	must(c, s.api.CreateBasin(ctx, homeBasin, s2.BasinConfig{}))
	s.tenant, err = s.api.IssueToken(ctx, tenantToken(tenantPrefix))
	must(c, err)
	return s
}

// content is what clients see of a stream.
type content struct {
	closed  bool
	records string // each with its number
	age     uint64
}

func (s *seedCluster) contents() map[Name]content {
	ctx, all := s.Context(), map[Name]content{}
	for _, in := range []string{homeBasin, newBasin} {
		for info, err := range s.api.Streams(ctx, in, "") {
			if isAbsent(err) || info.DeletedAt != nil {
				continue
			}
			must(s, err)
			config, err := s.api.Stream(in, info.Name).Config(ctx)
			must(s, err)
			c := content{closed: isUnfinished(config), age: settingsOf(config).age}
			if !c.closed {
				for r, err := range s.api.Stream(in, info.Name).Read(ctx, client.From(0)) {
					must(s, err)
					c.records += fmt.Sprintf("%d:%s ", r.SeqNum, r.Body)
				}
			}
			all[Name{in, info.Name}] = c
		}
	}
	return all
}

func (s *seedCluster) holds() (all []restore.Recovery) {
	held, err := restore.Holds(s.Context(), s.on.Buckets)
	must(s, err)
	for _, h := range held {
		all = append(all, h.Recovery)
	}
	return all
}

func (s *seedCluster) backUp() {
	time.Sleep(time.Duration(s.config.Dials.AbsorbEvery+1000) * time.Millisecond)
	_, err := restore.BackUp(s.Context(), s.on)
	must(s, err)
}

func (s *seedCluster) drawSlot() string {
	s.Lock()
	defer s.Unlock()
	slots := slices.DeleteFunc(slices.Sorted(maps.Keys(s.bucket.Objects)), func(key string) bool { return !strings.Contains(key, keys.SlotsPrefix) })
	return slots[len(slots)-1-s.Below("later slots", len(slots))]
}

// without returns the configuration of a command that does not find an object.
func (s *seedCluster) without(key string) cluster.Config {
	config, view := s.config, &memstores.Directory{Name: s.bucket.Name, Objects: s.bucket.Objects}
	view.Call = func(ctx context.Context, name string, effect func() core.Reply) (core.Reply, error) {
		return s.bucket.Call(ctx, name, func() core.Reply {
			defer func(text string) { view.Objects[key] = text }(view.Objects[key])
			delete(view.Objects, key)
			return effect()
		})
	}
	config.S3.Backend = view
	return config
}

// limitedServer says how much its disk or the tenant has left.
type limitedServer struct {
	link
	left string // fields of client.ClusterHeader
}

func (l limitedServer) RoundTrip(r *http.Request) (*http.Response, error) {
	answer, err := l.link.RoundTrip(r)
	if err == nil && r.Header.Get(s2.RecoveryHeader) != "" {
		answer.Header.Set(client.ClusterHeader, answer.Header.Get(client.ClusterHeader)+"&"+l.left)
	}
	return answer, err
}
