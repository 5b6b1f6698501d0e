package directory

import (
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"nova/internal/testkit/tier"
	"nova/prod/client"
	"nova/scenarios/internal/fleet"
)

func TestCommandsActOnTheClusterThatWasTyped(t *testing.T) {
	tier.Processes(t)
	r := newRig(t)
	stores := fleet.Start(t, r.nova, fleet.Config{NoInit: true, Buckets: []string{"streams"}})
	a, b := r.start(r.server("a")), r.start(stores.Server("b", "--data", r.path("b"), "--bucket", "streams"))
	const name = "daily nova status report"
	must(t, of(texts(1)).make(t.Context(), r.client(a).Stream(client.DefaultBasin, name)))
	must(t, of(texts(3)).make(t.Context(), r.client(b).Stream(client.DefaultBasin, name)))
	run := func(says string, args ...string) string {
		t.Helper()
		command := r.commandOn(stores, args...)
		command.Env = slices.DeleteFunc(command.Env, func(v string) bool { return strings.HasPrefix(v, "NOVA_ETCD=") })
		command.Env = append(command.Env, "NOVA_DATA="+r.path("a"), "NOVA_SERVER="+b.URL)
		out, err := command.CombinedOutput()
		if !strings.Contains(string(out), says) {
			t.Fatalf("nova %s: %v, want %q:\n%s", args, err, says, out)
		}
		return string(out)
	}
	run("has everything", "backup", "copy", "--bucket", "streams", "--to", r.path("copy"))
	if filepath.Base(r.files("copy/objects/local/*")[0]) == filepath.Base(r.files("a/objects/local/*")[0]) {
		t.Error("the copy is of NOVA_DATA")
	}
	run("in its own bucket", "backup", "copy", "--bucket", "streams", "--to", "s3://streams/copy")
	run("there is no bucket nosuch", "backup", "verify", "--bucket", "nosuch")
	run("are both set", "backup", "verify", "--bucket", "nosuch", "--data", r.path("a"))
	_, undo, _ := strings.Cut(run("To undo this", "stream", "delete", name), "recover '"+name+"'")
	flags, _, _ := strings.Cut(undo, "--to")
	run("3 records", append([]string{"stream", "recover", name, "--to", "back"}, strings.Fields(flags)...)...)

	// Advice gets the cluster's flags, and the user's words stay as they are.
	const reason = "waiting for nova upgrade tonight"
	run("nova resume all --data "+r.path("a"), "pause", "all", "--for", "1h", "--reason", reason)
	run(reason, "status", "--data", r.path("a"))
	run("nova backup copy --data "+r.path("a"), "status")
	run(name, "why", client.DefaultBasin+"/"+name, "--data", r.path("a"))
}
