package directory

import (
	"encoding/json"
	"fmt"
	"math"
	"os"
	"strings"
	"testing"

	"nova/internal/testkit/novabin"
	"nova/internal/testkit/tier"
	"nova/prod/client"
	"nova/prod/overview"
	"nova/scenarios/internal/fleet"
)

// switching is a server whose directory goes from etcd to Pebble and back, as docs/upgrade.md describes it.
type switching struct {
	*rig
	current, earlier novabin.Binary // earlier is the last release that has only etcd
	prepare          func(flags ...string) *fleet.Process
	running          *fleet.Process
	load             *fleet.Load
}

// switchingStreams is so many that no stream is rewritten because it is spread over many slots.
const switchingStreams = 200

func TestADirectoryGoesToPebbleAndBack(t *testing.T) {
	tier.Tools(t)
	t.Parallel()
	for name, hasBucket := range map[string]bool{"with a bucket": true, "without a bucket": false} {
		t.Run(name, func(t *testing.T) {
			r := newRig(t)
			s := &switching{rig: r, current: r.nova, earlier: novabin.Release(t, novabin.OwnBucket)}
			s.prepare = func(flags ...string) *fleet.Process { return r.server("data", flags...) }
			if hasBucket {
				r.Fleet = fleet.Start(t, r.nova, fleet.Config{NoInit: true, Buckets: []string{"streams"}})
				o := &operating{rig: r, stores: r.Fleet, dir: "data", flags: []string{"--bucket", "streams"}}
				s.prepare = o.process
			}
			s.keepEtcd()
			s.restore(s.current, "etcd-of-0.12")
			s.requirePebble(true)
			s.operateWith(s.earlier)
			s.refuseEarlierReleases()
			s.shedRows()
			s.restore(s.earlier, "pebble")
			s.serve(s.current)
			s.requirePebble(false)
			s.verify("data")
		})
	}
}

// serve stops the server, starts another, and requires all records and the pause.
func (s *switching) serve(nova novabin.Binary, flags ...string) {
	s.t.Helper()
	s.stop()
	s.nova = nova
	s.running = s.start(s.prepare(flags...))
	s.load.ReadFrom(s.client(s.running))
	must(s.t, s.load.ReadBack(switchingStreams))
	s.operate("inspection", "resume orphan --json")
	s.offer(s.load, 20)()
}

func (s *switching) stop() {
	if s.running != nil {
		s.running.Stop()
		s.running = nil
	}
}

func (s *switching) operate(says, line string) string {
	s.t.Helper()
	return s.run(true, says, append(strings.Fields(line), "--data", s.path("data"))...)
}

func (s *switching) requirePebble(want bool) {
	s.t.Helper()
	pebble, etcd := s.files("data/etcd/pebble") != nil, s.files("data/etcd/member/wal") != nil
	if pebble != want || etcd == want {
		s.t.Fatalf("the directory has Pebble: %t, and etcd: %t", pebble, etcd)
	}
}

// keepEtcd upgrades and rolls back by restarts.
func (s *switching) keepEtcd() {
	s.nova = s.earlier
	s.running = s.start(s.prepare())
	s.load = s.NewLoad(s.client(s.running), switchingStreams)
	s.offer(s.load, 20)()
	s.operate("paused until", "pause gc --for 1h --reason inspection")
	s.serve(s.current)
	s.requirePebble(false)
	s.serve(s.earlier)
}

// restore is the manual's steps for either direction.
func (s *switching) restore(nova novabin.Binary, movedTo string) {
	s.t.Helper()
	s.operate("", "backup now")
	s.stop()
	must(s.t, os.Rename(s.path("data/etcd"), s.path(movedTo)))
	s.serve(nova, "--restore")
}

