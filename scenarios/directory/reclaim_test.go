package directory

import (
	"encoding/json"
	"math"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"

	"nova/core/format"
	"nova/core/keys"
	"nova/internal/testkit/tier"
	"nova/prod/admin/verify"
	"nova/prod/client"
	"nova/prod/cluster"
	"nova/prod/datadir"
	"nova/prod/store/dir"
	"nova/scenarios/internal/fleet"
)

// leaky is a running server whose objects and rows a test changes.
type leaky struct {
	*rig
	data    string
	objects string // the folder of the cluster's objects
	server  *fleet.Process
	etcd    *clientv3.Client
}

// savedObject is a settled object as it was.
type savedObject struct {
	key  string
	body []byte
}

func newLeaky(t *testing.T) *leaky {
	r := newRig(t)
	l := &leaky{rig: r, data: r.path("data"), server: r.start(r.server("data", localDials))}
	clusters, err := filepath.Glob(filepath.Join(datadir.ObjectsDir(l.data), dir.Name, "*", "nova"))
	must(t, err)
	l.objects = filepath.Dir(clusters[0])
	settings, err := datadir.ReadSettings(l.data)
	must(t, err)
	l.etcd, err = clientv3.New(clientv3.Config{Endpoints: []string{settings["etcd"]}, Logger: zap.NewNop()})
	must(t, err)
	t.Cleanup(func() { _ = l.etcd.Close() }) // It reports its own cancellation.
	return l
}

func (l *leaky) operate(succeeds bool, says string, args ...string) string {
	l.t.Helper()
	return l.run(succeeds, says, append(args, "--data", l.data)...)
}

func (l *leaky) stream(args ...string) string {
	l.t.Helper()
	cmd := exec.Command(string(l.nova), slices.Concat([]string{"stream", "--server", l.server.URL}, args)...)
	cmd.Env, cmd.Stdin = []string{}, strings.NewReader("a record\n")
	out, err := cmd.CombinedOutput()
	if err != nil {
		l.t.Fatalf("%s: %v\n%s", cmd, err, out)
	}
	return string(out)
}

var settledKey = regexp.MustCompile(`data/\S+@[0-9a-f-]+`)

// settled waits until a stream's first record is in a settled object.
func (l *leaky) settled(stream string) (o savedObject) {
	await(l.t, stream+" is settled", func() bool {
		out, err := l.Run(l.nova, "why", client.DefaultBasin+"/"+stream+"@0", "--data", l.data) // It fails until the record is absorbed.
		o.key = settledKey.FindString(out)
		return err == nil && o.key != ""
	})
	var err error
	o.body, err = os.ReadFile(filepath.Join(l.objects, o.key))
	must(l.t, err)
	return o
}

// as returns a copy of the object from another attempt to write it.
func (o savedObject) as(t *testing.T, createdRev int64) (savedObject, keys.Settled) {
	name, err := keys.ParseSettled(o.key)
	must(t, err)
	name.Inc.CreatedRev = createdRev
	return savedObject{name.Key(), o.body}, name
}

func (l *leaky) put(o savedObject) {
	must(l.t, os.MkdirAll(filepath.Dir(filepath.Join(l.objects, o.key)), 0o700))
	must(l.t, os.WriteFile(filepath.Join(l.objects, o.key), o.body, 0o600))
}

func (l *leaky) has(o savedObject) bool {
	_, err := os.Stat(filepath.Join(l.objects, o.key))
	return err == nil
}

// markers returns the keys of the markers that name an object.
func (l *leaky) markers(o savedObject) (found []string) {
	rows, err := l.etcd.Get(l.t.Context(), "nova/due/", clientv3.WithPrefix(), clientv3.WithLimit(math.MaxInt32)) // The server requires a limit.
	must(l.t, err)
	for _, row := range rows.Kvs {
		if strings.HasSuffix(string(row.Key), o.key) {
			found = append(found, string(row.Key))
		}
	}
	return found
}

