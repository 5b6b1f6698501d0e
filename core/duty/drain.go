package duty

import (
	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/core/plan"
)

// Due is a marker as its drain found it. A duty gets its Due at every step.
type Due struct {
	keys.Due          // the marker's key, parsed; in a queue with schedule rows, At is that of the schedule row
	Row      core.Row // the marker as it was read: Resolve compares it
	Sched    core.Row // the schedule row that led to the marker, in a queue that has them

	beside int // other lanes of the drain that run at this step
}

// Resolve is the transaction that resolves the marker as it was read, together with the
// compares and writes that belong to the same instant. One of the writes may put the
// marker's own key: then the marker is replaced.
func (d *Due) Resolve(with ...core.Write) core.Op {
	ws := make([]core.Write, 0, len(with)+3)
	ws = append(ws, core.If(d.Row.Version))
	ws = appendDel(ws, d.Row.Key, with)
	if d.Sched.Key != "" {
		// An intent is moved on by its schedule row alone (its own revision is its
		// incarnation): without this compare, an auditor that read both rows before
		// another moved the schedule would leave the moved row behind, with no intent.
		if d.Queue == keys.Orphan {
			ws = append(ws, core.If(d.Sched.Version))
		}
		ws = appendDel(ws, d.Sched.Key, with)
	}
	return core.Txn(append(ws, with...)...)
}

// appendDel deletes a key unless one of the writes puts it.
func appendDel(ws []core.Write, key string, with []core.Write) []core.Write {
	for i := range with {
		if w := &with[i]; w.Version.Key == key && w.Verb != core.VIf {
			return ws
		}
	}
	return append(ws, core.Del(key))
}

// Run is one duty: it steps the duty's machine for one marker.
type Run[M any] func(m *M, t core.Turn, e *core.Env, due *Due) core.Verdict

// Drain works through one queue for ever: it scans for ripe markers on the shards that this
// process holds, runs the duty for each of them, several abreast, moves away what failed, and
// waits for the next marker to be ripe. A pass costs as much as
// there are ripe markers: no scan goes beyond the time until which the drain would wait.
type Drain[M any] struct {
	step     drainStep
	call     core.Call
	auditors []string // that are registered, in order; from the last time that they could be read
	paused   bool     // an operator has paused the queue; read with the auditors
	asked    core.Ms  // when both were last asked for
	began    core.Ms  // when the pass began; a marker that is ripe later is for the next pass
	wake     core.Ms  // when the next pass begins
	rested   core.Ms  // no pass begins before, so that the markers of a busy queue gather
	crowded  bool     // the pass has more than one page, in a queue with a marker for each stream
	looked   core.Ms  // when the far end of the queue was last looked at
	far      farAhead
	cursor   shardCursor
	page     []Due // ripe markers; those of one lane stand side by side
	lanes    []int // where each lane begins in page
	ended    int   // lanes of the page
	jobs     core.Group[job[M]]
	found    level
}

type drainStep uint8

const (
	drainBegin drainStep = iota
	drainReadAuditors
	drainFillPage
	drainRunDuties
	drainLookFar
	drainWait
)

// Step drains for ever.
func (d *Drain[M]) Step(t core.Turn, e *core.Env, q keys.Queue, run Run[M]) {
	for {
		switch core.AtStep(&t, d.step) {
		default: // 1 to 3. One pass.
			if !d.Pass(t, e, q, run) {
				return
			}
			d.step = drainLookFar
		case drainLookFar: // 4. Once in a while, date anew what no clock that is right can have dated.
			if !d.lookFar(t, e, q) {
				return
			}
			d.step = drainWait
		case drainWait: // 5. Nothing is ripe: wait for the next ripe time.
			// PollEvery at most: a clock that was ahead as the pass began, and is right again, must
			// not make the drain sleep for as long as the clock was ahead.
			if _, ok := d.call.Await(t, core.Wait(min(d.wake, t.Now+e.Dials.PollEvery))); !ok {
				return
			}
			d.step = drainBegin
			if d.began <= t.Now && t.Now < d.rested {
				d.wake, d.step = d.rested, drainWait
			}
		}
	}
}

// SkipRest lets the next pass begin as soon as the drain's wait ends.
func (d *Drain[M]) SkipRest() { d.rested = 0 }

