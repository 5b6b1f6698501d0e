package pressure

import (
	"context"
	"runtime"
	"sync"
	"time"

	"nova/core"
	"nova/internal/latency"
	"nova/prod/meta"
)

const (
	// yieldFactor is an auditor's pause before a read, in multiples of what etcd's latency has risen by.
	// It falls to 0 as etcd's use goes from core.RewriteSooner to needsAuditors.
	yieldFactor = 32
	// yieldAbove is a rise that is only noise.
	yieldAbove = time.Millisecond
	// usualFor is how long etcd's lowest latency counts as the usual one.
	usualFor = 15 * time.Minute
	// smallRead is the most keys of a read whose latency is measured.
	smallRead = 16
	// needsAuditors is the percentage of etcd's quota from which auditors do not yield: appends would
	// soon be refused for what they leave undone.
	needsAuditors = core.RefuseAppends - 10
)

// Yielding is an auditor's metastore. It measures how long point reads take, which every
// acknowledgement of an append waits for too, and has the auditor pause while that is longer than usual.
type Yielding struct {
	meta.Metastore
	Gauge  *Gauge
	AtMost time.Duration // of one pause
	// IsBehind reports that the auditor cannot afford to yield; nil is never.
	IsBehind func() bool

	mu      sync.Mutex
	recent  latency.Window
	usual   time.Duration // the lowest median
	usualAt time.Time
}

// Get implements meta.Metastore.
func (y *Yielding) Get(ctx context.Context, keys []string) ([]core.Reply, error) {
	began := time.Now()
	runtime.Gosched() // A metastore in this process answers at once, while appends wait for a processor.
	replies, err := y.Metastore.Get(ctx, keys)
	if err == nil && len(keys) <= smallRead {
		y.mu.Lock()
		defer y.mu.Unlock()
		y.recent.Add(time.Since(began))
		if median := y.recent.Percentile(50); median <= y.usual || time.Since(y.usualAt) > usualFor {
			y.usual, y.usualAt = median, time.Now()
		}
	}
	return replies, err
}

// Pause is how long the auditor waits before its next read. See driver.Options.Pause.
func (y *Yielding) Pause() time.Duration {
	if y.IsBehind != nil && y.IsBehind() {
		return 0
	}
	y.mu.Lock()
	rise := y.recent.Percentile(50) - y.usual - yieldAbove
	y.mu.Unlock()
	share, space := 1.0, y.Gauge.Space()
	if space.Reaches(core.RewriteSooner) {
		share = (needsAuditors - 100*float64(space.InUse)/float64(space.Quota)) / (needsAuditors - core.RewriteSooner)
	}
	return time.Duration(max(share, 0) * float64(min(yieldFactor*max(rise, 0), y.AtMost)))
}
