package releases

import (
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"
	"time"

	"nova/core/keys"
	"nova/internal/testkit/novabin"
	"nova/prod/cluster"
)

// withHold is a fixture whose stream was deleted several undo windows before its last backup.
const withHold = release7 + "-hold" + withoutBucket

func writeHold(t *testing.T) {
	dir := t.TempDir()
	w := &writer{dev: serverOf(t, withHold, dir)(novabin.Release(t, release7)), manifest: &manifest{}, release: withHold}
	held, taken := w.create("default", "held", "standard", 0), w.create("default", "taken", "standard", 0)
	w.append(taken, "other")
	w.append(held, "settled")
	time.Sleep(3 * time.Second)
	w.drain("denorm")
	w.append(held, "in a slot")
	w.readTimes(held)
	w.Streams, w.HeldAt = []*stream{held}, time.Now().UTC().Format(time.RFC3339Nano)
	w.verb(held, "delete")
	recovery := w.operate("stream", "recover", held.Name, "--at", w.HeldAt, "--to", taken.Name, "--server", w.url)
	refused(t, recovery, "To recover under a new name")
	time.Sleep(4 * time.Duration(cluster.Local().ReadGrace) * time.Millisecond)
	output(t, w.operate("backup", "now"))
	must(t, w.child.End(syscall.SIGTERM))
	pack(t, withHold, dir, w.manifest)
}

// testHold finishes the recovery into another cluster: a new backup of the fixture's own would end the hold.
func testHold(t *testing.T, nova novabin.Binary) {
	dir, m := unpack(t, withHold)
	target := serverOf(t, withHold, t.TempDir())(nova)
	recoverAs := func(name string) *exec.Cmd {
		return target.stream(nova, "", "recover", "held", "--at", m.HeldAt, "--to", name, "--data", dataOf(withHold, dir))
	}
	output(t, recoverAs("held"))
	target.checkStreams(m)

	for _, hold := range objects(t, dir, func(key string) bool { return strings.Contains(key, keys.HoldsPrefix) }) {
		must(t, os.Remove(hold))
	}
	refused(t, recoverAs("too-late"), "the possible times are from")
}