// operateWith runs the operators' commands of a release beside the server.
func (s *switching) operateWith(nova novabin.Binary) {
	s.nova = nova
	s.awaitStatus("data", "inspection")
	s.verify("data")
	for _, c := range [][2]string{
		{"load/0", "why nova-default/load/0"}, {"", "deletions"}, {"", "lost ls"}, {"", "parked ls"}, {"", "incident ls"},
		{"serve-standard", "node ls"}, {"", "bucket ls"}, {"", "reclaim --dry-run"}, {"format 3", "upgrade"},
		{"", "backup now"}, {"ROWS", "backup ls"}, {"", "backup verify"},
		{"has everything acknowledged", "backup copy --to " + s.path("copy")},
		{"paused until", "pause reap --for 1h --reason briefly"},
	} {
		s.operate(c[0], c[1])
	}
	if pauses := s.operate("inspection", "resume reap --json"); strings.Contains(pauses, "briefly") {
		s.t.Errorf("the pause has not ended:\n%s", pauses)
	}
	s.fillStream(s.running, "mistake", texts(3)...)
	u := undoing{s.rig, s.running, []string{"--data", s.path("data")}}
	undo := printed(s.t, u.call(true, "To undo this", "stream", "delete", "mistake"))
	s.run(true, "3 records", undo...)
	if got := u.records(s.client(s.running), client.DefaultBasin, valueOf(undo, "--to")); len(got) != 3 {
		s.t.Errorf("the recovered stream has %v", got)
	}
}

// refuseEarlierReleases requires that they change neither the metastore nor an object.
func (s *switching) refuseEarlierReleases() {
	s.stop()
	objects := s.path("data/objects/local")
	if s.files("data/objects") == nil {
		objects = s.BucketsDir()
	}
	state := func() string {
		return tool(s.t, "find", s.path("data/etcd"), objects, "-type", "f", "-exec", "cksum", "{}", "+")
	}
	before := state()
	for _, commit := range []string{novabin.Exec, novabin.OwnBucket} {
		s.nova = novabin.Release(s.t, commit)
		for _, flags := range [][]string{nil, {"--restore"}} {
			s.refused(s.prepare(flags...), "move "+s.path("data/etcd")+" away and start with --restore")
		}
	}
	if state() != before {
		s.t.Error("a refused start has changed files")
	}
}

// shedRows lets more records wait for a rewrite than a small quota allows, and restarts with that quota. The few rows
// of earlier starts may stay.
func (s *switching) shedRows() {
	s.nova = s.current
	s.running = s.start(s.prepare())
	earlier := s.awaitSpanRows(math.MaxInt64)
	s.load.ReadFrom(s.client(s.running))
	s.offer(s.load, 2000)()
	s.stop()
	s.running = s.start(s.prepare("--etcd-quota-mib=1"))
	await(s.t, "the quota causes a round", func() bool { return s.running.Metric("nova_auditor_rounds_total", `cause="quota"`) > 0 })
	s.awaitSpanRows(earlier)
}

// awaitSpanRows waits until a status has counted all rows, and at most so many of them wait for a rewrite.
func (s *switching) awaitSpanRows(most int64) (rows int64) {
	s.t.Helper()
	await(s.t, fmt.Sprint("at most ", most, " rows wait"), func() bool {
		out, _ := s.Command(s.nova, "status", "--json", "--data", s.path("data")).Output() // Its exit code is the verdict.
		var status struct{ Usage overview.Usage }
		isRead := json.Unmarshal(out, &status) == nil && !status.Usage.Partial && len(status.Usage.Rows) > 0
		rows = status.Usage.Rewrites.WaitingRows
		return isRead && rows <= most
	})
	return rows
}

// Each deployment has an empty directory, and so gets the metastore of its release.
func TestTakeoversGoToPebbleAndBack(t *testing.T) {
	tier.Tools(t)
	r := newRig(t)
	r.Fleet = fleet.Start(t, r.nova, fleet.Config{NoInit: true, Buckets: []string{"streams"}})
	current, earlier := r.nova, novabin.Release(t, novabin.OwnBucket)
	var load *fleet.Load
	for i, nova := range []novabin.Binary{earlier, current, earlier} {
		dir := fmt.Sprint("deployment-", i)
		r.nova = nova
		server := r.start(r.Server(dir, "--data", r.path(dir), "--bucket", "streams", "--take-over"))
		if hasPebble := r.files(dir+"/etcd/pebble") != nil; hasPebble != (nova == current) {
			t.Errorf("%s has Pebble: %t", dir, hasPebble)
		}
		if load == nil {
			load = r.NewLoad(r.client(server), loadStreams)
		}
		r.readBack(load, server)
		r.offer(load, 20)()
		r.verify(dir)
	}
}
