package main

import (
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"nova/internal/testkit/poll"
	"nova/internal/testkit/tier"
)

// Two stars each lead a stream, and each forwards requests for the other's.
func TestUsageByBasin(t *testing.T) {
	tier.Processes(t)
	// With the local dials a stall of two seconds would move a stream, or repeat a request.
	u, tokens := terminal{T: t, cluster: emptyStores(t)}, filepath.Join(t.TempDir(), "tokens")
	t.Setenv("NOVA_TOKEN", u.does("", 0, "nova_", "token admin --basin * --may read,append,manage --file", tokens))
	u.does("", 0, "", "init --name test", u.cluster...)
	start := func(line string, want ...string) []string {
		_, at := daemonOf(t, append(strings.Fields(line+" --metrics-listen 127.0.0.1:0"), u.cluster...), want...)
		return at
	}
	const clientsAt, metricsAt = `for=clients address=(\S+)`, `for=metrics address=(\S+)`
	one := start("star --star one --listen 127.0.0.1:0 --tokens "+tokens, clientsAt, metricsAt)
	two := start("star --star two --listen 127.0.0.1:0", clientsAt, metricsAt)
	auditor := start("auditor --auditor a", metricsAt)
	t.Setenv("NOVA_SERVER", one[0])
	u.does("", 0, "", "basin create busy-basin --create-on-append")
	u.does("", 0, "", "basin create idle-basin")
	for _, step := range [][2]string{{"a", one[0]}, {"b", two[0]}, {"a", two[0]}, {"b", one[0]}, {"a", two[0]}} {
		u.does("12", 0, "appended 1", "stream append -b busy-basin", step[0], "--server", step[1]) // 10 metered bytes
	}
	u.does("", 0, "12\n12\n12\n", "stream read -b busy-basin a --server", two[0])
	u.does("", 0, "12\n12\n", "stream read -b busy-basin b --server", one[0])

	for page, want := range map[string][]string{
		one[1]: {`appends_total{basin="busy-basin"} 3`, `appended_bytes_total{basin="busy-basin"} 30`, `reads_total{basin="busy-basin"} 1`, `read_bytes_total{basin="busy-basin"} 30`},
		two[1]: {`appends_total{basin="busy-basin"} 2`, `read_bytes_total{basin="busy-basin"} 20`},
	} {
		for _, line := range want {
			if metrics := pageAt(t, "http://"+page+"/metrics"); !strings.Contains(metrics, "\nnova_basin_"+line+"\n") {
				t.Errorf("%s lacks %s: %q", page, line, regexp.MustCompile(`(?m)^nova_basin.*`).FindAllString(metrics, -1))
			}
		}
	}
	const name = ` +\S+ +- +` // and the next two columns
	u.lists(`busy-basin` + name + `[1-9]\d* B +5 +50 B +2 +50 B\nidle-basin` + name + `0 B +0 +0 B +0 +0 B\n`)
	stored := regexp.MustCompile(`nova_basin_stored_bytes\{basin="busy-basin"\} [1-9]`)
	awaitCondition(t, "the auditor has the size of the basin", func() bool { return stored.MatchString(pageAt(t, "http://"+auditor[0]+"/metrics")) })

	owner := u.does("", 0, "", "token issue owner --basin busy-basin --ops list-basins,basin-metrics")
	tenant := u.does("", 0, "", "token issue tenant --basin busy-basin --prefix a --ops list-basins,read")
	t.Setenv("NOVA_TOKEN", owner)
	u.lists(`READ/H\nbusy-basin` + name + `[1-9].* 50 B\n$`)
	t.Setenv("NOVA_TOKEN", tenant)
	u.lists(`READ/H\nbusy-basin` + name + `- +- +- +- +-\n$`)
}

// lists waits until the output of nova basin ls matches a pattern.
func (u terminal) lists(pattern string) {
	u.Helper()
	poll.Within(2*time.Minute).Match(u, pattern, func() string { return u.does("", 0, "", "basin ls") })
}
