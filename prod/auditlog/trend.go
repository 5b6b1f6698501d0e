package auditlog

import (
	"context"
	"slices"
	"time"

	"nova/core"
	"nova/core/keys"
	"nova/internal/streak"
)

// countEvery is how often the due markers of a slow queue are counted.
const countEvery = 30 * time.Second

// Growth says how the backlog of a queue develops. The zero value means that it does not grow.
type Growth struct {
	Rising bool    `json:"rising,omitempty"`       // the last count was above the one before
	Grown  int64   `json:"grown,omitempty"`        // markers, if it has grown in both halves of For
	For    core.Ms `json:"grown_for_ms,omitempty"` // only with Grown
	Behind bool    `json:"behind,omitempty"`       // it has grown for half a window, or lasted too long, and is not cleared
}

// trend follows the backlog of one queue. A pass does all that was due as it began. So while passes
// are short there is no backlog, and nothing is counted.
type trend struct {
	passEnded time.Time
	passTook  time.Duration
	counts    []int64   // since the passes became slow, the newest last
	behind    bool      // see Growth.Behind
	starsLate time.Time // when stars were last found late with their part of the work
}

// halfWindow is half the number of counts over which growth is judged. A round of rewrites lets
// markers gather while the first of them does the work of all.
func halfWindow(q keys.Queue) int {
	if q == keys.Denorm {
		return int(15 * time.Minute / countEvery)
	}
	return int(90 * time.Second / countEvery)
}

// keptCounts is the longest window. A backlog of that age is behind even if it does not grow.
const keptCounts = int(30*time.Minute/countEvery) + 1

func (t *trend) endPass() {
	t.passTook, t.passEnded = time.Since(t.passEnded), time.Now()
}

func (t *trend) isSlow(poll time.Duration) bool {
	return max(t.passTook, time.Since(t.passEnded)) > poll+countEvery/2 || time.Since(t.starsLate) < 3*countEvery
}

// add takes a count.
func (t *trend) add(due int64, half int) Growth {
	if len(t.counts) == keptCounts {
		t.counts, t.behind = slices.Delete(t.counts, 0, 1), true
	}
	t.counts = append(t.counts, due)
	last := len(t.counts) - 1
	grew := func(from, to int) bool { return from >= 0 && t.counts[to] > t.counts[from] }
	t.behind = t.behind || grew(last-half, last)
	growth := Growth{Rising: grew(last-1, last), Behind: t.behind}
	if first := last - 2*half; grew(first, last-half) && grew(last-half, last) {
		growth.Grown = due - t.counts[first]
		growth.For = core.Ms(2*half) * core.Ms(countEvery.Milliseconds())
	}
	return growth
}

// FollowBacklogs counts the due markers of the slow queues, until ctx ends. Retention leaves the
// deletion of empty streams to stars, so it is also slow while starsLate reports that they lag.
func (d *Log) FollowBacklogs(ctx context.Context, count func(context.Context, keys.Queue) (int64, error), starsLate func(context.Context) bool) {
	tick := time.NewTicker(countEvery)
	defer tick.Stop()
	var counts [keys.Queues]streak.Failures
	for {
		select {
		case <-tick.C:
		case <-ctx.Done():
			return
		}
		if starsLate(ctx) {
			d.mu.Lock()
			d.work[keys.Retention].trend.starsLate = time.Now()
			d.mu.Unlock()
		}
		for _, q := range d.slowQueues() {
			due, err := count(ctx, q)
			counts[q].Log(d.log, "the backlog of the slow background job "+q.String()+" was not counted", err)
			if err != nil {
				break
			}
			d.mu.Lock()
			d.work[q].Growth = d.work[q].trend.add(due, halfWindow(q))
			d.changed = true
			d.mu.Unlock()
		}
	}
}

// slowQueues also forgets the counts of the other queues.
func (d *Log) slowQueues() (slow []keys.Queue) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for q := range keys.Queue(keys.Queues) {
		switch w := &d.work[q]; {
		case w.trend.isSlow(d.pause):
			slow = append(slow, q)
		case w.trend.counts != nil:
			w.trend.counts, w.trend.behind = nil, false
			w.Growth, d.changed = Growth{}, true
		}
	}
	return slow
}

// Grown is Growth.Grown of a queue.
func (d *Log) Grown(q keys.Queue) int64 {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.work[q].Grown
}

// IsBehind reports whether some duty has a backlog that has grown, or is old.
func (d *Log) IsBehind() bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	for q := range d.work {
		if d.work[q].trend.behind {
			return true
		}
	}
	return false
}
