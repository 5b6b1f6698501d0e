package roster

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/prometheus/client_golang/prometheus"

	"nova/core"
	"nova/internal/human"
)

// staleAfter is rewriteEvery, the 30 seconds by which clocks may differ, and a margin.
const staleAfter = core.Ms(55_000)

// TokensSetting is the key of Process.Settings for the digest of the tokens file.
const TokensSetting = "tokens"

// Problems says why an operator must look at the processes.
func Problems(processes []Process, now core.Ms) (all []string) {
	report := func(m Process, what string) { all = append(all, human.EscapeLine(m.Name+" "+what)) }
	processes = slices.DeleteFunc(slices.Clone(processes), func(m Process) bool { return m.Stopping })
	for _, m := range processes {
		switch {
		case now-m.Written > staleAfter:
			report(m, fmt.Sprintf("runs, and has not reported for %d s: it cannot write to the metastore, or a clock is wrong", (now-m.Written)/1000))
		case m.Aside != "":
			report(m, "has stepped aside, because "+m.Aside)
		case len(m.Failing) > 0:
			report(m, "cannot use the bucket "+strings.Join(m.Failing, " and ")+": check the store, the network and the credentials")
		case m.Slow:
			report(m, fmt.Sprintf("waits over %v for each read of the metastore: check the network, and the load of both", slowRead))
		}
		if m.Failures != "" {
			report(m, "fails requests of clients: "+m.Failures)
		}
	}
	return append(all, disagreements(processes)...)
}

// disagreements names each setting that has several values, and the servers that have each.
func disagreements(processes []Process) (all []string) {
	holders := map[string]map[string][]string{} // names by flag and value
	for _, m := range processes {
		for flag, value := range m.Settings {
			if holders[flag] == nil {
				holders[flag] = map[string][]string{}
			}
			holders[flag][value] = append(holders[flag][value], m.Name)
		}
	}
	for _, flag := range slices.Sorted(maps.Keys(holders)) {
		var groups []string
		for value, names := range holders[flag] {
			groups = append(groups, fmt.Sprintf("%q on %s", value, strings.Join(names, " and ")))
		}
		if slices.Sort(groups); len(groups) > 1 {
			all = append(all, human.EscapeLine(fmt.Sprintf("servers differ in --%s: %s. Give all the same", flag, strings.Join(groups, ", "))))
		}
	}
	return all
}

// TokensDiffer reports whether another server's tokens file differs from this one's.
func (v *View) TokensDiffer() bool {
	return slices.ContainsFunc(v.Peers(), func(m Process) bool { return m.Settings[TokensSetting] != v.Self.Settings[TokensSetting] })
}

// Metrics returns the metrics of the process's part in the cluster.
func (r *Roster) Metrics() []prometheus.Collector {
	gauge := func(name, help string, of func(Process) int) prometheus.Collector {
		return prometheus.NewGaugeFunc(prometheus.GaugeOpts{Name: name, Help: help}, func() float64 { return float64(of(r.View().Self)) })
	}
	counter := func(name, help string, load func() int64) prometheus.Collector {
		return prometheus.NewCounterFunc(prometheus.CounterOpts{Name: name, Help: help}, func() float64 { return float64(load()) })
	}
	return []prometheus.Collector{
		gauge("nova_led_streams", "Streams that this process leads, and that were used in the last five to ten minutes", func(m Process) int { return m.Leads }),
		gauge("nova_standing_aside", "1 while this process leaves its streams and background jobs to others, because it cannot reach a bucket or a peer", func(m Process) int { return min(len(m.Aside), 1) }),
		gauge("nova_requests_failing", "1 while requests of clients fail often enough for nova status to report it", func(m Process) int { return min(len(m.Failures), 1) }),
		counter("nova_forwarded_requests_total", "Requests that this process has sent on to the leader of their stream", r.outcomes.forwarded.Load),
		counter("nova_moved_streams_total", "Streams that this process has given to servers that led fewer", r.outcomes.moved.Load),
	}
}