// Pass scans the queue once, from its beginning to now, and runs what is ripe. It
// reports whether the pass is over; the next call begins another. After Dials.JobDeadline, a pass
// of the settle rewrite leaves the further markers of each chain to the next.
func (d *Drain[M]) Pass(t core.Turn, e *core.Env, q keys.Queue, run Run[M]) bool {
	for {
		switch core.AtStep(&t, d.step) {
		case drainBegin:
			d.began, d.asked, d.wake = t.Now, t.Now, t.Now+e.Dials.PollEvery
			d.cursor, d.step = shardCursor{}, drainReadAuditors
		case drainReadAuditors: // 1. The registered auditors say which shards this one holds. Without an answer, the shards stay as they were.
			reply, answered := d.call.AwaitFunc(t, auditors)
			if !answered {
				return false
			}
			if reply.Outcome == core.OK {
				d.auditors, d.paused = registered(reply.Rows), isPaused(reply.Rows, q)
			}
			if d.paused { // The pass ends with what has begun.
				d.cursor.end(e)
			}
			d.step = drainFillPage
		case drainFillPage: // 2. Fill a page with ripe markers, from all shards that are held.
			if !d.fillPage(t, e, q) {
				return false
			}
			d.page, d.lanes = intoLanes(q, d.page)
			d.step = drainRunDuties
		case drainRunDuties: // 3. Run the duty for every marker of the page. If the queue is paused meanwhile, begin no other.
			d.hearOfPause(t, e, q)
			// A chain that is far behind must not keep the markers that others have got meanwhile waiting.
			outOfTime := q == keys.Denorm && t.Now-d.began > e.Dials.JobDeadline
			through := d.jobs.Run(t, len(d.lanes), d.width(e, q), func(i int, j *job[M], t core.Turn) bool {
				beside := min(len(d.lanes)-d.ended, d.width(e, q)) - 1
				ended := j.run(t, e, q, d.lane(i), beside, run, &d.found, d.paused || (outOfTime && j.marker > 0))
				if ended {
					d.ended++
				}
				return ended
			})
			if !through || d.call.Sent() {
				return false
			}
			d.jobs, d.page, d.lanes, d.ended = core.Group[job[M]]{}, nil, nil, 0
			// A pass that began by a clock far ahead would chase the markers that it postpones, and never end.
			d.began = min(d.began, t.Now)
			d.step = drainFillPage
			d.cursor.nextPage(e)
			if d.paused || (outOfTime && d.cursor.returned) {
				d.cursor.end(e)
			}
			d.crowded = d.cursor.shard < e.Dials.Shards && isPerStream(q)
			if d.cursor.shard >= e.Dials.Shards {
				d.rested = d.began + restAfter(d.found.ripe, e.Dials.PollEvery)
				t.NoteOf(core.NoteBacklog, int64(d.found.ripe), q.String())
				t.NoteOf(core.NoteOldest, int64(d.found.oldest), q.String())
				d.step, d.found = drainBegin, level{}
				return true
			}
		default:
			panic("duty: a pass inside a drain's wait")
		}
	}
}

// hearOfPause asks again, while duties run, whether the queue is paused, and who is registered: a
// page may take long, and a pass much longer.
func (d *Drain[M]) hearOfPause(t core.Turn, e *core.Env, q keys.Queue) {
	if !d.call.Sent() && t.Now-d.asked < e.Dials.PollEvery {
		return
	}
	if reply, answered := d.call.AwaitFunc(t, auditors); answered {
		if d.asked = t.Now; reply.Outcome == core.OK {
			d.auditors, d.paused = registered(reply.Rows), isPaused(reply.Rows, q)
		}
	}
}

// fillPage reports whether the page is full, or no shard is left.
func (d *Drain[M]) fillPage(t core.Turn, e *core.Env, q keys.Queue) bool {
	for d.cursor.shard < e.Dials.Shards && len(d.page) < d.pageSize(e, q) {
		if !holds(d.auditors, e.Process, d.cursor.shard) {
			d.cursor.nextShard(e)
			continue
		}
		reply, answered := d.call.AwaitFunc(t, func() core.Op {
			from, end := keys.DrainRange(q, d.cursor.shard, scheduled(e, q, d.began+e.Dials.PollEvery))
			if d.cursor.after != "" {
				from = d.cursor.after + "\x00"
			}
			if d.crowded {
				return core.Scan(from, end, e.Dials.ScanPage)
			}
			return core.Scan(from, end, pageSize(e, q))
		})
		if !answered {
			return false
		}
		if reply.Outcome != core.OK || !d.take(t, e, q, reply.Rows) || !reply.More {
			d.cursor.nextShard(e) // Without an answer, the next pass asks again.
		} else if q == keys.Denorm {
			d.cursor.count(e, len(reply.Rows))
		}
	}
	return true
}

