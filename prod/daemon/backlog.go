package daemon

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"go.opentelemetry.io/otel/metric"

	"nova/core"
	"nova/core/duty"
	"nova/core/keys"
	"nova/internal/streak"
	"nova/prod/auditlog"
	"nova/prod/driver"
	"nova/prod/usage"
)

// Backlog is the markers of one queue that are past due.
type Backlog struct {
	Due    int64   // how many there are. GC's markers have no time: all of them count. So do retention's hints for stars
	Oldest core.Ms // how far past due the oldest is; of GC 0
	Next   core.Ms // when the next marker is ripe, where none is due; 0: there is none, or among very many none soon
	Parked int64   // markers that failed for good
}

// Backlog reads the backlog of a queue.
func (c *Metadata) Backlog(ctx context.Context, q keys.Queue) (Backlog, error) {
	all := make([]int, c.Dials.Shards)
	for shard := range all {
		all[shard] = shard
	}
	if q != keys.Retention {
		return c.backlogOf(ctx, q, all, anyTime)
	}
	census, err := usage.TakeCensus(ctx, c)
	if err != nil {
		return Backlog{}, fmt.Errorf("count the streams: %w", err)
	}
	if census.Large() { // Each stream may have a marker, and etcd would visit all to find the first.
		return c.backlogOf(ctx, q, all, nextMinute)
	}
	return c.backlogOf(ctx, q, all, anyTime)
}

// How far ahead backlogOf looks for the next marker.
const (
	onlyDue    core.Ms = 0
	nextMinute core.Ms = 60_000
	anyTime    core.Ms = 1 << 62
)

// backlogOf reads the backlog of some shards of a queue.
func (c *Metadata) backlogOf(ctx context.Context, q keys.Queue, shards []int, ahead core.Ms) (b Backlog, err error) {
	now := WallClock()
	grace := core.Ms(0)
	if q == keys.Orphan {
		grace = c.Dials.OrphanGrace
	}
	for _, shard := range shards {
		parked, err := c.meta.Count(ctx, rangeStart(keys.ParkedRange(q, shard)), rangeEnd(keys.ParkedRange(q, shard)))
		if err != nil {
			return b, fmt.Errorf("count the parked markers of queue %s: %w", q, err)
		}
		b.Parked += parked
		_, end := keys.DrainRange(q, shard, now-grace+ahead)
		from, ripe := keys.DrainRange(q, shard, now-grace)
		first, err := c.meta.Rows(ctx, 0, from, end, 1)
		if err != nil {
			return b, fmt.Errorf("find the oldest marker of queue %s: %w", q, err)
		}
		if len(first.Rows) == 0 {
			continue
		}
		if first.Rows[0].Key >= ripe {
			if d, err := keys.ParseDue(first.Rows[0].Key); err == nil && (b.Next == 0 || d.At+grace < b.Next) {
				b.Next = d.At + grace
			}
			continue
		}
		n, err := c.meta.Count(ctx, from, ripe)
		if err != nil {
			return b, fmt.Errorf("count the markers of queue %s: %w", q, err)
		}
		b.Due += n
		if d, err := keys.ParseDue(first.Rows[0].Key); err == nil && q != keys.GC {
			b.Oldest = max(b.Oldest, now-grace-d.At)
		}
	}
	if q == keys.Retention && slices.Contains(shards, hintsShard) {
		from, end := keys.EmptyHintsRange()
		hints, err := c.meta.Count(ctx, from, end)
		if err != nil {
			return b, fmt.Errorf("count the empty streams that stars are to delete: %w", err)
		}
		b.Due += hints
	}
	if b.Due > 0 {
		b.Next = 0
	}
	return b, nil
}

func rangeStart(from, _ string) string { return from }
func rangeEnd(_, end string) string    { return end }

// auditing is the auditors that run in this process.
type auditing struct {
	mu        sync.Mutex
	processes []string
	oldest    map[string]*[keys.Queues]auditlog.Overdue // of each process
	diaries   map[string]*auditlog.Diary

	backupOvertaken atomic.Bool                  // by compaction, at the last attempt
	fetchCache      atomic.Pointer[driver.Cache] // of the newest auditor, while it runs
}

