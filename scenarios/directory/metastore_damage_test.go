package directory

import (
	"os"
	"slices"
	"strings"
	"testing"

	"nova/internal/testkit/tier"
)

// spoil inverts a byte in the first third of a file, where a table has its rows.
func spoil(file string) error {
	content, err := os.ReadFile(file)
	if err != nil {
		return err
	}
	content[len(content)/3] ^= 0xff
	return os.WriteFile(file, content, 0o600)
}

func TestADamagedMetastoreEndsTheServerWithTheRemedy(t *testing.T) {
	tier.Processes(t)
	r := newRig(t)
	server := r.start(r.server("data", localDials))
	load := r.NewLoad(r.client(server), loadStreams)
	r.offer(load, 20)()
	server.Restart(r.nova) // The start turns the log into a table.
	r.fillStream(server, "last", texts(3)...)
	r.offer(load, 20)()
	server.Stop()
	must(t, os.Rename(r.path("data/etcd"), r.path("intact")))
	damage := func(pattern string, do func(file string) error) {
		must(t, os.RemoveAll(r.path("data/etcd")))
		tool(t, "cp", "-a", r.path("intact"), r.path("data/etcd"))
		must(t, do(slices.Max(r.files("data/etcd/"+pattern))))
	}

	remedy := "move " + r.path("data/etcd") + " away and start with --restore"
	for _, c := range []struct {
		pattern string
		do      func(file string) error
		says    string
	}{
		{"pebble", os.RemoveAll, remedy},
		{"pebble/MANIFEST-*", os.Remove, remedy},
		{"pebble/MANIFEST-*", spoil, remedy},
		{"pebble/marker.manifest.*", os.Remove, remedy},
		{"pebble/*.sst", os.Remove, remedy},
		{"pebble/*.log", spoil, "--restore"},
		{"pebble/*.log", os.Remove, "--restore"}, // Only the objects show that something is missing.
	} {
		damage(c.pattern, c.do)
		r.refused(r.server("data", localDials), c.says)
	}

	damage("pebble/*.sst", spoil)
	server = r.server("data", localDials)
	if server.Start(r.nova) == nil { // Damage in a table shows when it is read.
		r.run(false, "", "backup", "now", "--data", r.path("data"))
	}
	if log := server.AwaitFailure(); !strings.Contains(log, remedy) {
		t.Errorf("the log lacks the remedy:\n%s", log)
	}

	must(t, os.Rename(r.path("data/etcd"), r.path("damaged")))
	r.start(r.server("data", localDials, "--restore")).Stop()
	must(t, os.RemoveAll(r.path("data/etcd/member"))) // The server needs only Pebble's files.
	r.readBack(load, r.start(server))
	tool(t, "grep", "not a database of etcd", r.path("data/etcd/member/snap/db"))
	r.run(true, "record 2", "stream", "read", "last", "--server", server.URL)
	r.verify("data")
}

func TestAnOldDirectoryWithoutItsLogIsRestored(t *testing.T) {
	tier.Soak(t)
	r := newConverting(t, false)
	server := r.start(r.server("data", localDials))
	load := r.NewLoad(r.client(server), loadStreams)
	r.offer(load, 20)()
	server.Stop()
	must(t, os.RemoveAll(r.path("data/etcd/member/wal")))
	r.nova = r.current
	r.refused(r.server("data", localDials, "--restore"), "wal is damaged")
	must(t, os.Rename(r.path("data/etcd"), r.path("damaged")))
	r.readBack(load, r.start(r.server("data", localDials, "--restore")))
}