func (l *leaky) awaitGone(objects ...savedObject) {
	for _, o := range objects {
		await(l.t, o.key+" and its markers are deleted", func() bool { return !l.has(o) && l.markers(o) == nil })
	}
}

// scrub runs the command of the shipped unit beside the server. Only its directory is replaced, and it
// gets the server's --data in place of its settings for the stores.
func (l *leaky) scrub() (out string, err error) {
	text, err := os.ReadFile("../../deploy/nova-verify.service")
	must(l.t, err)
	shipped := strings.ReplaceAll(string(text), "/var/lib/nova-verify", l.root)
	line := regexp.MustCompile(`(?m)^ExecStart=\S+ (verify.*)`).FindStringSubmatch(shipped)[1]
	cmd := exec.Command(string(l.nova), strings.Fields(line)...)
	cmd.Env = []string{"NOVA_DATA=" + l.data}
	for _, setting := range regexp.MustCompile(`(?m)^Environment=(.*)`).FindAllStringSubmatch(shipped, -1) {
		cmd.Env = append(cmd.Env, setting[1])
	}
	printed, err := cmd.CombinedOutput()
	return string(printed), err
}

// awaitNoSlots returns once nothing is left from which an auditor could rebuild a settled object.
func (l *leaky) awaitNoSlots() {
	l.t.Helper()
	await(l.t, "the slots are deleted", func() bool {
		slots, err := filepath.Glob(filepath.Join(l.objects, "chain", "*", "*", "*"))
		return err == nil && slots == nil
	})
}

// awaitViolations requires that status, the console and the metric report so many violations.
func (l *leaky) awaitViolations(n, inWords string) {
	l.t.Helper()
	await(l.t, "the metric is "+n, func() bool {
		return strings.Contains(l.server.Page("/metrics"), "\nnova_invariant_violations "+n+"\n")
	})
	agrees := func(text string) bool {
		return strings.Contains(text, "of the invariants") == (n != "0") && strings.Contains(text, inWords)
	}
	await(l.t, "status agrees", func() bool {
		status, _ := l.Run(l.nova, "status", "--data", l.data)
		return agrees(status)
	})
	await(l.t, "the console agrees", func() bool { return agrees(l.server.Page("/console/status")) })
}

// plant leaves four dead objects without a watcher, an only copy of records that were given up, and an
// object that is being committed. It leaves the duties paused.
func (l *leaky) plant(t *testing.T) (leaks []savedObject, onlyCopy, committing savedObject) {
	for _, name := range []string{"live", "trimmed", "deleted", "lost"} {
		l.stream("create", name)
		l.stream("append", name)
	}
	replaced, trimmed, deleted, onlyCopy := l.settled("live"), l.settled("trimmed"), l.settled("deleted"), l.settled("lost")
	l.stream("append", "live")
	l.stream("trim", "trimmed", "1")
	l.awaitNoSlots()
	must(t, os.Remove(filepath.Join(l.objects, onlyCopy.key)))
	l.operate(false, "see nova lost ls", "verify", "--report")
	l.awaitViolations("0", "no intact copy") // Missing records have their own alert.
	l.operate(true, "given up", "lost", "accept", "--all")
	l.awaitGone(replaced, trimmed, onlyCopy)

	l.operate(true, "", "pause", "reap", "--for", "1h", "--reason", "test")
	l.stream("delete", "deleted")
	await(t, "the teardown arms a reap-check", func() bool { return l.markers(deleted) != nil })
	l.operate(true, "", "pause", "all", "--for", "1h", "--reason", "test")
	late, _ := l.settled("live").as(t, 1)
	committing, name := l.settled("live").as(t, 2)
	name.Revision++
	committing.key = name.Key()
	derived, shard := name.Derived().Key(), keys.ShardOfObject(committing.key, cluster.Local().Shards)
	intent := format.Intent{Store: dir.Name, Birth: cluster.WallClock(), Shared: true, Generation: name.Inc.Generation, CreatedRev: name.Inc.CreatedRev}
	_, err := l.etcd.Txn(t.Context()).Then(
		clientv3.OpDelete(l.markers(deleted)[0]),
		clientv3.OpPut("nova/"+keys.DueOrphan(shard, derived), intent.Encode()),
		clientv3.OpPut("nova/"+keys.SchedOrphan(shard, intent.Birth, derived), ""),
	).Commit()
	must(t, err)
	for _, o := range []savedObject{late, replaced, trimmed, onlyCopy, committing} {
		l.put(o)
	}
	// A write that lands very late, a dead object that a repair has moved home, one that is put back,
	// and one whose ref went without a reap-check.
	return []savedObject{late, replaced, trimmed, deleted}, onlyCopy, committing
}

