package main

import (
	"regexp"
	"strings"
	"testing"
	"time"
)

// Two stars each lead a stream, and each forwards requests for the other's.
func TestUsageByBasin(t *testing.T) {
	u := newTerminal(t)
	_, at := daemonOf(t, append([]string{"star", "--star", "extra", "--listen", "127.0.0.1:0", "--metrics-listen", "127.0.0.1:0"}, u.cluster...),
		`for=clients address=(\S+)`, `for=metrics address=(\S+)`)
	dev, extra := u.server, at[0]
	u.does("", 0, "", "basin create busy-basin --create-on-append")
	u.does("", 0, "", "basin create idle-basin")
	for _, step := range [][2]string{{"a", dev}, {"b", extra}, {"a", extra}, {"b", dev}, {"a", extra}} {
		u.does("12", 0, "appended 1", "stream append -b busy-basin", step[0], "--server", step[1]) // 10 metered bytes
	}
	u.does("", 0, "12\n12\n12\n", "stream read -b busy-basin a --server", extra)
	u.does("", 0, "12\n12\n", "stream read -b busy-basin b --server", dev)

	for page, want := range map[string][]string{
		dev:               {`appends_total{basin="busy-basin"} 3`, `appended_bytes_total{basin="busy-basin"} 30`, `reads_total{basin="busy-basin"} 1`, `read_bytes_total{basin="busy-basin"} 30`},
		"http://" + at[1]: {`appends_total{basin="busy-basin"} 2`, `read_bytes_total{basin="busy-basin"} 20`},
	} {
		for _, line := range want {
			if metrics := pageAt(t, page+"/metrics"); !strings.Contains(metrics, "\nnova_basin_"+line+"\n") {
				t.Errorf("%s lacks %s: %q", page, line, regexp.MustCompile(`(?m)^nova_basin.*`).FindAllString(metrics, -1))
			}
		}
	}
	const name = ` +\S+ +- +` // and the next two columns
	u.lists(`busy-basin` + name + `[1-9]\d* B +5 +50 B +2 +50 B\nidle-basin` + name + `0 B +0 +0 B +0 +0 B\n`)
	if metrics := pageAt(t, dev+"/metrics"); !regexp.MustCompile(`nova_basin_stored_bytes\{basin="busy-basin"\} [1-9]`).MatchString(metrics) {
		t.Errorf("the auditors' process has no size of the basin:\n%s", metrics)
	}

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
	for deadline := time.Now().Add(2 * time.Minute); ; time.Sleep(100 * time.Millisecond) {
		out := u.does("", 0, "", "basin ls")
		if regexp.MustCompile(pattern).MatchString(out) {
			return
		}
		if u.Failed() || time.Now().After(deadline) {
			u.Fatalf("nova basin ls does not match %s:\n%s", pattern, out)
		}
	}
}
