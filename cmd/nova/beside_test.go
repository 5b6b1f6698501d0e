package main

import (
	"encoding/json"
	"regexp"
	"strings"
	"testing"
	"time"

	"nova/internal/testkit/poll"
	"nova/internal/testkit/tier"
	"nova/prod/admin/verify"
)

// Spec B1: Two clusters on the same buckets, with stars of the same name: the second is refused, by
// the name of the first. Made beside the first, both live, and neither sees the other's streams
func TestTwoClustersOnOneBucket(t *testing.T) {
	tier.Processes(t)
	t.Parallel()
	first, on := devOf(t)
	second := append([]string{"--etcd-prefix", "second/"}, on...)
	star := append([]string{"star", "--star", "dev-standard", "--listen", "127.0.0.1:0"}, second...)
	does := func(stdin string, want int, says string, args ...string) string {
		t.Helper()
		c := command(t, args...)
		c.Stdin = strings.NewReader(stdin)
		out, _ := c.CombinedOutput()
		if code := c.ProcessState.ExitCode(); code != want || !regexp.MustCompile(says).Match(out) {
			t.Errorf("nova %s: %d\n%swant %d and %q", strings.Join(args, " "), code, out, want, says)
		}
		return string(out)
	}
	does("", 0, "", "stream", "create", "x", "--server", first)
	does("first\n", 0, "appended 1 record,", "stream", "append", "x", "--server", first)

	const other = `holds cluster "local" \(id [0-9a-f]{32}, made .* by .*@.*\)`
	t.Log(does("", 1, "the metastore holds no cluster, but bucket nova-standard "+other+": a restore may be running", star...))
	t.Log(does("", 1, other+".*run nova init --beside", append([]string{"init", "--name", "other"}, second...)...))
	does("", 0, `cluster "other"`, append([]string{"init", "--name", "other", "--beside"}, second...)...)

	_, at := daemonOf(t, star, `for=clients address=(\S+)`)
	daemonOf(t, append([]string{"auditor", "--auditor", "b"}, second...), `msg=(auditing)`)
	awaitDefaultBasin(t, at[0])
	does("", 0, "", "stream", "create", "x", "--server", at[0])
	does("second\n", 0, "appended 1 record,", "stream", "append", "x", "--server", at[0])
	for _, where := range [][]string{on, second} { // the auditors settle what they see
		poll.Within(2*time.Minute).Until(t, "the auditors have settled all", func() bool {
			var v verify.Verdict
			out, err := command(t, append([]string{"verify", "--quick", "--json"}, where...)...).Output()
			if err != nil || json.Unmarshal(out, &v) != nil {
				t.Fatalf("nova verify: %v\n%s", err, out)
			}
			return v.Standing.Markers["denorm"]+v.Standing.Markers["trimcheck"] == 0
		})
	}
	for server, want := range map[string]string{first: "first\n", at[0]: "second\n"} {
		if got := does("", 0, "", "stream", "read", "x", "--server", server); got != want {
			t.Errorf("read %q, not %q", got, want)
		}
	}
	does("", 0, `(?s)bucket nova-standard also holds cluster "other".*every invariant holds`, append([]string{"verify"}, on...)...)
	does("", 0, `(?s)bucket nova-standard also holds cluster "local".*every invariant holds`, append([]string{"verify"}, second...)...)
}