func TestLeaksFailTheShippedScrubAndAreReclaimed(t *testing.T) {
	tier.Soak(t)
	l := newLeaky(t)
	leaks, onlyCopy, committing := l.plant(t)
	out, err := l.scrub()
	unnamed := slices.ContainsFunc(leaks, func(o savedObject) bool { return !strings.Contains(out, o.key) })
	if err == nil || unnamed || !strings.Contains(out, "verify: 5 violations") || !strings.Contains(out, "nova reclaim") {
		t.Fatalf("the shipped command: %v\n%s", err, out)
	}
	l.awaitViolations("5", "nova reclaim")
	l.operate(true, "nova reclaim", "why", leaks[0].key)

	// A run that had passed everything before the leaks were found does not end the alert.
	passed := verify.Position{Revision: 1}
	for i := range passed.Passed {
		passed.Passed[i] = math.MaxUint64
	}
	position, err := json.Marshal(passed)
	must(t, err)
	must(t, os.WriteFile(filepath.Join(l.root, "position"), []byte(`{"scope":"/","invariants":`+string(position)+`}`), 0o600))
	if out, err := l.scrub(); err != nil || !strings.Contains(out, "going on at the invariants") {
		t.Fatalf("a resumed scrub: %v\n%s", err, out)
	}
	l.awaitViolations("5", "nova reclaim")

	for _, run := range [][]string{{"WOULD TAKE ", "--dry-run"}, {"TAKEN "}} {
		out := l.operate(false, onlyCopy.key+": it is the only copy of at least records 0 to 0", append([]string{"reclaim"}, run[1:]...)...)
		for _, o := range leaks {
			if !strings.Contains(out, run[0]+o.key+"\n") || (l.markers(o) != nil) != (run[0] == "TAKEN ") || !l.has(o) {
				t.Fatalf("%s has the markers %q after:\n%s", o.key, l.markers(o), out)
			}
		}
		if !strings.Contains(out, "delete it yourself. Its stream is "+client.DefaultBasin+"/lost\n") {
			t.Errorf("the stream of the only copy is not named:\n%s", out)
		}
		if strings.Count(out, run[0]) != len(leaks) || l.markers(committing) != nil || l.markers(onlyCopy) != nil {
			t.Fatalf("more than the leaks are taken:\n%s", out)
		}
	}
	l.awaitViolations("1", onlyCopy.key)
	l.operate(true, "", "resume", "all")
	l.awaitGone(leaks...)
	if !l.has(onlyCopy) || l.stream("read", "live") != "a record\na record\n" {
		t.Fatalf("the only copy exists: %t; the live stream has %q", l.has(onlyCopy), l.stream("read", "live"))
	}

	l.stream("delete", "lost")
	l.operate(true, "TAKEN "+onlyCopy.key, "reclaim")
	l.awaitViolations("0", "")
	if out, err := l.scrub(); err != nil || !strings.Contains(out, "every invariant holds") {
		t.Fatalf("after the reclaim: %v\n%s", err, out)
	}
}