// note hears what an auditor notes of a queue.
func (a *auditing) note(process string, n core.Note, while core.Ms) {
	q, ok := auditlog.QueueOf(n.Key)
	a.mu.Lock()
	defer a.mu.Unlock()
	if of := a.oldest[process]; ok && of != nil {
		of[q].Hear(n, WallClock(), while)
	}
}

// oldestOf is by how much the oldest marker of a queue is past due, as auditors found it.
func (a *auditing) oldestOf(q keys.Queue) (oldest core.Ms) {
	a.mu.Lock()
	defer a.mu.Unlock()
	for _, of := range a.oldest {
		oldest = max(oldest, of[q].Age)
	}
	return oldest
}

// grownOf is by how much the backlog of a queue has grown, if it has done so for minutes.
func (a *auditing) grownOf(q keys.Queue) (grown int64) {
	a.mu.Lock()
	defer a.mu.Unlock()
	for _, diary := range a.diaries {
		grown += diary.Grown(q)
	}
	return grown
}

func (a *auditing) begin(diary *auditlog.Diary) {
	process := diary.Process
	a.mu.Lock()
	defer a.mu.Unlock()
	a.processes = append(a.processes, process)
	if a.oldest == nil {
		a.oldest = map[string]*[keys.Queues]auditlog.Overdue{}
		a.diaries = map[string]*auditlog.Diary{}
	}
	a.diaries[process] = diary
	a.oldest[process] = &[keys.Queues]auditlog.Overdue{}
}

func (a *auditing) end(process string) {
	a.mu.Lock()
	defer a.mu.Unlock()
	delete(a.oldest, process)
	delete(a.diaries, process)
	a.processes = slices.DeleteFunc(a.processes, func(p string) bool { return p == process })
}

func (a *auditing) all() []string {
	a.mu.Lock()
	defer a.mu.Unlock()
	return slices.Clone(a.processes)
}

// heldShards is the shards that some auditors of this process hold. Each process tells the
// backlog of its own shards, so that the sum over all processes is the cluster's.
func (c *Metadata) heldShards(ctx context.Context, here []string) (held []int, err error) {
	var registered []string
	from, end := keys.AuditorsRange()
	if _, err := c.Rows(ctx, 0, from, end, func(r core.Row) error {
		if name, err := keys.ParseAuditor(r.Key); err == nil {
			registered = append(registered, name)
		}
		return nil
	}); err != nil {
		return nil, err
	}
	for _, process := range here {
		for _, shard := range duty.Shards(registered, process, c.Dials.Shards) {
			if !slices.Contains(held, shard) { // one that is not registered yet may hold it too
				held = append(held, shard)
			}
		}
	}
	return held, nil
}

// dueCounter returns a function that counts the due markers in the shards of one auditor.
func dueCounter(c *Cluster, process string) func(context.Context, keys.Queue) (int64, error) {
	return func(ctx context.Context, q keys.Queue) (int64, error) {
		ctx, cancel := context.WithTimeout(ctx, countWithin)
		defer cancel()
		held, err := c.heldShards(ctx, []string{process})
		if err != nil {
			return 0, err
		}
		b, err := c.backlogOf(ctx, q, held, onlyDue)
		return b.Due, err
	}
}

// backlogs counts the backlog of every queue in the background. So whoever asks for it is
// answered at once, also while etcd does not answer.
type backlogs struct {
	c      *Cluster
	wanted chan struct{} // holds a token when somebody has asked since the last count began
	counts streak.Failures

	mu      sync.Mutex
	counted time.Time // when the last count that came to its end began; before the first one, when the process did
	known   bool      // there was one
	queues  [keys.Queues]Backlog
}

const (
	// countWithin bounds one count of all queues.
	countWithin = 30 * time.Second
	// countCounts is how long a count is told after it was made. Then none is told: a gap in
	// a graph is true, and an old number is not.
	countCounts = 5 * time.Minute
	// countedPerSecond is how many due markers earn a second of rest after their count.
	countedPerSecond = 10_000
)

// countBacklogs begins to count, until the cluster is closed: once now, and again whenever
// somebody asks.
func countBacklogs(c *Cluster) *backlogs {
	b := &backlogs{c: c, wanted: make(chan struct{}, 1), counted: time.Now()}
	b.wanted <- struct{}{}
	c.background.Go(func() {
		for {
			select {
			case <-b.wanted:
				b.countQueues()
				b.rest()
			case <-c.life.Done():
				return
			}
		}
	})
	return b
}