// take adds the ripe markers among some rows to the page, and reports whether more may follow.
func (d *Drain[M]) take(t core.Turn, e *core.Env, q keys.Queue, rows []core.Row) bool {
	page := d.page[:len(d.page):len(d.page)]
	defer func() { d.page = page }()
	for i := range rows {
		row := &rows[i]
		d.cursor.after = row.Key
		k, err := keys.ParseDue(row.Key)
		if err != nil {
			t.NoteOf(core.NoteForeign, 1, row.Key) // not ours to move
			continue
		}
		if at := readyAt(e, &k, row); at > d.began {
			d.wake = min(d.wake, at)
			if q == keys.GC {
				continue // ordered by size
			}
			return false
		}
		due := Due{Due: k, Row: *row}
		if q.Scheduled() {
			due = Due{Due: k, Sched: *row}
			due.Due.Sched = false
		}
		page = append(page, due)
	}
	return len(rows) > 0
}

func (d *Drain[M]) lane(i int) []Due {
	end := len(d.page)
	if i+1 < len(d.lanes) {
		end = d.lanes[i+1]
	}
	return d.page[d.lanes[i]:end]
}

// intoLanes puts the markers of one lane side by side, in the order in which they were found,
// and says where each lane begins. Markers of one chain share a lane where the first duty
// does the work of all: in the queues of the settle rewrite, the settlement and the trim-check. In other
// queues each marker has a lane of its own.
func intoLanes(q keys.Queue, page []Due) (ordered []Due, begins []int) {
	ordered = make([]Due, 0, len(page))
	taken := make([]bool, len(page))
	for i := range page {
		if taken[i] {
			continue
		}
		begins = append(begins, len(ordered))
		ordered = append(ordered, page[i])
		if q != keys.Denorm && q != keys.Settle && q != keys.TrimCheck {
			continue
		}
		for j := i + 1; j < len(page); j++ {
			if page[j].Epoch == page[i].Epoch && page[j].Star == page[i].Star {
				ordered, taken[j] = append(ordered, page[j]), true
			}
		}
	}
	return ordered, begins
}

// lookFar looks, once in a while, for markers that are dated too far ahead.
func (d *Drain[M]) lookFar(t core.Turn, e *core.Env, q keys.Queue) bool {
	if q == keys.GC || d.looked != 0 && t.Now >= d.looked && t.Now-d.looked < e.Dials.BackoffMax && d.far.idle() {
		return true
	}
	if !d.far.look(t, e, q, d.auditors) {
		return false
	}
	d.looked = t.Now
	return true
}

// scheduled is the time that a row ripe at a time carries in its key: orphan's
// schedule is by birth.
func scheduled(e *core.Env, q keys.Queue, at core.Ms) core.Ms {
	if q == keys.Orphan {
		return at - e.Dials.OrphanGrace
	}
	return at
}

// readyAt is when a scanned row is ripe.
func readyAt(e *core.Env, k *keys.Due, row *core.Row) core.Ms {
	switch k.Queue {
	case keys.Orphan:
		return k.At + e.Dials.OrphanGrace
	case keys.GC:
		return gcReady(row.Val)
	}
	return k.At
}

// ripe is when the marker was ripe; a GC marker that never failed has no such
// time.
func (d *Due) ripe(e *core.Env) core.Ms {
	switch d.Queue {
	case keys.GC:
		if at := gcReady(d.Row.Val); at != 0 {
			return at
		}
		return maxMs
	case keys.Orphan:
		return d.At + e.Dials.OrphanGrace
	}
	return d.At
}

const maxMs = core.Ms(1<<63 - 1)

// level is what a pass found: how many markers were ripe, and for how long the oldest had
// been.
type level struct {
	ripe   int32
	oldest core.Ms
}

// add counts a marker. A marker that failed was ripe before: each failure has postponed it, by
// a time that follows from how often it had failed. Postponing a confirmed reap-check also makes it
// wait until the backups cover its new row, which takes a read grace or more. No row records those
// waits, so they are assumed once the present one has lasted for half of that.
func (l *level) add(overdue core.Ms, marker failed, e *core.Env) {
	all, _ := countFailures(marker.attempts)
	var least core.Ms
	if marker.confirmed && overdue >= e.Dials.ReadGrace/2 {
		least = e.Dials.ReadGrace
	}
	overdue = max(overdue, 0)
	for i := range all {
		overdue += max(least, plan.Backoff(&e.Dials, format.Attempts(i)))
	}
	l.ripe++
	l.oldest = max(l.oldest, overdue)
}

// restAfter is the least time from the start of a pass to that of the next: a second for each
// marker, up to a whole poll. Short polls shorten it.
func restAfter(markers int32, poll core.Ms) core.Ms {
	return min(core.Ms(markers)*min(1000, poll/5), poll)
}
