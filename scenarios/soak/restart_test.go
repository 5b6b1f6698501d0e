package soak

import (
	"testing"
	"time"

	"nova/internal/testkit/novabin"
	"nova/internal/testkit/tier"
	"nova/scenarios/internal/fleet"
)

// A single server restarts three times, in each setup that the manual gives for that. The sessions and
// followers of S2's client for TypeScript go on.
func TestChatOutlastsRestarts(t *testing.T) {
	tier.Soak(t)
	for name, setUp := range map[string]func(*fleet.Fleet, *fleet.Process) *fleet.Balancer{
		"inherited": func(_ *fleet.Fleet, server *fleet.Process) *fleet.Balancer {
			server.HoldPort()
			return &fleet.Balancer{URL: server.URL}
		},
		"haproxy": (*fleet.Fleet).HAProxyForOne,
		"nginx": func(f *fleet.Fleet, server *fleet.Process) *fleet.Balancer {
			server.HoldPort()
			return f.Nginx([]*fleet.Process{server})
		},
	} {
		t.Run(name, func(t *testing.T) {
			c := &trio{Fleet: fleet.WithoutStores(t), tb: t, nova: novabin.Current(t)}
			server := c.OnDirectory("server", t.TempDir())
			address := setUp(c.Fleet, server)
			c.start(server)
			defer c.runScript("chat.mjs", address)()
			for range 3 {
				began := time.Now()
				server.Restart(c.nova)
				t.Logf("a restart took %v", time.Since(began))
				await(t, "the clients are back", func() bool {
					return server.Metric("nova_basin_reads_total") >= 40 && server.Metric("nova_basin_appends_total") >= 1000 ||
						time.Since(began) > 30*time.Second // The script says why not.
				})
				time.Sleep(time.Second)
			}
		})
	}
}
