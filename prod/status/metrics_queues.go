package status

import (
	"context"
	"sync"
	"time"

	"nova/core/keys"
	"nova/internal/streak"
	"nova/prod/auditor"
	"nova/prod/cluster"
)

// backlogs counts the backlog of every queue in the background. So whoever asks for it is
// answered at once, also while the metastore does not answer.
type backlogs struct {
	c      *cluster.Cluster
	wanted chan struct{} // holds a token when somebody has asked since the last count began
	counts streak.Failures

	mu      sync.Mutex
	counted time.Time // when the last count that came to its end began; before the first one, when the process did
	known   bool      // there was one
	queues  [keys.Queues]auditor.Backlog
}

const (
	// countCounts is how long a count is told after it was made. Then none is told: a gap in
	// a graph is true, and an old number is not.
	countCounts = 5 * time.Minute
	// countedPerSecond is how many due markers earn a second of rest after their count.
	countedPerSecond = 10_000
)

// countBacklogs begins to count, until the cluster is closed: once now, and again whenever
// somebody asks.
func countBacklogs(c *cluster.Cluster) *backlogs {
	b := &backlogs{c: c, wanted: make(chan struct{}, 1), counted: time.Now()}
	b.wanted <- struct{}{}
	c.Go(func(life context.Context) {
		for {
			select {
			case <-b.wanted:
				b.countQueues(life)
				b.rest(life)
			case <-life.Done():
				return
			}
		}
	})
	return b
}

// rest bounds the share of the metastore that scrapes take while a backlog is large.
func (b *backlogs) rest(ctx context.Context) {
	var due int64
	for _, q := range b.queues {
		due += q.Due
	}
	select {
	case <-time.After(min(time.Duration(due/countedPerSecond)*time.Second, time.Minute)):
	case <-ctx.Done():
	}
}

// countQueues counts every queue, or changes nothing.
func (b *backlogs) countQueues(ctx context.Context) {
	began, here := time.Now(), b.c.Auditing.All()
	if len(here) == 0 { // others tell
		b.mu.Lock()
		defer b.mu.Unlock()
		b.counted, b.known = began, false
		return
	}
	queues, err := auditor.HeldBacklogs(ctx, b.c.Metadata, here)
	b.counts.Log(b.c.Log, "the backlog of the queues was not counted: metrics report the last count", err)
	if err != nil {
		return
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	b.counted, b.known, b.queues = began, true, queues
}

// report adds the backlog of each queue, in the shards that this process holds.
func (b *backlogs) report(s scrape) {
	select {
	case b.wanted <- struct{}{}: // for whoever asks next
	default:
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	since := time.Since(b.counted)
	s.gauge("nova_queue_count_age_seconds", "how long ago the tasks were counted: more than a few minutes when the metastore does not answer", since.Seconds())
	if !b.known || since >= countCounts {
		return
	}
	for q := range keys.Queue(keys.Queues) {
		of, label := b.queues[q], []string{"queue", q.String()}
		s.gauge("nova_queue_backlog", "tasks that are past due, in this process's share of the queue: the sum over all processes is the cluster's. "+
			"For retention, also the empty streams that servers are to delete", float64(of.Due), label...)
		s.gauge("nova_queue_backlog_growth", "tasks by which the backlog has grown, if it has done so for minutes; otherwise 0", float64(b.c.Auditing.GrownOf(q)), label...)
		s.gauge("nova_queue_parked", "tasks that failed for good and wait for an operator, in this process's share of the queue", float64(of.Parked), label...)
		s.gauge("nova_queue_oldest_age_seconds", "how far past due the oldest task is", seconds(max(of.Oldest, b.c.Auditing.OldestOf(q))), label...)
	}
}
