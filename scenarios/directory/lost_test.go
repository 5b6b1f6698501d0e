package directory

import (
	"fmt"
	"math/rand/v2"
	"os"
	"strings"
	"testing"

	"nova/internal/testkit/tier"
	"nova/scenarios/internal/fleet"
)

// serverOn prepares a server on a directory.
type serverOn func(dir string, flags ...string) *fleet.Process

// onBucket starts an S3 server. Each directory gets a prefix of its own.
func (r *rig) onBucket() serverOn {
	stores := fleet.Start(r.t, r.nova, fleet.Config{NoInit: true, Buckets: []string{"streams"}})
	return func(dir string, flags ...string) *fleet.Process {
		return stores.Server(fmt.Sprint("serve-", rand.Uint32()), append(flags, "--data", r.path(dir), "--bucket", "s3://streams/"+dir)...)
	}
}

// withAndWithoutBucket runs a test on a rig of each kind.
func withAndWithoutBucket(t *testing.T, test func(t *testing.T, r *rig, server serverOn)) {
	t.Run("with a bucket", func(t *testing.T) { r := newRig(t); test(t, r, r.onBucket()) })
	t.Run("without a bucket", func(t *testing.T) { r := newRig(t); test(t, r, r.server) })
}

func (r *rig) endsWith(server *fleet.Process, says string) {
	r.t.Helper()
	if log := server.AwaitFailure(); !strings.Contains(log, says) {
		r.t.Fatalf("the log lacks %q:\n%s", says, log)
	}
}

// Turning a link does to the path what a late mount does, and needs no root.
func TestAServerEndsWhenItsDirectoryIsLost(t *testing.T) {
	tier.Processes(t)
	withAndWithoutBucket(t, func(t *testing.T, r *rig, server serverOn) {
		owner := r.start(server("volume"))
		load := r.NewLoad(r.client(owner), loadStreams)
		r.offer(load, 20)()
		owner.Kill() // It leaves the files that a stop removes.
		listing := func() string { return tool(t, "find", r.path("volume"), "-printf", "%p %s %T@\n") }
		before := listing()

		must(t, os.Mkdir(r.path("empty"), 0o700))
		must(t, os.Symlink("empty", r.path("mnt")))
		stray := r.start(server("mnt"))
		must(t, os.Remove(r.path("mnt/nova.lock")))
		must(t, os.Chmod(r.path("empty"), 0o750))
		r.refused(server("mnt"), "the data directory is in use")
		r.offer(r.NewLoad(r.client(stray), loadStreams), 20)() // Their rows are yet to be written.
		resume := stray.Freeze()
		must(t, os.Remove(r.path("mnt")))
		must(t, os.Symlink("volume", r.path("mnt")))
		resume()
		r.endsWith(stray, r.path("mnt")+" is gone or was replaced")
		if after := listing(); after != before {
			t.Errorf("the volume had\n%s\nand now has\n%s", before, after)
		}
		r.readBack(load, r.start(owner))

		resume = owner.Freeze()
		must(t, os.RemoveAll(r.path("volume")))
		resume()
		r.endsWith(owner, r.path("volume")+" is gone or was replaced")
		if left := r.files("volume"); left != nil {
			t.Errorf("the server has made %v again", left)
		}
	})
}
