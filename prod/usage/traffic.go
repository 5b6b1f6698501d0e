package usage

import (
	"maps"
	"math"
	"slices"
	"strings"
	"sync"
	"time"

	"nova/prod/s2"
)

const (
	// maxBasins bounds the basins that a process counts by name, and with them its memory, its report
	// (40 KiB) and its metrics' labels.
	maxBasins = 256
	// Other stands for all further basins. It is too short for a basin's name.
	Other = "other"
)

// Meter counts the traffic that the stars of one process serve. The zero value is ready.
type Meter struct {
	mu      sync.Mutex
	basins  map[string]*basinTraffic
	total   totals
	samples []totals  // of the last rateWindow, oldest first
	minute  time.Time // when the basins' past was last extended
}

type basinTraffic struct {
	total s2.Traffic
	past  [61]s2.Traffic // total at each minute, oldest first
}

func (b *basinTraffic) lastHour() s2.Traffic { return b.total.Minus(b.past[0]) }

// totals is what a Meter has counted until a time, in all basins.
type totals struct {
	at       time.Time
	traffic  s2.Traffic
	failures int64
	latency  [latencyBuckets]int64
}

// Count adds traffic to a basin.
func (m *Meter) Count(basin string, t s2.Traffic) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.add(basin, t)
}

// CountAppend counts an acknowledged batch.
func (m *Meter) CountAppend(basin string, bytes int64, took time.Duration) {
	bucket := latencyBucket(took)
	m.mu.Lock()
	defer m.mu.Unlock()
	m.add(basin, s2.Traffic{Appends: 1, AppendedBytes: bytes})
	m.total.latency[bucket]++
}

// CountFailure counts a request that has failed.
func (m *Meter) CountFailure() {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.total.failures++
}

func (m *Meter) add(basin string, t s2.Traffic) {
	b := m.basins[basin]
	if b == nil && m.named() >= maxBasins {
		basin, b = Other, m.basins[Other]
	}
	if b == nil {
		if m.basins == nil {
			m.basins = map[string]*basinTraffic{}
		}
		b = &basinTraffic{}
		m.basins[strings.Clone(basin)] = b // The name is part of a request's headers.
	}
	b.total, m.total.traffic = b.total.Plus(t), m.total.traffic.Plus(t)
}

// named is the number of basins that are counted by name.
func (m *Meter) named() int {
	if m.basins[Other] != nil {
		return len(m.basins) - 1
	}
	return len(m.basins)
}

// sample advances the windows of the last minute and the last hour. If no place for a name is
// free, the basins that were idle for the hour give up theirs.
func (m *Meter) sample() {
	m.mu.Lock()
	defer m.mu.Unlock()
	now := time.Now()
	m.total.at = now
	for len(m.samples) > 1 && now.Sub(m.samples[0].at) > rateWindow {
		m.samples = m.samples[1:]
	}
	m.samples = append(m.samples, m.total)
	if m.minute.IsZero() {
		m.minute = now
	}
	for ; now.Sub(m.minute) >= time.Minute; m.minute = m.minute.Add(time.Minute) {
		full := m.named() >= maxBasins
		for name, b := range m.basins {
			copy(b.past[:], b.past[1:])
			b.past[len(b.past)-1] = b.total
			if full && name != Other && b.lastHour() == (s2.Traffic{}) {
				delete(m.basins, name)
			}
		}
	}
}

// report adds the traffic to a process's report.
func (m *Meter) report(r *Report) {
	m.mu.Lock()
	defer m.mu.Unlock()
	r.Basins = map[string]s2.Traffic{}
	for name, b := range m.basins {
		if t := b.lastHour(); t != (s2.Traffic{}) {
			r.Basins[name] = t
		}
	}
	if len(m.samples) < 2 {
		return
	}
	first, last := &m.samples[0], &m.samples[len(m.samples)-1]
	t, seconds := last.traffic.Minus(first.traffic), last.at.Sub(first.at).Seconds()
	r.Rates = Rates{
		float64(t.Appends) / seconds, float64(t.AppendedBytes) / seconds, float64(t.Reads) / seconds, float64(t.ReadBytes) / seconds,
		float64(last.failures-first.failures) / seconds,
	}
	r.Latency = Latency{}
	for bucket, n := range last.latency {
		if n -= first.latency[bucket]; n > 0 {
			r.Latency[bucket] = n
		}
	}
}

// Rates is what clients do in a second.
type Rates struct {
	Appends       float64 `json:"appends"`
	AppendedBytes float64 `json:"appended_bytes"`
	Reads         float64 `json:"reads"`
	ReadBytes     float64 `json:"read_bytes"`
	Failures      float64 `json:"failures"`
}

// Latency counts appends by how long they took. Bucket i ends at 2^(i/4) milliseconds.
type Latency map[int]int64

// latencyBuckets reach beyond two minutes. The last one takes all that is slower.
const latencyBuckets = 69

func latencyBucket(took time.Duration) int {
	return min(int(math.Ceil(4*math.Log2(max(took.Seconds()*1000, 1)))), latencyBuckets-1)
}

// Percentile returns the milliseconds within which a percentage of the appends were acknowledged,
// up to a fifth too high. It is 0 without appends.
func (l Latency) Percentile(percent int64) float64 {
	var all, seen int64
	for _, n := range l {
		all += n
	}
	for _, bucket := range slices.Sorted(maps.Keys(l)) {
		if seen += l[bucket]; 100*seen >= percent*all {
			return math.Exp2(float64(bucket) / 4)
		}
	}
	return 0
}

// Clients adds up the last minute of all reports.
func Clients(reports []Report) (sum Rates, latency Latency) {
	latency = Latency{}
	for i := range reports {
		r := reports[i].Rates
		sum = Rates{sum.Appends + r.Appends, sum.AppendedBytes + r.AppendedBytes, sum.Reads + r.Reads, sum.ReadBytes + r.ReadBytes, sum.Failures + r.Failures}
		for bucket, n := range reports[i].Latency {
			latency[bucket] += n
		}
	}
	return sum, latency
}

// LastHour adds up the traffic of each basin in all reports.
func LastHour(reports []Report) map[string]s2.Traffic {
	sum := map[string]s2.Traffic{}
	for i := range reports {
		for name, t := range reports[i].Basins {
			sum[name] = sum[name].Plus(t)
		}
	}
	return sum
}