// rest bounds the share of the metastore that scrapes take while a backlog is large.
func (b *backlogs) rest() {
	var due int64
	for _, q := range b.queues {
		due += q.Due
	}
	select {
	case <-time.After(min(time.Duration(due/countedPerSecond)*time.Second, time.Minute)):
	case <-b.c.life.Done():
	}
}

// countQueues counts every queue, or changes nothing.
func (b *backlogs) countQueues() {
	ctx, cancel := context.WithTimeout(b.c.life, countWithin)
	defer cancel()
	began, queues := time.Now(), b.queues
	here := b.c.auditing.all()
	if len(here) == 0 { // others tell
		b.mu.Lock()
		defer b.mu.Unlock()
		b.counted, b.known = began, false
		return
	}
	held, err := b.c.heldShards(ctx, here)
	for q := range queues {
		if err == nil {
			queues[q], err = b.c.backlogOf(ctx, keys.Queue(q), held, onlyDue)
		}
	}
	b.counts.Log(b.c.Log, "the backlog of the queues was not counted: metrics report the last count", err)
	if err != nil {
		return
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	b.counted, b.known, b.queues = began, true, queues
}

// queueMetrics are the backlog of each queue, in the shards that this process holds: how many
// markers are past due, by how much the oldest is, and how many failed for good.
func queueMetrics(m metric.Meter, c *Cluster) error {
	backlog, err := m.Int64ObservableGauge("nova.queue.backlog", metric.WithDescription("markers that are past due, in the shards that this process holds: the sum over all processes is the cluster's. For retention, also the empty streams that stars are to delete"))
	if err != nil {
		return fmt.Errorf("make metric nova.queue.backlog: %w", err)
	}
	oldest, err := m.Float64ObservableGauge("nova.queue.oldest.age", metric.WithUnit("s"), metric.WithDescription("how far past due the oldest marker is"))
	if err != nil {
		return fmt.Errorf("make metric nova.queue.oldest.age: %w", err)
	}
	parked, err := m.Int64ObservableGauge("nova.queue.parked", metric.WithDescription("markers that failed for good and wait for an operator, in the shards that this process holds"))
	if err != nil {
		return fmt.Errorf("make metric nova.queue.parked: %w", err)
	}
	age, err := m.Float64ObservableGauge("nova.queue.count.age", metric.WithUnit("s"), metric.WithDescription("how long ago the markers were counted: more than a few minutes when the metastore does not answer"))
	if err != nil {
		return fmt.Errorf("make metric nova.queue.count.age: %w", err)
	}
	growth, err := m.Int64ObservableGauge("nova.queue.backlog.growth", metric.WithDescription("markers by which the backlog has grown, if it has done so for minutes; otherwise 0"))
	if err != nil {
		return fmt.Errorf("make metric nova.queue.backlog.growth: %w", err)
	}
	b := countBacklogs(c)
	_, err = m.RegisterCallback(func(_ context.Context, o metric.Observer) error {
		select {
		case b.wanted <- struct{}{}: // for whoever asks next
		default:
		}
		b.mu.Lock()
		defer b.mu.Unlock()
		since := time.Since(b.counted)
		o.ObserveFloat64(age, since.Seconds())
		for q := range b.queues {
			if b.known && since < countCounts {
				o.ObserveInt64(backlog, b.queues[q].Due, queueAttr(keys.Queue(q)))
				o.ObserveInt64(growth, c.auditing.grownOf(keys.Queue(q)), queueAttr(keys.Queue(q)))
				o.ObserveInt64(parked, b.queues[q].Parked, queueAttr(keys.Queue(q)))
				o.ObserveFloat64(oldest, float64(max(b.queues[q].Oldest, c.auditing.oldestOf(keys.Queue(q))))/1000, queueAttr(keys.Queue(q)))
			}
		}
		return nil
	}, backlog, oldest, parked, age, growth)
	if err != nil {
		return fmt.Errorf("register the queues' metrics: %w", err)
	}
	return nil
}
