package directory

import (
	"math/rand/v2"
	"os"
	"strings"
	"testing"
	"time"

	"nova/internal/testkit/novabin"
	"nova/internal/testkit/tier"
	"nova/prod/client"
	"nova/prod/s2"
	"nova/scenarios/internal/fleet"
)

const converted = "the metastore is converted to Pebble"

// converting is a directory of release 0.12, the last that made them with etcd.
type converting struct {
	*rig
	current, earlier novabin.Binary
	prepare          func(flags ...string) *fleet.Process
}

func newConverting(t *testing.T, hasBucket bool) *converting {
	r := newRig(t)
	c := &converting{rig: r, current: r.nova, earlier: novabin.Release(t, novabin.OwnBucket)}
	c.prepare = func(flags ...string) *fleet.Process { return r.server("data", flags...) }
	if hasBucket {
		r.Fleet = fleet.Start(t, r.nova, fleet.Config{NoInit: true, Buckets: []string{"streams"}})
		c.prepare = (&operating{rig: r, stores: r.Fleet, dir: "data", flags: []string{"--bucket", "streams"}}).process
	}
	c.nova = c.earlier
	return c
}

func (c *converting) operate(says, line string) {
	c.t.Helper()
	c.run(true, says, append(strings.Fields(line), "--data", c.path("data"))...)
}

func (c *converting) hasEtcd() bool { return c.files("data/etcd/member/wal") != nil }

// The earlier release is killed, so etcd's log has transactions that its database lacks.
func TestADirectoryIsConvertedThroughKills(t *testing.T) {
	tier.Soak(t)
	t.Parallel()
	for name, hasBucket := range map[string]bool{"with a bucket": true, "without a bucket": false} {
		t.Run(name, func(t *testing.T) {
			c := newConverting(t, hasBucket)
			server := c.start(c.prepare())
			load, api := c.NewLoad(c.client(server), loadStreams), c.client(server)
			c.offer(load, 20)()
			c.operate("paused until", "pause gc --for 1h --reason inspection")
			token, err := api.IssueToken(t.Context(), s2.TokenInfo{ID: "kept", Scope: s2.Scope{Ops: []s2.Op{s2.OpListBasins}}})
			must(t, err)
			c.fillStream(server, "last", texts(3)...)
			server.Kill()

			c.nova = c.current
			c.refused(c.prepare("--local-dials"), "which cannot change")
			c.nova = c.earlier // A refused start has left the directory to it.
			c.start(c.prepare()).Kill()

			c.nova = c.current
			kills := 0
			for wait := 20 * time.Millisecond; c.hasEtcd(); wait, kills = wait*5/4, kills+1 {
				server = c.prepare()
				must(t, server.Spawn(c.current))
				time.Sleep(wait + rand.N(wait/4))
				server.Kill()
			}
			t.Logf("%d starts were killed", kills)
			server = c.start(c.prepare())
			c.readBack(load, server)
			c.operate("inspection", "resume orphan --json")
			tenant, err := client.New(server.URL, client.Token(token))
			must(t, err)
			for _, err := range tenant.Basins(t.Context(), "") {
				must(t, err)
			}
			if tail, err := c.client(server).Stream(client.DefaultBasin, "last").Tail(t.Context()); tail.SeqNum != 3 {
				t.Errorf("the last stream ends at %d: %v", tail.SeqNum, err)
			}
			c.offer(load, 20)()
			c.verify("data")
			server.Stop()
			c.refuseTheEarlierRelease()
		})
	}
}

// refuseTheEarlierRelease requires that it changes no file of the metastore.
func (c *converting) refuseTheEarlierRelease() {
	state := func() string {
		return tool(c.t, "find", c.path("data/etcd"), "-type", "f", "-exec", "cksum", "{}", "+")
	}
	before := state()
	c.nova = c.earlier
	for _, flags := range [][]string{nil, {"--restore"}} {
		c.refused(c.prepare(flags...), "move "+c.path("data/etcd")+" away and start with --restore")
	}
	if state() != before {
		c.t.Error("a refused start has changed files")
	}
}

func TestALargeDirectoryIsConvertedInDefaultMemory(t *testing.T) {
	tier.Soak(t)
	const streams = 80_000
	c := newConverting(t, true)
	server := c.start(c.prepare())
	all := fleet.Streams{Prefix: "device-", Count: streams}
	for _, load := range []fleet.Unary{all.Creates(), all.FirstAppends()} {
		_, err := load.Run(server.URL)
		must(t, err)
	}
	server.Stop()

	c.nova = c.current
	began := time.Now()
	server = c.start(c.prepare())
	took, peak := time.Since(began), server.PeakMiB()
	log, err := os.ReadFile(server.LogFile())
	must(t, err)
	t.Logf("the start takes %v, and %d MiB", took.Round(100*time.Millisecond), peak)
	if peak > 1024 || c.hasEtcd() || !strings.Contains(string(log), converted) || !strings.Contains(string(log), "converting the metastore") {
		t.Errorf("the log is:\n%s", log)
	}
	c.run(true, "every invariant holds", "verify", "--quick", "--data", c.path("data"))
	listed := 0
	for _, err := range c.client(server).Streams(t.Context(), client.DefaultBasin, all.Prefix) {
		must(t, err)
		listed++
	}
	if listed != streams {
		t.Errorf("%d streams are left", listed)
	}
}
