package main

import (
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"nova/cmd/internal/servercmd"
	"nova/core"
	"nova/internal/testkit/novabin"
	"nova/internal/testkit/poll"
	"nova/internal/testkit/tier"
	"nova/prod/store"
)

// failedHandover reports whether a server's log shows that its handover has failed, and not by a stall.
func failedHandover(log string) bool {
	before, why, unfinished := strings.Cut(log, "did not finish:")
	// A busy machine can exceed the two seconds for the leases. The fifteen for the streams may run out
	// only if the metastore stalls.
	leases := strings.Contains(before, "give their leases back") && !strings.Contains(before, "releases its streams")
	stalled := strings.Contains(before, "an outage begins: the metastore does not answer")
	late := (leases || stalled) && strings.Contains(why, "deadline exceeded") || strings.Contains(why, "etcdserver: request timed out")
	reconnected := strings.Contains(before, "all connections to the metastore were lost") && strings.Contains(why, ": undecided")
	return unfinished && !late && !reconnected
}

// daemonOf starts a command, waits until its output has what is looked for, and
// returns what the expressions' groups matched. It is terminated at the end, and
// must then end well.
func daemonOf(t *testing.T, args []string, want ...string) (p *novabin.Process, found []string) {
	t.Helper()
	p = novabin.Start(t, command(t, args...))
	t.Cleanup(func() {
		defer time.AfterFunc(2*time.Minute, p.Kill).Stop()
		if err := p.End(syscall.SIGTERM); err != nil || failedHandover(p.Output.String()) {
			t.Errorf("nova %s: %v\n%s", args[0], err, &p.Output)
		}
	})
	for _, pattern := range want {
		found = append(found, p.Await(pattern))
	}
	return p, found
}

// devOf starts a nova dev, and returns its URL and the flags with which others join its cluster.
func devOf(t *testing.T, flags ...string) (server string, cluster []string) {
	t.Helper()
	if !slices.Contains(flags, "--data") {
		flags = append([]string{"--data", t.TempDir()}, flags...)
	}
	p, _ := daemonOf(t, append([]string{"dev", "--listen", "127.0.0.1:0"}, flags...))
	return p.Dev()
}

