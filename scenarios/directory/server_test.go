package directory

import (
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"nova/internal/testkit/novabin"
	"nova/internal/testkit/poll"
	"nova/internal/testkit/tier"
	"nova/prod/client"
	"nova/scenarios/internal/fleet"
)

const localDials = "--local-dials"

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

var await = poll.Within(4 * time.Minute).Until

func tool(t testing.TB, name string, args ...string) string {
	t.Helper()
	out, err := exec.Command(name, args...).CombinedOutput()
	if err != nil {
		t.Fatalf("%s %s: %v\n%s", name, args, err, out)
	}
	return string(out)
}

// rig starts servers below one folder.
type rig struct {
	*fleet.Fleet
	t    testing.TB
	nova novabin.Binary
	root string
}

func newRig(t testing.TB) *rig {
	if test, ok := t.(*testing.T); ok {
		test.Parallel()
	}
	short, err := os.MkdirTemp("", "dir") // The path of a socket is bounded.
	must(t, err)
	t.Cleanup(func() { must(t, os.RemoveAll(short)) })
	return &rig{fleet.WithoutStores(t), t, novabin.Current(t), short}
}

func (r *rig) path(name string) string { return filepath.Join(r.root, name) }

func (r *rig) server(dir string, flags ...string) *fleet.Process {
	return r.OnDirectory(fmt.Sprint("serve-", rand.Uint32()), r.path(dir), flags...)
}

func (r *rig) start(p *fleet.Process) *fleet.Process {
	r.t.Helper()
	must(r.t, p.Start(r.nova))
	return p
}

func (r *rig) refused(p *fleet.Process, says string) {
	r.t.Helper()
	if err := p.Start(r.nova); err == nil || !strings.Contains(err.Error(), says) {
		r.t.Fatalf("nova serve: %v; want %q", err, says)
	}
}

func (r *rig) run(succeeds bool, says string, args ...string) string {
	r.t.Helper()
	out, err := r.Run(r.nova, args...)
	if (err == nil) != succeeds || !strings.Contains(out, says) {
		r.t.Fatalf("nova %s: %v, want %q:\n%s", args, err, says, out)
	}
	return out
}

func (r *rig) verify(dir string) {
	r.t.Helper()
	r.run(true, "All records are intact, and the metastore agrees", "verify", "--data", r.path(dir))
}

func (r *rig) awaitStatus(dir, says string) {
	r.t.Helper()
	await(r.t, "status says "+says, func() bool {
		time.Sleep(time.Second)
		out, _ := r.Run(r.nova, "status", "--data", r.path(dir))
		return strings.Contains(out, says)
	})
}

// awaitHealthy also requires that status exits with 0, which it does not while a busy server answers late.
func (r *rig) awaitHealthy(dir, says string) {
	r.t.Helper()
	await(r.t, "a healthy status says "+says, func() bool {
		out, err := r.Run(r.nova, "status", "--data", r.path(dir))
		return err == nil && strings.Contains(out, says)
	})
}

func (r *rig) client(p *fleet.Process) *client.Client { return r.Client(time.Minute, p) }

const loadStreams = 4

// offer returns once some more appends are acknowledged.
func (r *rig) offer(load *fleet.Load, appends int) (stop func()) {
	r.t.Helper()
	enough := load.Stats().Acked + appends
	stop = load.Offer(200)
	await(r.t, "appends are acknowledged", func() bool { return load.Stats().Acked >= enough })
	return stop
}

// readBack requires every acknowledged record at its number.
func (r *rig) readBack(load *fleet.Load, from *fleet.Process) {
	r.t.Helper()
	load.ReadFrom(r.client(from))
	must(r.t, load.ReadBack(loadStreams))
}

func (r *rig) files(pattern string) []string {
	all, err := filepath.Glob(r.path(pattern))
	must(r.t, err)
	return all
}

func TestADirectoryIsEnough(t *testing.T) {
	tier.Long(t)
	r := newRig(t)
	r.refused(r.server("data", "--s3-region", "eu-west-1"), "is set without a bucket: give --bucket")
	r.refused(r.server("data", "--bucket", ""), "give --bucket")
	r.refused(r.server("data", "--bucket", "ftp://streams"), "give a bucket as NAME")
	r.refused(r.server("data", "--restore"), "no objects to restore from: give --bucket")
	server := r.start(r.server("data"))
	tool(t, "grep", "WARN.*holds the only copy", server.LogFile())
	tool(t, "grep", "WARN.*for ever.*nova-default", server.LogFile())
	tool(t, "grep", `"denorm-age-cap": "5m0s"`, r.path("data/serve.json"))
	load := r.NewLoad(r.client(server), loadStreams)
	r.offer(load, 20)()

	must(t, os.Mkdir(r.path("torn"), 0o700))
	resume := server.Freeze()
	tool(t, "cp", "-R", r.path("data/objects"), r.path("torn"))
	resume()
	r.offer(load, 20)()
	server.Restart(r.nova) // The metastore now has refs to the later slots.
	r.offer(load, 20)()
	server.Kill()
	tool(t, "cp", "-R", r.path("data/etcd"), r.path("torn"))
	r.refused(r.server("torn"), "is a torn copy")
	r.refused(r.server("torn"), "use an atomic snapshot")
	r.refused(r.server("torn", "--bucket", movedBucket), "start once without --bucket")

	must(t, os.Rename(r.path("data/objects"), r.path("objects")))
	r.refused(r.server("data"), "Put them back")
	must(t, os.Rename(r.path("objects"), r.path("data/objects")))
	r.refused(r.server("data", "--bucket", "streams"), "--bucket local=s3://NAME")

	must(t, os.Rename(r.path("data"), r.path("snapshot")))
	r.readBack(load, r.start(r.server("snapshot")))
	r.run(true, "load/0", "why", "nova-default/load/0", "--data", r.path("snapshot"))
	r.run(true, "", "backup", "now", "--data", r.path("snapshot"))
	must(t, os.WriteFile(r.path("snapshot/objects/.tmp/killed"), nil, 0o600))
	r.run(true, "1 temporary file", "verify", "--data", r.path("snapshot"))
	r.awaitStatus("snapshot", "MiB free")
}

func TestTheObjectsAloneRestoreADirectory(t *testing.T) {
	tier.Processes(t)
	r := newRig(t)
	server := r.start(r.server("data", localDials))
	load := r.NewLoad(r.client(server), loadStreams)
	r.offer(load, 20)()
	server.Kill()
	must(t, os.RemoveAll(r.path("data/etcd")))
	r.refused(r.server("data", localDials), "--restore")
	r.readBack(load, r.start(r.server("data", localDials, "--restore")))
	r.verify("data")
}
