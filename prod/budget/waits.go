package budget

import (
	"fmt"
	"time"

	"github.com/prometheus/client_golang/prometheus"
)

// Resource is something that clients may have to wait for.
type Resource int

// The resources.
const (
	Connections Resource = iota
	Sessions
	Uploads
	Appends
	Slots
	Reads
	Answers
	StoreConnections
	Resources // their number
)

// descriptions give each resource's label, its name in a sentence, and the flag that raises it.
var descriptions = [Resources]struct{ label, what, flag string }{
	Connections:      {"connections", "connections", "--max-connections"},
	Sessions:         {"sessions", "memory for sessions", "--memory-mib"},
	Uploads:          {"uploads", "memory for uploads", "--memory-mib"},
	Appends:          {"appends", "memory for appends", "--memory-mib"},
	Slots:            {"slots", "room in shared objects", "--slot-mib"},
	Reads:            {"reads", "memory for reads", "--memory-mib"},
	Answers:          {"answers", "memory for answers", "--memory-mib"},
	StoreConnections: {"store_connections", "connections to a bucket", "--memory-mib"},
}

// Meters are those of one process.
type Meters [Resources]Meter

// Of returns the meter of a resource; nil if m is.
func (m *Meters) Of(r Resource) *Meter {
	if m == nil {
		return nil
	}
	return &m[r]
}

var (
	labels   = []string{"resource", "flag"}
	waits    = prometheus.NewDesc("nova_waits_total", "Waits of clients' requests for a shared resource, which the flag raises", labels, nil)
	waited   = prometheus.NewDesc("nova_wait_seconds_total", "Time of those waits", labels, nil)
	refusals = prometheus.NewDesc("nova_wait_refusals_total", "Requests that were refused or cut off for lack of a shared resource", labels, nil)
)

// Describe implements prometheus.Collector.
func (m *Meters) Describe(to chan<- *prometheus.Desc) { prometheus.DescribeByCollect(m, to) }

// Collect implements prometheus.Collector.
func (m *Meters) Collect(to chan<- prometheus.Metric) {
	for r, counts := range m.Counts() {
		counter := func(d *prometheus.Desc, value float64) {
			to <- prometheus.MustNewConstMetric(d, prometheus.CounterValue, value, descriptions[r].label, descriptions[r].flag)
		}
		counter(waits, float64(counts.Waits))
		counter(waited, counts.Waited.Seconds())
		counter(refusals, float64(counts.Refusals))
	}
}

// ResourceCounts is a reading of all meters.
type ResourceCounts [Resources]Counts

// Counts reads the meters.
func (m *Meters) Counts() (c ResourceCounts) {
	for r := range Resources {
		c[r] = m.Of(r).Counts()
	}
	return c
}

// Shortage is the waits for one resource in about the last minute.
type Shortage struct {
	Waits    int64 `json:"waits"`
	WaitedMs int64 `json:"waited_ms"`
	Refusals int64 `json:"refusals"`
}

// Shortages has the resources that were short, by label.
type Shortages map[string]Shortage

// Since returns what was counted after an earlier reading.
func (c *ResourceCounts) Since(before *ResourceCounts) (all Shortages) {
	for r, now := range c {
		if was := before[r]; now != was {
			all.Add(Shortages{descriptions[r].label: {now.Waits - was.Waits, (now.Waited - was.Waited).Milliseconds(), now.Refusals - was.Refusals}})
		}
	}
	return all
}

// Add adds those of another process.
func (s *Shortages) Add(other Shortages) {
	for label, more := range other {
		if *s == nil {
			*s = Shortages{}
		}
		sum := (*s)[label]
		(*s)[label] = Shortage{sum.Waits + more.Waits, sum.WaitedMs + more.WaitedMs, sum.Refusals + more.Refusals}
	}
}

// Waits describes each resource for which clients have waited.
func (s Shortages) Waits() (all []string) {
	for _, d := range descriptions {
		if of := s[d.label]; of.Waits > 0 {
			mean := time.Duration(of.WaitedMs/of.Waits) * time.Millisecond
			all = append(all, fmt.Sprintf("%d for %s, %v on average (%s)", of.Waits, d.what, mean, d.flag))
		}
	}
	return all
}

// Problems describes each resource for which clients were refused.
func (s Shortages) Problems() (all []string) {
	for _, d := range descriptions {
		if n := s[d.label].Refusals; n > 0 {
			all = append(all, fmt.Sprintf("requests are refused for lack of %s (%d in the last minute): raise %s, or add a server", d.what, n, d.flag))
		}
	}
	return all
}