// The daemons and the client as processes of their own, over the stores of nova dev.
//
// Spec A4.
func TestDaemons(t *testing.T) {
	tier.Long(t)
	data := filepath.Join(t.TempDir(), "data")
	_, at := daemonOf(t, []string{"dev", "--data", data, "--listen", "127.0.0.1:0"},
		`--server (\S+)`, `--etcd (\S+)`, `--s3 (\S+)`, `AWS_ACCESS_KEY_ID=(\S+)`, `AWS_SECRET_ACCESS_KEY=(\S+)`)
	dev, on := at[0], []string{"--etcd", at[1], "--s3", at[2], "--local-dials"}
	t.Setenv("AWS_ACCESS_KEY_ID", at[3])
	t.Setenv("AWS_SECRET_ACCESS_KEY", at[4])
	_, told, _ := nova(t, "", append([]string{"init"}, on...)...)
	id := regexp.MustCompile(`id (\w+)`).FindStringSubmatch(told)[1]
	t.Setenv(servercmd.ReaderKeyEnv, "reader")
	t.Setenv(servercmd.ReaderSecretEnv, "secret")
	_, cache := daemonOf(t, []string{"cache", "--s3", at[2], "--listen", "127.0.0.1:0", "--cluster", id}, `for="S3 clients" address=(\S+)`)
	end, err := store.Connect(store.Config{URL: "http://" + cache[0], AccessKey: "reader", SecretKey: "secret"})
	if err != nil {
		t.Fatal(err)
	}
	defer end.Close()
	through, _ := end.Store("nova-standard", store.Bucket{Name: "nova-standard"})
	for key, want := range map[string]core.Outcome{id + "/nova/cluster": core.OK, "elsewhere/nova/cluster": core.Refused} {
		if r, err := through.Do(t.Context(), core.ReadRange(core.Obj{Store: "nova-standard", Key: key}, 0, 1), nil); r.Outcome != want {
			t.Errorf("%s through the cache: %s, %v", key, r.Outcome, err)
		}
	}
	if rs, err := through.Delete(t.Context(), []string{id + "/data/none"}); rs[0].Outcome != core.Refused {
		t.Errorf("a reader's delete: %s, %v", rs[0].Outcome, err)
	}
	_, operators := daemonOf(t, append([]string{"auditor", "--auditor", "third", "--metrics-listen", "127.0.0.1:0", "--object-cache-instances", "http://" + cache[0]}, on...), `for=metrics address=(\S+)`, `msg=(auditing)`)
	awaitCondition(t, "the auditor's console shows the auditors", func() bool {
		return strings.Contains(pageAt(t, "http://"+operators[0]+"/console/status"), "<td>auditor</td><td>auditor-a-")
	})
	star, at := daemonOf(t, append([]string{"star", "--star", "extra", "--listen", "127.0.0.1:0"}, on...), `for=clients address=(\S+)`)
	extra := at[0]

	does := terminal{T: t}.does
	does("", 0, "created nova-default/a/b", "stream", "create", "a/b", "--server", dev)
	does("", 1, "the stream nova-default/a/b exists already", "stream", "create", "a/b", "--server", extra)
	does("one\n\nthree", 0, "appended 3 records, sequence numbers from 0, the next is 3", "stream", "append", "a/b", "--server", extra)
	does("four\n", 0, "the next is 4", "stream", "append", "a/b", "--server", extra)
	if out := does("", 0, "", "stream", "read", "a/b", "--server", extra); out != "one\n\nthree\nfour\n" {
		t.Errorf("read back %q", out)
	}
	does("", 0, `{"seq_num":3,"timestamp":`, "stream", "read", "a/b", "--from", "3", "--json", "--server", dev)
	does("", 0, "a/b", "stream", "ls", "--server", dev)
	does("", 0, "", "stream", "trim", "a/b", "2", "--server", dev)
	poll.Within(2*time.Minute).Match(t, "^three\nfour\n$", func() string { return does("", -1, "", "stream read a/b --server", dev) })
	does("x\n", 1, "no such stream", "stream", "append", "none", "--server", dev)
	does("", 0, "created nova-default/x", "stream", "create", "x", "--class", "express", "--server", extra)
	does("x\n", 0, "appended 1 record,", "stream", "append", "x", "--server", extra) // The star of that class is elsewhere.
	does("x\n", 0, "the next is 2", "stream", "append", "x", "--server", dev)
	does("", 0, "P99", "bench", "--clients", "3", "--batch", "7", "--for", "200ms", "--server", dev+","+extra)
	if out := does("", 0, `"records_per_second":`, "bench", "--clients", "1", "--for", "100ms", "--json", "--server", extra); strings.Contains(out, `"records":0`) {
		t.Errorf("nothing was measured: %s", out)
	}
	does("", 0, "STREAM  CREATED\n", "stream", "ls", "nova-bench/", "--server", dev) // Nothing is left.
	does("", 2, "--batch is 1001: give 1 to 1000", "bench", "--batch", "1001", "--server", dev)
	does("", 0, "every invariant holds", "verify", on...)
	does("", 0, `"ok": true`, "verify --json", on...)
	does("", 0, "extra ", "node ls", on...)
	does("", 0, "MISSING SINCE", "lost ls", on...)
	does("", 0, "[]", "lost ls --json", on...)
	does("", 0, "nothing is missing", "lost accept --all", on...)
	does("", 1, "extra/1/0-3: not missing: nothing is given up", "lost accept extra/1/0-3", on...)
	does("", 0, "REASON", "parked ls", on...)
	does("", 0, "[]", "parked ls --json --duty reap", on...)
	does("", 1, "no such task is parked", "parked retry due/reap/x", on...)
	does("", 0, "0 stay parked", "parked retry --all", on...)
	does("", 1, "no such server", "node decommission --star nobody", on...)

	// A star that is told to end hands its streams back: another leads them at once.
	if err := star.Signal(syscall.SIGTERM); err != nil {
		t.Fatal(err)
	}
	does("five\n", 0, "sequence numbers from 5, the next is 6", "stream", "append", "a/b", "--server", dev)
	does("", 1, "in the way: ", "node decommission --star extra --json=false", on...)
	does("", 0, "", "stream", "delete", "a/b", "--server", dev)
	does("", 1, "no such stream", "stream", "read", "a/b", "--server", dev)
	// The cleanup's signal would be the second, which kills a star that is still closing.
	awaitCondition(t, "the star has ended", func() bool { return star.Signal(syscall.Signal(0)) != nil })
}

// The dials are the default ones: with the local ones, a star that stalls for two seconds counts as dead.
func TestARunningStarIsNotDecommissioned(t *testing.T) {
	tier.Long(t)
	u, on := terminal{T: t}, emptyStores(t)
	u.does("", 0, "", "init --name test", on...)
	_, at := daemonOf(t, append([]string{"star", "--star", "running", "--listen", "127.0.0.1:0"}, on...), `for=clients address=(\S+)`)
	awaitDefaultBasin(t, at[0])
	u.does("", 0, "", "stream create s --server", at[0])
	u.does("a\n", 0, "appended 1", "stream append s --server", at[0])
	u.does("", 1, "is still registered: stop it first", "node decommission --star running", on...)
}
